import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { open, openTab, waitUntilLoaded, type Tab } from './browser'
import { checkoutFunnel, explore, numberIn, useDashboard } from './fixture'

// The numbers on the screen are those of the API, and each leads to its users.

const dashboard = useDashboard()
let tab: Tab
let page: Page
beforeAll(async () => {
  tab = await openTab(dashboard.browser)
  page = tab.page
})
afterAll(() => tab.close())

interface Funnel {
  steps: { event: string; users: number }[]
}

test('funnel', async () => {
  const { steps } = await dashboard.server.query<Funnel>(checkoutFunnel)
  await open(page, dashboard.server.url + '/' + explore(checkoutFunnel))
  const rows = page.locator('section[aria-label="Funnel"] ol > li')
  expect(await rows.count()).toBe(steps.length)
  for (const [i, step] of steps.entries())
    expect(numberIn(await rows.nth(i).locator('.numbers b').textContent())).toBe(step.users)

  await rows.nth(2).locator('button').first().click()
  const converted = page.getByRole('dialog', { name: 'Reached purchase_completed' })
  await converted.locator('li').first().waitFor()
  expect(numberIn(await converted.locator('.big').textContent())).toBe(steps[2]!.users)
  await converted.getByRole('button', { name: 'Close' }).click()

  await rows
    .nth(0)
    .getByRole('button', { name: /dropped off/ })
    .click()
  const droppedOff = page.getByRole('dialog', { name: 'Dropped off after view_product' })
  await droppedOff.locator('li a').first().waitFor()
  expect(numberIn(await droppedOff.locator('.big').textContent())).toBe(steps[0]!.users - steps[1]!.users)

  const user = (await droppedOff.locator('li a').first().textContent())!
  await droppedOff.locator('li a').first().click()
  await waitUntilLoaded(page)
  expect(await page.locator('h1').textContent()).toBe(user)
  expect(await page.locator('section[aria-label="Sessions"] summary b').allTextContents()).toContain('view_product')
  await page.goBack()
  await waitUntilLoaded(page)
  expect(await page.getByRole('textbox', { name: 'Query' }).inputValue()).toBe(checkoutFunnel)
})

test('funnel with an optional step: users drop off if they do not reach the next required step', async () => {
  const query = 'funnel view_product -> search? -> purchase_completed within 7d last 90d'
  const { steps } = await dashboard.server.query<Funnel>(query)
  await open(page, dashboard.server.url + '/' + explore(query))
  const rows = page.locator('section[aria-label="Funnel"] ol > li')
  const droppedOff = steps[0]!.users - steps[2]!.users
  expect(
    numberIn(
      await rows
        .nth(0)
        .getByRole('button', { name: /dropped off/ })
        .textContent(),
    ),
  ).toBe(droppedOff)

  const usersAfterStep = async (step: number): Promise<number> => {
    await rows
      .nth(step)
      .getByRole('button', { name: /dropped off/ })
      .click()
    const dialog = page.getByRole('dialog', { name: 'Dropped off after ' + steps[step]!.event })
    await dialog.locator('.big').waitFor()
    const users = numberIn(await dialog.locator('.big').textContent())
    await page.keyboard.press('Escape')
    return users
  }
  expect(await usersAfterStep(0)).toBe(droppedOff)
  expect(await usersAfterStep(1)).toBeLessThanOrEqual(steps[1]!.users)
})

test('the group of all others lists as many users as it shows', async () => {
  const query = 'funnel view_product -> add_to_cart within 7d by context.country limit 2'
  const { groups } = await dashboard.server.query<{ groups: Funnel[] }>(query)
  await open(page, dashboard.server.url + '/' + explore(query))
  await page
    .getByRole('button', { name: /^Other/ })
    .first()
    .click()
  const dialog = page.getByRole('dialog', { name: 'Reached view_product · Other' })
  await dialog.locator('li').first().waitFor()
  expect(numberIn(await dialog.locator('.big').textContent())).toBe(groups.at(-1)!.steps[0]!.users)
  await page.keyboard.press('Escape')
})

test('trend as a table', async () => {
  const query = 'trend count, users of page_viewed every day last 10d'
  interface Trend {
    series: { points: { value: number }[] }[]
  }
  const { series } = await dashboard.server.query<Trend>(query)
  await open(page, dashboard.server.url + '/' + explore(query))
  await page.getByRole('button', { name: 'Table' }).click()
  const cells = await page
    .locator('section[aria-label="Trend"] tbody tr')
    .evaluateAll((rows) => rows.map((row) => [...row.querySelectorAll('td')].slice(1).map((cell) => cell.textContent)))
  const expected = series[0]!.points.map((point, i) => [point.value, series[1]!.points[i]!.value])
  // The values of the first and the last day change while time passes.
  expect(cells.slice(1, -1).map((row) => row.map(numberIn))).toEqual(expected.slice(1, -1))
})

test('a click on a chart selects the closest line', async () => {
  const query =
    'trend count of page_viewed by context.device where context.device in ("mobile", "tablet") every day last 10d'
  await open(page, dashboard.server.url + '/' + explore(query))
  const chart = page.getByRole('application')
  const box = (await chart.boundingBox())!
  await chart.click({ position: { x: box.width / 2, y: box.height - 36 } })
  const dialog = page.getByRole('dialog', { name: 'Users who did page_viewed · tablet' })
  await dialog.locator('.big').waitFor()
  expect(await dialog.getByRole('button', { name: 'Open in Explore' }).count()).toBe(1)
  const all = await dashboard.server.query<{ count: number }>(
    'users of page_viewed where context.device = "tablet" last 10d',
  )
  expect(numberIn(await dialog.locator('.big').textContent())).toBeLessThanOrEqual(all.count)
  await page.keyboard.press('Escape')
})

