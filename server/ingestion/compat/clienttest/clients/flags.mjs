// Evaluates feature flags with a published SDK, as an application would:
//
//   node flags.mjs CLIENT URL
//
// The last line is JSON: the values that the SDK returned for the user ann, who has the plan pro. For an SDK that hears of
// changes, killed is the time in milliseconds until it knew that the flag KILL was disabled.
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { readFile } from 'node:fs/promises'

const [client, url] = process.argv.slice(2)
const attributes = { plan: 'pro' }

// disable turns a flag off, and returns when it was.
async function disable(flag) {
  const response = await fetch(`${url}/api/flags/${flag}`, { method: 'PUT', body: '{"disabled":true}' })
  if (!response.ok) throw new Error(await response.text())
  return Date.now()
}

// waitFor returns how many milliseconds after a time something was the case.
async function waitFor(since, isDone) {
  while (!(await isDone())) {
    if (Date.now() - since > 20_000) throw new Error('it never heard of the change')
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
  return Date.now() - since
}

const clients = {
  async 'openfeature-node'() {
    const { OpenFeature } = await import('@openfeature/server-sdk')
    const { OFREPProvider } = await import('@openfeature/ofrep-provider')
    await OpenFeature.setProviderAndWait(new OFREPProvider({ baseUrl: url }))
    const c = OpenFeature.getClient()
    const who = { targetingKey: 'ann', ...attributes }
    return {
      pro: await c.getBooleanValue('pro', false, who),
      price: await c.getNumberValue('price', 0, who),
      theme: await c.getStringValue('theme', '', who),
      banner: await c.getObjectValue('banner', {}, who),
      missing: (await c.getBooleanDetails('missing', true, who)).errorCode,
    }
  },
  async 'posthog-node'() {
    const { PostHog } = await import('posthog-node')
    const c = new PostHog('phc_test', { host: url })
    const { featureFlags: f, featureFlagPayloads: payloads } = await c.getAllFlagsAndPayloads('ann', {
      personProperties: attributes,
      groups: { company: 'acme' },
      groupProperties: { company: { seats: 20 } },
    })
    await c.shutdown()
    return { pro: f.pro, price: payloads.price, theme: f.theme, banner: payloads.banner, missing: f.missing, retired: f.retired, seats: f.seats }
  },
  async 'growthbook-node'() {
    const { GrowthBook } = await import('@growthbook/growthbook')
    const c = new GrowthBook({ apiHost: `${url}/growthbook`, clientKey: 'any', remoteEval: true, attributes: { id: 'ann', ...attributes } })
    const { success } = await c.init()
    if (!success) throw new Error('the features could not be loaded')
    const value = (flag) => c.getFeatureValue(flag, null)
    return { pro: value('pro'), price: value('price'), theme: value('theme'), banner: value('banner'), missing: value('missing') }
  },
  'openfeature-web': () => inBrowser(async ({ url, attributes }) => {
    const { OpenFeature } = await import('@openfeature/web-sdk')
    const { OFREPWebProvider } = await import('@openfeature/ofrep-web-provider')
    await OpenFeature.setContext({ targetingKey: 'ann', ...attributes })
    await OpenFeature.setProviderAndWait(new OFREPWebProvider({ baseUrl: url }))
    const c = OpenFeature.getClient()
    window.isOn = (flag) => c.getBooleanValue(flag, false)
    return {
      pro: c.getBooleanValue('pro', false),
      price: c.getNumberValue('price', 0),
      theme: c.getStringValue('theme', ''),
      banner: c.getObjectValue('banner', {}),
      missing: c.getBooleanDetails('missing', true).errorCode,
    }
  }),
}

// The page of another site, which loads the modules of the SDKs as they are published. Each provider may have its own version of
// what they share.
const ownCore = '@openfeature/ofrep-web-provider/node_modules/@openfeature/ofrep-core'
const core = existsSync(new URL(`node_modules/${ownCore}`, import.meta.url)) ? ownCore : '@openfeature/ofrep-core'
const modules = {
  '@openfeature/web-sdk': '@openfeature/web-sdk/dist/esm/index.js',
  '@openfeature/core': '@openfeature/core/dist/esm/index.js',
  '@openfeature/ofrep-core': `${core}/index.esm.js`,
  '@openfeature/ofrep-web-provider': '@openfeature/ofrep-web-provider/index.esm.js',
}

async function inBrowser(evaluate) {
  const { chromium } = await import('playwright-core')
  const server = createServer(async (req, res) => {
    if (req.url !== '/') {
      res.setHeader('Content-Type', 'text/javascript')
      res.end(await readFile(new URL(`node_modules${req.url}`, import.meta.url)).catch(() => ''))
      return
    }
    const imports = Object.fromEntries(Object.entries(modules).map(([name, path]) => [name, '/' + path]))
    res.setHeader('Content-Type', 'text/html')
    res.end(`<!doctype html><title>Shop</title><script type="importmap">${JSON.stringify({ imports })}</script>`)
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM })
  const page = await browser.newPage()
  page.on('pageerror', (e) => console.error('page:', e.message))
  await page.goto(`http://127.0.0.1:${server.address().port}/`)
  const values = await page.evaluate(evaluate, { url, attributes })
  if (!(await page.evaluate(() => window.isOn('kill')))) throw new Error('kill is off before it is disabled')
  await new Promise((resolve) => setTimeout(resolve, 1000)) // until the stream is open
  const killed = await waitFor(await disable('kill'), async () => !(await page.evaluate(() => window.isOn('kill'))))
  await browser.close()
  return { ...values, killed }
}

console.log(JSON.stringify(await clients[client]()))
process.exit(0)
