import { emptyQuery, goalOf, oneEvent, type Query } from '../query/model'
import { parse } from '../query/parse'
import { print } from '../query/print'
import { quote } from '../query/tokenizer'
import { encode, get, store, type ExperimentResult, type Variant } from './api'
import { change, number, percent, t } from './format'

// Feature flags as the API has them.

export interface FlagVariant {
  name: string
  value?: unknown
}

export interface FlagRule {
  name?: string
  where?: string
  unit?: string
  from?: string
  until?: string
  variant?: string
  percent?: number
  steps?: { at: string; percent: number }[]
  experiment?: string
  split?: { variant: string; percent: number }[]
  layer?: { name: string; from: number; to: number }
  recompute?: boolean
  onUse?: boolean
  hypothesis?: string
  query?: string
  decision?: { variant: string; comment?: string; by?: string; at?: string }
}

export interface FlagSettings {
  description?: string
  disabled?: boolean
  serverOnly?: boolean
  variants?: FlagVariant[]
  default?: string
  rules?: FlagRule[]
  requires?: { flag: string; variant: string }[]
  stopOn?: string[]
  comment?: string
}

export interface FlagVersion {
  flag: FlagSettings
  changed?: string
  changedBy?: string
  comment?: string
}

export interface Flag extends FlagSettings {
  name: string
  index: number
  created?: string
  changed?: string
  changedBy?: string
  history?: FlagVersion[]
  stale?: string // why it could be removed from the code
}

export interface FlagCheck {
  variant: string
  value: unknown
  reason: string
  rule?: number
  experiment?: string
  known: boolean
}

export const loadFlags = async (signal?: AbortSignal): Promise<Flag[]> =>
  (await get<{ flags: Flag[] }>('api/flags', signal)).flags
export const loadFlag = (name: string, signal?: AbortSignal): Promise<Flag> => get('api/flags/' + encode(name), signal)

// saveFlag fails with status 412 if somebody else has changed or created the flag meanwhile.
export const saveFlag = (name: string, settings: FlagSettings, index?: number): Promise<Flag> =>
  store('api/flags/' + encode(name), settings, index ? { index } : undefined)

// settingsOf returns what a client sends, without what the server adds.
export const settingsOf = ({
  description,
  disabled,
  serverOnly,
  variants,
  default: standard,
  rules,
  requires,
  stopOn,
}: FlagSettings): FlagSettings => ({
  description,
  disabled,
  serverOnly,
  variants,
  default: standard,
  rules,
  requires,
  stopOn,
})

// variantNames returns the names of the variants, the default one last.
export const variantNames = ({ variants }: FlagSettings): string[] => variants?.map((v) => v.name) ?? ['on', 'off']
export const defaultVariant = (flag: FlagSettings): string => flag.default || variantNames(flag).at(-1)!

const isOver = (rule: FlagRule): boolean => !!rule.until && Date.parse(rule.until) <= Date.now()

// currentPercent returns the share of a rollout at this time.
export const currentPercent = (rule: FlagRule): number =>
  rule.steps?.filter((step) => Date.parse(step.at) <= Date.now()).at(-1)?.percent ?? rule.percent ?? 100

const day = 86_400_000 // ms

// gradualSteps raise a rollout to everybody within three days.
export const gradualSteps = (start: number): { at: string; percent: number }[] =>
  [5, 25, 50, 100].map((percent, i) => ({ at: new Date(start + i * day).toISOString(), percent }))

// summary says who gets something other than the default.
export function summary(flag: FlagSettings): { text: string; tone: string } {
  const rules = (flag.rules ?? []).filter((rule) => !isOver(rule))
  if (flag.disabled) return { text: t('Disabled'), tone: '' }
  if (rules.some((rule) => rule.split)) return { text: t('Experiment'), tone: 'good' }
  const [first] = rules
  if (!first) return { text: variantText(flag, defaultVariant(flag)), tone: '' }
  const variant = variantText(flag, first.variant || variantNames(flag)[0]!)
  const share = currentPercent(first)
  if (first.where || rules.length > 1) return { text: `${variant} for some people`, tone: 'good' }
  return share === 100
    ? { text: `${variant} for everybody`, tone: 'good' }
    : { text: `${variant} for ${percent(share / 100)}`, tone: 'good' }
}

