import {
  hasBy,
  hasCompare,
  hasCounting,
  hasEvery,
  hasLimit,
  isSelected,
  printRange,
  type Goal,
  type Query,
  type Selection,
  type Share,
} from './model'
import { printSeries } from './series'
import { eventText, quote } from './tokenizer'

// A clause without a value is left out.
const clause = (keyword: string, value: string): string => (value ? `${keyword} ${value}` : '')
const flag = (keyword: string, isSet: boolean): string => (isSet ? keyword : '')

// print writes a query as text.
export function print(query: Query): string {
  return [...ownClauses(query), ...sharedClauses(query)].filter(Boolean).join(' ')
}

// ownClauses returns the clauses that only this kind of query has.
function ownClauses(query: Query): string[] {
  const event = printSelection(query.of)
  const goal = query.goal && isSelected(query.goal) ? printSelection(query.goal) : ''
  switch (query.kind) {
    case 'trend':
      return ['trend ' + printSeries(query)]
    case 'funnel':
      return [
        'funnel ' + query.steps.map((step) => printSelection(step) + flag('?', step.optional)).join(' -> '),
        clause('within', query.within),
        clause('each within', query.eachWithin),
        clause('order', query.order),
        flag('totals', query.totals),
        clause('per', query.per),
        ...query.excluding
          .filter(({ of }) => isSelected(of))
          .map(({ of, between, strict }) =>
            ['excluding', printSelection(of), clause('between', between), strict && 'strict'].filter(Boolean).join(' '),
          ),
        ...query.never.filter(isSelected).map((excluded) => 'never ' + printSelection(excluded)),
        clause('holding', query.holding.join(', ')),
      ]
    case 'retention':
      return [
        `retention ${event} -> ${printSelection(query.then)}`,
        clause('for', query.periods),
        flag('first', query.first),
        flag('rolling', query.rolling),
        flag('relative', query.relative),
        query.times,
        clause('value', query.value && query.value + flag(' cumulative', query.cumulative)),
      ]
    case 'sessions':
      return [
        'sessions',
        ...query.with.filter(isSelected).map((event) => 'with ' + printSelection(event)),
        ...query.without.filter(isSelected).map((event) => 'without ' + printSelection(event)),
        clause('gap', query.gap),
        clause('max', query.max),
        clause('goal', goal),
        clause('value', goal && query.value && query.value + clause(' at least', query.valueAtLeast)),
      ]
    case 'paths':
      return [
        'paths',
        clause('of', query.field),
        clause('from', query.start ? printStartEvent(query.start) : ''),
        clause('to', query.end ? printSelection(query.end) : ''),
        clause('depth', query.depth),
        flag('collapse', query.collapse),
        clause('gap', query.gap),
      ]
    case 'attribution': {
      const touchpoint = printSelection(query.touch)
      return [
        'attribution ' + event,
        clause('touch', touchpoint === 'any' ? '' : touchpoint),
        clause('model', query.model),
        clause('lookback', query.lookback),
        clause('half_life', query.model === 'time_decay' ? query.halfLife : ''),
        clause('value', query.value),
        clause(
          'cost',
          query.cost && query.costOf && isSelected(query.costOf) ? printCost(query.cost, query.costOf) : '',
        ),
      ]
    }
    case 'experiment':
      return [
        'experiment ' + query.field,
        clause('goal', printGoals(query.goals)),
        clause('guardrail', printGoals(query.guardrails)),
        'exposure ' + printSelection(query.exposure),
        clause('control', query.control),
        clause('split', [printSplit(query.split), clause('by', query.splitBy ?? '')].filter(Boolean).join(' ')),
        clause('within', query.within),
        clause('cuped', query.cuped),
        flag('sequential', query.sequential),
      ]
    case 'top':
    case 'histogram':
      return [`${query.kind} ${query.field} of ${event}`]
    case 'events':
      return ['events of ' + event]
    case 'users':
      return ['users of ' + event, query.times]
    case 'lifecycle':
    case 'stickiness':
      return [`${query.kind} ${event}`]
  }
}

function sharedClauses(query: Query): string[] {
  const { last, from, to } = query.range
  return [
    clause('where', query.where.trim()),
    clause('user', query.user && quote(query.user)),
    clause('counting', hasCounting(query.kind) ? query.counting : ''),
    clause('by', hasBy(query.kind) ? query.by.join(', ') : ''),
    clause('every', hasEvery(query.kind) ? query.every : ''),
    printRange({ last, from: from && printTime(from), to: to && printTime(to) }),
    hasCompare(query.kind) ? query.compare : '',
    clause('weeks from', query.weeksFrom),
    clause('tz', query.tz && query.tz !== 'UTC' ? quote(query.tz) : ''),
    clause('limit', hasLimit(query.kind) ? query.limit : ''),
    flag('newest', query.newest),
    clause('after', query.after && quote(query.after)),
  ]
}

const printCost = (amount: string, of: Selection): string => `${amount} of ${printSelection(of)}`

const printGoals = (goals: Goal[]): string =>
  goals
    .filter(({ of }) => isSelected(of))
    .map(({ of, value, cap, falling }) =>
      [printSelection(of), clause('value', value), clause('cap', value && cap), flag('falling', !!falling)]
        .filter(Boolean)
        .join(' '),
    )
    .join(', ')

// A split needs the shares of all variants, so it is left out while somebody enters the first one.
function printSplit(split: Share[]): string {
  const complete = split.filter(({ variant, weight }) => variant && Number(weight) > 0)
  return complete.length > 1 ? complete.map(({ variant, weight }) => `${variant} ${weight}`).join(', ') : ''
}

export function printSelection(selection: Selection): string {
  const { any, where, firstTime, all, raw } = selection
  if (raw !== undefined) return raw
  const names = selection.names.filter(Boolean)
  const suffix = (where.trim() ? `[${where}]` : '') + (firstTime ? ' first time' : '')
  if (any || names.length === 0) return 'any' + suffix
  if (names.length === 1) return eventText(names[0]!) + suffix
  return `(${names.map(eventText).join(all ? ' and ' : ' or ')})${suffix}`
}

// conjoin joins two conditions, of which either can be empty.
export const conjoin = (a: string, b: string): string => (a && b ? `(${a}) and (${b})` : a || b)

export const printTime = (time: string): string => (/^[\d:TZ.+-]+$/.test(time) ? time : quote(time))

// printStartEvent uses parentheses where an event name such as 2026-05-01 would read as a date.
const printStartEvent = (event: Selection): string =>
  printSelection(event).replace(/^"\d{4}-(?:[^"\\]|\\.)*"/, (name) => `(${name})`)
