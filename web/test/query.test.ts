import { describe, expect, test } from 'vitest'
import guide from '../../docs/guides/questions.md?raw'
import { cleanRanges, parseBreakdown, printBreakdown } from '../src/query/breakdown'
import { literalOf, parseFilter, printFilter, typedOf } from '../src/query/filter'
import { durationLabel, filterLabel, goalLabel, metricLabel, periodLabel, queryTypes } from '../src/query/labels'
import { kinds } from '../src/query/model'
import { parse } from '../src/query/parse'
import { print } from '../src/query/print'
import { templates } from '../src/query/templates'
import { checkFormula, ratioOf, toPercentage, withoutMetric } from '../src/query/series'
import { documentedQueries, randomGenerator, randomQuery } from './example-queries'

describe('parse and print', () => {
  const queries = documentedQueries()
  test('the documentation has queries', () => expect(queries.length).toBeGreaterThan(60))
  test.each(queries)('documented query survives a round trip: %j', (text) => {
    const printed = print(parse(text))
    expect(print(parse(printed))).toBe(printed)
  })

  test('random queries survive a round trip', () => {
    const random = randomGenerator(1)
    for (let i = 0; i < 3000; i++) {
      const text = randomQuery(random)
      const printed = print(parse(text))
      expect(print(parse(printed)), text).toBe(printed)
    }
  })

  test.each([
    ['funnel a -> b? -> c order strict per session', 'funnel a -> b? -> c order strict per session last 30d'],
    [
      'trend users, sum(price) / count of x, count of y every week',
      'trend users, sum(properties.price) / count of x, count of y every week last 30d',
    ],
    ['events of (a or "b c")[x = 1] newest', 'events of (a or "b c")[x = 1] last 30d newest'],
    ['sessions this month every quarter', 'sessions every quarter this month'],
    ['sessions last year', 'sessions last year'],
    ['sessions yesterday', 'sessions yesterday'],
    [
      'trend 100 * count / count total of a by plan',
      'trend 100 * count / count total of a by properties.plan last 30d',
    ],
    ['sessions last 3 months', 'sessions last 3 months'],
    ['trend count of a compare last 7d', 'trend count of a last 7d compare'],
    ['trend count of a today compare last week', 'trend count of a today compare last week'],
    ['trend count of a compare match weekday last 7d', 'trend count of a last 7d compare match weekday'],
    ['trend count of a today compare yesterday tz "UTC"', 'trend count of a today compare yesterday'],
    ['paths from ("2026-05-01") depth 2', 'paths from ("2026-05-01") depth 2 last 30d'],
    [
      'funnel "of" -> "within"[context.a="b"] by x at step 2 # why',
      'funnel "of" -> "within"[context.a="b"] by properties.x at step 2 last 30d',
    ],
  ])('%s', (text, want) => {
    expect(print(parse(text))).toBe(want)
  })

  test('formulas refer to metrics by letters', () => {
    const query = parse('trend (users of a - users of b) / users of a as "Lost", count cumulative of b every day')
    expect(query.metrics.map((metric) => metric.name + ' ' + metric.of.names[0])).toEqual([
      'users a',
      'users b',
      'count b',
    ])
    expect(query.formulas).toEqual([
      { text: '(A - B) / A', label: 'Lost' },
      { text: 'C', label: '' },
    ])
    expect(parse('trend count, users of a').formulas).toEqual([])
  })

  test.each([
    '',
    'fun a',
    'funnel a ->',
    'trend count of',
    'events of "open',
    'top x',
    'trend count of a every day nonsense',
    'events of a where x =',
  ])('the builder does not show the invalid query %j', (text) => {
    expect(() => parse(text)).toThrow()
  })
})

describe('formulas', () => {
  test('are checked and formatted', () => {
    expect(checkFormula('a/b*100 -1', 2)).toBe('A / B * 100 - 1')
    for (const invalid of ['', 'A / C', 'A +', '5', 'A B', '(A', 'AB', 'A & B'])
      expect(checkFormula(invalid, 2), invalid).toBeUndefined()
  })
  test('can be percentages', () => {
    expect(['A / B', 'A / B - C', '(A - B) / A'].map(toPercentage)).toEqual([
      '100 * A / B',
      '100 * (A / B - C)',
      '100 * (A - B) / A',
    ])
    expect(['100 * (A - B) / A', '100 * A / B + C', '100 * A', 'A / B'].map(ratioOf)).toEqual([
      '(A - B) / A',
      undefined,
      undefined,
      undefined,
    ])
  })
  test('get new letters when a metric is removed', () => {
    const formulas = [
      { text: 'A / C', label: 'A / C' },
      { text: 'B', label: 'Buyers' },
    ]
    expect(withoutMetric(formulas, 1)).toEqual([{ text: 'A / B', label: 'A / B' }])
  })
})

