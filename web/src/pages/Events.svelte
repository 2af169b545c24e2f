<script lang="ts">
  import Card from '../components/Card.svelte'
  import DataTable from '../components/DataTable.svelte'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import ResultCard from '../components/ResultCard.svelte'
  import { encode, get, send, store, type Catalog, type Stored } from '../lib/api'
  import { count, dateTime, percent, propertyName, relativeTime } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import { askBeforeLeaving, hashFor, route } from '../lib/router.svelte'
  import { adminOnly, isAdmin, loadCatalog, notify, shared } from '../lib/state.svelte'
  import { defaultPeriod } from '../query/defaults'
  import { eventText } from '../query/tokenizer'

  type Mode = 'observe' | 'enforce' | 'off'
  interface Schema extends Stored {
    event: string
    mode: Mode
    version: number
    violations: number
    versions?: { version: number; at: string; schema: unknown }[]
  }
  interface SchemaChange {
    path: string
    what: string
    from?: string
    to?: string
    narrows: boolean
    widens: boolean
  }
  const name = route.name
  const now = Date.now()
  const modes: Record<Mode, string> = { observe: 'Report violations', enforce: 'Reject violations', off: 'Off' }

  const schemas = new Loader<Schema[]>()
  const schema = new Loader<Schema | undefined>()
  const properties = new Loader<Catalog>()
  const changes = new Loader<SchemaChange[]>()
  let text = $state('')
  let savedText = ''
  let mode: Mode = $state('observe')
  let error: Error | undefined = $state.raw()

  const loadSchemas = async (signal: AbortSignal) => (await get<{ schemas: Schema[] }>('api/schemas', signal)).schemas
  const loadSchema = () =>
    schema.run(async (signal) => {
      const hasSchema = (await loadSchemas(signal)).some((s) => s.event === name)
      if (!hasSchema) return undefined
      const loaded = await get<Schema>(`api/schemas/${encode(name)}/versions`, signal)
      savedText = JSON.stringify(loaded.versions!.at(-1)!.schema, null, 2)
      text = savedText
      mode = loaded.mode
      return loaded
    })
  $effect(() => {
    if (name) {
      void properties.run((signal) => get<Catalog>('api/catalog?event=' + encode(name), signal))
      void loadSchema()
    } else {
      void loadCatalog()
      void schemas.run(loadSchemas)
    }
    return () => [schemas, schema, properties, changes].forEach((loader) => loader.stop())
  })

  $effect(() => askBeforeLeaving(() => isAdmin() && text !== savedText))

  async function suggestSchema() {
    try {
      const { schema, events } = await get<{ schema: unknown; events: number }>(`api/schemas/${encode(name)}/infer`)
      text = JSON.stringify(schema, null, 2)
      notify(`Created from ${count(events, 'event')}. Review it, then save.`)
      error = undefined
    } catch (e) {
      error = e as Error
    }
  }
  function parseSchema(): unknown {
    try {
      return JSON.parse(text)
    } catch (e) {
      throw new Error('The schema is not valid JSON: ' + (e as Error).message)
    }
  }
  // What an enforced schema would have rejected in the last week.
  interface Review {
    days: number
    events: number
    rejected: number
    people: number
    reasons: { message: string; events: number }[]
  }
  let review: Review | undefined = $state.raw()
  async function checkAndSave() {
    try {
      error = review = undefined
      if (mode === 'enforce') {
        const path = `api/schemas/${encode(name)}?mode=enforce&dryRun=1`
        const checked = (await send<{ review?: Review }>('PUT', path, parseSchema())).review
        if (checked?.rejected) {
          review = checked
          return
        }
      }
      await saveSchema()
    } catch (e) {
      error = e as Error
    }
  }
  async function saveSchema() {
    try {
      review = undefined
      const saved = await store<Schema>(`api/schemas/${encode(name)}?mode=${mode}`, parseSchema(), schema.value)
      notify(`Schema saved as version ${saved.version}`)
      error = undefined
      await loadSchema()
    } catch (e) {
      error = e as Error
    }
  }
  const showChanges = (version: number) =>
    changes.run(
      async (signal) =>
        (
          await get<{ changes: SchemaChange[] }>(
            `api/schemas/${encode(name)}/diff?from=${version - 1}&to=${version}`,
            signal,
          )
        ).changes,
    )

  function schemaCell(event: string) {
    const found = schemas.value?.find((s) => s.event === event)
    if (!found) return { text: 'No schema', tone: '' as const }
    if (found.violations > 0) return { text: count(found.violations, 'violation'), tone: 'warn' as const }
    return { text: modes[found.mode], tone: 'good' as const }
  }
  function effectCell(change: SchemaChange) {
    const effects = [change.narrows && 'Stricter', change.widens && 'Less strict'].filter(Boolean)
    return { text: effects.join(', ') || 'None', tone: change.narrows ? ('warn' as const) : ('' as const) }
  }
  const period = $derived.by(() => {
    const { last, from, to } = defaultPeriod()
    return last ? `last ${last}` : `from ${from} to ${to}`
  })