const variantText = (flag: FlagSettings, name: string): string =>
  flag.variants ? name : name === 'on' ? t('On') : t('Off')

export interface Experiment {
  flag: Flag
  rule: FlagRule
  name: string
  start: string
}

// experimentsOf returns the experiments of flags, the latest first.
export const experimentsOf = (flags: Flag[]): Experiment[] =>
  flags
    .flatMap((flag) =>
      (flag.rules ?? [])
        .filter((rule) => rule.split)
        .map((rule) => ({ flag, rule, name: rule.experiment || flag.name, start: rule.from ?? flag.created ?? '' })),
    )
    .sort((a, b) => b.start.localeCompare(a.start))

export const isRunning = ({ flag, rule }: Experiment): boolean => !flag.disabled && !rule.decision && !isOver(rule)

// newExperimentQuery returns a query with one goal, for an experiment that people watch while it runs.
export function newExperimentQuery(event: string): Query {
  const query = emptyQuery('experiment')
  query.field = 'properties.variant'
  query.exposure = oneEvent('experiment_viewed')
  query.goals = [goalOf(oneEvent(event))]
  query.sequential = true
  return query
}

// experimentQuery returns the query for the result of an experiment until now, or until its end.
export function experimentQuery({ rule, name, start }: Experiment, now: Date, where = ''): string {
  if (!rule.query) return ''
  const query = parse(rule.query)
  query.exposure = oneEvent('experiment_viewed')
  query.exposure.where = `experiment = ${quote(name)}`
  query.control = quote(rule.split![0]!.variant)
  query.split = rule.split!.map((share) => ({ variant: quote(share.variant), weight: String(share.percent) }))
  // The app sends these exposures, so they do not record the split. A trait does, from the assignment on.
  if (rule.onUse && !rule.recompute && !rule.unit) query.splitBy = 'user.' + quote(`$experiment/${name}/split`)
  const end = rule.decision?.at ?? rule.until
  const isEnded = end && new Date(end) < now
  query.where = where
  query.range = { last: '', from: start, to: isEnded ? end : now.toISOString() }
  return print(query)
}

const significance = 0.05
const mismatch = 0.001

// conclusion says in one sentence what an experiment has shown for its first goal.
export function conclusion(result: ExperimentResult): { text: string; tone: string } {
  const others = result.variants.filter((v) => !v.control)
  if (others.length === 0) return { text: t('Nobody has seen a variant yet.'), tone: '' }
  if (result.srm_p_value !== null && result.srm_p_value < mismatch)
    return { text: t('Do not trust this result yet: people are not divided as planned.'), tone: 'bad' }
  const harmed = (result.guardrails ?? []).find((guardrail) => guardrail.harmed)
  if (harmed) return { text: t('A variant harms what it must not harm.'), tone: 'bad' }
  const isClear = (v: Variant): boolean => (v.adjusted_p_value ?? v.p_value ?? 1) < significance
  const clear = others.filter(isClear).sort((a, b) => (b.lift ?? 0) - (a.lift ?? 0))
  const [best] = clear
  if (!best) return { text: t('No clear difference so far.'), tone: '' }
  const name = String(best.name)
  const lift = percent(Math.abs(best.lift ?? 0))
  const [low, high] = (best.lift_ci ?? [0, 0]).map(change)
  const range = `The true difference is almost surely between ${low} and ${high}.`
  if ((best.lift ?? 0) > 0) return { text: `“${name}” is better by ${lift}. ${range}`, tone: 'good' }
  return { text: `“${name}” is worse by ${lift}. ${range}`, tone: 'bad' }
}

export interface Plan {
  goal: string
  rate: number
  mean?: number
  durations: { days: number; users: number; change: number | null }[]
}

// checkText says why a user has a variant.
export function checkText({ variant, reason, rule, known }: FlagCheck): string {
  const why =
    reason === 'DISABLED'
      ? t('The flag is disabled.')
      : rule
        ? `Rule ${number(rule)} applies.`
        : t('No rule applies, so this is the default.')
  const unknown = known ? '' : ' ' + t('There are no events or traits of this user yet.')
  return `“${variant}”. ${why}${unknown}`
}

export const ruleTitle = (rule: FlagRule, i: number): string => rule.name || `Rule ${number(i + 1)}`
