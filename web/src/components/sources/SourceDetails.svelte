<script lang="ts">
  import { date } from '../../lib/format'
  import { createKey, loadKeys, newKeys, revokeKey, rotateKey, type ApiKey } from '../../lib/keys.svelte'
  import { Loader } from '../../lib/loader.svelte'
  import { hashFor } from '../../lib/router.svelte'
  import { adminOnly, copyText, isAdmin, notify } from '../../lib/state.svelte'
  import Card from '../Card.svelte'
  import ConfirmDialog from '../ConfirmDialog.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'
  import InstallCheck from './InstallCheck.svelte'
  import Snippets from './Snippets.svelte'

  const { source }: { source: string } = $props()
  const keys = new Loader<ApiKey[]>()
  const load = () => isAdmin() && void keys.run(loadKeys)
  $effect(() => {
    load()
    return () => keys.stop()
  })
  const own = $derived((keys.value ?? []).filter((key) => key.kind === 'write' && key.source === source))
  const writeKey = $derived(newKeys[source])

  let error: Error | undefined = $state.raw()
  async function change(action: () => Promise<unknown>, message: string) {
    try {
      await action()
      error = undefined
      notify(message)
    } catch (e) {
      error = e as Error
    }
    load()
  }
</script>

<div class="stack wide">
  <div>
    <p class="small"><a href={hashFor('sources')}>Sources</a></p>
    <h1>{source}</h1>
  </div>
  <Card title="Installation">
    <InstallCheck {source} />
  </Card>
  <Card title="Send events">
    {#if writeKey}
      <div class="note row apart">
        <p>Your new write key is filled in below. Copy it now; it is not shown again.</p>
        <button class="button small" onclick={() => copyText(writeKey, 'Key')}>Copy key</button>
      </div>
    {:else}
      <div class="row apart">
        <p class="small soft">
          Replace WRITE_KEY with the key of this source. If you no longer have it, create another one.
        </p>
        <button
          class="button small"
          disabled={!isAdmin()}
          title={isAdmin() ? undefined : adminOnly}
          onclick={() => change(() => createKey({ source, origins: own[0]?.origins ?? [] }), 'Key created')}
        >
          Create key
        </button>
      </div>
    {/if}
    <Snippets writeKey={writeKey ?? 'WRITE_KEY'} />
  </Card>
  <Card title="Write keys" hint="A write key sends events and reads flags. It can be public in websites and apps.">
    <ErrorMessage error={error ?? keys.error} />
    {#if !isAdmin()}
      <p class="soft">{adminOnly}.</p>
    {:else if !keys.value}
      <p class="soft" aria-busy={keys.busy}>Loading…</p>
    {:else}
      <ul class="plain">
        {#each own as key (key.id)}
          <li class="row apart">
            <div>
              <b>{key.name}</b>
              <p class="small soft">
                {key.made ? 'Created ' + date(key.made) + '. ' : ''}{key.origins?.length
                  ? 'Only from ' + key.origins.join(', ')
                  : 'From any website'}
              </p>
            </div>
            {#if !key.static}
              <div class="row">
                <button
                  class="button small"
                  title="Create a second key with the same restrictions. Both work until you revoke the old one."
                  onclick={() => change(() => rotateKey(key.name), 'Second key created. Revoke the old one later.')}
                >
                  Rotate
                </button>
                <ConfirmDialog
                  label="Revoke"
                  confirmation={key.name}
                  action={async () => {
                    await revokeKey(key.id)
                    load()
                    return 'Key revoked'
                  }}
                >
                  <p>Events with this key are refused from now on. Replace it in your code first.</p>
                </ConfirmDialog>
              </div>
            {/if}
          </li>
        {:else}
          <li class="soft">This source has no key.</li>
        {/each}
      </ul>
    {/if}
  </Card>
</div>

<style>
  li {
    padding: 8px 0;
  }
  li + li {
    border-top: 1px solid var(--line);
  }
</style>
