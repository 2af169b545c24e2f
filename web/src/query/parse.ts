import { readFilter, readLiteral } from './filter'
import { emptyQuery, goalOf, kinds, type Goal, type Kind, type Query, type Share } from './model'
import { printTime } from './print'
import { printValue, readSeries, readValue } from './series'
import { TokenReader } from './token-reader'
import { UnsupportedQuery, tokenize } from './tokenizer'

// parse reads a query for the builder. It throws UnsupportedQuery if the query is invalid or the builder
// cannot show it.
export function parse(text: string): Query {
  const reader = new TokenReader(text, tokenize(text))
  const kind = reader.next().value as Kind
  if (!kinds.includes(kind)) throw new UnsupportedQuery('a query starts with ' + kinds.join(', '), 0)
  const query = emptyQuery(kind)
  readHead(reader, query)
  while (reader.peek().kind !== 'end') {
    const keyword = reader.next()
    const readClause = keyword.kind === 'word' ? clauses.get(keyword.value) : undefined
    if (!readClause) return reader.fail(keyword)
    readClause(query, reader)
  }
  return query
}

// readHead reads what follows the kind of the query, up to the first clause.
function readHead(reader: TokenReader, query: Query) {
  switch (query.kind) {
    case 'funnel':
      do query.steps.push({ ...reader.selection(), optional: reader.take('?') })
      while (reader.take('->'))
      break
    case 'trend':
      readSeries(reader, query)
      break
    case 'retention':
      query.of = reader.selection()
      reader.expect('->')
      query.then = reader.selection()
      break
    case 'attribution':
    case 'lifecycle':
    case 'stickiness':
      query.of = reader.selection()
      break
    case 'experiment':
      query.field = reader.field()
      break
    case 'top':
      query.field = reader.field()
      reader.expect('of')
      query.of = reader.selection()
      break
    case 'histogram':
      query.field = printValue(readValue(reader))
      reader.expect('of')
      query.of = reader.selection()
      break
    case 'paths':
      if (reader.take('of')) query.field = reader.field()
      break
    case 'events':
    case 'users':
      if (reader.take('of')) query.of = reader.selection()
  }
}

function readList<T>(reader: TokenReader, read: () => T): T[] {
  const items = [read()]
  while (reader.take(',')) items.push(read())
  return items
}

function readBreakdown(query: Query, reader: TokenReader): string {
  const field = reader.group() ?? reader.field()
  if (!['funnel', 'sessions', 'paths'].includes(query.kind) || !reader.take('at')) return field
  if (reader.take('last')) return field + ' at last'
  if (query.kind !== 'funnel') return reader.fail(reader.peek())
  reader.expect('step')
  return field + ' at step ' + reader.number()
}

// readFrom reads the start of the period, or the start event of paths.
function readFrom(query: Query, reader: TokenReader) {
  const { kind, value } = reader.peek()
  const isTime = (kind === 'number' || kind === 'text') && /^\d{4}-\d\d-\d\d/.test(value)
  if (query.kind === 'paths' && !isTime) {
    query.start = reader.selection()
    return
  }
  const from = reader.next().value
  reader.expect('to')
  query.range = { last: '', from, to: reader.next().value }
}

const relativeRange = (last: string): Query['range'] => ({ last, from: '', to: '' })

// readLast reads a duration, such as 7d or 3 months, or a period of the calendar: last month.
function readLast(reader: TokenReader): string {
  if (reader.peek().kind !== 'number') return 'last ' + reader.next().value
  const amount = reader.number()
  return /^\d+$/.test(amount) ? `${amount} ${reader.name()}` : amount
}

// readComparison reads what a result is compared with.
function readComparison(reader: TokenReader): string {
  const range = readComparedRange(reader)
  if (!reader.take('match')) return range
  reader.expect('weekday')
  return range + ' match weekday'
}

function readComparedRange(reader: TokenReader): string {
  if (reader.take('yesterday')) return 'compare yesterday'
  if (reader.isNext('last') && reader.peek(1).kind !== 'number') {
    reader.next()
    return 'compare last ' + reader.next().value
  }
  if (!reader.take('from')) return 'compare'
  const from = reader.next().value
  reader.expect('to')
  return `compare from ${printTime(from)} to ${printTime(reader.next().value)}`
}

// readPer reads what a funnel counts: users, sessions or the values of a field.
function readPer(reader: TokenReader): string {
  const isField = reader.peek(1).value === '.'
  if (!isField && reader.take('user')) return ''
  if (!isField && reader.take('session')) return 'session' + (reader.take('gap') ? ' gap ' + reader.number() : '')
  return reader.field()
}

function readExclusion(reader: TokenReader): Query['excluding'][number] {
  const of = reader.selection()
  let between = ''
  if (reader.take('between')) {
    const firstStep = reader.number()
    reader.expect('and')
    between = `${firstStep} and ${reader.number()}`
  }
  return { of, between, strict: !!reader.take('strict') }
}

// readPeriods reads the number of columns of a retention table, or a list of them.
function readPeriods(reader: TokenReader): string {
  return readList(reader, () => reader.number()).join(', ')
}

function readValueClause(query: Query, reader: TokenReader) {
  query.value = reader.amount()
  query.cumulative = reader.take('cumulative')
  if (query.kind !== 'sessions' || !reader.take('at')) return
  reader.expect('least')
  query.valueAtLeast = reader.number()
}

