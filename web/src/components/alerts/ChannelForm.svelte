<script lang="ts">
  import { encode, send, store } from '../../lib/api'
  import { notify } from '../../lib/state.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'

  const { names, onclose }: { names: string[]; onclose: () => void } = $props()
  const kinds = [
    { value: 'slack', label: 'Slack', field: 'url', hint: 'URL of an incoming webhook' },
    { value: 'email', label: 'Email', field: 'to', hint: 'Addresses, separated by commas' },
    {
      value: 'teams',
      label: 'Microsoft Teams',
      field: 'url',
      hint: 'URL of a workflow that receives webhook requests',
    },
    { value: 'discord', label: 'Discord', field: 'url', hint: 'URL of a webhook' },
    { value: 'pagerduty', label: 'PagerDuty', field: 'secret', hint: 'Integration key (Events API v2)' },
    { value: 'webhook', label: 'Webhook', field: 'url', hint: 'URL that accepts JSON' },
  ]
  let name = $state('')
  let kind = $state('slack')
  let destination = $state('')
  let secret = $state('')
  let error: Error | undefined = $state.raw()
  let busy = $state(false)
  const { field, hint } = $derived(kinds.find((k) => k.value === kind)!)

  // The channel is saved only if the test message arrives, so a wrong address does not go unnoticed.
  async function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    const value = field === 'to' ? destination.split(',').map((address) => address.trim()) : destination.trim()
    const path = 'api/channels/' + encode(name)
    if (names.includes(name)) {
      error = new Error(`There is already a channel “${name}”. Choose another name.`)
      return
    }
    busy = true
    try {
      await store(path, { type: kind, [field]: value, ...(secret && { secret }) }, undefined)
      try {
        await send('POST', path + '/test')
      } catch (e) {
        await send('DELETE', path)
        throw e
      }
      notify('Channel saved. A test message is on its way.')
      onclose()
    } catch (e) {
      error = e as Error
    }
    busy = false
  }
</script>

<form class="card stack" {onsubmit} aria-label="New channel">
  <h2>New channel</h2>
  <div class="columns">
    <label class="label">Name <input bind:value={name} required maxlength="100" placeholder="team" /></label>
    <label class="label">
      <span>Type</span>
      <select bind:value={kind}>
        {#each kinds as { value, label } (value)}<option {value}>{label}</option>{/each}
      </select>
    </label>
  </div>
  <label class="label">{hint} <input bind:value={destination} required autocomplete="off" spellcheck="false" /></label>
  {#if kind === 'webhook'}
    <label class="label">
      Secret for signatures (optional) <input bind:value={secret} autocomplete="off" spellcheck="false" />
    </label>
  {/if}
  <ErrorMessage {error} />
  <div class="row">
    <button class="button main" disabled={busy}>Send test and save</button>
    <button type="button" class="button" onclick={onclose}>Cancel</button>
  </div>
</form>