test('a chart works with the keyboard and marks the running day', async () => {
  await open(page, dashboard.server.url + '/' + explore('trend count of page_viewed every day last 10d'))
  await page.getByRole('application').focus()
  await page.keyboard.press('ArrowLeft')
  const tooltip = page.locator('.tooltip')
  expect(await tooltip.textContent()).toContain('(in progress)')
  await page.keyboard.press('ArrowLeft')
  expect(await tooltip.textContent()).not.toContain('(in progress)')
  await page.keyboard.press('Enter')
  await page.getByRole('dialog', { name: 'Users who did page_viewed' }).locator('.big').waitFor()
  await page.keyboard.press('Escape')
})

test('a chart follows the width of the window and the color scheme', async () => {
  const { page, errors, close } = await openTab(dashboard.browser, { colorScheme: 'light' })
  await open(page, dashboard.server.url + '/' + explore('trend count of page_viewed every day last 10d'))
  const canvas = page.getByRole('application').locator('canvas')
  const pixels = () => canvas.evaluate((element: HTMLCanvasElement) => element.toDataURL())
  const lightPixels = await pixels()
  await page.emulateMedia({ colorScheme: 'dark' })
  await expect.poll(pixels).not.toBe(lightPixels)
  await page.setViewportSize({ width: 360, height: 900 })
  await expect.poll(async () => (await canvas.boundingBox())!.width).toBeLessThan(360)
  expect(errors).toEqual([])
  await close()
})

test('paths keep their columns when the limit leaves out the links before them', async () => {
  const timestamp = (minute: number) => new Date(Date.now() - 864e5 + minute * 6e4).toISOString()
  const events = ['u1', 'u2', 'u3'].flatMap((userId) =>
    ['path_start', 'path_' + userId, 'path_middle', 'path_end'].map((eventName, i) => ({
      eventName,
      userId,
      timestamp: timestamp(i),
    })),
  )
  await dashboard.server.send('POST', '/api/events/batch', events)
  const query = 'paths from path_start depth 3 limit 1 last 7d'
  const { links } = await dashboard.server.query<{ links: object[] }>(query)
  expect(links).toEqual([{ depth: 3, from: 'path_middle', to: 'path_end', count: 3, users: 3 }])
  await open(page, dashboard.server.url + '/' + explore(query))
  const bars = page.locator('section[aria-label="Paths"] svg g rect') // without the marks of ended sessions
  const positions = await bars.evaluateAll((all) => all.map((bar) => Number(bar.getAttribute('x'))))
  expect(positions.length).toBe(2)
  expect(positions[1]! - positions[0]!).toBeGreaterThan(100)
})

test('retention', async () => {
  const query = 'retention any -> any for 4 every week last 45d'
  interface Retention {
    cohorts: { size: number; retained: number[] }[]
  }
  const cohorts = (await dashboard.server.query<Retention>(query)).cohorts.filter((cohort) => cohort.size > 0)
  await open(page, dashboard.server.url + '/' + explore(query))
  const rows = page.locator('section[aria-label="Retention"] tbody tr:not(.average)')
  expect(await rows.count()).toBe(cohorts.length)
  for (const [i, cohort] of cohorts.entries())
    expect(numberIn(await rows.nth(i).locator('td.num').textContent())).toBe(cohort.size)
  // The newest cohort cannot have come back yet: its later cells are empty, not 0%.
  expect(
    await rows
      .last()
      .locator('td.cell')
      .allTextContents()
      .then((cells) => cells.slice(1).map((cell) => cell.trim())),
  ).toEqual(['', '', ''])
  await rows.nth(1).locator('td.cell button').nth(1).click()
  const dialog = page.getByRole('dialog', { name: 'Came back in week 1' })
  await dialog.locator('.big').waitFor()
  expect(numberIn(await dialog.locator('.big').textContent())).toBe(cohorts[1]!.retained[1])
  await page.keyboard.press('Escape')
})

test('Home: selecting a value filters the page, and the back button removes the filter', async () => {
  interface Top {
    values: { value: string; count: number }[]
  }
  const firstValue = (section: string) =>
    page
      .locator(`section[aria-label="${section}"] li .value`)
      .first()
      .evaluate((element) => element.firstChild!.textContent)
  await open(page, dashboard.server.url + '/#/?last=90d&tz=UTC')
  const [device] = (await dashboard.server.query<Top>('top context.device of any last 90d limit 8')).values
  expect(numberIn(await firstValue('Devices'))).toBe(device!.count)
  await page.locator('section[aria-label="Devices"] li button').first().click()
  await waitUntilLoaded(page)
  const filter = `context.device = "${device!.value}"`
  expect(new URLSearchParams(page.url().split('?')[1]).get('where')).toBe(filter)
  const [event] = (await dashboard.server.query<Top>(`top eventName of any where ${filter} last 90d limit 8`)).values
  await expect.poll(async () => numberIn(await firstValue('Events'))).toBe(event!.count)
  await page.goBack()
  await waitUntilLoaded(page)
  expect(await page.getByRole('button', { name: /^Remove filter/ }).count()).toBe(0)
})
