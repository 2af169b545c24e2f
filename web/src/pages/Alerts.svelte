<script lang="ts">
  import AlertForm from '../components/alerts/AlertForm.svelte'
  import ChannelForm from '../components/alerts/ChannelForm.svelte'
  import Card from '../components/Card.svelte'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import FormDialog from '../components/FormDialog.svelte'
  import Menu from '../components/Menu.svelte'
  import ReportList from '../components/reports/ReportList.svelte'
  import { changeText, describeCondition, type Alert, type AlertSettings, type Channel } from '../lib/alerts'
  import { encode, get, send, store } from '../lib/api'
  import { count, groupName, number, relativeTime } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import { hour } from '../lib/periods'
  import { hashFor, route, setArgs } from '../lib/router.svelte'
  import { adminOnly, canEdit, editorsOnly, isAdmin, notify } from '../lib/state.svelte'

  const alerts = new Loader<Alert[]>()
  const channels = new Loader<Channel[]>()
  let editing: Alert | 'new' | undefined = $state.raw(route.args.q ? 'new' : undefined)
  let isAddingChannel = $state(false)
  let deletingChannel: Channel | undefined = $state.raw()

  async function load() {
    if (canEdit())
      void channels.run(async (signal) => (await get<{ channels: Channel[] }>('api/channels', signal)).channels)
    await alerts.run(async (signal) => (await get<{ alerts: Alert[] }>('api/alerts', signal)).alerts)
  }
  const refreshInterval = 3000 // ms
  const maxGroups = 8 // that are listed
  $effect(() => {
    void load()
    const timer = setInterval(() => document.hidden || void load(), refreshInterval)
    return () => {
      clearInterval(timer)
      alerts.stop()
      channels.stop()
    }
  })

  const states = {
    ok: { text: 'OK', tone: 'good' },
    pending: { text: 'Pending', tone: 'warn' },
    firing: { text: 'Firing', tone: 'bad' },
    unknown: { text: 'No value', tone: '' },
  }
  const isMuted = ({ muted_until: until }: Alert): boolean => !!until && Date.parse(until) > Date.now()

  function close() {
    editing = undefined
    isAddingChannel = false
    if (route.args.q) setArgs({ q: undefined })
    void load()
  }
  async function change(what: string, action: () => Promise<unknown>) {
    try {
      await action()
      notify(what)
    } catch (e) {
      notify((e as Error).message)
    }
    void load()
  }
  function mute(alert: Alert, hours: number) {
    const settings = settingsOf(alert)
    if (hours) settings.muted_until = new Date(Date.now() + hours * hour).toISOString()
    else delete settings.muted_until
    return change(hours ? 'Alert muted' : 'Alert unmuted', () => store(path(alert), settings, alert))
  }
  const path = ({ name }: Alert): string => 'api/alerts/' + encode(name)
  const settingsOf = ({ title, query, condition, channels, for: wait, muted_until }: Alert): AlertSettings => ({
    title,
    query,
    condition,
    channels,
    ...(wait && { for: wait }),
    ...(muted_until && { muted_until }),
  })
  let deleted: Alert | undefined = $state.raw()
  async function remove(alert: Alert) {
    await change('Alert deleted', () => send('DELETE', path(alert)))
    deleted = alert
    scrollTo(0, 0) // to the button that undoes it
  }
  async function restore(alert: Alert) {
    await change('Alert restored', () => store(path(alert), settingsOf(alert), undefined))
    deleted = undefined
  }
  const actions = (alert: Alert) => [
    { label: 'Edit', onclick: () => (editing = alert) },
    ...(isMuted(alert)
      ? [{ label: 'Unmute', onclick: () => mute(alert, 0) }]
      : [
          { label: 'Mute for an hour', onclick: () => mute(alert, 1) },
          { label: 'Mute for a day', onclick: () => mute(alert, 24) },
        ]),
    { label: 'Delete', onclick: () => remove(alert) },
  ]
  const channelPath = ({ name }: Channel): string => 'api/channels/' + encode(name)
  async function removeChannel(channel: Channel) {
    await send('DELETE', channelPath(channel))
    notify('Channel deleted')
    void load()
  }
  const channelActions = (channel: Channel) => [
    { label: 'Send test', onclick: () => change('Test sent', () => send('POST', channelPath(channel) + '/test')) },
    { label: 'Delete', onclick: () => (deletingChannel = channel) },
  ]
  const editorTitle = $derived(canEdit() ? undefined : editorsOnly)
</script>