test('the guide has templates for the dashboard', () => {
  const headings = [...guide.matchAll(/^##? (.*)\n(?!\nThirty)/gm)].map(([, heading]) => heading)
  expect(templates.flatMap(({ group, questions }) => [group, ...questions.map(({ name }) => name)])).toEqual(headings)
  expect(headings).toHaveLength(30 + templates.length)
})

describe('breakdowns', () => {
  test.each([
    ['context.device', { field: 'context.device', group: '', ranges: '', at: '' }],
    ['bucket(properties.price, 0, 10)', { field: 'properties.price', group: 'bucket', ranges: '0, 10', at: '' }],
    ['route(context.page.url) at last', { field: 'context.page.url', group: 'route', ranges: '', at: 'last' }],
    [
      'bucket(days_since(user.createdAt), 7) at step 2',
      { field: 'days_since(user.createdAt)', group: 'bucket', ranges: '7', at: 'step 2' },
    ],
  ])('%s', (text, breakdown) => {
    expect(parseBreakdown(text)).toEqual(breakdown)
    expect(printBreakdown(breakdown)).toBe(text)
  })
  test('ranges can be typed in any order', () => {
    expect(['10', '50 0,10', 'a', ''].map(cleanRanges)).toEqual(['10', '0, 10, 50', undefined, undefined])
  })
})

describe('labels', () => {
  test('metrics are named as people call them', () => {
    expect(
      ['count', 'users', 'per_user', 'sum(properties.price)', 'p95(context.load)', 'sum(properties.price) / users'].map(
        (metric) => metricLabel(metric),
      ),
    ).toEqual([
      'Events',
      'Users',
      'Events per user',
      'Sum of price',
      '95th percentile of context.load',
      'Sum of price per user',
    ])
    expect(
      [
        'median(count per user)',
        'avg(sum(properties.price) per user)',
        'users rolling 7d',
        'sum(properties.price * properties.quantity) cumulative',
        '(count - users) / users rolling 1d',
      ].map((metric) => metricLabel(metric)),
    ).toEqual([
      'Median events per user',
      'Average sum of price per user',
      'Users, rolling 7 days',
      'Sum of price × quantity, running total',
      '(Events - Users) / Users, rolling 1 day',
    ])
  })
  test('every query type has a name and a description', () => {
    for (const kind of kinds) expect(queryTypes[kind].description, kind).toMatch(/^[A-Z].*\.$/)
  })
})

describe('filters', () => {
  test('a flat predicate becomes a list of conditions', () => {
    expect(parseFilter('context.country = "DE" and price > 10 and plan in ("a", 2) and x missing')).toEqual({
      join: 'and',
      conditions: [
        { field: 'context.country', op: '=', values: ['"DE"'] },
        { field: 'properties.price', op: '>', values: ['10'] },
        { field: 'properties.plan', op: 'in', values: ['"a"', '2'] },
        { field: 'properties.x', op: 'missing', values: [] },
      ],
    })
  })
  test('a nested predicate stays text', () => {
    for (const text of ['not a = 1', 'a = 1 and (b = 2 or c = 3)', 'a = 1 or b = 2 and c = 3', 'a ='])
      expect(parseFilter(text), text).toBeNull()
  })
  test('what users did is a condition', () => {
    const text = 'user not in (users of refund[price > (1)] at least 2 last 90d) and plan = "a"'
    const filter = parseFilter(text)!
    expect(filter.conditions[0]).toEqual({
      field: 'user',
      op: 'not in query',
      values: ['users of refund[price > (1)] at least 2 last 90d'],
    })
    expect(printFilter(filter)).toBe(text.replace('plan', 'properties.plan'))
  })
  test('incomplete conditions are left out of the query', () => {
    const conditions = [
      { field: 'a', op: '=', values: ['1'] },
      { field: '', op: '=', values: ['2'] },
      { field: 'b', op: '=', values: [''] },
    ]
    expect(printFilter({ join: 'or', conditions })).toBe('a = 1')
  })
  test('typed values become literals and back', () => {
    for (const [typed, literal] of [
      ['DE', '"DE"'],
      ['12', '12'],
      ['"12"', '"12"'],
      ['true', 'true'],
      ['"true"', '"true"'],
      ['say "hi"', '"say \\"hi\\""'],
      ['-1.5e3', '-1.5e3'],
    ]) {
      expect(literalOf(typed!, '=')).toBe(literal)
      expect(typedOf(literal!)).toBe(typed)
    }
    expect(literalOf('12', 'contains')).toBe('"12"')
    expect(literalOf('12', '=', 'userId')).toBe('"12"')
    expect(literalOf('12', '=', 'user.age')).toBe('12')
  })
  test('are readable without the query language', () => {
    expect(filterLabel('context.device = "mobile"')).toBe('device is mobile')
    expect(filterLabel('eventName != "search"')).toBe('event is not search')
    expect(filterLabel('properties.plan missing')).toBe('plan is not set')
    expect(['10m', '1d', '7d'].map(durationLabel)).toEqual(['10 minutes', '1 day', '7 days'])
    expect(['a', 'a value properties.price cap p99'].map((goal) => goalLabel(goal))).toEqual([
      'a',
      'a: price per user, limited to the 99th percentile',
    ])
    expect(['7d', '3 months', 'this month', 'today'].map(periodLabel)).toEqual([
      'Last 7 days',
      'Last 3 months',
      'Month to date',
      'Today',
    ])
  })
})
