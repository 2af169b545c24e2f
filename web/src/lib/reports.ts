import type { Stored } from './api'
import { count, dateTime, locale, t } from './format'

// Reports as the API has them, and how the dashboard describes them.

export interface Schedule {
  every: 'day' | 'week' | 'month'
  weekday?: string
  hour: number
  timezone: string
}

export interface ReportSettings {
  title: string
  board?: string
  saved_query?: string
  query?: string
  schedule: Schedule
  own_periods?: boolean
  emails: string[]
  channels: string[]
  language?: string
}

export interface Report extends ReportSettings, Stored {
  name: string
  next?: string
  sent?: string
  failed?: Record<string, string>
  unsubscribed?: string[]
  error?: string
}

// What a new report shows.
export type ReportSource = Pick<ReportSettings, 'title' | 'board' | 'saved_query' | 'query'>

export const intervals = [
  { value: 'day', label: t('every day'), period: 'Previous day' },
  { value: 'week', label: t('every week'), period: 'Previous week' },
  { value: 'month', label: t('on the first of the month'), period: 'Previous month' },
] as const

const monday = Date.UTC(2024, 0, 1)
const day = 86_400_000 // ms
export const weekdays = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'].map(
  (value, i) => ({
    value,
    label: new Date(monday + i * day).toLocaleDateString(locale, { weekday: 'long', timeZone: 'UTC' }),
  }),
)

export const hourName = (hour: number): string =>
  new Date(Date.UTC(2024, 0, 1, hour)).toLocaleTimeString(locale, { timeStyle: 'short', timeZone: 'UTC' })

export function scheduleText({ every, weekday, hour, timezone }: Schedule): string {
  const time = hourName(hour)
  if (every === 'day') return `Every day at ${time} (${timezone})`
  if (every === 'month') return `On the first of the month at ${time} (${timezone})`
  const name = weekdays.find(({ value }) => value === weekday)?.label ?? ''
  return `Every week on ${name} at ${time} (${timezone})`
}

export const recipientsText = ({ emails, channels }: ReportSettings): string =>
  emails.length > 2 ? [...channels, count(emails.length, 'address')].join(', ') : [...channels, ...emails].join(', ')

export const nextText = ({ next, schedule }: Report): string => dateTime(next, schedule.timezone)

// readEmails reads addresses that people separate by commas, semicolons or spaces.
export const readEmails = (text: string): string[] => text.split(/[\s,;]+/).filter(Boolean)

export const settingsOf = ({
  title,
  board,
  saved_query,
  query,
  schedule,
  own_periods,
  emails,
  channels,
  language,
}: ReportSettings): ReportSettings => ({
  title,
  board,
  saved_query,
  query,
  schedule,
  own_periods,
  emails,
  channels,
  language,
})
