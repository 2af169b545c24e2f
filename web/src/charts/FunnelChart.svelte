<script lang="ts">
  import type { FunnelResult } from '../lib/api'
  import { change, count, duration, groupName, number, percent, t, type Countable } from '../lib/format'
  import { color } from './colors'

  interface Props {
    result: FunnelResult
    noun?: Countable // for what the funnel counts
    optional?: boolean[] // by step
    onselect?: (selection: { step: number; droppedOff: boolean; group?: number }) => void // steps count from 1
  }
  const { result, noun = 'user', optional = [], onselect }: Props = $props()
  const maxGroups = 6
  const previous = $derived(result.previous)
  const groups = $derived((result.groups ?? []).slice(0, maxGroups))
  const entered = $derived(result.steps[0]?.users ?? 0)
  const conversion = $derived(result.steps.at(-1)?.conversion)
  const hasPrevious = $derived(!!previous?.steps[0]?.users)

  // Users drop off after a step if they do not reach the next required one. For an optional step their number
  // is unknown: others may have skipped it and gone on.
  function droppedOff(i: number): number {
    const nextRequired = result.steps.findIndex((_, k) => k > i && !optional[k])
    const next = result.steps[nextRequired]!.users
    return next == null ? 0 : result.steps[i]!.users - next // null if it is hidden, see small_groups
  }
  function continued(i: number): string {
    const next = result.steps[i + 1]!
    const lastRequired = result.steps.findLastIndex((_, k) => k <= i && !optional[k])
    const share = percent(next.step_conversion)
    const text = lastRequired < i ? t(`${share} continued from step ${lastRequired + 1}`) : t(`${share} continued`)
    return next.median_seconds == null ? text : text + ' ' + t(`in ${duration(next.median_seconds)} (median)`)
  }
</script>

{#if entered === 0}
  <p class="soft">Nobody entered this funnel. Try a longer period or another first step.</p>
{:else}
  <div class="stack">
    <p class="row summary">
      <span>
        <b class="big">{percent(conversion)}</b> <span class="soft">of {count(entered, noun)} converted</span>
      </span>
      {#if previous}
        <span class="tag">
          Previous period: {hasPrevious ? percent(previous.steps.at(-1)?.conversion) : t('no data')}
        </span>
      {/if}
      {#if result.open}
        <span class="tag warn" title="Their conversion window is still open, so they can still complete the funnel.">
          {number(result.open)} in progress
        </span>
      {/if}
      {#if result.time_to_convert}
        <span class="soft small">
          Median time to convert {duration(result.time_to_convert.median_seconds)}, 90% within {duration(
            result.time_to_convert.p90_seconds,
          )}
        </span>
      {/if}
    </p>
    <ol class="plain">
      {#each result.steps as step, i (i)}
        <li>
          <div class="row apart head">
            <span class="clip">
              <span class="position">{i + 1}</span>
              {step.event}{#if optional[i]}
                <span class="tag">Optional</span>
              {/if}
            </span>
            <span class="numbers">
              {#if previous?.steps[i] && step.users_change != null}
                <span class="tag" title="Previous period: {number(previous.steps[i].users)}">
                  {change(step.users_change)}
                </span>
              {/if}
              <b>{number(step.users)}</b> <span class="soft">{percent(step.conversion)}</span>
            </span>
          </div>
          <button
            class="track"
            disabled={!onselect}
            onclick={() => onselect?.({ step: i + 1, droppedOff: false })}
            aria-label="Step {i + 1}, {step.event}: {count(step.users, noun)}, {percent(step.conversion)}. See who"
          >
            <span class="bar" style:width="{step.conversion * 100}%"></span>
            {#if hasPrevious && previous!.steps[i]}
              <span
                class="previous"
                style:left="{previous!.steps[i].conversion * 100}%"
                title="Previous period: {percent(previous!.steps[i].conversion)}"
              ></span>
            {/if}
          </button>
          {#each groups as group, k (k)}
            <button
              class="track thin"
              disabled={!onselect}
              onclick={() => onselect?.({ step: i + 1, droppedOff: false, group: k })}
            >
              <span class="bar" style:width="{group.steps[i]!.conversion * 100}%" style:background={color(k + 1)}
              ></span>
              <span class="small group">
                {groupName(group.key, group.other)} · {number(group.steps[i]!.users)} · {percent(
                  group.steps[i]!.conversion,
                )}
              </span>
            </button>
          {/each}
          {#if i + 1 < result.steps.length}
            <p class="small soft between">
              <span>↓ {continued(i)}</span>
              {#if optional[i]}
                {#if onselect}
                  <button class="link small" onclick={() => onselect({ step: i + 1, droppedOff: true })}>
                    See who dropped off
                  </button>
                {/if}
              {:else if droppedOff(i) > 0}
                {#if onselect}
                  <button class="link small" onclick={() => onselect({ step: i + 1, droppedOff: true })}>
                    {number(droppedOff(i))} dropped off
                  </button>
                {:else}
                  <span>{number(droppedOff(i))} dropped off</span>
                {/if}
              {/if}
            </p>
          {/if}
        </li>
      {/each}
    </ol>
    {#if (result.groups?.length ?? 0) > maxGroups}
      <p class="small soft">
        Showing the {maxGroups} largest of {number(result.groups!.length)} groups. The table has all of them.
      </p>
    {/if}
  </div>
{/if}

<style>
  .summary {
    gap: 4px 16px;
    align-items: baseline;
  }
  .head {
    flex-wrap: nowrap;
    padding-bottom: 3px;
  }
  .position {
    display: inline-block;
    min-width: 20px;
    color: var(--soft);
    font-weight: 600;
  }
  .numbers {
    white-space: nowrap;
  }
  .track {
    display: block;
    position: relative;
    width: 100%;
    height: 30px;
    padding: 0;
    border: 0;
    border-radius: 6px;
    overflow: hidden;
    background: repeating-linear-gradient(-45deg, var(--sunk) 0 6px, var(--line) 6px 8px);
  }
  .track:disabled {
    cursor: default;
    color: inherit;
  }
  .track .bar {
    display: block;
    height: 100%;
    background: var(--c0);
    border-radius: 6px;
    min-width: 2px;
  }
  .track:hover:not(:disabled) .bar {
    filter: brightness(1.12);
  }
  .previous {
    position: absolute;
    top: 0;
    bottom: 0;
    border-left: 3px double var(--text);
  }
  .thin {
    height: 24px;
    margin-top: 3px;
    background: var(--sunk);
    text-align: left;
  }
  .thin .bar {
    opacity: 0.38;
  }
  .group {
    position: absolute;
    inset: 0 8px;
    line-height: 24px;
    overflow: hidden;
    white-space: nowrap;
    text-overflow: ellipsis;
  }
  .between {
    display: flex;
    gap: 4px 16px;
    flex-wrap: wrap;
    align-items: center;
    padding: 4px 0 8px 20px;
  }
</style>
