<script lang="ts">
  import type { Channel } from '../../lib/alerts'
  import { encode, get, getText, send, store } from '../../lib/api'
  import { language } from '../../lib/language'
  import { Loader } from '../../lib/loader.svelte'
  import {
    hourName,
    intervals,
    readEmails,
    settingsOf,
    weekdays,
    type Report,
    type ReportSettings,
    type ReportSource,
  } from '../../lib/reports'
  import { notify } from '../../lib/state.svelte'
  import ErrorMessage from '../ErrorMessage.svelte'
  import FormDialog from '../FormDialog.svelte'
  import { showMail } from './mail'

  interface Props {
    report?: Report // undefined: a new one
    source?: ReportSource // of a new one
    onclose: () => void
  }
  const { report, source, onclose }: Props = $props()
  const browserTimeZone = Intl.DateTimeFormat().resolvedOptions().timeZone
  // svelte-ignore state_referenced_locally
  const initial: ReportSettings = report ?? {
    title: '',
    ...source,
    schedule: { every: 'week', weekday: 'monday', hour: 8, timezone: browserTimeZone },
    emails: [],
    channels: [],
    language,
  }
  let title = $state(initial.title)
  let schedule = $state({ weekday: 'monday', ...initial.schedule })
  let ownPeriods = $state(initial.own_periods ?? false)
  let emails = $state(initial.emails.join(', '))
  let chosen = $state([...initial.channels])
  const timeZones = [...new Set(['UTC', initial.schedule.timezone, ...Intl.supportedValuesOf('timeZone')])]

  let channels: Channel[] = $state.raw([])
  $effect(() => {
    void get<{ channels: Channel[] }>('api/channels').then((list) => {
      channels = list.channels.filter(({ type }) => type !== 'pagerduty') // It wakes people up.
    })
  })

  const settings = $derived<ReportSettings>({
    ...settingsOf(initial),
    title,
    schedule: { ...schedule, weekday: schedule.every === 'week' ? schedule.weekday : undefined },
    own_periods: ownPeriods || undefined,
    emails: readEmails(emails),
    channels: chosen,
  })
  const period = $derived(intervals.find(({ value }) => value === schedule.every)!.period)

  const preview = new Loader<string>()
  const showPreview = () =>
    preview.run((signal) =>
      getText('api/reports/preview/preview?report=' + encodeURIComponent(JSON.stringify(settings)), signal),
    )

  let testAddress = $state('')
  let testError: Error | undefined = $state.raw()
  let isTesting = $state(false)
  async function sendTest() {
    isTesting = true
    testError = undefined
    try {
      const to = testAddress || settings.emails[0]
      const recipients = to ? { emails: readEmails(to) } : { channels: chosen }
      await send('POST', `api/reports/${encode(report?.name ?? 'test')}/test`, { report: settings, ...recipients })
      notify('Test sent')
    } catch (e) {
      testError = e as Error
    }
    isTesting = false
  }
  async function save() {
    const name = report?.name ?? 'report-' + Date.now().toString(36)
    await store('api/reports/' + encode(name), settings, report)
    notify('Report saved')
  }
</script>

<FormDialog title={report ? 'Edit report' : 'Send as report'} action="Save report" onsubmit={save} {onclose}>
  <label class="label">Name <input bind:value={title} required maxlength="100" /></label>
  <fieldset class="row">
    <legend class="small soft">When</legend>
    <select aria-label="How often" bind:value={schedule.every}>
      {#each intervals as { value, label } (value)}<option {value}>{label}</option>{/each}
    </select>
    {#if schedule.every === 'week'}
      <select aria-label="Day of the week" bind:value={schedule.weekday}>
        {#each weekdays as { value, label } (value)}<option {value}>{label}</option>{/each}
      </select>
    {/if}
    <select aria-label="Time" bind:value={schedule.hour}>
      {#each Array.from({ length: 24 }, (_, i) => i) as hour (hour)}<option value={hour}>
          {hourName(hour)}
        </option>{/each}
    </select>
    <select class="zone" aria-label="Time zone" bind:value={schedule.timezone}>
      {#each timeZones as zone (zone)}<option>{zone}</option>{/each}
    </select>
  </fieldset>
  <label class="label">
    <span>Period</span>
    <select bind:value={ownPeriods}>
      <option value={false}>{period}</option>
      <option value={true}>Each chart’s own period</option>
    </select>
  </label>
  <label class="label">
    Email addresses, separated by commas
    <textarea rows="2" bind:value={emails} spellcheck="false" autocomplete="off" placeholder="ada@example.com"
    ></textarea>
  </label>
  {#if channels.length}
    <fieldset class="row">
      <legend class="small soft">Channels</legend>
      {#each channels as { name } (name)}
        <label><input type="checkbox" value={name} bind:group={chosen} />{name}</label>
      {/each}
    </fieldset>
  {/if}
  <div class="row">
    <button type="button" class="button small" onclick={showPreview}>
      {preview.value ? 'Update preview' : 'Preview'}
    </button>
    <span class="row test">
      <input
        type="email"
        aria-label="Address for the test"
        bind:value={testAddress}
        placeholder={settings.emails[0] ?? 'ada@example.com'}
      />
      <button
        type="button"
        class="button small"
        disabled={isTesting || !(testAddress || settings.emails.length || chosen.length)}
        onclick={sendTest}
      >
        {isTesting ? 'Sending…' : 'Send test'}
      </button>
    </span>
  </div>
  <ErrorMessage error={testError} />
  <ErrorMessage error={preview.error} />
  {#if preview.value}
    {#key preview.value}
      <section class="preview" aria-label="Preview of the report" {@attach showMail(preview.value)}></section>
    {/key}
  {/if}
</FormDialog>

<style>
  .zone {
    max-width: 200px;
  }
  .test {
    flex-wrap: nowrap;
  }
  .test input {
    min-width: 0;
  }
  .preview {
    max-height: 55vh;
    overflow: auto;
    border: 1px solid var(--line);
    border-radius: 8px;
  }
</style>
