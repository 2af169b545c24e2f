<script lang="ts">
  import DestinationForm from '../components/destinations/DestinationForm.svelte'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import FormDialog from '../components/FormDialog.svelte'
  import Menu from '../components/Menu.svelte'
  import { encode, get, send, store } from '../lib/api'
  import type { Destination } from '../lib/destinations'
  import { count, dateTime, duration, number, relativeTime } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import { adminOnly, isAdmin, notify } from '../lib/state.svelte'

  const destinations = new Loader<Destination[]>()
  let editing: Destination | 'new' | undefined = $state.raw()
  let replaying: Destination | undefined = $state.raw()
  let deleting: Destination | undefined = $state.raw()
  let since = $state('')
  let refused: Destination | undefined = $state.raw() // with its failures
  const refreshInterval = 3000 // ms

  const load = () =>
    destinations.run(
      async (signal) => (await get<{ destinations: Destination[] }>('api/destinations', signal)).destinations,
    )
  $effect(() => {
    if (!isAdmin()) return
    void load()
    const timer = setInterval(() => document.hidden || void load(), refreshInterval)
    return () => {
      clearInterval(timer)
      destinations.stop()
    }
  })

  const path = ({ name }: Destination): string => 'api/destinations/' + encode(name)
  async function change(what: string, action: () => Promise<unknown>) {
    try {
      await action()
      notify(what)
    } catch (e) {
      notify((e as Error).message)
    }
    refused = undefined
    void load()
  }
  const pause = (d: Destination, paused: boolean) =>
    change(paused ? 'Destination paused' : 'Destination resumed', () =>
      store(
        path(d),
        {
          title: d.title,
          type: d.type,
          events: d.events,
          where: d.where,
          cohorts: d.cohorts,
          sessions: d.sessions,
          paused,
        },
        d,
      ),
    )
  const actions = (d: Destination) => [
    { label: 'Edit', onclick: () => (editing = d) },
    { label: 'Send test', onclick: () => change('The test event arrived', () => send('POST', path(d) + '/test')) },
    d.paused ? { label: 'Resume', onclick: () => pause(d, false) } : { label: 'Pause', onclick: () => pause(d, true) },
    { label: 'Send events again', onclick: () => (replaying = d) },
    { label: 'Delete', onclick: () => (deleting = d) },
  ]
  async function remove(d: Destination) {
    await send('DELETE', path(d))
    notify('Destination deleted')
    void load()
  }
  const showRefused = async (d: Destination) => (refused = await get<Destination>(path(d)))
  const sendRefused = (d: Destination) =>
    change('Refused events sent again', () => send('POST', path(d) + '/replay', { failed: true }))

  const slow = 10 // seconds
  const stateOf = (d: Destination) => {
    if (d.paused) return { text: 'Paused', tone: '' }
    if (d.error) return { text: 'Failing', tone: 'bad' }
    return d.lag_seconds > slow ? { text: 'Catching up', tone: 'warn' } : { text: 'OK', tone: 'good' }
  }
  function close() {
    editing = undefined
    void load()
  }
</script>

<div class="stack wide">
  <div class="row apart">
    <div>
      <h1>Destinations</h1>
      <p class="soft">Other systems that get your events as they happen.</p>
    </div>
    <button
      class="button main"
      disabled={!isAdmin()}
      title={isAdmin() ? undefined : adminOnly}
      onclick={() => (editing = 'new')}
    >
      New destination
    </button>
  </div>
  {#if editing && destinations.value}
    {#key editing}
      <DestinationForm
        destination={editing === 'new' ? undefined : editing}
        names={destinations.value.map((d) => d.name)}
        onclose={close}
      />
    {/key}
  {/if}
  {#if replaying}
    <FormDialog
      title="Send events again"
      action="Send"
      onsubmit={() => send('POST', path(replaying!) + '/replay', { since: new Date(since).toISOString() })}
      onclose={() => (replaying = undefined)}
    >
      <p>All events that arrived since this time are sent again, and new ones after them.</p>
      <label class="label">Since <input type="datetime-local" bind:value={since} required /></label>
    </FormDialog>
  {/if}
  {#if deleting}
    <FormDialog
      title="Delete destination"
      action="Delete"
      isDestructive
      onsubmit={() => remove(deleting!)}
      onclose={() => (deleting = undefined)}
    >
      <p>“{deleting.title || deleting.name}” gets no more events. To stop for a while, pause it instead.</p>
    </FormDialog>
  {/if}
  <ErrorMessage error={destinations.error} />
  <section class="card" aria-label="Destinations">
    <ul class="plain stack">
      {#each destinations.value ?? [] as d (d.name)}
        {@const { text, tone } = stateOf(d)}
        <li>
          <div class="row apart">
            <span><b>{d.title || d.name}</b> <span class="soft">{d.host}</span></span>
            <span class="row">
              <span class="tag {tone}">{text}</span>
              <Menu label="Actions for {d.title || d.name}" text="⋯" items={actions(d)} />
            </span>
          </div>
          <p class="small">
            <span>Delivered: {count(d.delivered, 'event')}</span>
            {#if d.last_sent}<span class="soft">Latest: {relativeTime(d.last_sent, Date.now())}</span>{/if}
          </p>
          {#if d.lag_seconds > slow}
            <p class="small">The next event has been waiting for {duration(d.lag_seconds)}.</p>
          {/if}
          {#if d.error}<p class="small bad">Trying again: {d.error}</p>{/if}
          {#if d.failed > 0}
            <button class="quiet small" aria-expanded={refused?.name === d.name} onclick={() => showRefused(d)}>
              Events refused: {number(d.failed)}
            </button>
          {/if}
          {#if refused?.name === d.name}
            <ul class="plain small" aria-label="Refused events">
              {#each refused.failures ?? [] as f (f.eventId)}
                <li><b>{f.eventName}</b> {dateTime(f.timestamp)}: {f.reason}</li>
              {:else}
                <li class="soft">There are none to send again.</li>
              {/each}
            </ul>
            {#if refused.failures?.length}
              <button class="button small" onclick={() => sendRefused(d)}>Send them again</button>
            {/if}
          {/if}
        </li>
      {:else}
        <li class="soft">
          {#if !isAdmin()}
            Only admins can see destinations.
          {:else if destinations.value}
            No destinations yet. Add a webhook of your own, or a server that takes Segment’s calls.
          {:else}
            Loading…
          {/if}
        </li>
      {/each}
    </ul>
  </section>
</div>

<style>
  .stack > li + li {
    border-top: 1px solid var(--line);
    padding-top: 12px;
  }
</style>
