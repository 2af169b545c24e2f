import type { Stored } from './api'
import { parse } from '../query/parse'
import { print } from '../query/print'
import { eventText } from '../query/tokenizer'
import { count, number, t } from './format'
import { day } from './periods'

// Alerts as the API has them, and how the dashboard's form describes them.

export interface Condition {
  type: 'above' | 'below' | 'rise' | 'fall' | 'unusual'
  value?: number // a limit, or the change as a share
  compare?: 'day' | 'week'
}

export interface AlertChange {
  at: string
  firing: boolean
  text: string
  muted?: boolean
  undelivered?: string[]
}

export interface AlertSettings {
  title: string
  query: string
  condition: Condition
  for?: string
  channels: string[]
  muted_until?: string
}

export type AlertState = 'ok' | 'pending' | 'firing' | 'unknown'

export interface Alert extends AlertSettings, Stored {
  name: string
  state: AlertState
  value: number | null
  groups?: { key: unknown[]; state: AlertState; value: number | null }[] // the worst first
  more_groups?: boolean // than are watched
  error?: string
  waiting?: Record<string, string>
  changes: AlertChange[]
}

export interface Channel {
  name: string
  type: string
  to?: string[]
  host?: string
  alerts?: string[]
}

export interface AlertPreview {
  from: string
  to: string
  checked: number
  warnings?: string[]
  fired: { from: string; to: string | null; text: string }[]
}

export const windows = [
  { value: '5m', label: t('5 minutes') },
  { value: '15m', label: t('15 minutes') },
  { value: '1h', label: t('hour') },
  { value: '6h', label: t('6 hours') },
  { value: '1d', label: t('24 hours') },
  { value: '7d', label: t('7 days') },
]

// Conditions, each with what its number means.
export const conditions = [
  { value: 'below', label: t('is below'), unit: '' },
  { value: 'above', label: t('is above'), unit: '' },
  { value: 'fall week', label: t('is less than a week ago, by'), unit: '%' },
  { value: 'rise week', label: t('is more than a week ago, by'), unit: '%' },
  { value: 'fall day', label: t('is less than a day ago, by'), unit: '%' },
  { value: 'rise day', label: t('is more than a day ago, by'), unit: '%' },
  { value: 'unusual', label: t('is unusual for the time'), unit: null },
]

export const conditionKey = ({ type, compare = 'week' }: Condition): string =>
  type === 'rise' || type === 'fall' ? `${type} ${compare}` : type

export function conditionOf(key: string, value: number): Condition {
  const [type, compare] = key.split(' ') as [Condition['type'], Condition['compare']]
  if (type === 'unusual') return { type }
  return compare ? { type, value: value / 100, compare } : { type, value }
}

export function describeCondition(condition: Condition): string {
  const { type, value = 0, compare = 'week' } = condition
  if (type === 'unusual') return t('unusual for the time')
  if (type === 'above') return t(`above ${number(value)}`)
  if (type === 'below') return t(`below ${number(value)}`)
  const change = number(value * 100)
  if (compare === 'week')
    return type === 'fall' ? t(`${change}% less than a week ago`) : t(`${change}% more than a week ago`)
  return type === 'fall' ? t(`${change}% less than a day ago`) : t(`${change}% more than a day ago`)
}

export interface SimpleQuery {
  measure: 'count' | 'users' | 'custom'
  event: string
  by: string // a field, to watch each of its values
  window: string
}

export const queryText = ({ measure, event, by, window }: SimpleQuery): string =>
  `trend ${measure} of ${event ? eventText(event) : 'any'}${by && ' by ' + by} last ${window}`

function unquote(text: string): string {
  try {
    return String(JSON.parse(text))
  } catch {
    return '' // which does not give the same text again
  }
}

// simpleQuery reads a query that the form has written. Others are custom.
export function simpleQuery(text: string): SimpleQuery {
  const found = /^trend (count|users) of ("(?:[^"\\]|\\.)*"|\S+)(?: by (\S+))? last (\w+)$/.exec(text)
  if (found) {
    const [, measure, name, by = '', window] = found as unknown as [string, 'count' | 'users', string, string?, string?]
    const event = name === 'any' ? '' : name.startsWith('"') ? unquote(name) : name
    const simple = { measure, event, by, window: window! }
    if (windows.some((w) => w.value === window) && queryText(simple) === text) return simple
  }
  return { measure: 'custom', event: '', by: '', window: '15m' }
}

const rangeOf: Record<string, string> = { hour: '1h', day: '1d', week: '7d', month: '30d', quarter: '30d', year: '30d' }

// alertQuery returns a query for the latest value of a chart, or '' if there is more than one.
export function alertQuery(text: string): string {
  try {
    const query = parse(text)
    if (query.kind !== 'trend' || (query.formulas.length || query.metrics.length) !== 1) return ''
    const last = rangeOf[query.every] ?? (query.every || '1d')
    return print({ ...query, every: '', compare: '', limit: '', range: { last, from: '', to: '' } })
  } catch {
    return '' // a query that the builder cannot show
  }
}

// A preview looks at one time range after the other, so shorter incidents can hide between two.
export function previewText({ fired, from, to }: AlertPreview): string {
  const days = count(Math.round((Date.parse(to) - Date.parse(from)) / day), 'day')
  if (!fired.length) return `It would not have fired in the last ${days}.`
  return `It would have fired at least ${count(fired.length, 'time')} in the last ${days}.`
}

// changeText translates what the server says about a change of an alert, such as "DE: The value is 0, below 1."
export function changeText(text: string): string {
  const [, groups, sentence] = /^(.*?)The value is (.*)$/.exec(text) ?? []
  if (groups === undefined || sentence === undefined) return text
  const numbers = sentence.match(anyNumber) ?? []
  const translated = changeTexts[sentence.replace(anyNumber, '#')]
  return translated
    ? groups.replace(/ and (\d+) more: $/, ' +$1: ') + translated.replace(/#/g, () => numbers.shift()!)
    : text
}
const anyNumber = /-?\d+(?:\.\d+)?/g

// Each # is a number, in the same order in all languages.
const changeTexts: Record<string, string> = {
  '#, above #.': t('The value is #, above #.'),
  '#, below #.': t('The value is #, below #.'),
  '#, no longer above #.': t('The value is #, no longer above #.'),
  '#, no longer below #.': t('The value is #, no longer below #.'),
  '#, which is normal again.': t('The value is #, which is normal again.'),
  '#, #% more than at the same time the week before (#).': t(
    'The value is #, #% more than at the same time the week before (#).',
  ),
  '#, #% less than at the same time the week before (#).': t(
    'The value is #, #% less than at the same time the week before (#).',
  ),
  '#, #% more than at the same time the day before (#).': t(
    'The value is #, #% more than at the same time the day before (#).',
  ),
  '#, #% less than at the same time the day before (#).': t(
    'The value is #, #% less than at the same time the day before (#).',
  ),
  '#. At this time of the week it is usually below #.': t(
    'The value is #. At this time of the week it is usually below #.',
  ),
  '#. At this time of the week it is usually between # and #.': t(
    'The value is #. At this time of the week it is usually between # and #.',
  ),
}
