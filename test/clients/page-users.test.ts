// The Admin UI shows who you are, manages users, and offers what your role can do.
import { expect } from 'chai'
import type { Page } from 'playwright-core'
import type { JsonObject } from '../../src/base/json.ts'
import {
  button,
  field,
  inspect,
  link,
  PageCluster,
  readToken,
  row,
  signIn,
  tokens,
  waitForHeadline,
} from '../support/admin/page.ts'
import { freePort } from '../support/network/free-port.ts'
import { requireProgram } from '../support/programs/program.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const window: any

describe('Admin UI with users', () => {
  let cluster: PageCluster

  const addUser = async (name: string, roles: readonly string[], more: JsonObject = {}): Promise<string> =>
    (await cluster.ask('POST /rbac/users', { name, roles, ...more })).body.user_token
  const statusWith = async (token: string) =>
    (await cluster.nodes[2].askGateway('GET', '/routes', undefined, { 'kong-admin-token': token })).status
  const goTo = (page: Page, view: string) => page.goto(`${cluster.nodes[0].gatewayAdmin}/#${view}`)
  const save = async (page: Page) => {
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
  }

  before(async function () {
    const program = requireProgram(this, 'chromium-headless-shell')
    cluster = await PageCluster.start(program, { enforce_rbac: true })
    const limit = { name: 'rate-limiting', config: { year: 9 } }
    const plugins = [{ name: 'key-auth' }, { name: 'acl', config: { allow: ['partners'] } }]
    await cluster.apply({
      services: [{ name: 'shop', host: 'pool', routes: [{ name: 'orders', paths: ['/orders'], plugins }] }],
      upstreams: [{ name: 'pool', targets: [{ target: '127.0.0.1:1' }] }],
      consumer_groups: [{ name: 'gold' }],
      key_sets: [{ name: 'signing' }],
      consumers: [{ username: 'acme' }, { username: 'limited', plugins: [limit] }],
    })
  })
  afterEach(() => cluster.closeTabs())
  after(() => cluster?.stop())

  it('adds a user, shows the token once, and changes, disables and removes the user', async () => {
    const comment = '<img src=x onerror=alert(1)> of the shop'
    const page = await cluster.open('/cluster')
    await page.getByText('Signed in as token editor super-admin').waitFor()
    await link(page, 'Users').click()
    await waitForHeadline(page, 'No users yet')
    await link(page, 'Add a user').click()
    await field(page, 'Name').fill('no blanks')
    await button(page, 'Save to 3 nodes').click()
    await page.getByText('× Must start with a letter').waitFor()
    await field(page, 'Name').fill(" o'neil+ci ")
    await page.getByText('× Must start').waitFor({ state: 'detached' })
    await field(page, 'Comment').fill(comment)
    await field(page, 'Expires').selectOption('30 days after saving')
    await inspect(page, 'user-new')
    await save(page)
    const token = await page.locator('.code pre').innerText()
    expect(await statusWith(token)).to.equal(200)
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
    await button(page, 'Copy').click()
    await button(page, 'Copied').waitFor()
    expect(await page.evaluate(() => window.navigator.clipboard.readText())).to.equal(token)
    await inspect(page, 'user-token')

    await link(page, 'All users').click()
    await row(page, comment)
      .getByText(/^in (29|30).d$/)
      .waitFor()
    await link(page, "o'neil+ci").click()
    await waitForHeadline(page, "o'neil+ci has the read-only role")
    expect(await page.content()).not.to.contain(token)
    await field(page, 'read-only').uncheck()
    await field(page, 'admin').check()
    await field(page, 'Enabled').uncheck()
    await cluster.ask("PATCH /rbac/users/o'neil+ci", { comment: 'changed meanwhile' })
    await inspect(page, 'user')
    await save(page)
    const { body } = await cluster.ask("GET /rbac/users/o'neil+ci")
    expect(body).to.deep.include({ roles: ['admin'], enabled: false, comment: 'changed meanwhile' })
    expect(body.ttl).to.be.above(29 * 86_400)
    expect(await statusWith(token)).to.equal(401)

    await addUser(`${'a-long-name-'.repeat(12)}7`, ['consumer-admin', 'read-only'])
    await link(page, 'All users').click()
    await waitForHeadline(page, '2 users, 1 disabled')
    await row(page, "o'neil+ci").getByText('! disabled').waitFor()
    await inspect(page, 'users')
    await link(page, "o'neil+ci").click()
    await button(page, "Remove o'neil+ci").click()
    await button(page, /^Remove$/).click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
    await link(page, 'All users').click()
    await waitForHeadline(page, /^1 user$/)
  })

  it('shows an error at the name field if the name is already in use', async () => {
    await addUser('taken', [])
    const page = await cluster.open('/users/new')
    await field(page, 'Name').fill('taken')
    await page.keyboard.press('Control+s')
    await page.getByText('× A user with this name already exists').waitFor()
  })

  it("shows a consumer's quotas, which only an administrator can reset", async () => {
    await cluster.ask('POST /consumers', { username: 'metered' })
    await cluster.ask('POST /consumers/metered/consumer_groups', { group: 'gold' })
    const limits: Readonly<Record<string, readonly [owner: string, name: string, JsonObject]>> = {
      own: ['/consumers/metered', 'rate-limiting', { year: 9, policy: 'cluster' }],
      overridden: ['', 'rate-limiting', { year: 5 }],
      tokens: ['/consumer_groups/gold', 'ai-budget', { year: 5000, policy: 'local' }],
      'by-address': [
        '/routes/orders',
        'response-ratelimiting',
        { limit_by: 'ip', limits: { a: { year: 1 } } },
      ],
      unreachable: [
        '/routes/orders',
        'rate-limiting-advanced',
        { limit: [1], window_size: [60], strategy: 'redis', redis: { port: await freePort() } },
      ],
    }
    for (const [instance_name, [owner, name, config]] of Object.entries(limits))
      await cluster.ask(`POST ${owner}/plugins`, { name, instance_name, config })
    await cluster.ask('PATCH /plugins/own/usage/metered', { spent: 9 })
    const quotasOf = (page: Page) => page.getByRole('region', { name: 'Quotas' })

    const ofReader = quotasOf(await cluster.open('/consumers/metered', readToken))
    await ofReader.getByText('year: 0 of 9 left').waitFor()
    await ofReader.getByText('year: 5,000 of 5,000 left').waitFor()
    await ofReader.getByText('× The counters for this plugin cannot be reached.').waitFor()
    await ofReader.getByText('Counted by ip').waitFor()
    expect(await ofReader.getByRole('link').allInnerTexts()).to.deep.equal([
      'own',
      'by-address',
      'tokens',
      'unreachable',
    ])
    expect(await button(ofReader, 'Reset').count()).to.equal(0)

    const page = await cluster.open('/consumers/metered')
    const own = quotasOf(page).getByRole('listitem').first()
    const reset = async () => {
      await button(own, /^Reset$/).click()
      await button(own, 'Reset quota').click()
    }
    await own.getByText('year: 0 of 9 left').waitFor()
    await reset()
    await own.getByText('year: 9 of 9 left').waitFor()
    await own.getByText('The quota was reset.').waitFor()
    await page.route('**/usage/*', async (route) => {
      const response = await route.fetch()
      const lagging = { 'x-troop-applied': '2/3', 'x-troop-lagging': 'gw-3' }
      await route.fulfill({ response, headers: { ...response.headers(), ...lagging } })
    })
    await reset()
    await own.getByText('× The reset was not confirmed by gw-3').waitFor()
    await inspect(page, 'quotas')
    await page.unrouteAll({ behavior: 'ignoreErrors' })
    for (const name of Object.keys(limits)) await cluster.ask(`DELETE /plugins/${name}`)
    await cluster.ask('DELETE /consumers/metered')
  })

  /** By view: a text that shows that it has loaded, and the actions of `consumer-admin` and of `admin`. */
  const views: Readonly<Record<string, readonly [string | RegExp, (RegExp | null)?, RegExp?]>> = {
    '/routes': ['/orders', null, /New route/],
    '/routes/orders?remove=true': ['Last changed', null, /Save to/],
    '/routes/new': [
      /^(New route|This page requires the admin role|This token is read-only)$/,
      null,
      /Save to/,
    ],
    '/consumers': ['limited', /^New consumer$/],
    '/consumers/acme': ['Last changed', /^Discard\nSave to 3 nodes\n(Add .*\n)+Delete this consumer$/],
    '/consumers/limited': ['1. rate-limiting', /^Discard\nSave to 3 nodes(\nAdd .*)+$/, /Delete this/],
    '/consumers/acme/key-auth/new': [/^(New key|This token is read-only)$/, /^Discard\nSave to 3 nodes$/],
    '/consumer_groups/gold': ['0 members', /^Add a member$/, /Delete this consumer group/],
    '/key-sets/signing': ['0 keys', null, /Add a key/],
    '/plugins': ['rate-limiting', null, /New plugin/],
    '/vaults': ['No vaults yet', null, /Add a vault/],
    '/upstreams/pool': [/^Health checks$/, null, /Add a target/],
    '/search?q=acme': [/^consumer$/, null],
    '/search?q=add': [/./, /^add a consumer add consumer$/, /a route/],
    '/search?q=shop': [/^service$/, null, /a route to shop/],
    '/explain?url=http://a.test/nothing': [/^No route/, null, /Add a route for this request/],
    '/history?q=orders': ['deploy', null, /Undo this change/],
  }
  const writing =
    /^(Add|New|Save|Delete|Discard|Apply|Change(?! \d)|Edit|Enable|Undo|add|remove|drain)\b|delete it/

  for (const role of ['read-only', 'consumer-admin', 'admin', 'super-admin'])
    it(`offers ${role} only its permitted actions, and sends no request that is rejected`, async () => {
      const page = await cluster.open('/cluster', await addUser(`the-${role}`, [role]))
      await page.getByText(`Signed in as the-${role} ${role}`).waitFor()
      const refused: string[] = []
      page.on('response', (response) => void (response.status() >= 401 && refused.push(response.url())))
      for (const [view, [text, ofConsumerAdmin, ofAdmin]] of Object.entries(views)) {
        await goTo(page, view)
        const main = page.getByRole('main')
        await main.getByText(text).locator('visible=true').first().waitFor()
        const expected = { 'read-only': /^$/, 'consumer-admin': ofConsumerAdmin ?? /^$/ }[role]
        const readActs = async () =>
          (await main.locator('a, button').allInnerTexts())
            .map((act) => act.replace(/\s+/g, ' '))
            .filter((act) => writing.test(act))
            .join('\n')
        const wanted = expected ?? ofAdmin ?? (ofConsumerAdmin ? /./ : /^/)
        if (!wanted.test(''))
          await main
            .locator('a, button')
            .filter({ hasText: /^(add|New|Save|Undo)/i })
            .first()
            .waitFor()
        expect(await readActs(), view).to.match(wanted)
        if (role === 'consumer-admin' && view === '/consumers/limited')
          await inspect(page, 'consumer-of-portal')
      }
      expect(await link(page, 'Users').count()).to.equal(role === 'super-admin' ? 1 : 0)
      await goTo(page, '/users/new')
      await waitForHeadline(
        page,
        role === 'super-admin' ? 'New user' : 'This page requires the super-admin role',
      )
      expect(refused).to.deep.equal([])
    })

  it('lets consumer-admin add a consumer, a key and a group member, and shows that user in the history', async () => {
    const page = await cluster.open('/consumers/new', await addUser('portal', ['consumer-admin']))
    await field(page, 'Tags').fill('a/b')
    await button(page, '× Tags has an error').waitFor()
    await field(page, 'Tags').fill('')
    await field(page, 'Username').fill('acme')
    await button(page, 'Save to 3 nodes').click()
    await button(page, '× Username has an error').waitFor()
    await field(page, 'Username').fill('initech')
    await save(page)
    await goTo(page, '/consumers/initech/key-auth/new')
    await save(page)
    const [{ key }] = (await cluster.ask('GET /consumers/initech/key-auth')).body.data
    await page.locator('.code pre').getByText(key, { exact: true }).waitFor()
    await goTo(page, '/consumer_groups/gold')
    await link(page, 'Add a member').click()
    await field(page, 'Consumer').fill('initech')
    await save(page)
    await goTo(page, '/history?q=by:portal')
    await waitForHeadline(page, /^portal created membership/)
    await page.getByText(', by user:portal').waitFor()
  })

  it('shows changes of users without an undo, and their names to super-admin alone', async () => {
    const token = await addUser('operator', ['admin'])
    await addUser('intern', ['read-only'])
    const { headers } = await cluster.ask('PATCH /rbac/users/intern', { roles: ['admin'], ttl: 86_400 * 9 })
    const [page, other] = [await cluster.open('/history'), await cluster.open('/history', token)]
    await waitForHeadline(page, 'deploy changed the user intern')
    expect(await page.locator('.diff th').allInnerTexts()).to.have.members(['Roles', 'Expires'])
    await inspect(page, 'history-user')
    await waitForHeadline(other, 'deploy changed a user')
    expect(await other.getByRole('main').innerText()).not.to.contain('intern')
    await inspect(other, 'history-user-hidden')
    for (const one of [page, other]) expect(await link(one, 'Undo this change').count()).to.equal(0)
    await goTo(page, `/search?q=undo ${headers.get('X-Troop-Position')}`)
    await page.getByText(/^Nothing/).waitFor()
    await goTo(page, '/cluster')
    await page.locator('th.now', { hasText: /intern.*roles.*deploy/ }).waitFor()
    await page.setViewportSize({ width: 910, height: 700 })
    expect((await page.locator('#find').boundingBox())?.width).to.be.above(200)
  })

  it('applies role changes to an open page, and prompts for a token once the user is removed', async () => {
    const page = await cluster.open('/routes/orders', await addUser('newcomer', []))
    await waitForHeadline(page, 'You have no role')
    await page.getByText('Signed in as newcomer no role').waitFor()
    await inspect(page, 'no-role')
    await cluster.ask('PATCH /rbac/users/newcomer', { roles: ['admin'] }, cluster.nodes[1])
    await field(page, 'Hosts').fill('typed.test')
    await cluster.ask('PATCH /rbac/users/newcomer', { roles: ['read-only'] }, cluster.nodes[1])
    await page.getByText('Signed in as newcomer read-only').waitFor()
    expect(await button(page, /^Save/).count()).to.equal(0)
    await cluster.ask('DELETE /rbac/users/newcomer', undefined, cluster.nodes[1])
    await waitForHeadline(page, 'Your token is no longer valid')
    await signIn(page, tokens.editor)
    await page.getByText('Signed in as token editor super-admin').waitFor()
    expect(await field(page, 'Hosts').inputValue()).to.equal('typed.test')
  })

  it('sends no requests about users to a node without enforce_rbac', async () => {
    const node = await cluster.group.start({
      admin_api_token: tokens.editor,
      admin_api_read_tokens: [readToken],
    })
    const page = await cluster.visit(`${node.gatewayAdmin}/#/users`)
    const failed: string[] = []
    page.on('response', (response) => void (response.status() > 401 && failed.push(response.url())))
    await signIn(page, tokens.editor)
    await waitForHeadline(page, 'Users are not enabled on this node')
    expect(await page.getByRole('banner').innerText()).not.to.match(/Users|super-admin/)
    expect(failed).to.deep.equal([])
  })
})
