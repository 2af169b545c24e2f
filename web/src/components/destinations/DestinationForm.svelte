<script lang="ts">
  import { encode, send, store, type Stored } from '../../lib/api'
  import { cohortEvents, sessionEvent, type Destination } from '../../lib/destinations'
  import { notify } from '../../lib/state.svelte'
  import { cohortNames } from '../../lib/suggestions'
  import type { Selection } from '../../query/model'
  import EventPicker from '../builder/EventPicker.svelte'
  import Combobox from '../Combobox.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'

  interface Props {
    destination?: Destination // undefined for a new one
    names: string[] // of all destinations
    onclose: () => void
  }
  const { destination, names, onclose }: Props = $props()
  // svelte-ignore state_referenced_locally
  const old = destination // the form is made again for another one
  let title = $state(old?.title ?? '')
  let type = $state(old?.type ?? 'webhook')
  let url = $state('')
  let secret = $state('')
  const hasOnlyCohort = !!old?.cohorts?.length && old.events?.every((name) => cohortEvents.includes(name))
  const hasOnlySessions = !!old?.sessions && old.events?.join() === sessionEvent
  const events = hasOnlyCohort || hasOnlySessions ? [] : (old?.events ?? [])
  const selection: Selection = $state({
    any: !events.length,
    names: [...events],
    where: old?.where ?? '',
  })
  let cohort = $state(old?.cohorts?.[0] ?? '')
  let content = $state(hasOnlyCohort ? 'cohort' : hasOnlySessions ? 'sessions' : 'events')
  let error: Error | undefined = $state.raw()
  let busy = $state(false)

  function newName(): string {
    const base =
      title
        .trim()
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N}]+/gu, '-')
        .slice(0, 60) || 'destination'
    let name = base
    for (let i = 2; names.includes(name); i++) name = `${base}-${i}`
    return name
  }

  function chosenContent() {
    if (content === 'cohort') return { events: cohortEvents, cohorts: [cohort] }
    if (content === 'sessions') return { events: [sessionEvent], sessions: true }
    return {
      events: selection.names.filter(Boolean),
      where: selection.where,
      cohorts: hasOnlyCohort ? [] : old?.cohorts,
      sessions: !hasOnlySessions && old?.sessions,
    }
  }

  // svelte-ignore state_referenced_locally
  let loaded: Stored | undefined = old

  // A new destination is saved only if the test event arrives, so a wrong address does not go unnoticed.
  async function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    busy = true
    const path = 'api/destinations/' + encode(old?.name ?? newName())
    try {
      const settings = {
        title: title.trim(),
        type,
        url: url.trim(),
        secret: secret.trim(),
        ...chosenContent(),
        paused: old?.paused ?? false,
      }
      const saved = await store<{ index: number; warnings?: string[] }>(path, settings, loaded)
      loaded &&= saved // for another try, if the test fails
      try {
        await send('POST', path + '/test')
      } catch (e) {
        if (!old) await send('DELETE', path)
        throw e
      }
      notify(saved.warnings?.join('. ') ?? 'Destination saved. The test event arrived.')
      onclose()
    } catch (e) {
      error = e as Error
    }
    busy = false
  }
</script>

<section class="card stack" aria-label={old ? 'Edit destination' : 'New destination'}>
  <h2>{old ? 'Edit destination' : 'New destination'}</h2>
  <form id="destination" class="stack" {onsubmit}>
    <div class="columns">
      <label class="label">Name <input bind:value={title} required maxlength="100" placeholder="CRM" /></label>
      <label class="label">
        <span>Type</span>
        <select bind:value={type} disabled={!!old}>
          <option value="webhook">Webhook</option>
          <option value="segment">Segment, RudderStack or another Spoor</option>
          <option value="kafka">Kafka topic</option>
        </select>
      </label>
    </div>
    <label class="label">
      URL
      <input
        bind:value={url}
        required={!old}
        placeholder={old ? 'Unchanged' : type === 'kafka' ? 'kafka://broker:9092/topic' : 'https://'}
        autocomplete="off"
        spellcheck="false"
      />
    </label>
    <label class="label">
      {type === 'segment' ? 'Write key' : type === 'kafka' ? 'Password (optional)' : 'Secret for signatures (optional)'}
      <input
        bind:value={secret}
        required={type === 'segment' && (!old || !!url)}
        placeholder={old && !url ? 'Unchanged' : ''}
        autocomplete="off"
        spellcheck="false"
      />
    </label>
  </form>
  <label class="label">
    <span>What to send</span>
    <select bind:value={content}>
      <option value="events">Events</option>
      <option value="cohort">Who enters or leaves a cohort</option>
      <option value="sessions">Sessions when they have ended</option>
    </select>
  </label>
  {#if content === 'events'}
    <EventPicker event={selection} label="Event" hasFirstTime={false} onchange={() => {}} />
  {:else if content === 'cohort'}
    <Combobox
      value={cohort}
      label="Cohort"
      placeholder="Select a cohort"
      suggest={() => cohortNames()}
      onchange={(name) => (cohort = name)}
    />
  {/if}
  <ErrorMessage {error} />
  <div class="row">
    <button class="button main" form="destination" disabled={busy}>Send test and save</button>
    <button type="button" class="button" onclick={onclose}>Cancel</button>
  </div>
</section>
