// Visits a shop with an experiment as many people, each with the published web SDK of OpenFeature:
//
//   node visitors.mjs COUNT URL...
//
// People come with a phone. Some sign up, and come back with a laptop, on which they sign in at once. Requests go to one of the
// nodes, and to the next one if it does not answer, as a load balancer sends them. Purchases depend on the variant that somebody
// sees. The last line is JSON: how many people there were, how many evaluations, and who saw two variants.
import { randomUUID } from 'node:crypto'
import { OFREPWebProvider } from '@openfeature/ofrep-web-provider'
import { OpenFeature } from '@openfeature/web-sdk'

const [count, ...urls] = process.argv.slice(2)
const concurrent = 64
const chances = { control: 0.3, short: 0.4 }

let next = 0
async function balanced(path, options) {
  for (let attempt = 0; attempt < 100; attempt++) {
    try {
      const response = await fetch(urls[next++ % urls.length] + path, options())
      if (response.status < 500) return response
      await response.body?.cancel()
    } catch {
      // the node is down
    }
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error('no node answers')
}

// visit returns the variants that somebody sees on a device.
async function visit(domain, context) {
  const fetchImplementation = async (request) => {
    const body = await request.text()
    return balanced(new URL(request.url).pathname, () => ({ method: 'POST', headers: request.headers, body }))
  }
  const provider = new OFREPWebProvider({ baseUrl: urls[0], fetchImplementation, pollInterval: 0, changeDetection: 'none', cacheMode: 'disabled' })
  await OpenFeature.setProviderAndWait(domain, provider, context)
  const client = OpenFeature.getClient(domain)
  const seen = ['checkout', 'same'].map((flag) => client.getStringDetails(flag, 'none'))
  for (const { value, reason } of seen) if (value === 'none' || reason !== 'SPLIT') throw new Error(`${value}: ${reason}`)
  return seen.map((details) => details.value).join()
}

let evaluations = 0
const changed = []
async function live(i) {
  const phone = randomUUID()
  const user = `user-${i}`
  const seen = [await visit(`phone-${i}`, { targetingKey: phone })]
  const isUser = i % 3 === 0
  if (isUser) {
    await OpenFeature.setContext(`phone-${i}`, { targetingKey: user, anonymousId: phone })
    seen.push(['checkout', 'same'].map((flag) => OpenFeature.getClient(`phone-${i}`).getStringValue(flag, 'none')).join())
    seen.push(await visit(`laptop-${i}`, { targetingKey: user, anonymousId: randomUUID() }))
  }
  evaluations += seen.length
  if (new Set(seen).size > 1) changed.push(seen)
  const [variant] = seen[0].split(',')
  if (Math.random() < chances[variant]) {
    const event = { eventId: `order-${i}`, eventName: 'purchase', ...(isUser ? { userId: user } : { anonymousId: phone }) }
    const response = await balanced('/api/events', () => ({ method: 'POST', body: JSON.stringify(event) }))
    if (!response.ok) throw new Error(await response.text())
  }
}

let person = 0
await Promise.all(Array.from({ length: concurrent }, async () => {
  while (person < count) {
    const i = person++
    await live(i)
    if (i % 100 === 0) console.log(i) // so that the test knows how far it is
  }
}))
console.log(JSON.stringify({ people: Number(count), evaluations, changed: changed.slice(0, 5) }))
process.exit(0)
