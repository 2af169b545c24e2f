<script lang="ts">
  import { lineChart } from '../charts/lazy'
  import LazyChart from '../charts/LazyChart.svelte'
  import StatTiles from '../charts/StatTiles.svelte'
  import Card from '../components/Card.svelte'
  import DataTable from '../components/DataTable.svelte'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import { get } from '../lib/api'
  import { number, percent, relativeTime, t } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import { durationSeconds } from '../lib/periods'
  import { hashFor } from '../lib/router.svelte'
  import { durationLabel } from '../query/labels'

  const metrics = {
    received: { name: 'Received', hint: 'All events that arrived' },
    duplicates: { name: 'Duplicates', hint: 'Events that arrived more than once. They are stored once.' },
    violating: { name: 'Schema violations', hint: 'Events that break their schema' },
    missing: { name: 'Missing properties', hint: 'Schema violations where a required property is missing' },
    unknown: { name: 'Unexpected events', hint: 'Events without a schema, if the policy requires one' },
    refused: { name: 'Rejected', hint: 'Events that became dead letters' },
    dropped: { name: 'No consent', hint: 'Events dropped because the user did not consent' },
    redacted: { name: 'Redacted', hint: 'Events with personal data removed' },
    future: { name: 'In the future', hint: 'Events with a time more than 5 minutes ahead. Check the device clock.' },
    tooLate: { name: 'Too late', hint: 'Events older than the policy allows' },
  }
  type Metric = keyof typeof metrics
  type Counts = Record<Metric, number>
  interface Report {
    series: (Counts & {
      event: string
      source: string
      late: Record<string, number>
      points?: (Counts & { t: string })[]
    })[]
    sources: { source: string; latest: string }[]
    sharedUsers?: { userId: string; devices: number }[] // not from earlier versions
    quotas?: { source: string; quota: string; used: number; limit: number; rejected: number; examples: string[] }[]
  }
  const allMetrics = Object.keys(metrics) as Metric[]
  const chartMetrics: Metric[] = ['received', 'duplicates', 'violating', 'refused']
  const tableMetrics = allMetrics.slice(0, 6)
  const maxRows = 200
  const quotaNames: Record<string, string> = {
    eventNames: 'New event names',
    propertyNames: 'New property names',
    eventDays: 'Past or future dates',
    traitNames: 'Trait names',
    traitBytes: 'Bytes of traits',
  }

  const report = new Loader<Report>()
  const refreshInterval = 15_000 // ms
  let now = $state(Date.now())
  $effect(() => {
    const refresh = () => {
      now = Date.now()
      void report.run((signal) => get<Report>('api/quality?hours=24&points=1', signal))
    }
    refresh()
    const timer = setInterval(refresh, refreshInterval)
    return () => {
      clearInterval(timer)
      report.stop()
    }
  })

  const series = $derived(report.value?.series ?? [])
  const total = (metric: Metric): number => series.reduce((sum, s) => sum + s[metric], 0)
  const hours = $derived([...new Set(series.flatMap((s) => (s.points ?? []).map((p) => p.t)))].sort())
  const hourly = (metric: Metric): number[] =>
    hours.map((t) => series.reduce((sum, s) => sum + (s.points?.find((p) => p.t === t)?.[metric] ?? 0), 0))
  const delays = $derived(Object.keys(series[0]?.late ?? {}).sort((a, b) => durationSeconds(a) - durationSeconds(b)))
  const delayName = (delay: string, i: number): string =>
    delay === 'older' ? `More than ${durationLabel(delays[i - 1] ?? '')}` : `Up to ${durationLabel(delay)}`
  const share = (metric: Metric): string | undefined =>
    metric !== 'received' && total(metric) > 0 ? percent(total(metric) / Math.max(1, total('received'))) : undefined
</script>

<div class="stack wide">
  <div>
    <h1>Data quality</h1>
    <p class="soft">Problems in the events that this server received in the last 24 hours.</p>
  </div>
  <ErrorMessage error={report.error} />
  {#if report.value?.quotas?.length}
    <Card
      title="Sources with too many names"
      hint="These sources probably put IDs into names. Send IDs as values instead. If the names are intended, raise the quotas in the policy and replay the dead letters. To free trait names, run spoor person delete-traits."
    >
      <DataTable
        label="Sources with too many names"
        columns={['Source', 'Quota', 'Used', 'Limit', 'Rejected', 'Examples']}
        rows={report.value.quotas.map((q) => [
          q.source || t('(not set)'),
          quotaNames[q.quota] ?? q.quota,
          q.used,
          q.limit,
          q.rejected,
          q.examples.join(', '),
        ])}
      />
    </Card>
  {/if}
  {#if report.value && series.length === 0}
    <section class="card"><p>No events received in the last 24 hours.</p></section>
  {:else if report.value}
    <section class="card" aria-label="Summary">
      <StatTiles
        stats={allMetrics.map((metric) => ({
          name: metrics[metric].name,
          hint: metrics[metric].hint,
          value: number(total(metric)),
          share: share(metric),
        }))}
      />
    </section>
    {#if hours.length > 1}
      <Card title="By hour">
        <LazyChart
          load={lineChart}
          times={hours}
          interval="hour"
          height={180}
          label="Events by hour"
          lines={chartMetrics.map((metric) => ({ name: metrics[metric].name, values: hourly(metric) }))}
        />
      </Card>
    {/if}
    <Card title="Sources">
      <DataTable
        label="Sources"
        columns={['Source', 'Last event received']}
        rows={report.value.sources.map((s) => [s.source || t('(not set)'), relativeTime(s.latest, now)])}
      />
    </Card>
    {#if report.value.sharedUsers?.length}
      <Card
        title="Shared user IDs"
        hint="An ID with more than 100 devices is probably a placeholder such as “test”, so it links no more devices. Separate its devices with spoor person unlink ID, or add a real account to sharedAccounts in the policy."
      >
        <DataTable
          label="Shared user IDs"
          columns={['User ID', 'Devices']}
          rows={report.value.sharedUsers.map((u) => [{ text: u.userId, href: hashFor('users', u.userId) }, u.devices])}
        />
      </Card>
    {/if}
    <Card title="Delay" hint="How long after they happened events arrived. Offline devices send theirs later.">
      <DataTable
        label="Delay"
        columns={delays.map(delayName)}
        rows={delays.length ? [delays.map((delay) => series.reduce((sum, s) => sum + (s.late[delay] ?? 0), 0))] : []}
      />
    </Card>
    <Card title="By event">
      <DataTable
        label="By event"
        columns={['Event', 'Source', ...tableMetrics.map((metric) => metrics[metric].name)]}
        rows={series
          .slice(0, maxRows)
          .map((s) => [
            { text: s.event, href: hashFor('events', s.event) },
            s.source || t('(not set)'),
            ...tableMetrics.map((metric) => s[metric]),
          ])}
      />
    </Card>
  {/if}
</div>
