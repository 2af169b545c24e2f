<script lang="ts">
  import { encode, get, send, store } from '../../lib/api'
  import { relativeTime } from '../../lib/format'
  import { serverText } from '../../lib/messages'
  import { Loader } from '../../lib/loader.svelte'
  import { nextText, recipientsText, scheduleText, settingsOf, type Report } from '../../lib/reports'
  import { hashFor } from '../../lib/router.svelte'
  import { canEdit, notify } from '../../lib/state.svelte'
  import Card from '../Card.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'
  import Menu from '../Menu.svelte'
  import ReportDialog from './ReportDialog.svelte'

  const reports = new Loader<Report[]>()
  let editing: Report | undefined = $state.raw()
  let deleted: Report | undefined = $state.raw()

  const load = () => reports.run(async (signal) => (await get<{ reports: Report[] }>('api/reports', signal)).reports)
  const refreshInterval = 10_000 // ms
  $effect(() => {
    void load()
    const timer = setInterval(() => document.hidden || void load(), refreshInterval)
    return () => {
      clearInterval(timer)
      reports.stop()
    }
  })

  const path = ({ name }: Report): string => 'api/reports/' + encode(name)
  async function change(what: string, action: () => Promise<unknown>) {
    try {
      await action()
      notify(what)
    } catch (e) {
      notify((e as Error).message)
    }
    void load()
  }
  async function remove(report: Report) {
    await change('Report deleted', () => send('DELETE', path(report)))
    deleted = report
  }
  async function restore(report: Report) {
    await change('Report restored', () => store(path(report), settingsOf(report), undefined))
    deleted = undefined
  }
  const actions = (report: Report) => [
    { label: 'Edit', onclick: () => (editing = report) },
    { label: 'Send now', onclick: () => change('Report sent', () => send('POST', path(report) + '/test')) },
    { label: 'Delete', onclick: () => remove(report) },
  ]
  function close() {
    editing = undefined
    void load()
  }
  const contentLink = ({ board, saved_query: saved, query }: Report): string =>
    board ? hashFor('dashboards', board) : saved ? hashFor('saved', saved) : hashFor('explore', '', { q: query })
</script>

<Card title="Reports" hint="Dashboards and saved queries that people get by email or in a chat.">
  <ErrorMessage error={reports.error} />
  {#if deleted}
    <p class="note row" role="status">
      <span class="grow">“{deleted.title}” was deleted.</span>
      <button class="button small" onclick={() => restore(deleted!)}>Undo</button>
    </p>
  {/if}
  <ul class="plain stack" aria-label="Reports">
    {#each reports.value ?? [] as report (report.name)}
      <li>
        <div class="row apart">
          <a href={contentLink(report)}><b>{report.title}</b></a>
          {#if canEdit()}<Menu label="Actions for {report.title}" text="⋯" items={actions(report)} />{/if}
        </div>
        <p class="small">{scheduleText(report.schedule)}: {recipientsText(report)}</p>
        <p class="small soft">
          {#if report.sent}Last sent {relativeTime(report.sent, Date.now())}.{/if}
          Next: {nextText(report)}.
        </p>
        {#if report.unsubscribed?.length}
          <p class="small soft">Unsubscribed: {report.unsubscribed.join(', ')}</p>
        {/if}
        {#if report.error}<p class="small bad">Could not be sent, trying again: {serverText(report.error)}</p>{/if}
        {#each Object.entries(report.failed ?? {}) as [recipient, problem] (recipient)}
          <p class="small bad">{recipient}: {problem}</p>
        {/each}
      </li>
    {:else}
      <li class="soft">
        {reports.value ? 'No reports yet. Open a dashboard and select Share, then Send as report.' : 'Loading…'}
      </li>
    {/each}
  </ul>
</Card>
{#if editing}<ReportDialog report={editing} onclose={close} />{/if}

<style>
  li + li {
    border-top: 1px solid var(--line);
    padding-top: 12px;
  }
</style>
