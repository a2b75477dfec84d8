// The Admin UI's side of a sign-in by OpenID Connect, with an issuer whose responses the tests control.
import { expect } from 'chai'
import type { Page } from 'playwright-core'
import type { JsonObject } from '../../src/base/json.ts'
import {
  button,
  field,
  inspect,
  link,
  PageCluster,
  row,
  signIn,
  tokenSetting,
  tokens,
  waitForHeadline,
} from '../support/admin/page.ts'
import { ScriptedIssuer } from '../support/plugins/scripted-issuer.ts'
import { requireProgram } from '../support/programs/program.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const window: any

describe('Admin UI with OpenID Connect sign-in', () => {
  let cluster: PageCluster
  let issuer: ScriptedIssuer
  let admin: string

  const ann = { email: 'ann@example.com', email_verified: true, groups: ['default:admin'] }
  const storageOf = (page: Page) => page.evaluate(() => JSON.stringify(window.sessionStorage))
  const signIns = async () => (await cluster.ask('GET /rbac/users')).body.data
  const revoke = () => cluster.ask('DELETE /rbac/users/oidc:ann@example.com')

  /** Resolves to the URL at which the browser waits for the issuer. */
  async function leave(page: Page): Promise<string> {
    await button(page, 'Sign in with OpenID Connect').click()
    await page.waitForURL(`${issuer.url}/authorization?*`)
    return page.url()
  }

  async function signInAs(page: Page, claims: JsonObject): Promise<void> {
    await page.goto(admin + issuer.approve(await leave(page), claims))
  }

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'), { enforce_rbac: true })
    issuer = await new ScriptedIssuer().start()
    issuer.answers.userinfo = [200, { sub: 'ann' }]
    const [node] = cluster.nodes
    admin = node.gatewayAdmin
    await node.configure({
      ...tokenSetting,
      admin_gui_auth: 'openid-connect',
      admin_gui_auth_conf: { issuer: issuer.url, client_id: 'gateway', redirect_uri: `${admin}/` },
    })
    node.signal('SIGHUP')
    await node.logged(/"reloaded"/)
    await cluster.apply({
      services: [{ name: 'shop', host: 'shop.test', routes: [{ name: 'orders', paths: ['/orders'] }] }],
      consumers: [{ username: 'acme' }],
    })
  })
  afterEach(async () => {
    await cluster.closeTabs()
    if ((await signIns()).length > 0) await revoke()
  })
  after(async () => {
    await cluster?.stop()
    await issuer?.stop()
  })

  it('returns to the original view, cleans up the URL, and signs out on the node', async () => {
    const page = await cluster.visit(`${admin}/#/routes?q=orders`)
    await waitForHeadline(page, 'Sign in to Troop')
    await inspect(page, 'sign-in-issuer')
    await signInAs(page, ann)
    await page.getByText('Signed in as ann@example.com admin').waitFor()
    expect(page.url()).to.equal(`${admin}/#/routes?q=orders`)
    expect(await storageOf(page)).not.to.contain('verifier')
    expect(await page.context().cookies()).to.deep.equal([])
    expect(await signIns()).to.have.length(1)
    await button(page, 'Sign out').click()
    await waitForHeadline(page, 'Sign in to Troop')
    expect(await signIns()).to.deep.equal([])
  })

  it('keeps sign-ins out of the timeline and the history, until somebody searches', async () => {
    await cluster.ask('POST /consumers', { username: 'latest' })
    const page = await cluster.visit(`${admin}/#/cluster`)
    await signInAs(page, { ...ann, groups: ['default:super-admin'] })
    expect(await page.locator('th.now').innerText()).to.contain('latest')
    await link(page, 'History').click()
    await waitForHeadline(page, 'deploy created latest')
    await page.locator('#find').fill('by:sign-on')
    await waitForHeadline(page, 'ann@example.com signed in')
  })

  it('shows why a sign-in has failed, and still accepts a token', async () => {
    const page = await cluster.visit(`${admin}/#/services`)
    await page.goto(`${admin}${issuer.approve(await leave(page), ann)}-of-another-tab`)
    await page.getByText('This sign-in was started in another tab').waitFor()
    expect(page.url()).to.equal(`${admin}/#/services`)
    const state = new URL(await leave(page)).searchParams.get('state')
    await page.goto(`${admin}/?error=access_denied&error_description=<b>Locked</b>&state=${state}`)
    await page.getByText('The identity provider rejected the sign-in: <b>Locked</b>.').waitFor()
    await signInAs(page, { ...ann, nonce: 'another' })
    await page.getByText('Sign-in failed').waitFor()
    await signInAs(page, { ...ann, groups: ['sales'] })
    await page.getByText('ann@example.com has no role on this gateway').waitFor()
    await inspect(page, 'sign-in-refused')
    expect(await signIns()).to.deep.equal([])
    await signIn(page, tokens.editor)
    await waitForHeadline(page, '1 service')
  })

  it('restores all edited forms after a sign-in, and prompts for their secrets again', async () => {
    const page = await cluster.visit(`${admin}/#/consumers/acme/key-auth/new`)
    await signInAs(page, ann)
    await field(page, 'Key').fill('a-key-that-is-hush')
    await field(page, 'Tags').fill('mobile')
    await page.goto(`${admin}/#/routes/orders`)
    await field(page, 'Hosts').fill('typed.test')
    await field(page, 'Plugin to add').selectOption('rate-limiting')
    await button(page, 'Add plugin').click()
    await field(page, 'Per minute').fill('7')
    await revoke()
    await waitForHeadline(page, 'Your session has ended')
    await inspect(page, 'sign-in-ended')
    const dialogs: string[] = []
    page.on('dialog', (dialog) => void dialogs.push(dialog.type()))
    await signInAs(page, { ...ann, groups: [] })
    const location = await leave(page)
    await page.goto(`${admin}/health`)
    expect(await storageOf(page))
      .to.contain('typed.test')
      .and.not.contain('hush')
    await page.goto(admin + issuer.approve(location, ann))
    expect(await field(page, 'Per minute').inputValue()).to.equal('7')
    expect(await storageOf(page)).not.to.contain('typed.test')
    expect(dialogs).to.deep.equal([])
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
    expect((await cluster.ask('GET /routes/orders')).body.hosts).to.deep.equal(['typed.test'])

    await page.goto(`${admin}/#/consumers/acme/key-auth/new`)
    await page.getByText('Enter this value again').waitFor()
    await inspect(page, 'secret-not-kept')
    await button(page, 'Save to 3 nodes').click({ force: true })
    await field(page, 'Key').fill('a-key-that-is-typed-again')
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
    const { data } = (await cluster.ask('GET /consumers/acme/key-auth')).body
    expect(data).to.have.length(1)
    expect(data[0]).to.deep.include({ key: 'a-key-that-is-typed-again', tags: ['mobile'] })
  })

  it('does not overwrite what somebody has changed during the sign-in', async () => {
    const page = await cluster.visit(`${admin}/#/services/shop`)
    await signInAs(page, ann)
    await field(page, 'Host').fill('mine.test')
    await revoke()
    await cluster.ask('PATCH /services/shop', { host: 'theirs.test' })
    await signInAs(page, ann)
    await button(page, 'Save to 3 nodes').click()
    await page.getByRole('region', { name: 'Their change' }).getByText('theirs.test').waitFor()
    await button(page, 'Save my change').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
    await link(page, 'History').click()
    await waitForHeadline(page, 'ann@example.com changed shop')
  })

  it('lists sign-ins for super-admin, who can end them', async () => {
    const page = await cluster.visit(`${admin}/#/users/new`)
    await signInAs(page, { ...ann, groups: ['default:super-admin'] })
    await field(page, 'Name').fill('half-typed')
    const other = await cluster.open('/users')
    await row(other, 'ann@example.com')
      .getByText(/^in \d+.min$/)
      .waitFor()
    await inspect(other, 'users-signed-in')
    await link(other, 'ann@example.com').click()
    await button(other, 'Sign out ann@example.com').click()
    await inspect(other, 'user-signed-in')
    await other.getByRole('main').getByRole('button', { name: 'Sign out' }).click()
    await waitForHeadline(other, /^Applied on 3 of 3 nodes/)
    await waitForHeadline(page, 'Your session has ended')
    await signInAs(page, { ...ann, groups: ['default:super-admin'] })
    expect(await field(page, 'Name').inputValue()).to.equal('half-typed')
    await other.goto(`${admin}/#/history`)
    await row(other, /ann@example.com.*sign-in.*deleted.*editor/).waitFor()
  })
})
