// A client of the server's HTTP API.

import { serverText } from './messages'
import type { Profile } from './people'

export interface ErrorDetails {
  code: string
  message: string
  line?: number
  column?: number
  hint?: string
}

export class ApiError extends Error {
  constructor(
    readonly status: number, // 0 if there was no response
    readonly details: ErrorDetails,
  ) {
    super(serverText(details.message))
  }
}

let sessionExpired = () => {}
export function onSessionExpired(callback: () => void) {
  sessionExpired = callback
}

type Method = 'GET' | 'POST' | 'PUT' | 'DELETE'

interface RequestOptions {
  body?: BodyInit
  signal?: AbortSignal
  ifMatch?: number // the version that the change is based on
  ifNew?: boolean // fails with status 412 if the name is taken
}

const retryAfter = 1000 // ms
const maxRetries = 3

async function request(
  method: Method,
  path: string,
  options: RequestOptions = {},
  retries = maxRetries,
): Promise<Response> {
  const { body, signal, ifMatch, ifNew } = options
  // Other sites cannot set this header, which protects the session cookie against CSRF.
  const headers: Record<string, string> = { 'X-Spoor-Session': '1' }
  if (ifMatch) headers['If-Match'] = `"${ifMatch}"`
  if (ifNew) headers['If-None-Match'] = '*'
  let response: Response
  try {
    response = await fetch('./' + path, { method, body, signal, headers })
  } catch (e) {
    if (signal?.aborted) throw e
    throw new ApiError(0, {
      code: 'unreachable',
      message: 'Can’t reach the server. Check your connection and that Spoor is running, then try again.',
    })
  }
  if (response.ok) return response
  if (response.status === 429 && retries > 0) {
    await new Promise((done) => setTimeout(done, retryAfter))
    return request(method, path, options, retries - 1)
  }
  if (response.status === 401 && path !== 'api/session') sessionExpired()
  throw new ApiError(response.status, await errorDetails(response))
}

async function errorDetails(response: Response): Promise<ErrorDetails> {
  try {
    return ((await response.json()) as { error: ErrorDetails }).error
  } catch {
    // A proxy in front of Spoor may answer with HTML.
    return {
      code: 'http_' + response.status,
      message: `The server returned an unexpected error (HTTP ${response.status}). Try again in a moment.`,
    }
  }
}

export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await (await request('GET', path, { signal })).json()) as T
}

export async function getText(path: string, signal?: AbortSignal): Promise<string> {
  return (await request('GET', path, { signal })).text()
}

export async function send<T>(
  method: Method,
  path: string,
  body?: unknown,
  options: Omit<RequestOptions, 'body'> = {},
): Promise<T> {
  const json = body === undefined ? undefined : JSON.stringify(body)
  return (await (await request(method, path, { ...options, body: json })).json()) as T
}

// sendBytes sends a part of a file.
export async function sendBytes<T>(method: Method, path: string, body: Blob, signal?: AbortSignal): Promise<T> {
  return (await (await request(method, path, { body, signal })).json()) as T
}

// Stored is an object on the server. Its index changes with each version.
export interface Stored {
  index?: number
}

// store replaces the version `loaded` of an object, or creates the object if that is undefined. It fails with status
// 412 if somebody else has changed or created it meanwhile.
export const store = <T>(path: string, body: unknown, loaded: Stored | undefined): Promise<T> =>
  send('PUT', path, body, { ifMatch: loaded?.index, ifNew: !loaded })

export const saveDashboard = ({ name, index, ...dashboard }: Dashboard): Promise<Dashboard> =>
  store('api/boards/' + encode(name), dashboard, index ? { index } : undefined)

// One query uses all CPUs of the server, so more at a time would not finish sooner. The rest waits in
// the browser, where leaving the page cancels it at no cost.
const maxConcurrentQueries = 2
let runningQueries = 0
const queue: (() => void)[] = []

export function query<T extends QueryResult>(text: string, signal?: AbortSignal, search = ''): Promise<T> {
  return runText('api/query' + search, text, signal)
}

// listUsers returns the profiles of the users in a query such as `users of any`.
export const listUsers = (text: string, signal?: AbortSignal): Promise<{ count: number; users: Profile[] }> =>
  runText('api/query/users', text, signal)

export const runSql = (text: string, signal?: AbortSignal): Promise<SqlResult> => runText('api/sql', text, signal)

async function runText<T>(path: string, text: string, signal?: AbortSignal): Promise<T> {
  if (runningQueries < maxConcurrentQueries) runningQueries++
  else await new Promise<void>((start) => queue.push(start))
  try {
    signal?.throwIfAborted()
    return (await (await request('POST', path, { body: text, signal })).json()) as T
  } finally {
    const startNext = queue.shift()
    if (startNext) startNext()
    else runningQueries--
  }
}

// streamLines calls onLine for each line of the response as it arrives.
export async function streamLines(path: string, body: unknown, onLine: (line: string) => void, signal?: AbortSignal) {
  await readLines(
    await request('POST', path, { body: body === undefined ? undefined : JSON.stringify(body), signal }),
    (line) => line && onLine(line),
  )
}

