import { readFileSync } from 'node:fs'

const documents = ['../engine/query/parser/grammar.md', '../docs/query-language.md', '../docs/guides/questions.md']

// documentedQueries returns the example queries of the documentation. Indented lines continue a query.
export function documentedQueries(): string[] {
  const queries: string[] = []
  for (const document of documents) {
    const text = readFileSync(new URL('../' + document, import.meta.url), 'utf8')
    for (const [, block] of text.matchAll(/```spoor\n([^]*?)```/g)) queries.push(...block!.split(/\n(?! )/))
  }
  return queries.filter((query) => query.trim() && !query.trim().startsWith('#'))
}

// randomGenerator returns a function that returns repeatable random integers below n.
export function randomGenerator(seed: number): (n: number) => number {
  let state = seed * 2654435761 + 1
  return (n) => {
    state = (Math.imul(state ^ (state >>> 15), 2246822519) + 0x9e3779b9) | 0
    const mixed = Math.imul(state ^ (state >>> 13), 3266489917)
    return ((mixed ^ (mixed >>> 16)) >>> 0) % n
  }
}

// Names that are easy to get wrong: words of the query language, quotes, other scripts, markup.
const events = [
  'page_viewed',
  'view_product',
  'any event',
  'within',
  'of',
  'Order "Completed"',
  'größe',
  '<img src=x onerror=alert(1)>',
  '2026-05-01',
  'a\\b',
  'tab\there',
]
const fields = [
  'initial(context.campaign)',
  'properties.price',
  'context.device',
  'user.plan',
  'userId',
  'properties."item count"',
  'source',
  'properties.a.b',
  'properties.user',
  'host(context.page.url)',
  'bucket(price, 0, 10)',
]
const literals = ['"x"', '"a \\"b\\""', '12', '-1.5', 'true', '"DE"']