</script>

<div class="stack wide">
  {#if !name}
    <div>
      <h1>Events</h1>
      <p class="soft">All events that were tracked. Select one to see its properties and its schema.</p>
    </div>
    <section class="card" aria-label="Events">
      <DataTable
        label="Events"
        columns={['Event', 'Count', 'Last seen', 'Schema']}
        empty="No events yet."
        error={shared.catalogLoaded && !shared.catalog
          ? new Error('Can’t load the events. Reload the page to try again.')
          : undefined}
        rows={shared.catalog?.events.map((e) => [
          { text: e.name, href: hashFor('events', e.name) },
          e.events,
          relativeTime(e.last_seen, now),
          schemaCell(e.name),
        ])}
      />
    </section>
  {:else}
    <div class="row apart">
      <h1>{name}</h1>
      <a class="button small" href={hashFor('dead-letters', '', { event: name })}>Dead letters of this event</a>
    </div>
    {#if shared.catalogLoaded}
      <ResultCard
        title="Events and users"
        text={`trend count, users of ${eventText(name)} every day ${period}`}
        height={160}
      />
    {/if}
    <Card title="Properties">
      <DataTable
        label="Properties"
        columns={['Property', 'Type', 'Share of events', 'Examples']}
        empty="This event has no properties."
        error={properties.error}
        rows={properties.value?.fields.map((f) => [
          propertyName(f.field),
          f.kinds.join(', '),
          percent(f.share),
          f.examples
            .slice(0, 5)
            .map((x) => JSON.stringify(x))
            .join(', '),
        ])}
      />
    </Card>
    <Card
      title="Schema"
      hint="The properties that this event must have, as JSON Schema. It catches tracking mistakes early."
    >
      {#snippet actions()}{#if schema.value}<span class="tag">Version {schema.value.version}</span>{/if}{/snippet}
      <textarea
        class="code"
        rows={Math.min(24, Math.max(6, text.split('\n').length))}
        bind:value={text}
        aria-label="Schema"
        spellcheck="false"
        placeholder="No schema yet. Create one from the stored events."></textarea>
      <ErrorMessage {error} />
      <div class="row">
        <button class="button" onclick={suggestSchema}>Create from stored events</button>
        <select bind:value={mode} aria-label="Mode">
          {#each Object.entries(modes) as [value, label] (value)}<option {value}>{label}</option>{/each}
        </select>
        <button
          class="button main"
          disabled={!isAdmin() || !text.trim()}
          title={isAdmin() ? undefined : adminOnly}
          onclick={checkAndSave}
        >
          Save schema
        </button>
      </div>
      {#if review}
        <div class="note warn stack" role="alert">
          <p>
            <b>Not saved yet.</b> In the last {review.days} days, this schema would have rejected
            {count(review.rejected, 'event')} of {count(review.people, 'user')}, which is
            {percent(review.rejected / review.events)} of all {name} events.
          </p>
          <ul>
            {#each review.reasons as reason (reason.message)}
              <li>{reason.message}: {count(reason.events, 'event')}</li>
            {/each}
          </ul>
          <div class="row">
            <button class="button danger" onclick={saveSchema}>Reject such events from now on</button>
            <button
              class="button"
              onclick={() => {
                mode = 'observe'
                void saveSchema()
              }}
            >
              Only report them
            </button>
            <button class="button" onclick={() => (review = undefined)}>Change the schema</button>
          </div>
        </div>
      {/if}
      <p class="small soft">
        “Report violations” stores all events and counts mistakes. “Reject violations” moves invalid events to the dead
        letters.
      </p>
      {#if schema.value?.versions}
        <h3>Versions</h3>
        <DataTable
          label="Versions"
          columns={['Version', 'Saved', 'Changes']}
          rows={schema.value.versions
            .toReversed()
            .map((v) => [
              String(v.version),
              dateTime(v.at),
              v.version > 1 ? { text: 'Show changes', onclick: () => void showChanges(v.version) } : 'First version',
            ])}
        />
        {#if changes.value}
          <DataTable
            label="Changes"
            columns={['Property', 'Change', 'Before', 'After', 'Effect']}
            rows={changes.value.map((c) => [c.path, c.what, c.from ?? '', c.to ?? '', effectCell(c)])}
            empty="No changes."
          />
        {/if}
      {/if}
    </Card>
  {/if}
</div>
