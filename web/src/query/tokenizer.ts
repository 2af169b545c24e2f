// Splits a query into tokens. The server validates queries; this only has to understand what the builder shows.

export interface Token {
  kind: 'word' | 'text' | 'number' | 'sign' | 'end'
  value: string // text without its quotes and escapes
  from: number
  to: number
}

// UnsupportedQuery means that the builder cannot show a query. The query may still be valid.
export class UnsupportedQuery extends Error {
  constructor(
    message: string,
    readonly offset: number,
  ) {
    super(message)
  }
}

const pattern =
  /\s+|#[^\n]*|([A-Za-z_$][A-Za-z0-9_$]*)|("(?:[^"\\\n]|\\.)*")|(-?\d[\w:.]*(?:[-+]\d[\w:.]*)*)|(->|!=|<=|>=|[-+*/()[\],.?=<>])/gy

export function tokenize(text: string): Token[] {
  const result: Token[] = []
  pattern.lastIndex = 0
  while (pattern.lastIndex < text.length) {
    const from = pattern.lastIndex
    const match = pattern.exec(text)
    if (!match) throw new UnsupportedQuery('unexpected character', from)
    const [all, word, quoted, num, sign] = match
    const kind = word ? 'word' : quoted ? 'text' : num ? 'number' : sign ? 'sign' : undefined
    if (kind) result.push({ kind, value: quoted ? unquote(quoted, from) : all, from, to: from + all.length })
  }
  result.push({ kind: 'end', value: '', from: text.length, to: text.length })
  return result
}

function unquote(text: string, offset: number): string {
  try {
    return JSON.parse(text) as string
  } catch {
    throw new UnsupportedQuery('invalid escape in text', offset)
  }
}

export const quote = (text: string): string => JSON.stringify(text)

export const isWord = (text: string): boolean => /^[A-Za-z_$][A-Za-z0-9_$]*$/.test(text)

// Events with these names are quoted, so that they do not read like a clause.
const clauseWords = new Set(
  `any or and of within order per excluding never holding for first recurring rolling to depth collapse gap max touch
  model lookback half_life value goal exposure control at exactly where user by every from last tz limit newest
  after as with without rolling cumulative relative counting compare weeks cuped sequential each total totals guardrail
  falling split cost match`.split(/\s+/),
)

// eventText writes the name of an event.
export const eventText = (name: string): string => (isWord(name) && !clauseWords.has(name) ? name : quote(name))

export const nameText = (name: string): string => (isWord(name) ? name : quote(name))

// fieldText writes the path of a field.
export const fieldText = (path: string[]): string => path.map((k, i) => (i === 0 ? k : nameText(k))).join('.')

// literal writes a value of a result.
export const literal = (v: unknown): string => (typeof v === 'string' ? quote(v) : String(v))
