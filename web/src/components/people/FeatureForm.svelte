<script lang="ts">
  import BarList from '../../charts/BarList.svelte'
  import { count, number, t } from '../../lib/format'
  import { definitionOf, featureValue, needsField, previewFeature, saveFeature } from '../../lib/features'
  import type { Feature, FeaturePreview } from '../../lib/features'
  import { identifier, showForm } from '../../lib/forms'
  import { Loader } from '../../lib/loader.svelte'
  import { notify } from '../../lib/state.svelte'
  import { eventNames, fieldNames } from '../../lib/suggestions'
  import Combobox from '../Combobox.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'

  // Defines a feature, and shows the values that it gives people.
  const { feature, onclose }: { feature?: Feature; onclose: () => void } = $props()
  // svelte-ignore state_referenced_locally
  const initial = feature
  let name = $state(initial?.name ?? '')
  let description = $state(initial?.description ?? '')
  let measure = $state(initial ? 'custom' : 'count')
  let event = $state('')
  let field = $state('')
  let period = $state('30d')
  let text = $state(initial?.definition ?? '')
  let error: Error | undefined = $state.raw()

  const definition = $derived(measure === 'custom' ? text : definitionOf({ measure, event, field, period }))
  const preview = new Loader<FeaturePreview>()
  const typingPause = 400 // ms
  $effect(() => {
    const current = definition
    if (!current) return
    void preview.run(async (signal) => {
      await new Promise((done) => setTimeout(done, typingPause))
      signal.throwIfAborted()
      return previewFeature(current, signal)
    })
    return () => preview.stop()
  })
  function choose(next: string) {
    if (next === 'custom') text = definition
    if (next === 'days' || next === 'last') period = ''
    measure = next
  }
  async function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    try {
      const saved = await saveFeature(
        { name: initial?.name ?? identifier(name, 'feature'), definition, description },
        initial,
      )
      notify(saved.warnings?.join('. ') ?? 'Feature saved')
      onclose()
    } catch (e) {
      error = e as Error
    }
  }
</script>

<form class="card stack" {@attach showForm} {onsubmit} aria-label={initial ? 'Edit feature' : 'New feature'}>
  <h2>{initial ? 'Edit feature' : 'New feature'}</h2>
  <label class="label">
    Name <input bind:value={name} required maxlength="60" disabled={!!initial} placeholder="Orders in 30 days" />
  </label>
  <fieldset class="row">
    <legend class="small soft">Each user has</legend>
    <select aria-label="What to measure" value={measure} onchange={(e) => choose(e.currentTarget.value)}>
      <option value="count">the number of</option>
      <option value="sum">the sum of</option>
      <option value="avg">the average of</option>
      <option value="mode">the most frequent</option>
      <option value="last">the latest</option>
      <option value="days">the days since the last</option>
      <option value="custom">a definition in the query language</option>
    </select>
    {#if measure === 'custom'}
      <input class="grow mono" aria-label="Definition" bind:value={text} required spellcheck="false" />
    {:else}
      {#if needsField(measure)}
        <Combobox
          label="Property"
          value={field}
          placeholder={t('property')}
          suggest={(typed) => fieldNames(typed, event)}
          onchange={(next) => (field = next)}
        />
        <span>of</span>
      {/if}
      <Combobox
        label="Event"
        value={event}
        placeholder={t('any event')}
        suggest={eventNames}
        onchange={(next) => (event = next)}
      />
      <select aria-label="Period" bind:value={period}>
        <option value="">since the beginning</option>
        <option value="7d">in the last 7 days</option>
        <option value="30d">in the last 30 days</option>
        <option value="90d">in the last 90 days</option>
      </select>
    {/if}
  </fieldset>
  <label class="label">
    Description <input bind:value={description} maxlength="500" placeholder="What it is for" />
  </label>
  {#if definition && (preview.value || preview.error)}
    <section aria-label="Preview" aria-busy={preview.busy} class="stack">
      <ErrorMessage error={preview.error} />
      {#if preview.value && !preview.error}
        {@const { people, withValue, numbers, values, warnings } = preview.value}
        <p>
          {number(withValue)} of {count(people, 'user')} have a value.
          {#if numbers}The median is {number(numbers.median)}.{/if}
        </p>
        {#each warnings ?? [] as warning (warning)}<p class="note warn">{warning}</p>{/each}
        <BarList
          label="Most frequent values"
          columns={['Users', 'Share']}
          bars={values.map((v) => ({ name: featureValue(v.value), value: v.people }))}
          total={people}
          empty="No users yet."
        />
      {/if}
    </section>
  {/if}
  <ErrorMessage {error} />
  <div class="row">
    <button class="button main" disabled={!definition}>Save feature</button>
    <button type="button" class="button" onclick={onclose}>Cancel</button>
  </div>
</form>
