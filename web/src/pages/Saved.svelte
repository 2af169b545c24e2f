<script lang="ts">
  import ConfirmDialog from '../components/ConfirmDialog.svelte'
  import DataTable from '../components/DataTable.svelte'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import ResultCard from '../components/ResultCard.svelte'
  import ReportDialog from '../components/reports/ReportDialog.svelte'
  import { dateTime, relativeTime } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import { hashFor, navigate, route, setArgs } from '../lib/router.svelte'
  import { deleteSaved, loadSaved, loadSavedQuery, saveQuery, type SavedQuery } from '../lib/saved'
  import { editorsOnly, canEdit, notify } from '../lib/state.svelte'
  import { queryTypes } from '../query/labels'

  const name = route.name
  const list = new Loader<SavedQuery[]>()
  const saved = new Loader<SavedQuery>()
  $effect(() => {
    if (name) void load()
    else void list.run((signal) => loadSaved(signal))
    return () => [list, saved].forEach((loader) => loader.stop())
  })
  const load = () => saved.run((signal) => loadSavedQuery(name, signal))

  const isCohort = (query: SavedQuery): boolean => query.kind === 'users'
  const typeName = (query: SavedQuery): string =>
    isCohort(query) ? 'Cohort' : ((queryTypes as Record<string, { name: string }>)[query.kind]?.name ?? query.kind)

  const search = $derived((route.args.find ?? '').trim().toLowerCase())
  const folder = $derived(route.args.folder ?? '')
  const type = $derived(route.args.type ?? '')
  const folders = $derived([...new Set((list.value ?? []).map((query) => query.folder ?? ''))].filter(Boolean).sort())
  const shown = $derived(
    list.value?.filter(
      (query) =>
        (!folder || query.folder === folder) &&
        (!type || isCohort(query) === (type === 'cohorts')) &&
        [query.name, query.description, query.query, query.owner, query.folder].some((text) =>
          text?.toLowerCase().includes(search),
        ),
    ),
  )
  const now = Date.now()
  const changed = ({ changed, changedBy }: { changed?: string; changedBy?: string }): string =>
    [changed && relativeTime(changed, now), changedBy && `by ${changedBy}`].filter(Boolean).join(' ')

  let error: Error | undefined = $state.raw()
  let isSending = $state(false)
  async function save(change: Partial<SavedQuery>, message: string) {
    const { query, description, folder } = { ...saved.value!, ...change }
    try {
      error = undefined
      await saveQuery({ name, query, description, folder }, saved.value)
      await load()
      notify(message)
    } catch (e) {
      error = e as Error
    }
  }
  async function remove(): Promise<string> {
    await deleteSaved(name)
    navigate('saved')
    return 'Deleted'
  }
</script>

<div class="stack wide">
  {#if !name}
    <div class="row apart">
      <div>
        <h1>Saved queries</h1>
        <p class="soft">Queries that your team uses again, and cohorts: groups of users for filters and breakdowns.</p>
      </div>
      <a class="button main" href={hashFor('explore')}>New query</a>
    </div>
    <div class="row">
      <input
        type="search"
        class="grow search"
        value={route.args.find ?? ''}
        placeholder="Search names, descriptions and queries"
        aria-label="Search saved queries"
        oninput={(e) => setArgs({ find: e.currentTarget.value || undefined })}
      />
      <select aria-label="Type" value={type} onchange={(e) => setArgs({ type: e.currentTarget.value || undefined })}>
        <option value="">Queries and cohorts</option>
        <option value="queries">Queries</option>
        <option value="cohorts">Cohorts</option>
      </select>
      {#if folders.length > 0}
        <select
          aria-label="Folder"
          value={folder}
          onchange={(e) => setArgs({ folder: e.currentTarget.value || undefined })}
        >
          <option value="">All folders</option>
          {#each folders as name (name)}<option value={name}>{name}</option>{/each}
        </select>
      {/if}
    </div>
    <section class="card" aria-label="Saved queries">
      <DataTable
        label="Saved queries"
        columns={['Name', 'Type', 'Description', 'Folder', 'Owner', 'Changed']}
        error={list.error}
        rows={shown?.map((query) => [
          { text: query.name, href: hashFor('saved', query.name) },
          typeName(query),
          query.description ?? '',
          query.folder ?? '',
          query.owner ?? '',
          changed(query),
        ])}
        empty={list.value?.length
          ? 'Nothing matches. Change the search or the filters.'
          : 'Nothing saved yet. Select Save in Explore, or Save as cohort in a list of users.'}
      />
    </section>
  {:else if saved.error}
    <ErrorMessage error={saved.error} />
    <p><a href={hashFor('saved')}>See all saved queries</a></p>
  {:else if saved.value}
    {@const { query, description, folder, owner, created, history } = saved.value}
    <div class="row apart">
      <div>
        <h1>{name}</h1>
        <p class="soft small">
          {typeName(saved.value)}{#if created}, created {dateTime(created)}{/if}{#if owner}{' '}by {owner}{/if}
        </p>
      </div>
      <div class="row">
        <a class="button small" href={hashFor('explore', '', { q: query })}>Open in Explore</a>
        {#if canEdit()}
          <button class="button small" onclick={() => (isSending = true)}>Send as report…</button>
        {/if}
        <ConfirmDialog label="Delete" forEditors confirmation={name} action={remove}>
          <p>This deletes the saved query and its history for everyone. Your events are not affected.</p>
          {#if isCohort(saved.value)}<p>Charts and alerts that use this cohort stop working.</p>{/if}
        </ConfirmDialog>
      </div>
    </div>
    <ErrorMessage {error} />
    <ResultCard title={typeName(saved.value)} text={query} />
    <section class="card" aria-label="Details">
      <div class="columns">
        <label class="label">
          Description
          <input
            value={description ?? ''}
            maxlength="1000"
            disabled={!canEdit()}
            title={canEdit() ? undefined : editorsOnly}
            onchange={(e) => save({ description: e.currentTarget.value }, 'Description saved')}
          />
        </label>
        <label class="label">
          Folder
          <input
            value={folder ?? ''}
            maxlength="100"
            placeholder="Marketing"
            disabled={!canEdit()}
            title={canEdit() ? undefined : editorsOnly}
            onchange={(e) => save({ folder: e.currentTarget.value }, 'Folder saved')}
          />
        </label>
      </div>
    </section>
    <section class="card stack" aria-label="History">
      <h2>History</h2>
      <ul class="plain stack">
        <li class="stack">
          <p class="small soft">
            Current version{#if changed(saved.value)}, saved {changed(saved.value)}{/if}
          </p>
          <pre>{query}</pre>
        </li>
        {#each history ?? [] as version, i (i)}
          <li class="stack">
            <div class="row apart">
              <span class="small soft">{changed(version) || 'Earlier version'}</span>
              <span class="row">
                <a class="button small" href={hashFor('explore', '', { q: version.query })}>Open</a>
                <button
                  class="button small"
                  disabled={!canEdit()}
                  onclick={() => save({ query: version.query }, 'Version restored')}
                >
                  Restore
                </button>
              </span>
            </div>
            <pre>{version.query}</pre>
          </li>
        {/each}
      </ul>
    </section>
  {:else}
    <p class="soft" aria-busy="true">Loading…</p>
  {/if}
</div>
{#if isSending}
  <ReportDialog source={{ title: name, saved_query: name }} onclose={() => (isSending = false)} />
{/if}

<style>
  .search {
    max-width: 480px;
  }
  .columns {
    grid-template-columns: repeat(auto-fit, minmax(220px, 1fr));
  }
  li {
    gap: 6px;
  }
</style>
