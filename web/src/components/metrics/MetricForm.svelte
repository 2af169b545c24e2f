<script lang="ts">
  import { encode, store, type Metric } from '../../lib/api'
  import { t } from '../../lib/format'
  import { identifier, showForm } from '../../lib/forms'
  import { notify } from '../../lib/state.svelte'
  import { eventNames } from '../../lib/suggestions'
  import { eventText } from '../../query/tokenizer'
  import Combobox from '../Combobox.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'

  interface Props {
    metric?: Metric // undefined: a new one
    query?: string // of a new one
    onclose: () => void
  }
  const { metric, query: initialQuery, onclose }: Props = $props()
  // svelte-ignore state_referenced_locally
  const initial = metric
  let title = $state(initial?.title ?? '')
  // svelte-ignore state_referenced_locally
  let measure = $state(initial || initialQuery ? 'custom' : 'count')
  let event = $state('')
  let goal = $state('')
  let every = $state('1m')
  // svelte-ignore state_referenced_locally
  let text = $state(initial?.query ?? initialQuery ?? '')
  let error: Error | undefined = $state.raw()

  const intervals = [
    { value: '1m', label: t('minute') },
    { value: '5m', label: t('5 minutes') },
    { value: 'hour', label: t('hour') },
    { value: 'day', label: t('day') },
  ]
  const quoted = (name: string): string => (name ? eventText(name) : 'any')
  const query = $derived.by(() => {
    if (measure === 'custom') return text
    if (measure === 'funnel') return `funnel ${quoted(event)} -> ${quoted(goal)} within 1h every ${every}`
    return `trend ${measure} of ${quoted(event)} every ${every}`
  })
  function choose(next: string) {
    if (next === 'custom') text = query
    measure = next
  }

  async function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    try {
      const saved = await store<{ warnings?: string[] }>(
        'api/metrics/' + encode(initial?.name ?? identifier(title, 'metric')),
        {
          title,
          query,
          lateness: initial?.lateness,
        },
        initial,
      )
      notify(saved.warnings?.join('. ') ?? 'Metric saved')
      onclose()
    } catch (e) {
      error = e as Error
    }
  }
</script>

<form class="card stack" {@attach showForm} {onsubmit} aria-label={initial ? 'Edit metric' : 'New metric'}>
  <h2>{initial ? 'Edit metric' : 'New metric'}</h2>
  <label class="label">
    Name <input bind:value={title} required maxlength="100" placeholder="Orders per minute" />
  </label>
  <fieldset class="row">
    <legend class="small soft">Follow</legend>
    <select aria-label="What to follow" value={measure} onchange={(e) => choose(e.currentTarget.value)}>
      <option value="count">the number of</option>
      <option value="users">the number of people with</option>
      <option value="funnel">the conversion rate from</option>
      <option value="custom">the result of a query</option>
    </select>
    {#if measure === 'custom'}
      <input class="grow mono" aria-label="Query" bind:value={text} required spellcheck="false" />
    {:else}
      <Combobox
        label="Event"
        value={event}
        placeholder={t('any event')}
        suggest={eventNames}
        onchange={(name) => (event = name)}
      />
      {#if measure === 'funnel'}
        <span>to</span>
        <Combobox
          label="Goal"
          value={goal}
          placeholder={t('any event')}
          suggest={eventNames}
          onchange={(name) => (goal = name)}
        />
      {/if}
      <span>every</span>
      <select aria-label="Window" bind:value={every}>
        {#each intervals as { value, label } (value)}<option {value}>{label}</option>{/each}
      </select>
    {/if}
  </fieldset>
  <ErrorMessage {error} />
  <div class="row">
    <button class="button main">Save metric</button>
    <button type="button" class="button" onclick={onclose}>Cancel</button>
  </div>
</form>
