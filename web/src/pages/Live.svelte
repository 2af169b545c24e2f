<script lang="ts">
  import { SvelteMap } from 'svelte/reactivity'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import MetricCard from '../components/metrics/MetricCard.svelte'
  import MetricForm from '../components/metrics/MetricForm.svelte'
  import { encode, send, store, streamMetrics, type Metric } from '../lib/api'
  import { hashFor, route, setArgs } from '../lib/router.svelte'
  import { canEdit, editorsOnly, notify } from '../lib/state.svelte'

  const maxWindows = 60
  const reconnectAfter = 2000 // ms
  const metrics = new SvelteMap<string, Metric>()
  let isConnected = $state(false)
  let error: Error | undefined = $state.raw()
  let editing: Metric | 'new' | undefined = $state.raw(route.args.q ? 'new' : undefined)

  function update(change: Metric) {
    if (change.deleted) {
      metrics.delete(change.name)
      return
    }
    const known = metrics.get(change.name)
    const isSame = known?.query === change.query
    const changed = new Set(change.windows.map((w) => w.from))
    const kept = isSame ? known!.windows.filter((w) => !changed.has(w.from)) : []
    const windows = [...kept, ...change.windows].sort((a, b) => (a.from < b.from ? -1 : 1)).slice(-maxWindows)
    metrics.set(change.name, { ...change, windows })
  }

  $effect(() => {
    const stop = new AbortController()
    void (async () => {
      while (!stop.signal.aborted) {
        try {
          const stream = streamMetrics(update, stop.signal)
          isConnected = true
          await stream
          error = undefined
        } catch (e) {
          if (!stop.signal.aborted) error = e as Error
        }
        await new Promise((done) => setTimeout(done, reconnectAfter))
      }
    })()
    return () => stop.abort()
  })

  function close() {
    editing = undefined
    if (route.args.q) setArgs({ q: undefined })
  }
  let deleted: Metric | undefined = $state.raw()
  async function remove(metric: Metric) {
    try {
      await send('DELETE', 'api/metrics/' + encode(metric.name))
      metrics.delete(metric.name)
      deleted = metric
      scrollTo(0, 0) // to the button that undoes it
    } catch (e) {
      notify((e as Error).message)
    }
  }
  async function restore({ name, title, query, lateness }: Metric) {
    try {
      await store('api/metrics/' + encode(name), { title, query, lateness }, undefined)
      deleted = undefined
    } catch (e) {
      notify((e as Error).message)
    }
  }
  const sorted = $derived([...metrics.values()].sort((a, b) => (a.name < b.name ? -1 : 1)))
</script>

<div class="stack wide">
  <div class="row apart">
    <div>
      <h1>Live metrics</h1>
      <p class="soft">
        Metrics that update as events arrive. <a href={hashFor('')}>See the latest events</a>
      </p>
    </div>
    <button
      class="button main"
      disabled={!canEdit()}
      title={canEdit() ? undefined : editorsOnly}
      onclick={() => (editing = 'new')}
    >
      New metric
    </button>
  </div>
  {#if editing}
    {#key editing}
      <MetricForm metric={editing === 'new' ? undefined : editing} query={route.args.q} onclose={close} />
    {/key}
  {/if}
  <ErrorMessage {error} />
  {#if deleted}
    <p class="note row" role="status">
      <span class="grow">“{deleted.title || deleted.name}” was deleted.</span>
      <button class="button small" onclick={() => restore(deleted!)}>Undo</button>
    </p>
  {/if}
  {#if sorted.length}
    <div class="grid">
      {#each sorted as metric (metric.name)}
        <MetricCard {metric} onedit={() => (editing = metric)} ondelete={() => remove(metric)} />
      {/each}
    </div>
  {:else if isConnected && !editing}
    <section class="card" aria-label="Metrics">
      <p class="soft">
        Follow orders per minute, errors, or the conversion rate of your checkout. Choose “New metric” to start.
        Prometheus and Grafana can read the numbers, too.
      </p>
    </section>
  {/if}
</div>

<style>
  .grid {
    grid-template-columns: repeat(auto-fill, minmax(min(100%, 320px), 1fr));
  }
</style>