async function readLines(response: Response, onLine: (line: string) => void) {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (;;) {
    const { done, value } = await reader.read()
    if (done) break
    const lines = (rest + value).split('\n')
    rest = lines.pop()!
    for (const line of lines) onLine(line)
  }
  if (rest) onLine(rest)
}

// streamEvents calls onEvent for each new event until the server ends the stream, and onStart when it begins.
export const streamEvents = (
  where: string,
  onStart: () => void,
  onEvent: (event: StoredEvent) => void,
  signal: AbortSignal,
) => stream('api/live/events' + (where && '?where=' + encode(where)), '', onStart, onEvent, signal)

// streamMetrics calls onUpdate with each metric, and then with what has changed.
export const streamMetrics = (onUpdate: (metric: Metric) => void, signal: AbortSignal) =>
  stream('api/live/metrics', 'metric', () => undefined, onUpdate, signal)

// stream reads Server-Sent Events of a type.
async function stream<T>(
  path: string,
  type: string,
  onStart: () => void,
  onMessage: (message: T) => void,
  signal: AbortSignal,
) {
  let current = ''
  await readLines(await request('GET', path, { signal }), (line) => {
    if (line.startsWith('retry: ')) onStart()
    else if (line.startsWith('event: ')) current = line.slice(7)
    else if (line === '') current = ''
    else if (line.startsWith('data: ') && current === type) onMessage(JSON.parse(line.slice(6)) as T)
  })
}

// encode escapes a name or an ID for use as a path segment.
export const encode = (name: string): string => encodeURIComponent(name)

export interface Session {
  required: boolean
  role: '' | 'open' | 'read' | 'edit' | 'admin' // open: signed in, but without a role in this project
  name: string // of the member or key
  member?: string // missing for a key
  members: boolean // somebody has an account
  provider?: string // name of the identity provider
  project?: string // missing in the default project
  restricted?: boolean // sees numbers, but no single people or events
}

export interface Catalog {
  events: { name: string; events: number; first_seen: string; last_seen: string }[]
  fields: { field: string; kinds: string[]; share: number; examples: unknown[] }[]
}

export interface SqlResult {
  kind: 'sql'
  columns: string[]
  rows: (string | number | null)[][]
  warnings?: string[]
  stats: { elapsed_ms: number; rows_scanned: number }
}

export interface SqlTable {
  name: string
  about: string
  columns: { name: string; about: string }[]
}

export interface Suggestion {
  text: string
  kind: string
  from: number
  to: number
}

export interface Stats {
  elapsed_ms: number
  partitions: number
  segments: number
  blocks_read: number
  blocks_skipped: number
  rows_scanned: number
  bytes_read: number
  cached?: boolean
  engine?: string
}

interface Common {
  query: string
  // Only for members who do not see small groups. Numbers of users can then be null.
  small_groups?: { fewer_than: number; groups: number }
  warnings?: string[]
  stats: Stats
  as_of: { index: number; received_at: string | null; data_through: string | null }
}

// Comparison is the earlier period of a query with the clause compare. Changes are shares of the earlier value.
export interface Comparison {
  from: string
  to: string
}

export interface Step {
  event: string
  users: number
  conversion: number
  step_conversion: number
  median_seconds: number | null
  users_change?: number | null
  conversion_change?: number | null
}

export interface FunnelResult extends Common {
  kind: 'funnel'
  totals?: boolean // users of the steps are attempts, of which each user can have several
  steps: Step[]
  open: number
  time_to_convert?: {
    median_seconds: number
    p90_seconds: number
    histogram: { from: number; to: number; count: number }[]
  }
  by?: string[]
  groups?: { key: unknown[]; other?: boolean; steps: Step[] }[]
  points?: { t: string; steps: Step[] }[]
  previous?: Comparison & Pick<FunnelResult, 'steps' | 'groups'>
}

export interface Series {
  measure: string // or the name after 'as'
  event: string // '' if the series has a name
  key: unknown[]
  other?: boolean
  points: { t: string; value: number | null; previous?: number | null }[]
  total?: number | null
  previous_total?: number | null
  change?: number | null
}

export interface TrendResult extends Common {
  kind: 'trend'
  by?: string[]
  series: Series[]
  previous?: Comparison
}

export interface Cohort {
  t: string
  size: number
  retained: number[]
  values?: number[] // with the clause value
}

export interface RetentionNumbers {
  columns?: string[] // such as 1, 7, 14-30; by default 0, 1, 2, ...
  cohorts: Cohort[]
  groups?: { key: unknown[]; other?: boolean; cohorts: Cohort[] }[]
}

export interface RetentionResult extends Common, RetentionNumbers {
  kind: 'retention'
  every: string
  previous?: Comparison & RetentionNumbers
}

export interface SessionNumbers {
  sessions: number
  users: number
  mean_duration_seconds: number | null
  median_duration_seconds: number | null
  mean_events: number | null
  bounce_rate: number | null
  // with the clauses with and without
  all_sessions?: number
  share?: number
  // with the clause goal
  conversions?: number
  conversion_rate?: number
  // with the clause value
  value?: number
  value_per_session?: number
}

