<script lang="ts">
  import type {
    Cohort,
    FunnelResult,
    HistogramResult,
    QueryResult,
    RetentionResult,
    Series,
    TrendResult,
  } from '../lib/api'
  import EventList from '../components/EventList.svelte'
  import { groupFilter, metricOf, parseResolved, trendDrilldown, usersQuery, type Drilldown } from '../lib/drilldown'
  import {
    change,
    changeFrom,
    count,
    date,
    duration,
    groupName,
    inSentence,
    none,
    number,
    percent,
    propertyName,
    t,
    type Countable,
  } from '../lib/format'
  import { columnName, periodStates, retentionColumns, type PeriodState, type RetentionColumn } from '../lib/periods'
  import { personLinks } from '../lib/persons'
  import { channelName, seriesName, toTable } from '../lib/table'
  import { histogramLabel } from '../query/labels'
  import { oneEvent } from '../query/model'
  import { ratioOf } from '../query/series'
  import BarList from './BarList.svelte'
  import ExperimentChart from './ExperimentChart.svelte'
  import FunnelChart from './FunnelChart.svelte'
  import HeatMap from './HeatMap.svelte'
  import { lineChart, pathsChart } from './lazy'
  import LazyChart from './LazyChart.svelte'
  import type { Line } from './LineChart.svelte'
  import ResultTable from './ResultTable.svelte'
  import RetentionTable from './RetentionTable.svelte'
  import StatTiles from './StatTiles.svelte'

  interface Props {
    result: QueryResult
    table?: boolean
    stacked?: boolean
    height?: number
    ondrilldown?: (drilldown: Drilldown) => void
  }
  const { result, table = false, stacked = false, height = 260, ondrilldown }: Props = $props()
  const maxLines = 12
  const maxPathGroups = 4

  const query = $derived(parseResolved(result.query))
  const persons = $derived(personLinks(query))
  const timeZone = $derived(query?.tz || 'UTC')
  const interval = $derived(query?.every || 'day')
  const statesOf = (times: string[]): PeriodState[] => (query ? periodStates(times, interval, query.range) : [])

  // formatOf returns how numbers of a series are written: formulas can be percentages.
  function formatOf(series: Series, all: Series[]): ((n: number) => string) | undefined {
    const formula = query?.formulas[metricOf(query, all, series)]
    return formula && ratioOf(formula.text) !== undefined ? (n) => percent(n / 100) : undefined
  }

  function trendLines(trend: TrendResult): Line[] {
    const states = statesOf(trend.series[0]?.points.map((p) => p.t) ?? [])
    return trend.series.slice(0, maxLines).flatMap((series, color) => {
      const values = series.points.map((p, i) => (states[i] === 'future' ? p.value || null : p.value))
      const format = formatOf(series, trend.series)
      const line: Line = { name: seriesName(series, trend.series, persons.noun), values, color, format }
      if (!trend.previous) return [line]
      const previousValues = series.points.map((p) => p.previous ?? null)
      return [
        line,
        { name: line.name + ' ' + t('(previous period)'), values: previousValues, color, format, isPrevious: true },
      ]
    })
  }

  function selectPoint(trend: TrendResult, line: number, point: number) {
    const series = trend.series[trend.previous ? Math.floor(line / 2) : line]
    const drilldown = series && trendDrilldown(trend.query, trend.series, series, point)
    if (drilldown) ondrilldown?.(drilldown)
  }

  function selectStep(
    funnel: FunnelResult,
    { step, droppedOff, group }: { step: number; droppedOff: boolean; group?: number },
  ) {
    const chosen = group === undefined ? undefined : funnel.groups![group]!
    const args = new URLSearchParams({ step: String(step) })
    if (droppedOff) args.set('lost', '1')
    if (chosen?.other) args.set('other', '1')
    else if (chosen) args.set('group', JSON.stringify(chosen.key))
    const event = funnel.steps[step - 1]!.event
    const name = chosen ? ' · ' + groupName(chosen.key, chosen.other) : ''
    const title = (droppedOff ? `Dropped off after ${event}` : `Reached ${event}`) + name
    ondrilldown?.({ title, query: funnel.query, args: args.toString() })
  }

  function selectCell(retention: RetentionResult, cohort: number, column: number | null) {
    const name = column === null ? '' : columnName(columnsOf(retention)[column]!, retention.every)
    ondrilldown?.({
      title: name ? `Came back in ${inSentence(name)}` : 'Users in this cohort',
      query: retention.query,
      args: `cohort=${cohort}` + (column === null ? '' : '&column=' + column),
    })
  }
  const columnsOf = ({ columns, cohorts }: RetentionResult): RetentionColumn[] =>
    retentionColumns(columns, Math.max(0, ...cohorts.map((c) => c.retained.length)))

  function previousCohorts({ groups, previous }: RetentionResult, group: number): Cohort[] | undefined {
    const shown = groups?.[group]
    if (!shown) return previous?.cohorts
    const name = groupName(shown.key, shown.other)
    return previous?.groups?.find((g) => groupName(g.key, g.other) === name)?.cohorts
  }

  function bucketName({ value }: HistogramResult, { from, to }: HistogramResult['buckets'][number]): string {
    if (from === null) return `Less than ${number(to)}`
    if (to === null) return t(`${number(from)} or more`)
    const last = value === 'count per user' ? to - 1 : to // Counts are whole numbers.
    return from === last ? number(from) : t(`${number(from)} to ${number(last)}`)
  }

  // byMetric divides the series of a trend with groups: units and revenue do not belong into one list.
  function byMetric(all: Series[]): Series[][] {
    const metric = (s: Series): string => s.measure + '\0' + s.event
    return [...new Set(all.map(metric))].map((name) => all.filter((s) => metric(s) === name))
  }

  // The server sorts groups by their number of events. In a list, the one with the largest value comes first, unless the
  // groups have an order of their own, such as hours.
  const ordered = /^(hour|weekday|day|month|days_since|bucket)\(/
  function largestFirst(series: Series[], by: string[]): Series[] {
    if (by.every((field) => ordered.test(field))) return series
    const value = (s: Series): number => (s.other ? -Infinity : (s.points[0]?.value ?? 0))
    return series.toSorted((a, b) => value(b) - value(a))
  }

  function selectValue(value: unknown) {
    if (!query) return
    const title = `Users with ${propertyName(query.field)} ${value === null ? t('(not set)') : String(value)}`
    ondrilldown?.({ title, query: usersQuery(query.of, query.range, query, groupFilter([query.field], [value])) })
  }

  function selectEvent(name: string) {
    if (query && name !== '…')
      ondrilldown?.({ title: `Users who did ${name}`, query: usersQuery(oneEvent(name), query.range, query) })
  }
</script>

{#if table && result.kind !== 'events'}
  <ResultTable table={toTable(result)} {timeZone} label="Result as a table" />
{:else if result.kind === 'trend'}
  {@const times = result.series[0]?.points.map((p) => p.t) ?? []}
  {#if result.series.length === 0}
    <p class="soft">No events in this period.</p>
  {:else if times.length > 1}
    <LazyChart
      load={lineChart}
      {times}
      lines={trendLines(result)}
      {interval}
      {timeZone}
      {height}
      type={stacked && !result.previous ? 'areas' : 'lines'}
      states={statesOf(times)}
      label={`Over time: ${result.series
        .map((s) => seriesName(s, result.series, persons.noun))
        .slice(0, 5)
        .join(', ')}`}
      onselect={ondrilldown && ((line: number, point: number) => selectPoint(result, line, point))}
    />
    {#if result.series.length > maxLines}
      <p class="small soft">
        Showing the first {maxLines} of {number(result.series.length)} series. The table has all of them.
      </p>
    {/if}
  {:else if result.by?.join() === 'weekday(timestamp),hour(timestamp)' && byMetric(result.series).length === 1}
    <HeatMap series={result.series} label="Values by weekday and hour" />
  {:else if result.by}
    {@const metrics = byMetric(result.series)}
    <div class="stack">
      {#each metrics as series, i (i)}
        {@const metricName =
          metrics.length > 1 ? seriesName({ ...series[0]!, key: [] }, result.series, persons.noun) : ''}
        {#if metricName}<h3>{metricName}</h3>{/if}
        <BarList
          label={metricName || 'Values by group'}
          columns={result.previous ? ['Value', 'Change'] : undefined}
          bars={largestFirst(series, result.by).map((s) => ({
            name: seriesName(s, series, persons.noun),
            value: s.points[0]?.value ?? 0,
            format: formatOf(s, result.series),
            note: result.previous && (s.change == null ? none : change(s.change)),
          }))}
        />
      {/each}
    </div>
  {:else}
    <StatTiles
      stats={result.series.map((s) => ({
        name: seriesName(s, result.series, persons.noun),
        value: s.points[0]?.value == null ? none : (formatOf(s, result.series) ?? number)(s.points[0].value),
        change: s.change == null ? undefined : change(s.change),
      }))}
    />
  {/if}
{:else if result.kind === 'funnel'}
  <FunnelChart
    {result}
    noun={result.totals ? 'attempt' : persons.noun}
    optional={query?.steps.map((step) => step.optional)}
    onselect={ondrilldown && ((selection) => selectStep(result, selection))}
  />
  {#if result.points && result.steps[0]?.users}
    {@const times = result.points.map((p) => p.t)}
    <h3 class="subtitle">Conversion rate over time</h3>
    <LazyChart
      load={lineChart}
      {times}
      lines={[
        {
          name: 'Conversion rate',
          values: result.points.map((p) => (p.steps[0]?.users ? p.steps.at(-1)!.conversion : null)),
          format: percent,
        },
      ]}
      {interval}
      {timeZone}
      height={180}
      states={statesOf(times)}
      label="Conversion rate by time of the first step"
    />
  {/if}
{:else if result.kind === 'retention'}
  <div class="stack">
    {#each result.groups ?? [{ key: [], cohorts: result.cohorts }] as group, i (i)}
      {#if result.groups}<h3>{groupName(group.key, group.other)}</h3>{/if}
      <RetentionTable
        cohorts={group.cohorts}
        previous={previousCohorts(result, i)}
        columns={columnsOf(result)}
        noun={persons.noun}
        isRelative={query?.relative}
        interval={result.every}
        {timeZone}
        dataThrough={result.as_of.data_through}
        onselect={ondrilldown && !result.groups
          ? (cohort: number, column: number | null) => selectCell(result, cohort, column)
          : undefined}
      />
    {/each}
  </div>
{:else if result.kind === 'sessions'}
  {@const old = result.previous}
  <div class="stack">
    <StatTiles
      stats={[
        { name: 'Sessions', value: number(result.sessions), change: changeFrom(old?.sessions, result.sessions) },
        { name: 'Users', value: number(result.users), change: changeFrom(old?.users, result.users) },
        ...(result.share === undefined
          ? []
          : [
              {
                name: 'Share of all sessions',
                value: percent(result.share),
                change: changeFrom(old?.share, result.share),
              },
            ]),
        ...(result.conversion_rate === undefined
          ? []
          : [
              {
                name: 'Conversion rate',
                value: percent(result.conversion_rate),
                change: changeFrom(old?.conversion_rate, result.conversion_rate),
                hint: `Sessions with the goal: ${number(result.conversions)}`,
              },
            ]),
        ...(result.value === undefined
          ? []
          : [
              { name: 'Value', value: number(result.value), change: changeFrom(old?.value, result.value) },
              {
                name: 'Value per session',
                value: number(result.value_per_session),
                change: changeFrom(old?.value_per_session, result.value_per_session),
              },
            ]),
        {
          name: 'Median duration',
          value: duration(result.median_duration_seconds),
          change: changeFrom(old?.median_duration_seconds, result.median_duration_seconds),
        },
        {
          name: 'Events per session',
          value: number(result.mean_events),
          change: changeFrom(old?.mean_events, result.mean_events),
        },
        {
          name: 'Bounce rate',
          value: percent(result.bounce_rate),
          change: changeFrom(old?.bounce_rate, result.bounce_rate),
          hint: 'Sessions with a single event',
        },
      ]}
    />
    {#if result.points}
      {@const times = result.points.map((p) => p.t)}
      <LazyChart
        load={lineChart}
        {times}
        lines={[{ name: 'Sessions', values: result.points.map((p) => p.sessions) }]}
        {interval}
        {timeZone}
        {height}
        states={statesOf(times)}
        label="Sessions over time"
      />
    {/if}
    {#if result.groups}
      {@const hasGoal = result.conversions !== undefined}
      <BarList
        label="Sessions by group"
        columns={['Sessions', hasGoal ? 'Conversion rate' : 'Share']}
        total={result.sessions}
        bars={result.groups.map((g) => ({
          name: groupName(g.key, g.other),
          value: g.sessions,
          note: hasGoal ? percent(g.conversion_rate) : undefined,
        }))}
      />
    {/if}
  </div>
{:else if result.kind === 'paths'}
  {@const endsAtEvent = !!query?.end && !query.start}
  <div class="stack">
    {#each result.groups?.slice(0, maxPathGroups) ?? [{ ...result, key: [] }] as group, i (i)}
      {#if result.groups}<h3>
          {groupName(group.key)} <span class="soft">{count(group.sessions, 'session')}</span>
        </h3>{/if}
      <LazyChart
        load={pathsChart}
        links={group.links}
        dropOffs={group.drop_offs}
        {endsAtEvent}
        onselect={result.of ? undefined : ondrilldown && selectEvent}
      />
    {/each}
  </div>
{:else if result.kind === 'attribution'}
  {@const hasValue = result.value != null}
  <div class="stack">
    <p>
      <b class="big">{count(result.conversions, 'conversion')}</b>
      <span class="soft">
        {[
          hasValue && `Total value: ${number(result.value)}`,
          result.cost !== undefined && `Cost: ${number(result.cost)}`,
        ]
          .filter(Boolean)
          .join(' · ')}
      </span>
    </p>
    <BarList
      label="Conversions by channel"
      columns={['Conversions', hasValue ? 'Value' : 'Share']}
      total={result.conversions}
      bars={result.touchpoints.map((touchpoint) => ({
        name: touchpoint.key === null ? t('(no touchpoint)') : channelName(touchpoint.key, touchpoint.other),
        value: touchpoint.conversions,
        note: hasValue ? number(touchpoint.value) : undefined,
      }))}
    />
    {#if result.cost !== undefined}
      <ResultTable table={toTable(result)} {timeZone} label="Costs by channel" />
    {/if}
  </div>
{:else if result.kind === 'experiment'}
  <ExperimentChart {result} />
{:else if result.kind === 'top'}
  <BarList
    label="Top values of {propertyName(result.field)}"
    columns={['Events', 'Users']}
    bars={result.values.map((v) => ({
      name: v.value === null ? t('(not set)') : String(v.value),
      value: v.count,
      note: number(v.users),
      onclick: ondrilldown && (() => selectValue(v.value)),
    }))}
  />
{:else if result.kind === 'lifecycle'}
  {@const times = result.points.map((p) => p.t)}
  {#each result.groups ?? [{ key: [], points: result.points }] as group, i (i)}
    {@const name = result.groups ? groupName(group.key, group.other) : ''}
    {#if name}<h3 class="subtitle">{name}</h3>{/if}
    <LazyChart
      load={lineChart}
      type="bars"
      {times}
      {interval}
      {timeZone}
      height={name ? 180 : height}
      states={statesOf(times)}
      label={name ? `Lifecycle over time: ${name}` : 'Lifecycle over time'}
      lines={[
        { name: 'Returning', values: group.points.map((p) => p.returning) },
        { name: 'Resurrected', values: group.points.map((p) => p.resurrecting), color: 3 },
        { name: 'New', values: group.points.map((p) => p.new), color: 7 },
        { name: 'Dormant', values: group.points.map((p) => -p.dormant), color: 1 },
      ]}
    />
  {/each}
  <p class="small soft">
    Returning: also active in the period before. Resurrected: active again after a break. Dormant: no longer active.
  </p>
{:else if result.kind === 'stickiness'}
  {#each result.groups ?? [{ key: [], days: result.days }] as group, i (i)}
    {@const name = result.groups ? groupName(group.key, group.other) : ''}
    {#if name}<h3 class="subtitle">{name}</h3>{/if}
    <BarList
      label={name ? `Users by number of active periods: ${name}` : 'Users by number of active periods'}
      columns={['Users', 'Share']}
      total={group.days.reduce((sum, d) => sum + d.users, 0)}
      bars={group.days.map((d) => ({
        name: `Active on ${count(d.periods, result.every as Countable)}`,
        value: d.users,
      }))}
    />
  {/each}
{:else if result.kind === 'histogram'}
  <div class="stack">
    <StatTiles
      stats={[
        { name: 'Average', value: number(result.mean) },
        { name: 'Median', value: number(result.median) },
        { name: t('90th percentile'), value: number(result.p90) },
        { name: 'Minimum', value: number(result.min) },
        { name: 'Maximum', value: number(result.max) },
      ]}
    />
    <BarList
      label={histogramLabel(result.value)}
      columns={[/per user$/.test(result.value) ? (persons.noun === 'user' ? 'Users' : 'Accounts') : 'Events', 'Share']}
      bars={result.buckets.map((b) => ({ name: bucketName(result, b), value: b.count, note: percent(b.share) }))}
    />
  </div>
{:else if result.kind === 'events'}
  <EventList events={result.events} />
{:else if result.kind === 'users'}
  <p>
    <b class="big">{count(result.count, persons.noun)}</b>
  </p>
  <ul class="plain users">
    {#each result.users as user (user)}<li><a href={persons.href(user)}>{user}</a></li>{/each}
  </ul>
{/if}
{#if 'previous' in result && result.previous}
  {@const { from, to } = result.previous}
  <p class="small soft comparison">
    Compared to {date(from, timeZone)} – {date(new Date(Date.parse(to) - 1).toISOString(), timeZone)}
  </p>
{/if}

<style>
  .comparison {
    padding-top: 8px;
  }
  .subtitle {
    padding: 12px 0 6px;
  }
  .users {
    columns: 220px;
  }
  .users a {
    display: inline-block;
    padding: 4px 0;
  }
</style>
