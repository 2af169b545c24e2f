package peers

import (
	"fmt"
	"strings"

	"spoor/bench/questions"
)

// clickhouse uses one table ordered by (eventName, person, timestamp). Compared with (person,
// timestamp), funnels, top and counts take between a third and nine tenths of the time, and
// sessions the same.
var clickhouse = dialect{
	load: []string{
		`CREATE TABLE raw (eventId UUID, userId String, anonymousId UUID, eventName LowCardinality(String), timestamp DateTime64(3, 'UTC'),
 properties Tuple(category LowCardinality(Nullable(String)), currency LowCardinality(Nullable(String)), surface LowCardinality(Nullable(String)),
  variant LowCardinality(Nullable(String)), position Nullable(Int32), productId LowCardinality(Nullable(String)), price Nullable(Float64), quantity Nullable(Int32), path String),
 context Tuple(device LowCardinality(String), os LowCardinality(String), browser LowCardinality(String), country LowCardinality(String),
  locale LowCardinality(String), appVersion LowCardinality(String), campaign LowCardinality(Nullable(String))))
 ENGINE = MergeTree ORDER BY (eventName, userId, anonymousId, timestamp)`,
		`INSERT INTO raw SELECT * FROM file('{file}', 'JSONEachRow')`,
	},
	prepare: []string{
		`CREATE TABLE links ENGINE = Join(ANY, LEFT, anonymousId) AS SELECT anonymousId, max(userId) AS u FROM raw WHERE userId != '' GROUP BY anonymousId`,
		`CREATE TABLE persons ENGINE = Join(ANY, LEFT, name) AS SELECT name, toUInt32(row_number() OVER ()) AS person FROM (
 SELECT DISTINCT multiIf(userId != '', userId, joinGet('bench.links', 'u', anonymousId) != '', joinGet('bench.links', 'u', anonymousId), toString(anonymousId)) AS name FROM raw)`,
		`CREATE TABLE events ENGINE = MergeTree ORDER BY (eventName, person, timestamp) AS
 SELECT joinGet('bench.persons', 'person', multiIf(userId != '', userId, joinGet('bench.links', 'u', anonymousId) != '', joinGet('bench.links', 'u', anonymousId), toString(anonymousId))) AS person, *
 FROM raw LIMIT 1 BY eventId`,
		`DROP TABLE raw SYNC`,
		`OPTIMIZE TABLE events FINAL`,
	},
	bytes: `SELECT sum(bytes_on_disk) FROM system.parts WHERE active AND database = 'bench' AND table = 'events'`,
	// The default, LZ4, is faster to read. The size with ZSTD is reported too.
	packed: []string{
		`CREATE TABLE packed ENGINE = MergeTree ORDER BY (eventName, person, timestamp) SETTINGS default_compression_codec = 'ZSTD(1)' AS SELECT * FROM events`,
		`OPTIMIZE TABLE packed FINAL`,
	},
	packedBytes: `SELECT sum(bytes_on_disk) FROM system.parts WHERE active AND database = 'bench' AND table = 'packed'`,
	dropPacked:  `DROP TABLE packed SYNC`,
	question:    clickhouseQuestion,
}

