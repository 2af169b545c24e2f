<script lang="ts">
  import type { Snippet } from 'svelte'
  import ResultChart from '../charts/ResultChart.svelte'
  import { alertQuery } from '../lib/alerts'
  import { annotations } from '../lib/annotations.svelte'
  import { query, type ApiError, type QueryResult } from '../lib/api'
  import { download, toPng } from '../lib/download'
  import type { Drilldown } from '../lib/drilldown'
  import { count, dateTime, duration, t } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import { hashFor } from '../lib/router.svelte'
  import { copyText, canEdit, notify, shared } from '../lib/state.svelte'
  import { toCsv, toTable } from '../lib/table'
  import ErrorMessage from './ErrorMessage.svelte'
  import Menu from './Menu.svelte'
  import SmallGroups from './SmallGroups.svelte'
  import UserListDialog from './UserListDialog.svelte'

  // Runs a query and shows its result.
  interface Props {
    title: string
    text: string // the query
    table?: boolean
    stacked?: boolean
    height?: number
    refreshCount?: number // a change runs the query again
    exploreLink?: boolean
    hideSyntaxErrors?: boolean // an editor shows them
    showStats?: boolean
    onresult?: (result: QueryResult | undefined, error: ApiError | undefined) => void
    ontable?: (table: boolean) => void
    actions?: Snippet
    details?: Snippet // below the title
  }
  let {
    title,
    text,
    table = $bindable(false),
    stacked = false,
    height = 260,
    refreshCount = 0,
    exploreLink = true,
    hideSyntaxErrors = false,
    showStats = true,
    onresult,
    ontable,
    actions,
    details,
  }: Props = $props()

  const loader = new Loader<QueryResult>()
  let drilldown: Drilldown | undefined = $state.raw()
  let body: HTMLElement | undefined = $state()

  $effect(() => {
    const search = refreshCount > 0 ? '?cache=off' : ''
    const current = text
    if (!current.trim()) return
    void loader.run((signal) => query(current, signal, search)).then(() => onresult?.(loader.value, loader.error))
    return () => loader.stop()
  })

  const result = $derived(loader.value)
  const visibleError = $derived(hideSyntaxErrors && loader.error?.details.line ? undefined : loader.error)
  const isOverTime = $derived(!!result && ['trend', 'sessions', 'funnel', 'lifecycle'].includes(result.kind))
  const canFollow = $derived(
    canEdit() &&
      ((result?.kind === 'trend' && !!result.series[0]?.points[1]) || (result?.kind === 'funnel' && !!result.points)),
  )
  const alertText = $derived(canEdit() && result?.kind === 'trend' ? alertQuery(text) : '')
  const filename = $derived(
    title
      .replace(/[^\p{L}\p{N}]+/gu, '-')
      .replace(/^-|-$/g, '')
      .toLowerCase() || 'spoor',
  )

  const link = () =>
    new URL('./' + hashFor('explore', '', { q: text, view: table ? 'table' : undefined }), location.href).href
  const curl = () =>
    `curl ${new URL('./api/query', location.href).href.replace(/#.*/, '')} --data-raw '${text.replaceAll("'", `'\\''`)}'`
  async function downloadPng() {
    if (!body) return
    try {
      download(filename + '.png', await toPng(body))
    } catch (e) {
      notify('Couldn’t create the image: ' + (e as Error).message)
    }
  }
  function stats(r: QueryResult): string {
    const scanned = r.stats.cached
      ? t('cached result')
      : r.stats.rows_scanned > 0 &&
        t(`${count(r.stats.rows_scanned, 'event')} scanned in ${duration(r.stats.elapsed_ms / 1000)}`)
    const engine = r.stats.engine && t(`answered by ${r.stats.engine}`)
    return [r.as_of.data_through && `Includes events up to ${dateTime(r.as_of.data_through)}`, scanned, engine]
      .filter(Boolean)
      .join(' · ')
  }
  function toggleTable() {
    table = !table
    ontable?.(table)
  }
</script>

<section class="card" aria-label={title} aria-busy={loader.busy}>
  <div class="row apart head">
    <h2 class="grow clip">{title}</h2>
    <div class="row actions">
      {@render actions?.()}
      {#if result && result.kind !== 'events'}
        <button class="button small" class:on={table} aria-pressed={table} onclick={toggleTable}>Table</button>
      {/if}
      <Menu
        label="Share or export {title}"
        text="⋯"
        items={[
          ...(exploreLink ? [{ label: 'Open in Explore', href: hashFor('explore', '', { q: text }) }] : []),
          { label: 'Copy link', onclick: () => copyText(link(), 'Link') },
          { label: 'Copy query', onclick: () => copyText(text, 'Query') },
          { label: 'Copy as curl', onclick: () => copyText(curl(), 'Command') },
          { label: 'Download CSV', onclick: () => result && download(filename + '.csv', toCsv(toTable(result))) },
          { label: 'Download PNG', onclick: downloadPng },
          ...(canFollow ? [{ label: 'Follow live', href: hashFor('live', '', { q: text }) }] : []),
          ...(alertText ? [{ label: 'Create alert', href: hashFor('alerts', '', { q: alertText }) }] : []),
          ...(isOverTime ? [{ label: 'Annotations…', onclick: () => (annotations.dialogOpen = true) }] : []),
        ]}
      />
    </div>
  </div>
  {@render details?.()}
  <ErrorMessage error={visibleError} />
  <div
    class="body"
    class:busy={loader.busy && result}
    bind:this={body}
    style:min-height="{result || loader.error ? 0 : height}px"
  >
    {#if result}
      {#each result.warnings ?? [] as warning (warning)}<p class="note warn small">{warning}</p>{/each}
      {#if result.small_groups}<SmallGroups hidden={result.small_groups} />{/if}
      <ResultChart
        {result}
        {table}
        {stacked}
        {height}
        ondrilldown={shared.session?.restricted ? undefined : (d) => (drilldown = d)}
      />
    {:else if !loader.error && text.trim()}
      <p class="soft small">Loading…</p>
    {/if}
  </div>
  {#if result && showStats}<p class="small soft stats">{stats(result)}</p>{/if}
</section>
{#if drilldown}{#key drilldown}<UserListDialog {drilldown} onclose={() => (drilldown = undefined)} />{/key}{/if}

<style>
  section {
    display: flex;
    flex-direction: column;
  }
  .head {
    margin-bottom: 10px;
    flex-wrap: nowrap;
  }
  .actions {
    flex: none;
    flex-wrap: nowrap;
    gap: 4px;
  }
  .body {
    flex: 1;
    background: var(--card);
  }
  .stats {
    padding-top: 10px;
  }
  .note {
    margin-bottom: 10px;
  }
</style>