// readGoal reads what an experiment compares, with the value and its limit.
function readGoal(reader: TokenReader): Goal {
  const goal = goalOf(reader.selection())
  if (reader.take('value')) goal.value = reader.amount()
  if (reader.take('cap')) goal.cap = reader.name() + (reader.take('.') ? '.' + reader.number() : '')
  return goal
}

function readGoals(query: Query, reader: TokenReader) {
  if (query.kind === 'experiment') query.goals = readList(reader, () => readGoal(reader))
  else query.goal = reader.selection()
}

const readGuardrail = (reader: TokenReader): Goal => {
  const goal = readGoal(reader)
  return reader.take('falling') ? { ...goal, falling: true } : goal
}

const readShare = (reader: TokenReader): Share => ({ variant: readLiteral(reader), weight: reader.number() })

function readModel(reader: TokenReader): string {
  const model = reader.name()
  const hasWeights = model === 'position' && reader.peek().kind === 'number'
  return hasWeights ? `${model} ${readList(reader, () => reader.number()).join(', ')}` : model
}

function readCost(query: Query, reader: TokenReader) {
  query.cost = reader.amount()
  reader.expect('of')
  query.costOf = reader.selection()
}

function readEach(query: Query, reader: TokenReader) {
  reader.expect('within')
  query.eachWithin = readList(reader, () => reader.number()).join(', ')
}

function readWeeks(query: Query, reader: TokenReader) {
  reader.expect('from')
  query.weeksFrom = unlessDefault(reader.next().value, 'monday')
}

function readWhere(reader: TokenReader): string {
  const start = reader.peek().from
  readFilter(reader)
  return reader.sourceSince(start)
}

// Defaults of the server are left out, so that equal queries have equal text.
const unlessDefault = (value: string, serverDefault: string): string => (value === serverDefault ? '' : value)

const clauses = new Map<string, (query: Query, reader: TokenReader) => void>([
  ['where', (query, reader) => (query.where = readWhere(reader))],
  ['user', (query, reader) => (query.user = reader.text())],
  ['counting', (query, reader) => (query.counting = reader.field())],
  ['by', (query, reader) => (query.by = readList(reader, () => readBreakdown(query, reader)))],
  ['every', (query, reader) => (query.every = reader.next().value)],
  ['from', readFrom],
  ['to', (query, reader) => (query.end = reader.selection())],
  ['last', (query, reader) => (query.range = relativeRange(readLast(reader)))],
  ['this', (query, reader) => (query.range = relativeRange('this ' + reader.next().value))],
  ['today', (query) => (query.range = relativeRange('today'))],
  ['yesterday', (query) => (query.range = relativeRange('yesterday'))],
  ['compare', (query, reader) => (query.compare = readComparison(reader))],
  ['tz', (query, reader) => (query.tz = reader.text())],
  ['weeks', readWeeks],
  ['limit', (query, reader) => (query.limit = reader.number())],
  ['newest', (query) => (query.newest = true)],
  ['after', (query, reader) => (query.after = reader.text())],
  ['within', (query, reader) => (query.within = reader.number())],
  ['each', readEach],
  ['order', (query, reader) => (query.order = unlessDefault(reader.next().value, 'ordered'))],
  ['totals', (query) => (query.totals = true)],
  ['per', (query, reader) => (query.per = readPer(reader))],
  ['excluding', (query, reader) => query.excluding.push(readExclusion(reader))],
  ['never', (query, reader) => query.never.push(reader.selection())],
  ['holding', (query, reader) => (query.holding = readList(reader, () => reader.field()))],
  ['for', (query, reader) => (query.periods = readPeriods(reader))],
  ['first', (query) => (query.first = true)],
  ['recurring', (query) => (query.first = false)],
  ['rolling', (query) => (query.rolling = true)],
  ['relative', (query) => (query.relative = true)],
  [
    'at',
    (query, reader) => (query.times = unlessDefault(`at ${reader.next().value} ${reader.number()}`, 'at least 1')),
  ],
  ['exactly', (query, reader) => (query.times = 'exactly ' + reader.number())],
  ['with', (query, reader) => query.with.push(reader.selection())],
  ['without', (query, reader) => query.without.push(reader.selection())],
  ['gap', (query, reader) => (query.gap = reader.number())],
  ['max', (query, reader) => (query.max = reader.number())],
  ['depth', (query, reader) => (query.depth = reader.number())],
  ['collapse', (query) => (query.collapse = true)],
  ['touch', (query, reader) => (query.touch = reader.selection())],
  ['model', (query, reader) => (query.model = readModel(reader))],
  ['lookback', (query, reader) => (query.lookback = reader.number())],
  ['half_life', (query, reader) => (query.halfLife = reader.number())],
  ['value', readValueClause],
  ['cost', readCost],
  ['goal', readGoals],
  ['guardrail', (query, reader) => (query.guardrails = readList(reader, () => readGuardrail(reader)))],
  [
    'split',
    (query, reader) => {
      if (!reader.isNext('by')) query.split = readList(reader, () => readShare(reader))
      if (reader.take('by')) query.splitBy = reader.field()
    },
  ],
  ['cuped', (query, reader) => (query.cuped = reader.number())],
  ['sequential', (query) => (query.sequential = true)],
  ['exposure', (query, reader) => (query.exposure = reader.selection())],
  ['control', (query, reader) => (query.control = readLiteral(reader))],
])
