<script lang="ts">
  import { onMount } from 'svelte'
  import { annotations, loadAnnotations, toggleAnnotations } from '../lib/annotations.svelte'
  import { encode, send, store, type Annotation } from '../lib/api'
  import { dateTime } from '../lib/format'
  import { canEdit } from '../lib/state.svelte'
  import ErrorMessage from './ErrorMessage.svelte'

  // Lists, adds, changes and deletes annotations.
  let dialog: HTMLDialogElement
  let error: Error | undefined = $state.raw()
  let edited = $state.raw<Annotation>() // undefined for a new one
  let text = $state('')
  let at = $state('')

  // inputTime returns a time as an input field needs it, in the time zone of the browser.
  function inputTime(time: Date): string {
    const local = new Date(time.getTime() - time.getTimezoneOffset() * 60_000)
    return local.toISOString().slice(0, 16)
  }
  function reset() {
    edited = undefined
    text = ''
    at = inputTime(new Date())
  }
  onMount(() => {
    reset()
    dialog.showModal()
    void loadAnnotations()
  })

  async function run(change: () => Promise<unknown>) {
    try {
      await change()
      error = undefined
      reset()
      await loadAnnotations()
    } catch (e) {
      error = e as Error
    }
  }
  function onsubmit(e: SubmitEvent) {
    e.preventDefault()
    const annotation = { text: text.trim(), at: new Date(at).toISOString() }
    void run(() =>
      edited
        ? store('api/annotations/' + encode(edited.id), annotation, edited)
        : send('POST', 'api/annotations', annotation),
    )
  }
  function edit(annotation: Annotation) {
    edited = annotation
    text = annotation.text
    at = inputTime(new Date(annotation.at))
  }
</script>

<dialog bind:this={dialog} aria-label="Annotations" onclose={() => (annotations.dialogOpen = false)}>
  <div class="stack">
    <h2>Annotations</h2>
    <p class="soft">Releases, campaigns and incidents, marked on all charts over time.</p>
    {#if canEdit()}
      <form class="stack" {onsubmit}>
        <div class="columns">
          <label class="label">
            What happened <input bind:value={text} required maxlength="100" placeholder="Release 2.3" />
          </label>
          <label class="label">When <input type="datetime-local" bind:value={at} required /></label>
        </div>
        <div class="row">
          <button class="button main">{edited ? 'Save annotation' : 'Add annotation'}</button>
          {#if edited}<button type="button" class="button" onclick={reset}>Cancel</button>{/if}
        </div>
      </form>
    {/if}
    <ErrorMessage {error} />
    <ul class="plain list">
      {#each annotations.list.toReversed() as annotation (annotation.id)}
        <li class="row">
          <span class="grow"><b>{annotation.text}</b> <span class="soft small">{dateTime(annotation.at)}</span></span>
          {#if canEdit()}
            <button class="button small" aria-label="Edit {annotation.text}" onclick={() => edit(annotation)}>
              Edit
            </button>
            <button
              class="button small"
              aria-label="Delete {annotation.text}"
              onclick={() => run(() => send('DELETE', 'api/annotations/' + encode(annotation.id)))}
            >
              Delete
            </button>
          {/if}
        </li>
      {:else}
        <li class="soft">No annotations yet. A release job can add them with “spoor annotate”.</li>
      {/each}
    </ul>
    <label><input type="checkbox" checked={!annotations.hidden} onchange={toggleAnnotations} />Show on charts</label>
    <div class="row"><button class="button" onclick={() => dialog.close()}>Close</button></div>
  </div>
</dialog>

<style>
  .list {
    max-height: 40vh;
    overflow: auto;
  }
  li {
    padding: 4px 0;
  }
</style>
