<script lang="ts">
  import type { Alert } from '../../lib/alerts'
  import { get } from '../../lib/api'
  import { defaultVariant, saveFlag, settingsOf, variantNames, type Flag, type FlagSettings } from '../../lib/flags'
  import { showForm } from '../../lib/forms'
  import { Loader } from '../../lib/loader.svelte'
  import { canEdit, editorsOnly, notify } from '../../lib/state.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'
  import RuleFields from './RuleFields.svelte'

  interface Props {
    flag?: Flag // undefined: a new one
    onsave: (flag: Flag) => void
    oncancel?: () => void
  }
  const { flag, onsave, oncancel }: Props = $props()
  // svelte-ignore state_referenced_locally
  const initial = $state.snapshot(flag ? settingsOf(flag) : {}) as FlagSettings
  const settings: FlagSettings = $state({ ...initial, rules: initial.rules ?? [{ percent: 100 }] })
  // svelte-ignore state_referenced_locally
  let name = $state(flag?.name ?? '')
  let comment = $state('')
  let error: Error | undefined = $state.raw()
  let stopOn = $state(initial.stopOn ?? [])
  const alerts = new Loader<Alert[]>()
  $effect(() => {
    void alerts.run(async (signal) => (await get<{ alerts: Alert[] }>('api/alerts', signal)).alerts)
    return () => alerts.stop()
  })
  const texts = $state((initial.variants ?? []).map((v) => JSON.stringify(v.value ?? v.name)))

  function setKind(hasVariants: boolean) {
    settings.variants = hasVariants ? [{ name: 'control' }, { name: 'new' }] : undefined
    settings.default = undefined
    texts.splice(0, texts.length, ...(hasVariants ? ['"control"', '"new"'] : []))
    for (const rule of settings.rules!) delete rule.variant
  }
  function addVariant() {
    const added = 'variant-' + (settings.variants!.length + 1)
    settings.variants!.push({ name: added })
    texts.push(JSON.stringify(added))
  }
  function removeVariant(i: number) {
    settings.variants!.splice(i, 1)
    texts.splice(i, 1)
  }
  // valueOf reads JSON, or takes the text as it is.
  function valueOf(text: string): unknown {
    try {
      return JSON.parse(text)
    } catch {
      return text
    }
  }
  function raise(i: number) {
    const rules = settings.rules!
    rules.splice(i - 1, 2, rules[i]!, rules[i - 1]!)
  }

  async function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    const variants = settings.variants?.map((v, i) => ({ name: v.name, value: valueOf(texts[i] ?? '') }))
    try {
      const saved = await saveFlag(
        name.trim(),
        { ...$state.snapshot(settings), variants, stopOn, comment },
        flag?.index,
      )
      error = undefined
      comment = ''
      notify('Flag saved')
      onsave(saved)
    } catch (e) {
      error = e as Error
    }
  }
</script>

<form class="card stack" {@attach flag ? undefined : showForm} {onsubmit} aria-label={flag ? 'Rules' : 'New flag'}>
  <h2>{flag ? 'Who gets what' : 'New flag'}</h2>
  {#if !flag}
    <label class="label">
      Name, as in the code
      <input bind:value={name} required maxlength="100" placeholder="new-checkout" spellcheck="false" class="mono" />
    </label>
  {/if}
  <label class="label">
    Description
    <input bind:value={settings.description} maxlength="2000" placeholder="What it turns on, and for whom" />
  </label>
  <fieldset class="row">
    <legend class="small soft">Kind</legend>
    <label><input type="radio" checked={!settings.variants} onchange={() => setKind(false)} />On or off</label>
    <label><input type="radio" checked={!!settings.variants} onchange={() => setKind(true)} />Several variants</label>
  </fieldset>
  {#if settings.variants}
    <fieldset class="stack">
      <legend class="small soft">Variants, with the value that the code gets</legend>
      {#each settings.variants as variant, i (i)}
        <div class="row">
          <input class="name" aria-label="Name of variant {i + 1}" bind:value={variant.name} required />
          <input class="grow mono" aria-label="Value of variant {i + 1}" bind:value={texts[i]} spellcheck="false" />
          {#if settings.variants.length > 2}
            <button type="button" class="quiet" aria-label="Remove variant {i + 1}" onclick={() => removeVariant(i)}>
              ✕
            </button>
          {/if}
        </div>
      {/each}
      <button type="button" class="quiet small start" onclick={addVariant}>+ Variant</button>
    </fieldset>
  {/if}
  {#each settings.rules as rule, i (rule)}
    <RuleFields
      flag={settings}
      {rule}
      position={i}
      flagName={name}
      onremove={() => settings.rules!.splice(i, 1)}
      onraise={i > 0 ? () => raise(i) : undefined}
    />
  {/each}
  <button type="button" class="button small start" onclick={() => settings.rules!.push({ percent: 100 })}>
    + Rule
  </button>
  <label class="row">
    Everybody else gets
    {#if settings.variants}
      <select value={defaultVariant(settings)} onchange={(e) => (settings.default = e.currentTarget.value)}>
        {#each variantNames(settings) as variant (variant)}<option>{variant}</option>{/each}
      </select>
    {:else}<b>off</b>{/if}
  </label>
  <label>
    <input type="checkbox" bind:checked={settings.serverOnly} />
    Server-side only: public write keys cannot read this flag
  </label>
  {#if alerts.value?.length}
    <fieldset class="row">
      <legend class="small soft">Disable it when one of these alerts fires</legend>
      {#each alerts.value as alert (alert.name)}
        <label><input type="checkbox" value={alert.name} bind:group={stopOn} />{alert.title}</label>
      {/each}
    </fieldset>
  {/if}
  {#if flag}
    <label class="label">
      Why (optional)
      <input bind:value={comment} maxlength="500" placeholder="Shown in the history" />
    </label>
  {/if}
  <ErrorMessage {error} />
  <div class="row">
    <button class="button main" disabled={!canEdit()} title={canEdit() ? undefined : editorsOnly}>Save</button>
    {#if oncancel}<button type="button" class="button" onclick={oncancel}>Cancel</button>{/if}
  </div>
</form>

<style>
  .name {
    width: 160px;
  }
  .start {
    justify-self: start;
  }
</style>