<div class="stack wide">
  <div class="row apart">
    <div>
      <h1>Alerts and reports</h1>
      <p class="soft">Get a message when a number is unusual, and your dashboards by email.</p>
    </div>
    <button class="button main" disabled={!canEdit()} title={editorTitle} onclick={() => (editing = 'new')}>
      New alert
    </button>
  </div>
  {#if editing && (channels.value || channels.error)}
    {#key editing}
      <AlertForm
        alert={editing === 'new' ? undefined : editing}
        query={route.args.q}
        channels={channels.value ?? []}
        onclose={close}
      />
    {/key}
  {/if}
  <ErrorMessage error={alerts.error} />
  {#if deleted}
    <p class="note row" role="status">
      <span class="grow">“{deleted.title}” was deleted.</span>
      <button class="button small" onclick={() => restore(deleted!)}>Undo</button>
    </p>
  {/if}
  <Card title="Alerts">
    <ul class="plain stack">
      {#each alerts.value ?? [] as alert (alert.name)}
        {@const { text, tone } = states[alert.state]}
        {@const last = alert.changes[0]}
        <li>
          <div class="row apart">
            <b>{alert.title}</b>
            <span class="row">
              {#if isMuted(alert)}<span class="tag">Muted</span>{/if}
              <span class="tag {tone}">{text}</span>
              {#if canEdit()}<Menu label="Actions for {alert.title}" text="⋯" items={actions(alert)} />{/if}
            </span>
          </div>
          {#if alert.groups}
            <p>
              Watches {count(alert.groups.length, 'group')}. Fires for each that is {describeCondition(
                alert.condition,
              )}.
            </p>
            {#if alert.more_groups}<p class="small soft">There are more groups. Only the largest are watched.</p>{/if}
            <ul class="plain row small" aria-label="Groups">
              {#each alert.groups.slice(0, maxGroups) as group (groupName(group.key))}
                <li class="tag {states[group.state].tone}">{groupName(group.key)}: {number(group.value)}</li>
              {/each}
              {#if alert.groups.length > maxGroups}<li class="soft">+{alert.groups.length - maxGroups}</li>{/if}
            </ul>
          {:else}
            <p>
              Now {number(alert.value)}. Fires when it is {describeCondition(alert.condition)}.
            </p>
          {/if}
          <p class="small soft">
            <a class="mono" href={hashFor('explore', '', { q: alert.query })}>{alert.query}</a>
          </p>
          {#if last}
            <p class="small soft">
              {last.firing ? 'Fired' : 'Resolved'}
              {relativeTime(last.at, Date.now())}: {changeText(last.text)}
            </p>
          {/if}
          {#if alert.error}<p class="small bad">{alert.error}</p>{/if}
          {#each Object.entries(alert.waiting ?? {}) as [channel, problem] (channel)}
            <p class="small bad">Could not notify {channel}, trying again: {problem}</p>
          {/each}
        </li>
      {:else}
        <li class="soft">
          {alerts.value ? 'No alerts yet. Start with one that tells you when purchases or signups stop.' : 'Loading…'}
        </li>
      {/each}
    </ul>
  </Card>
  {#if canEdit()}<ReportList />{/if}
  {#if deletingChannel}
    <FormDialog
      title="Delete channel"
      action="Delete"
      isDestructive
      onsubmit={() => removeChannel(deletingChannel!)}
      onclose={() => (deletingChannel = undefined)}
    >
      <p>To use “{deletingChannel.name}” again, you need to enter its address again.</p>
    </FormDialog>
  {/if}
  {#if isAddingChannel}<ChannelForm names={(channels.value ?? []).map((c) => c.name)} onclose={close} />{/if}
  <Card title="Channels" hint="Where messages go: email, Slack, Teams, Discord, PagerDuty or a webhook.">
    {#snippet actions()}
      <button
        class="button small"
        disabled={!isAdmin()}
        title={isAdmin() ? undefined : adminOnly}
        onclick={() => (isAddingChannel = true)}
      >
        New channel
      </button>
    {/snippet}
    <ul class="plain stack" aria-label="Channels">
      {#each channels.value ?? [] as channel (channel.name)}
        <li class="row apart">
          <span>
            <b>{channel.name}</b>
            <span class="soft">{channel.type} {channel.to?.join(', ') ?? channel.host}</span>
          </span>
          <Menu label="Actions for channel {channel.name}" text="⋯" items={channelActions(channel)} />
        </li>
      {:else}<li class="soft">{canEdit() ? 'No channels yet.' : 'Only analysts and admins can see channels.'}</li>
      {/each}
    </ul>
  </Card>
</div>

<style>
  .stack > li + li {
    border-top: 1px solid var(--line);
    padding-top: 12px;
  }
</style>