// randomQuery returns a valid query of any kind.
export function randomQuery(random: (n: number) => number): string {
  const pick = <T>(list: readonly T[]): T => list[random(list.length)]!
  const quote = (text: string) => JSON.stringify(text)
  const maybe = (clause: () => string): string => (random(3) ? '' : ' ' + clause())

  const condition = (): string => {
    const field = pick([...fields, 'properties.products[].name'])
    const value = () => (/[.(]/.test(field) ? pick(literals) : quote(pick(events)))
    return pick([
      () => `${field} = ${value()}`,
      () => `${field} != ${value()}`,
      () => `${field} exists`,
      () => `${field} missing`,
      () => `${field} in (${value()}, ${value()})`,
      () => `${field} not in (${value()})`,
      () => `${field} contains ${quote(pick(events))}`,
      () => `${field} starts with "a"`,
      () => `properties.price >= ${random(100)}`,
    ])()
  }
  const filter = (): string =>
    pick([
      condition,
      condition,
      () => `${condition()} and ${condition()}`,
      () => `${condition()} or ${condition()}`,
      () => `not (${condition()} or ${condition()}) and ${condition()}`,
    ])()
  const name = (): string => (random(3) ? quote(pick(events)) : pick(['page_viewed', 'search', 'any']))
  const eventFilter = (): string => (random(4) ? '' : `[${filter()}]`)
  const event = (): string =>
    (random(5) ? name() + eventFilter() : `(${name()} or ${name()})${eventFilter()}`) +
    pick(['', '', '', '', '', '', ' first time', ' first time [price > 1]'])

  const funnel = (): string => {
    const steps = Array.from({ length: 1 + random(4) }, event)
    const needsSeveral = !random(4) // events in one step
    if (needsSeveral) steps[random(steps.length)] = `(${name()} and ${name()})${eventFilter()}`
    const options = [
      maybe(() => 'order ' + pick(['strict', needsSeveral ? 'ordered' : 'any'])),
      maybe(() => 'totals'),
      maybe(() => 'per ' + pick(['session gap 10m', 'properties.a.b', 'session'])),
      maybe(() => 'never ' + event()),
      maybe(() => 'holding ' + pick(fields)),
      maybe(() => 'by ' + pick(fields) + (needsSeveral ? '' : maybe(() => 'at last'))),
    ]
    return `funnel ${steps.join(' -> ')} within ${pick(['1d', '30m', '2w'])}${options.join('')}`
  }
  const trend = (): string => {
    const metric = pick([
      'count',
      'users',
      'sum(properties.price)',
      'p99.9(price)',
      'per_user',
      'distinct(context.device)',
      'sum(price * products[].quantity)',
      'median(count per user)',
      'avg(sum(price) per user)',
      'count rolling 7d',
      'users cumulative',
      'last(price)',
      'sum(last(price) per user) rolling 7d total',
    ])
    const formula = pick([
      '',
      '',
      `, count of ${event()} / users of ${event()}`,
      `, 100 * (count of ${event()} - users) / (1 + users rolling 7d of ${event()}) as "a * b"`,
      `, users of ${event()} -1 as "any"`,
    ])
    return (
      `trend ${metric} of ${event()}${formula}` + maybe(() => 'by ' + pick(fields)) + ' every ' + pick(['day', '6h'])
    )
  }
  const head = pick([
    funnel,
    trend,
    () =>
      `retention ${event()} -> ${event()} every ${pick(['day', 'week'])} for ${1 + random(6)}` +
      pick(['', '-7', ', 7, 14-30']) +
      maybe(() => 'first') +
      pick([' rolling', ' relative', ' at least 2', ' value price cumulative', '']) +
      maybe(() => 'counting user.groupId'),
    () =>
      'sessions' +
      maybe(() => 'gap 10m') +
      maybe(() => 'max 4h') +
      maybe(() => 'with ' + event()) +
      maybe(() => 'without ' + event()) +
      maybe(() => 'goal ' + event() + maybe(() => 'value price' + maybe(() => 'at least 10'))) +
      maybe(() => 'by context.device, page at last') +
      maybe(() => 'every day'),
    () =>
      'paths' +
      maybe(() => 'of ' + pick(fields)) +
      maybe(() => `from (${name()})${eventFilter()}`) +
      maybe(() => `to (${name()})${eventFilter()}`) +
      maybe(() => 'by context.device') +
      maybe(() => 'depth 3') +
      maybe(() => 'collapse') +
      maybe(() => 'limit 7'),
    () =>
      `attribution ${event()} by context.campaign` +
      maybe(() => 'touch ' + event()) +
      maybe(() => 'model ' + pick(['linear', 'time_decay half_life 2d', 'position', 'position 30, 20.5, 50'])) +
      maybe(() => 'lookback 7d') +
      maybe(() => 'value price') +
      maybe(() => 'cost amount * rate of ' + event()),
    () =>
      `experiment properties.variant goal ${event()} exposure ${event()}` +
      maybe(() => 'control ' + pick(['"control"', 'true', '1'])) +
      maybe(() => `guardrail ${event()}, ${event()} value price cap p99.5 falling`) +
      maybe(() => 'split "control" 50, true 25.5, 3 1 by user."$experiment/a/split"') +
      maybe(() => 'within 7d'),
    () => `top ${pick(fields)} of ${event()}` + maybe(() => 'limit 5'),
    () => `histogram ${pick(['price', 'count per user', 'sum(price) per user'])} of ${event()}`,
    () => `events of ${event()}` + maybe(() => 'newest') + ' limit 3' + maybe(() => 'user "u1"'),
    () => `users of ${event()}` + maybe(() => pick(['at least 2', 'at most 3', 'exactly 0'])),
    () => `lifecycle ${event()}` + maybe(() => 'every week') + maybe(() => 'by ' + pick(fields) + ' limit 3'),
    () => `stickiness ${event()}` + maybe(() => 'every day') + maybe(() => 'by ' + pick(fields)),
  ])()
  return head + maybe(() => 'where ' + filter()) + ' from 2026-05-01 to 2026-05-09' + maybe(() => 'tz "Europe/Berlin"')
}
