package peers

import (
	"strings"

	"spoor/bench/questions"
)

// aggregation is a question that SQL answers with a plain aggregation. The statements have the same columns.
type aggregation struct {
	clickhouse, duckdb string
	// cents is set if the results are prices, which the statements return in cents.
	cents bool
}

// aggregations are the statements by the name of the question. {product} is questions.Product.
var aggregations = map[string]aggregation{
	"events per minute, one day": {
		clickhouse: `SELECT replaceOne(formatDateTime(m, '%Y-%m-%d %H:%i'), ' 00:00', ''), toUInt32(n) FROM
 (SELECT toStartOfMinute(timestamp) AS m, count() AS n FROM events WHERE timestamp >= '2026-05-11' AND timestamp < '2026-05-12' GROUP BY m)`,
		duckdb: `SELECT replace(strftime(make_timestamp(m * 60000000), '%Y-%m-%d %H:%M'), ' 00:00', ''), n FROM
 (SELECT ms // 60000 AS m, count(*) AS n FROM events WHERE timestamp >= '2026-05-11' AND timestamp < '2026-05-12' GROUP BY m)`,
	},
	"unique users by country": {
		clickhouse: `SELECT context.country AS c, '2026-05-01', toUInt32(uniqExact(person)) FROM events GROUP BY c`,
		duckdb:     `SELECT context.country AS c, '2026-05-01', count(DISTINCT person) FROM events GROUP BY c`,
	},
	"revenue by category and week": {
		clickhouse: `SELECT properties.category AS c, toString(toMonday(timestamp)) AS w, toString(toInt64(round(sum(properties.price) * 100)))
 FROM events WHERE eventName = 'purchase_completed' GROUP BY c, w`,
		duckdb: `SELECT c, strftime(w, '%Y-%m-%d'), s FROM (SELECT properties.category AS c, date_trunc('week', timestamp) AS w, round(sum(properties.price) * 100)::BIGINT AS s
 FROM events WHERE eventName = 'purchase_completed' GROUP BY c, w)`,
		cents: true,
	},
	"95th percentile of price by category": {
		clickhouse: `SELECT properties.category AS c, '2026-05-01', toUInt32(round(quantileExactInclusive(0.95)(properties.price) * 100))
 FROM events WHERE eventName = 'view_product' GROUP BY c`,
		duckdb: `SELECT properties.category AS c, '2026-05-01', round(quantile_cont(properties.price, 0.95) * 100)::BIGINT
 FROM events WHERE eventName = 'view_product' GROUP BY c`,
		cents: true,
	},
	"average price per day": {
		clickhouse: `SELECT toString(toDate(timestamp)) AS d, toUInt32(round(avg(properties.price) * 100)) FROM events GROUP BY d`,
		duckdb: `SELECT strftime(make_timestamp(d * 86400000000), '%Y-%m-%d'), a FROM
 (SELECT ms // 86400000 AS d, round(avg(properties.price) * 100)::BIGINT AS a FROM events GROUP BY d)`,
		cents: true,
	},
	"events of one product per day": {
		clickhouse: `SELECT toString(toDate(timestamp)) AS d, toUInt32(count()) FROM events WHERE properties.productId = '{product}' GROUP BY d`,
		duckdb: `SELECT strftime(make_timestamp(d * 86400000000), '%Y-%m-%d'), n FROM
 (SELECT ms // 86400000 AS d, count(*) AS n FROM events WHERE properties.productId = '{product}' GROUP BY d)`,
	},
	"products that match a regular expression": {
		clickhouse: `SELECT '2026-05-01', toUInt32(count()) FROM events WHERE match(properties.productId, '` + questions.ProductPattern + `')`,
		duckdb:     `SELECT '2026-05-01', count(*) FROM events WHERE regexp_matches(properties.productId, '` + questions.ProductPattern + `')`,
	},
	"anonymousId contains a text, by country": {
		clickhouse: `SELECT context.country AS c, '2026-05-01', toUInt32(count()) FROM events WHERE position(toString(anonymousId), 'ab1') > 0 GROUP BY c`,
		duckdb:     `SELECT context.country AS c, '2026-05-01', count(*) FROM events WHERE contains(anonymousId::VARCHAR, 'ab1') GROUP BY c`,
	},
	"price range by device": {
		clickhouse: `SELECT context.device AS c, '2026-05-01', toUInt32(count()) FROM events WHERE properties.price >= 20 AND properties.price < 50 GROUP BY c`,
		duckdb:     `SELECT context.device AS c, '2026-05-01', count(*) FROM events WHERE properties.price >= 20 AND properties.price < 50 GROUP BY c`,
	},
	"top 20 products": {
		clickhouse: `SELECT properties.productId AS v, toUInt32(count()) AS c, toUInt32(uniqExact(person)) FROM events WHERE v IS NOT NULL GROUP BY v ORDER BY c DESC, v LIMIT 20`,
		duckdb:     `SELECT properties.productId AS v, count(*) AS c, count(DISTINCT person) FROM events WHERE v IS NOT NULL GROUP BY v ORDER BY c DESC, v LIMIT 20`,
	},
	// Like Spoor, they count the users of the 20 paths only.
	"top 20 paths": {
		clickhouse: `SELECT properties.path AS v, toUInt32(count()), toUInt32(uniqExact(person)) FROM events WHERE eventName = 'page_viewed' AND v IN
 (SELECT properties.path AS p FROM events WHERE eventName = 'page_viewed' GROUP BY p ORDER BY count() DESC, p LIMIT 20) GROUP BY v`,
		duckdb: `SELECT properties.path AS v, count(*), count(DISTINCT person) FROM events WHERE eventName = 'page_viewed' AND properties.path IN
 (SELECT properties.path AS p FROM events WHERE eventName = 'page_viewed' GROUP BY p ORDER BY count(*) DESC, p LIMIT 20) GROUP BY v`,
	},
	"paths that match a regular expression": {
		clickhouse: `SELECT '2026-05-01', toUInt32(count()) FROM events WHERE eventName = 'page_viewed' AND match(properties.path, '` + questions.PathPattern + `')`,
		duckdb:     `SELECT '2026-05-01', count(*) FROM events WHERE eventName = 'page_viewed' AND regexp_matches(properties.path, '` + questions.PathPattern + `')`,
	},
	"distinct products per day": {
		clickhouse: `SELECT toString(toDate(timestamp)) AS d, toUInt32(uniqExact(properties.productId)) FROM events GROUP BY d`,
		duckdb: `SELECT strftime(make_timestamp(d * 86400000000), '%Y-%m-%d'), n FROM
 (SELECT ms // 86400000 AS d, count(DISTINCT properties.productId) AS n FROM events GROUP BY d)`,
	},
	// Each start counts if the next events are the other steps.
	strictName: {
		clickhouse: `SELECT toUInt32(uniqExact(person)), toUInt32(uniqExactIf(person, b)), toUInt32(uniqExactIf(person, b AND c)) FROM (
 SELECT person, eventName, leadInFrame(eventName, 1) OVER w = 'add_to_cart' AS b, leadInFrame(eventName, 2) OVER w = 'cart_viewed' AS c FROM events
 WINDOW w AS (PARTITION BY person ORDER BY timestamp ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)) WHERE eventName = 'view_product'`,
		duckdb: `SELECT count(DISTINCT person), count(DISTINCT person) FILTER (b), count(DISTINCT person) FILTER (b AND c) FROM (
 SELECT person, eventName, lead(eventName, 1) OVER w = 'add_to_cart' AS b, lead(eventName, 2) OVER w = 'cart_viewed' AS c FROM events
 WINDOW w AS (PARTITION BY person ORDER BY ms)) WHERE eventName = 'view_product'`,
	},
	"latest events of one product": {
		clickhouse: `SELECT toString(eventId) FROM events WHERE properties.productId = '{product}' ORDER BY timestamp DESC LIMIT 100`,
		duckdb:     `SELECT eventId::VARCHAR FROM events WHERE properties.productId = '{product}' ORDER BY ms DESC LIMIT 100`,
	},
}

func forProduct(sql string) string { return strings.ReplaceAll(sql, "{product}", questions.Product) }
