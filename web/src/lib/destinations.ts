import type { Stored } from './api'

// Destinations as the API has them.

// The events that tell a destination who enters and leaves its cohorts.
export const cohortEvents = ['cohort_entered', 'cohort_left']

// The event that tells a destination of a session that has ended.
export const sessionEvent = 'session_ended'

export interface Destination extends Stored {
  name: string
  title: string
  type: 'webhook' | 'segment' | 'kafka'
  host: string
  events?: string[]
  where?: string
  cohorts?: string[]
  sessions?: boolean
  paused: boolean
  lag_seconds: number
  delivered: number
  failed: number
  last_sent?: string
  error?: string
  failures?: { eventId: string; eventName: string; timestamp: string; refusedAt: string; reason: string }[]
}