func clickhouseQuestion(q questions.Question, person string) string {
	switch q.Name {
	case funnelName:
		return clickhouseFunnel(stepsOf(q.Text), week.Milliseconds(), "")
	case filteredName:
		return clickhouseFunnel(stepsOf(q.Text), week.Milliseconds(),
			"AND properties.category = 'shoes' AND context.country = 'DE'")
	case longName:
		return clickhouseFunnel(stepsOf(q.Text), thirtyDays.Milliseconds(), "")
	case byDeviceName:
		return clickhouseChains(stepsOf(q.Text), week.Milliseconds())
	case retentionName:
		return `WITH a AS (SELECT DISTINCT person, toDate(timestamp) AS d FROM events WHERE eventName = 'view_product'),
 b AS (SELECT person, groupUniqArray(toDate(timestamp)) AS days FROM events GROUP BY person)
SELECT toString(d), toUInt8(day - d) AS k, toUInt32(count()) FROM (SELECT a.d AS d, b.days AS days FROM a JOIN b USING (person)) ARRAY JOIN days AS day WHERE day >= d AND day < d + 30 GROUP BY d, k`
	case sessionsName:
		return fmt.Sprintf(`SELECT toUInt32(sum(n)), toUInt32(count()), toUInt32(sum(bounces)) FROM (
 SELECT arraySort(groupArray(toUnixTimestamp64Milli(timestamp))) AS t, arrayMap((x, i) -> i = 1 OR x - t[i - 1] > %d, t, arrayEnumerate(t)) AS starts, arraySum(starts) AS n,
  arraySum(arrayMap((x, i) -> x AND (i = length(starts) OR starts[i + 1]), starts, arrayEnumerate(starts))) AS bounces
 FROM events GROUP BY person)`, gap.Milliseconds())
	case personsName:
		return `SELECT toString(toDate(timestamp)) AS d, toUInt32(uniqExact(person)) FROM events GROUP BY d`
	case countsName:
		return `SELECT eventName, toString(toDate(timestamp)) AS d, toUInt32(count()) FROM events GROUP BY eventName, d`
	case topName:
		return `SELECT properties.category AS v, toUInt32(count()) AS c, toUInt32(uniqExact(person)) FROM events
 WHERE eventName = 'view_product' AND timestamp >= '2026-05-11' AND timestamp < '2026-05-21' GROUP BY v ORDER BY c DESC LIMIT 20`
	case historyName:
		return `SELECT toString(eventId) FROM events WHERE person = joinGet('bench.persons', 'person', '` + person +
			`') ORDER BY timestamp LIMIT 10000`
	case lastTouchName:
		return fmt.Sprintf(`SELECT if(t.ms >= c.ms - %d, t.k, NULL) AS k, toUInt32(count()) FROM
 (SELECT person, toUnixTimestamp64Milli(timestamp) AS ms FROM events WHERE eventName = 'purchase_completed') c ASOF LEFT JOIN
 (SELECT person, toUnixTimestamp64Milli(timestamp) AS ms, assumeNotNull(context.campaign) AS k FROM events WHERE eventName = 'page_viewed' AND context.campaign != '') t
 ON c.person = t.person AND c.ms >= t.ms GROUP BY k`, week.Milliseconds())
	}
	return forProduct(aggregations[q.Name].clickhouse)
}

// clickhouseFunnel uses windowFunnel.
func clickhouseFunnel(steps []string, window int64, where string) string {
	conditions := make([]string, len(steps))
	for i, s := range steps {
		conditions[i] = "eventName = '" + s + "'"
	}
	return fmt.Sprintf(`SELECT %s FROM (SELECT windowFunnel(%d)(toUInt64(toUnixTimestamp64Milli(timestamp)), %s) AS l FROM events WHERE eventName IN (%s) %s GROUP BY person)`,
		each(len(steps), ", ", "toUInt32(countIf(l >= %d))"), window, strings.Join(conditions, ", "), quoted(steps),
		where)
}

// clickhouseChains groups a funnel by a field of the first event of the counted sequence, which
// windowFunnel doesn't return. Each step carries the latest start that reached it, and the first to
// reach the deepest step counts. arrayFold took three times as long.
func clickhouseChains(steps []string, window int64) string {
	rows := fmt.Sprintf(`SELECT person, toUnixTimestamp64Milli(timestamp) AS ms, indexOf([%s], toString(eventName)) AS step,
 if(step = 1, (ms, toString(context.device)), (0, '')) AS s1 FROM events WHERE eventName IN (%[1]s)`, quoted(steps))
	for i := 2; i <= len(steps); i++ {
		rows = fmt.Sprintf(`SELECT person, ms, step, %s, if(step = %d AND m.1 > 0 AND ms - m.1 <= %d, m, (0, '')) AS s%[2]d FROM
 (SELECT *, max(s%[4]d) OVER (PARTITION BY person ORDER BY ms, step ROWS UNBOUNDED PRECEDING) AS m FROM (%[5]s))`,
			each(i-1, ", ", "s%[1]d"), i, window, i-1, rows)
	}
	n := len(steps)
	return fmt.Sprintf(`SELECT dev, %s FROM (SELECT max(r) AS l, argMax(x.2, (r, -ms)) AS dev FROM (SELECT person, ms, %s AS r, %s AS x FROM (%s)) WHERE r > 0 GROUP BY person) GROUP BY dev`,
		each(n, ", ", "toUInt32(countIf(l >= %d))"), deepest(n, "s%[1]d.1 > 0", "%[1]d", "0"),
		deepest(n, "s%[1]d.1 > 0", "s%[1]d", "(0, '')"), rows)
}