export interface SessionsResult extends Common, SessionNumbers {
  kind: 'sessions'
  points?: (SessionNumbers & { t: string })[]
  groups?: (SessionNumbers & { key: unknown[]; other?: boolean })[]
  previous?: SessionNumbers & { from: string; to: string }
}

export interface Paths {
  sessions: number
  links: { depth: number; from: string; to: string; count: number; users: number }[]
  drop_offs?: { depth: number; step: string; count: number; users: number }[]
}

export interface PathsResult extends Common, Paths {
  kind: 'paths'
  of?: string // a field, if the steps are not events
  groups?: (Paths & { key: unknown[] })[]
}

// ChannelCosts are there if the query has costs.
export interface ChannelCosts {
  cost?: number
  cost_per_conversion?: number // not without a conversion
  return_on_ad_spend?: number // value for each unit of the cost
}

export interface AttributionResult extends Common, ChannelCosts {
  kind: 'attribution'
  conversions: number
  value: number | null
  touchpoints: ({ key: unknown; other?: boolean; conversions: number; value: number | null } & ChannelCosts)[]
}

export interface Variant {
  name: string
  control: boolean
  users: number
  converted: number
  rate: number
  lift: number | null
  lift_ci: [number, number] | null
  p_value: number | null
  adjusted_p_value?: number // corrected for several comparisons
  value_per_user?: number // if the goal has a value; lift and p_value are about it then
  chance_to_win: number | null
  harmed?: boolean // a guardrail is significantly worse
}

export interface Guardrail {
  goal: string
  variants: Variant[]
  must_not: 'rise' | 'fall'
  harmed: boolean
}

export interface ExperimentResult extends Common {
  kind: 'experiment'
  variants: Variant[] // for the first goal
  goals?: { goal: string; variants: Variant[] }[] // if there are several
  guardrails?: Guardrail[]
  srm_p_value: number | null
  multiple_variants: number
}

export interface TopResult extends Common {
  kind: 'top'
  field: string
  values: { value: unknown; count: number; users: number }[]
}

export interface StoredEvent {
  eventId: string
  eventName: string
  timestamp?: string // if the sender set one
  receivedAt: string
  person: string
  userId?: string
  anonymousId?: string
  source?: string
  properties?: Record<string, unknown>
  context?: Record<string, unknown>
}

export interface EventsResult extends Common {
  kind: 'events'
  events: StoredEvent[]
  next: string | null
}

export interface UsersResult extends Common {
  kind: 'users'
  count: number
  users: string[]
  next: string | null
}

export interface LifecycleResult extends Common {
  kind: 'lifecycle'
  every: string
  points: LifecyclePoint[]
  groups?: { key: unknown[]; other?: boolean; points: LifecyclePoint[] }[]
}

export interface LifecyclePoint {
  t: string
  new: number
  returning: number
  resurrecting: number
  dormant: number
}

export interface StickinessResult extends Common {
  kind: 'stickiness'
  every: string
  days: { periods: number; users: number }[]
  groups?: { key: unknown[]; other?: boolean; days: { periods: number; users: number }[] }[]
}

export interface HistogramResult extends Common {
  kind: 'histogram'
  value: string
  count: number
  mean: number | null
  median: number | null
  p90: number | null
  min: number | null
  max: number | null
  buckets: { from: number | null; to: number | null; count: number; share: number }[]
}

export type QueryResult =
  | FunnelResult
  | TrendResult
  | RetentionResult
  | SessionsResult
  | PathsResult
  | AttributionResult
  | ExperimentResult
  | TopResult
  | EventsResult
  | UsersResult
  | LifecycleResult
  | StickinessResult
  | HistogramResult

// The API calls dashboards boards.
export interface Dashboard {
  name: string
  index: number
  title: string
  description?: string
  period?: string // for all charts, such as 'last 7d'; without it, each has its own
  where?: string // for all charts
  tiles: Tile[]
  public?: LinkOptions // set if there is a public link
}

export interface Tile {
  title: string
  query: string // '' if the tile has a text
  text?: string // Markdown
  note?: string
  wide?: boolean
  narrow?: boolean
  table?: boolean
}

export interface LinkOptions {
  embed?: boolean // other websites may show the dashboard in a frame
  periods?: boolean // visitors may choose a period
  annotations?: boolean
}

export interface PublicLink extends LinkOptions {
  secret: string
  index: number // of the dashboard
  left_out?: string[] // titles of tiles that visitors do not see
}

export interface Comment {
  id: string
  by?: string // name of a key
  tile?: string // title of the chart that it is about
  text: string
  at: string
}

// A metric is a query with a name, whose values move as events arrive.
export interface Metric extends Stored {
  name: string
  title?: string
  query: string
  lateness?: string
  windows: MetricWindow[] // oldest first
  deleted?: boolean
}

export interface MetricWindow {
  from: string
  to: string
  state: 'open' | 'final' | 'revised'
  values: { key?: unknown[]; other?: boolean; value: number | null }[]
}

export interface Annotation extends Stored {
  id: string
  at: string
  text: string
}
