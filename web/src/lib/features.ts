import { eventText } from '../query/tokenizer'
import { encode, get, send, store, type Stored } from './api'
import { none, number } from './format'

// Feature is a value that describes each user.
export interface Feature extends Stored {
  name: string
  definition: string
  description?: string
  warnings?: string[]
}

export interface FeaturePreview {
  people: number
  withValue: number
  numbers: { median: number } | null
  values: { value: unknown; people: number }[]
  warnings?: string[]
}

export const loadFeatures = async (signal?: AbortSignal): Promise<Feature[]> =>
  (await get<{ features: Feature[] }>('api/features', signal)).features

export const saveFeature = ({ name, definition, description }: Feature, loaded?: Stored): Promise<Feature> =>
  store('api/features/' + encode(name), { definition, description: description ?? '' }, loaded)

export const previewFeature = (definition: string, signal: AbortSignal): Promise<FeaturePreview> =>
  send('POST', 'api/features/draft/preview', { definition }, { signal })

// featureValue shows a value of a feature.
export function featureValue(value: unknown): string {
  if (value === null || value === undefined) return none
  if (typeof value === 'number') return number(value)
  return typeof value === 'string' ? value : JSON.stringify(value)
}

// Choice is a feature as the form has it.
export interface Choice {
  measure: string // count, sum, avg, mode, last or days
  event: string // '' for any
  field: string // of measures that need one
  period: string // such as 30d; '' for always
}

export const needsField = (measure: string): boolean => measure !== 'count' && measure !== 'days'

// definitionOf writes a feature in the query language. It is empty while something is missing.
export function definitionOf({ measure, event, field, period }: Choice): string {
  if (needsField(measure) && !field) return ''
  const events = event ? eventText(event) : 'any'
  const head = measure === 'days' ? 'days since last ' : `${needsField(measure) ? `${measure}(${field})` : measure} of `
  return head + events + (period ? ' last ' + period : '')
}
