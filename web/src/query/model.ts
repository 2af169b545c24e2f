// A query as the builder edits it. Fields hold query text; '' leaves a clause out.

export const kinds = [
  'trend',
  'funnel',
  'retention',
  'sessions',
  'paths',
  'attribution',
  'experiment',
  'top',
  'lifecycle',
  'stickiness',
  'histogram',
  'events',
  'users',
] as const
export type Kind = (typeof kinds)[number]

// Selection selects events by name and properties.
export interface Selection {
  any: boolean
  names: string[]
  where: string // predicate text; '' for none
  all?: boolean // a funnel step that needs all of these events, in any order
  firstTime?: boolean // only the first such event of each user
  raw?: string // the text of a selection that the other fields cannot express
}

export interface Step extends Selection {
  optional: boolean
}

// Metric is one number of a trend.
export interface Metric {
  name: string // count, users, per_user, sum, avg, min, max, median, distinct, p95
  field: string // or a product of fields; '' for count, users and per_user
  perUser: string // the value of each user that the metric summarizes: count, sum, avg, min, max; '' for none
  window: string // 'rolling 7d', 'cumulative'; '' for each period by itself
  total?: boolean // of all groups together
  of: Selection
}

// Formula is a series that is calculated from metrics: 100 * A / B.
export interface Formula {
  text: string
  label: string // '' for none
}

export interface Range {
  last: string // a duration, a period such as 'this month' or 'today', or '' to use from and to
  from: string
  to: string
}

export interface Excluding {
  of: Selection
  between: string // such as '1 and 2'; '' is all steps
  strict?: boolean // exclude people altogether, instead of only their later steps
}

// Goal is what an experiment compares. A guardrail is one that must not get worse.
export interface Goal {
  of: Selection
  value: string // a number to add up for each user; '' for whether they do it
  cap: string // the percentile that limits the values, such as p99
  falling?: boolean // guardrail: it must not fall, instead of not rise
}

// Share is the part of the users who should see a variant.
export interface Share {
  variant: string // a literal
  weight: string
}

export interface Query {
  kind: Kind
  steps: Step[] // funnel
  metrics: Metric[] // trend
  formulas: Formula[] // trend: the series; none if each metric is one
  of: Selection // retention's first event, attribution, top, events, users, lifecycle, stickiness, histogram
  then: Selection // retention's second event
  field: string // top, experiment, histogram, paths; '' for paths of events
  where: string
  user: string
  by: string[] // funnel: with 'at step 2'
  every: string
  range: Range
  compare: string // the clause
  counting: string // the trait that makes accounts of users; '' for users
  tz: string
  weeksFrom: string // 'sunday'; '' for Monday
  limit: string
  newest: boolean
  after: string
  within: string
  eachWithin: string // funnel: the window of each step
  order: string
  totals: boolean // funnel: count every attempt
  per: string // 'session', 'session gap 10m', a field; '' for users
  excluding: Excluding[]
  never: Selection[]
  holding: string[]
  periods: string // retention: for; '7', or columns such as '1, 7, 14-30'
  first: boolean
  rolling: boolean
  relative: boolean // retention
  cumulative: boolean // retention: the value
  times: string // 'at least 3'
  with: Selection[] // sessions
  without: Selection[]
  gap: string
  max: string
  start?: Selection // paths from
  end?: Selection // paths to
  depth: string
  collapse: boolean
  touch: Selection
  model: string // 'position 30, 20, 50' has the weights of the first touch, the middle and the last one
  lookback: string
  halfLife: string
  cost: string // attribution: the number in the events of costOf
  costOf?: Selection
  value: string
  goal?: Selection // sessions
  valueAtLeast: string // sessions: the value that makes a session a conversion
  goals: Goal[] // experiment
  guardrails: Goal[]
  split: Share[]
  splitBy?: string // the field with the split by which each person was assigned
  cuped: string
  sequential: boolean
  exposure: Selection
  control: string // a literal
}

// printRange writes a range as a clause.
export function printRange({ last, from, to }: Range): string {
  if (!last) return from && `from ${from} to ${to}`
  return /^\d/.test(last) ? 'last ' + last : last
}

export const countOf = (of: Selection): Metric => ({ name: 'count', field: '', perUser: '', window: '', of })

export const anyEvent = (): Selection => ({ any: true, names: [], where: '' })
// unselected is an event that still has to be chosen. Queries leave it out.
export const unselected = (): Selection => ({ any: false, names: [''], where: '' })
export const goalOf = (of: Selection): Goal => ({ of, value: '', cap: '' })
export const isSelected = ({ any, names, raw }: Selection): boolean => any || raw !== undefined || names.some(Boolean)
export const oneEvent = (name: string): Selection => ({ any: name === '', names: name === '' ? [] : [name], where: '' })

export function emptyQuery(kind: Kind): Query {
  return {
    kind,
    steps: [],
    metrics: [],
    formulas: [],
    of: anyEvent(),
    then: anyEvent(),
    field: '',
    where: '',
    user: '',
    by: [],
    every: '',
    range: { last: '30d', from: '', to: '' },
    compare: '',
    goals: [],
    guardrails: [],
    split: [],
    cuped: '',
    sequential: false,
    counting: '',
    tz: '',
    weeksFrom: '',
    limit: '',
    newest: false,
    after: '',
    within: '',
    eachWithin: '',
    order: '',
    totals: false,
    per: '',
    excluding: [],
    never: [],
    holding: [],
    periods: '',
    first: false,
    rolling: false,
    relative: false,
    cumulative: false,
    times: '',
    with: [],
    without: [],
    gap: '',
    max: '',
    depth: '',
    collapse: false,
    touch: anyEvent(),
    model: '',
    lookback: '',
    halfLife: '',
    cost: '',
    value: '',
    valueAtLeast: '',
    exposure: anyEvent(),
    control: '',
  }
}

// The clauses of each kind.
export const hasBy = (k: Kind): boolean =>
  ['funnel', 'trend', 'retention', 'sessions', 'paths', 'attribution', 'lifecycle', 'stickiness'].includes(k)
export const hasEvery = (k: Kind): boolean =>
  ['funnel', 'trend', 'retention', 'sessions', 'lifecycle', 'stickiness'].includes(k)
export const hasLimit = (k: Kind): boolean => !['experiment', 'histogram'].includes(k)
export const hasCompare = (k: Kind): boolean => ['trend', 'funnel', 'retention', 'sessions'].includes(k)
export const hasCounting = (k: Kind): boolean => !['events', 'sessions', 'paths', 'attribution'].includes(k)
export const needsField = ({ name, perUser }: Pick<Metric, 'name' | 'perUser'>): boolean =>
  perUser ? perUser !== 'count' : !['count', 'users', 'per_user'].includes(name)
