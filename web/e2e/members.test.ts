import { expect, test } from 'vitest'
import { expectAccessible, launchBrowser, open, openTab, saveScreenshot } from './browser'
import { Server } from './server'

const password = 'four words that differ'

test('the first account closes the server, and its owner invites an analyst', async () => {
  const server = await Server.start()
  const browser = await launchBrowser()
  try {
    const { page, errors } = await openTab(browser)
    await open(page, server.url + '/#/members')
    await page.getByRole('button', { name: 'Create your account' }).click()
    await page.getByLabel('Email').fill('olga@shop.example')
    await page.getByRole('button', { name: 'Continue' }).click()
    await page.getByLabel('Your name').fill('Olga')
    await page.getByLabel('Password').fill('1234567890')
    await page.getByRole('button', { name: 'Create account' }).click()
    await page.getByText('easy to guess').waitFor()
    await expectAccessible(page, 'an invitation')
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Create account' }).click()
    await page.getByRole('link', { name: 'Olga' }).waitFor()

    await open(page, server.url + '/#/members')
    await page.getByRole('button', { name: 'Invite…' }).click()
    await page.getByLabel('Email').fill('anna@shop.example')
    await page.getByRole('button', { name: 'Create link' }).click()
    const link = await page.getByLabel('Link', { exact: true }).inputValue()
    await expectAccessible(page, 'members')
    await saveScreenshot(page, 'members')

    const anna = await openTab(browser)
    await anna.page.goto(link)
    await anna.page.getByText('Olga invited you').waitFor()
    await anna.page.getByLabel('Your name').fill('Anna')
    await anna.page.getByLabel('Password').fill(password)
    await anna.page.getByRole('button', { name: 'Create account' }).click()
    await anna.page.getByRole('link', { name: 'Anna' }).click()
    await anna.page.getByText('anna@shop.example · Analyst').waitFor()
    await anna.page.getByRole('button', { name: 'Turn on…' }).click()
    await anna.page.getByRole('img', { name: 'QR code' }).waitFor()
    await expectAccessible(anna.page, 'two-factor authentication')
    await anna.page.getByRole('button', { name: 'Cancel' }).click()
    await open(anna.page, server.url + '/#/dashboards')
    expect(await anna.page.getByRole('button', { name: 'New dashboard' }).isEnabled()).toBe(true)
    await anna.page.getByRole('button', { name: 'Sign out' }).click()
    await anna.page.getByLabel('Email').fill('anna@shop.example')
    await anna.page.getByLabel('Password').fill('not this one')
    await anna.page.getByRole('button', { name: 'Sign in', exact: true }).click()
    await anna.page.getByText('wrong email address or password').waitFor()
    await anna.page.getByLabel('Password').fill(password)
    await anna.page.getByRole('button', { name: 'Sign in', exact: true }).click()
    await anna.page.getByRole('link', { name: 'Anna' }).waitFor()
    expect([...errors, ...anna.errors].filter((e) => !/40[01]/.test(e))).toEqual([])
  } finally {
    await browser.close()
    await server.stop()
  }
})

test('the key of a removed admin is listed, and can be revoked', async () => {
  const server = await Server.start()
  const browser = await launchBrowser()
  try {
    const post = async (path: string, data: unknown, cookie = '') => {
      const headers = { 'X-Spoor-Session': '1', Cookie: cookie }
      const response = await fetch(server.url + path, { method: 'POST', headers, body: JSON.stringify(data) })
      const body = (await response.json()) as { token?: string }
      return { token: body.token, cookie: response.headers.get('Set-Cookie')?.split(';')[0] }
    }
    const join = async (name: string, role: string, inviter?: string) => {
      const { token } = await post('/api/invitations', { email: name + '@shop.example', role }, inviter)
      return (await post('/api/session', { invitation: { token, name, password } })).cookie
    }
    const adam = await join('Adam', 'admin', await join('Olga', 'owner'))
    await post('/api/keys', { kind: 'admin', name: 'back-door' }, adam)
    await join('puppet', 'admin', adam)

    const { page } = await openTab(browser)
    await page.goto(server.url + '/#/members')
    await page.getByLabel('Email').fill('olga@shop.example')
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Sign in', exact: true }).click()
    await page.getByRole('button', { name: 'Actions for Adam' }).click()
    await page.getByText('Remove…').click()
    await page.getByRole('dialog').getByText('puppet@shop.example').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click()
    await page.getByText('back-door').waitFor()
    await page.getByRole('button', { name: 'Revoke' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click()
    await page.getByText('Left by former admins').waitFor({ state: 'detached' })
  } finally {
    await browser.close()
    await server.stop()
  }
})
