import { expect, test } from 'vitest'
import { expectAccessible, open, openTab } from './browser'
import { useDashboard } from './fixture'

const dashboard = useDashboard(async (server) => {
  await server.send('PUT', '/api/policy', { quotas: { eventNames: 1 } })
  const events = [1, 2, 3].map((id) => ({ eventName: `viewed_order_${id}`, userId: 'ada' }))
  await server.send('POST', '/api/events/batch', events)
})

test('the data quality page shows a source that exceeds its quota', async () => {
  const { page, errors, close } = await openTab(dashboard.browser)
  await open(page, dashboard.server.url + '/#/quality')
  const row = page.getByRole('row').filter({ hasText: 'viewed_order_3' }).filter({ hasText: 'New event names' })
  expect(await row.count()).toBe(1)
  await expectAccessible(page, 'quotas')
  expect(errors).toEqual([])
  await close()
})
