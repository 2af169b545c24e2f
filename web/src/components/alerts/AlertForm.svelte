<script lang="ts">
  import {
    changeText,
    conditionKey,
    conditionOf,
    conditions,
    previewText,
    queryText,
    simpleQuery,
    windows,
    type Alert,
    type AlertPreview,
    type AlertSettings,
    type Channel,
  } from '../../lib/alerts'
  import { encode, send, store } from '../../lib/api'
  import { dateTime, t } from '../../lib/format'
  import { showForm } from '../../lib/forms'
  import { Loader } from '../../lib/loader.svelte'
  import { notify } from '../../lib/state.svelte'
  import { eventNames, fieldNames, fullFieldName } from '../../lib/suggestions'
  import Combobox from '../Combobox.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'

  interface Props {
    alert?: Alert // undefined: a new one
    query?: string // of a new one
    channels: Channel[]
    onclose: () => void
  }
  const { alert, query: initialQuery, channels, onclose }: Props = $props()
  // svelte-ignore state_referenced_locally
  const initial: AlertSettings = alert ?? {
    title: '',
    query: initialQuery ?? 'trend count of any last 15m',
    condition: { type: 'below', value: 1 },
    channels: channels.map((c) => c.name),
  }
  let title = $state(initial.title)
  let simple = $state(simpleQuery(initial.query))
  let customQuery = $state(initial.query)
  let condition = $state(conditionKey(initial.condition))
  const isShare = (key: string): boolean => key.includes(' ')
  const toPercent = (share: number): number => Number((share * 100).toPrecision(12))
  let limit = $state(
    isShare(conditionKey(initial.condition)) ? toPercent(initial.condition.value!) : (initial.condition.value ?? 0),
  )
  let wait = $state(initial.for ?? '')
  let chosen = $state([...initial.channels])
  let error: Error | undefined = $state.raw()
  const preview = new Loader<AlertPreview>()

  const waits = [
    { value: '', label: t('at once') },
    { value: '5m', label: t('after 5 minutes') },
    { value: '10m', label: t('after 10 minutes') },
    { value: '30m', label: t('after 30 minutes') },
    { value: '1h', label: t('after an hour') },
  ]
  const unit = $derived(conditions.find((c) => c.value === condition)?.unit)
  const settings = $derived<AlertSettings>({
    title: title || 'Alert',
    query: simple.measure === 'custom' ? customQuery : queryText(simple),
    condition: conditionOf(condition, limit),
    channels: chosen,
    ...(wait && { for: wait }),
    ...(alert?.muted_until && { muted_until: alert.muted_until }),
  })

  const typingPause = 400 // ms
  $effect(() => {
    const body = { ...settings, title: 'Preview', channels: [] }
    const timer = setTimeout(
      () => void preview.run((signal) => send('POST', 'api/alerts/preview/preview', body, { signal })),
      typingPause,
    )
    return () => clearTimeout(timer)
  })

  function changeCondition(key: string) {
    if (isShare(key) !== isShare(condition)) limit = isShare(key) ? 50 : 1
    condition = key
  }
  function changeMeasure(measure: 'count' | 'users' | 'custom') {
    if (measure === 'custom') customQuery = queryText(simple)
    simple.measure = measure
  }
  async function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    try {
      const name = alert?.name ?? 'alert-' + Date.now().toString(36)
      await store('api/alerts/' + encode(name), settings, alert)
      notify('Alert saved')
      onclose()
    } catch (e) {
      error = e as Error
    }
  }
</script>

<form class="card stack" {@attach showForm} {onsubmit} aria-label={alert ? 'Edit alert' : 'New alert'}>
  <h2>{alert ? 'Edit alert' : 'New alert'}</h2>
  <label class="label">Name <input bind:value={title} required maxlength="100" placeholder="No purchases" /></label>
  <fieldset class="row">
    <legend class="small soft">Alert when</legend>
    <select
      aria-label="Number to watch"
      value={simple.measure}
      onchange={(e) => changeMeasure(e.currentTarget.value as 'count' | 'users' | 'custom')}
    >
      <option value="count">the number of</option>
      <option value="users">the number of people with</option>
      <option value="custom">the result of a query</option>
    </select>
    {#if simple.measure === 'custom'}
      <input class="grow mono" aria-label="Query" bind:value={customQuery} required spellcheck="false" />
    {:else}
      <Combobox
        label="Event"
        value={simple.event}
        placeholder={t('any event')}
        suggest={eventNames}
        onchange={(name) => (simple.event = name)}
      />
      <span>for each</span>
      <Combobox
        label="Property whose values are watched separately"
        value={simple.by}
        placeholder={t('no property')}
        suggest={(text) => fieldNames(text, simple.event)}
        onchange={async (name) => (simple.by = name && (await fullFieldName(name, simple.event)))}
      />
      <span>in the last</span>
      <select aria-label="Time range" bind:value={simple.window}>
        {#each windows as { value, label } (value)}<option {value}>{label}</option>{/each}
      </select>
    {/if}
  </fieldset>
  <div class="row">
    <select aria-label="Condition" value={condition} onchange={(e) => changeCondition(e.currentTarget.value)}>
      {#each conditions as { value, label } (value)}<option {value}>{label}</option>{/each}
    </select>
    {#if unit !== null}
      <input class="limit" type="number" step="any" aria-label="Limit" bind:value={limit} required />{unit}
    {/if}
    <span>,</span>
    <select aria-label="Delay" bind:value={wait}>
      {#each waits as { value, label } (value)}<option {value}>{label}</option>{/each}
      {#if !waits.some((w) => w.value === wait)}<option value={wait}>after {wait}</option>{/if}
    </select>
  </div>
  {#if channels.length}
    <fieldset class="row">
      <legend class="small soft">Notify</legend>
      {#each channels as { name } (name)}
        <label><input type="checkbox" value={name} bind:group={chosen} />{name}</label>
      {/each}
    </fieldset>
  {:else}<p class="small soft">
      Without a channel, nobody gets a message. You see the alert on this page. You can add channels later.
    </p>
  {/if}
  <div class="note small" role="status">
    {#if preview.error}<span class="bad">{preview.error.message}</span>
    {:else if preview.value}
      {#each preview.value.warnings ?? [] as warning (warning)}<p class="warn">{warning}</p>{/each}
      <p><b>{previewText(preview.value)}</b></p>
      <ul class="plain">
        {#each preview.value.fired.slice(-3).reverse() as incident (incident.from)}
          <li>{dateTime(incident.from)}: {changeText(incident.text)}</li>
        {/each}
      </ul>
    {:else}Checking the last 30 days…{/if}
  </div>
  <ErrorMessage {error} />
  <div class="row">
    <button class="button main">Save alert</button>
    <button type="button" class="button" onclick={onclose}>Cancel</button>
  </div>
</form>

<style>
  .limit {
    width: 110px;
  }
</style>
