// The Admin UI and `troop status` show who is rejected and why, beside a flood of anonymous requests.
import { execFile } from 'node:child_process'
import { createHmac } from 'node:crypto'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { Locator, Page } from 'playwright-core'
import type { JsonObject } from '../../src/base/json.ts'
import {
  button,
  inspect,
  link,
  PageCluster,
  readToken,
  row,
  tokens,
  waitForHeadline,
} from '../support/admin/page.ts'
import { freePort } from '../support/network/free-port.ts'
import { troopProgram } from '../support/node/bundle.ts'
import { paymentsDocument } from '../support/plugins/payments-document.ts'
import { requireProgram } from '../support/programs/program.ts'

const secrets = { jwt: 'the-signing-secret', rotated: 'the-rotated-secret' }
const keyOf = (name: string) => `the-api-key-of-${name}-0123`
const sizes = [
  { width: 1440, height: 900 },
  { width: 390, height: 800 },
]

function tokenOf(iss: string, secret: string): string {
  const text = [{ alg: 'HS256', typ: 'JWT' }, { iss }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`
}

describe('Admin UI with rejected requests', () => {
  let cluster: PageCluster
  let closedPort: number
  /** The change that broke each route. */
  const changes: Record<string, string | null> = {}
  const customers: Readonly<Record<string, Parameters<typeof send>[2]>> = {
    tokens: { headers: { authorization: `Bearer ${tokenOf('jana', secrets.jwt)}` } },
    members: { headers: { apikey: keyOf('adam') } },
    metered: { headers: { apikey: keyOf('bob') } },
    office: { headers: { apikey: keyOf('ines') } },
    payments: {
      method: 'POST',
      headers: { apikey: keyOf('vera'), 'content-type': 'application/json' },
      body: '{"amount":"a"}',
    },
  }

  /** Sends requests to all nodes in turn, and returns the statuses that occurred. */
  async function send(route: string, count: number, init: RequestInit = {}): Promise<number[]> {
    const statuses = new Set<number>()
    for (let i = 0; i < count; i++) {
      const response = await fetch(`${cluster.nodes[i % 3]?.proxy}/${route}/payments`, init)
      await response.arrayBuffer()
      statuses.add(response.status)
    }
    return [...statuses]
  }

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'), { workers: 2 })
    closedPort = await freePort()
    const keyed = (name: string, ...plugins: JsonObject[]) => ({
      name,
      paths: [`/${name}`],
      plugins: [{ name: 'key-auth' }, ...plugins],
    })
    const limit = (config: JsonObject) => ({
      name: 'rate-limiting',
      config: { policy: 'cluster', ...config },
    })
    const routes = [
      { name: 'tokens', paths: ['/tokens'], plugins: [{ name: 'jwt' }] },
      keyed('members', { name: 'acl', config: { allow: ['gold'] } }),
      keyed('metered', limit({ year: 30, limit_by: 'credential' })),
      keyed('office'),
      keyed('payments'),
      keyed('scanned'),
      ...Array.from({ length: 12 }, (_, i) => keyed(`a${i + 1}`, limit({ year: 5 }))),
    ]
    await cluster.apply({
      services: [
        { name: 'shop', url: cluster.group.upstream.url, routes },
        {
          name: 'ledger',
          url: `http://localhost:${closedPort}`,
          routes: [{ name: 'ledger', paths: ['/ledger'] }],
        },
      ],
      consumers: [
        { username: 'jana', jwt_secrets: [{ key: 'jana', secret: secrets.jwt }] },
        ...['adam', 'bob', 'ines', 'vera'].map((username) => ({
          username,
          keyauth_credentials: [{ key: keyOf(username) }, { key: keyOf(`${username}-spare`) }],
          acls: [{ group: 'gold' }],
        })),
      ],
    })
    for (const route of [...Object.keys(customers), 'scanned'])
      expect(await send(route, 60)).to.deep.equal([401])
    for (const [route, init] of Object.entries(customers))
      expect(await send(route, 30, init), route).to.deep.equal([200])
    for (const [route, request, body] of [
      ['tokens', 'PATCH /consumers/jana/jwt/jana', { secret: secrets.rotated }],
      ['members', 'DELETE /consumers/adam/acls/gold'],
      ['office', 'POST /routes/office/plugins', { name: 'ip-restriction', config: { deny: ['127.0.0.1'] } }],
      [
        'payments',
        'POST /routes/payments/plugins',
        { name: 'oas-validation', config: { api_spec: paymentsDocument() } },
      ],
    ] as const)
      changes[route] = (await cluster.ask(request, body)).headers.get('x-troop-position')
    await cluster.ask('POST /consumers', { username: 'unrelated' })
    await cluster.ask('POST /consumers/bob/basic-auth', { username: 'bob', password: 'unrelated' })
    const statuses = []
    for (const [route, init] of Object.entries(customers)) statuses.push(...(await send(route, 30, init)))
    expect(statuses).to.deep.equal([401, 403, 429, 403, 400])
  })
  // Jumps and errors are only shown while they go on.
  beforeEach(async () => {
    for (const [route, init] of Object.entries(customers)) await send(route, 1, init)
    await send('scanned', 3)
    await send('ledger', 1)
  })
  afterEach(() => cluster.closeTabs())
  after(() => cluster?.stop())

  const causes = [
    ['tokens', 'jana', 'jwt', 'Invalid signature'],
    ['members', 'adam', 'acl', 'Not in an allowed group'],
    ['metered', 'bob', 'rate-limiting', 'A limit is used up'],
    ['office', 'ines', 'ip-restriction', 'The address 127.0.0.1 is not allowed'],
    ['payments', 'vera', 'oas-validation', 'body /amount must be an integer'],
  ] as const
  const jumpOf = (page: Page, route: string) =>
    page
      .getByRole('region', { name: 'Rejections have jumped' })
      .getByRole('listitem')
      .filter({ has: link(page, route) })

  async function expectOnFirstScreen(page: Page, text: string | Locator): Promise<void> {
    const found = (typeof text === 'string' ? page.getByText(text) : text).filter({ visible: true }).first()
    await found.waitFor()
    await page.evaluate('scrollTo(0, 0)')
    const { y = Number.NaN, height = 0 } = (await found.boundingBox()) ?? {}
    expect(y + height, String(text)).to.be.within(0, page.viewportSize()?.height ?? 0)
  }

  for (const size of sizes)
    it(`shows each cause one click from the overview and from a search, at ${size.width} px`, async () => {
      // Each node gets more anonymous requests than it keeps.
      await Promise.all([send('scanned', 330), send('tokens', 330)])
      const page = await cluster.open('/cluster', readToken)
      const bodies: Promise<string>[] = []
      page.on('requestfinished', (request) =>
        bodies.push(request.response().then((one) => one?.text() ?? '')),
      )
      await page.setViewportSize(size)
      for (const [route, consumer, plugin, cause] of causes) {
        await link(page, 'Troop').click()
        await jumpOf(page, route).getByText(`${plugin} has rejected 100%`).waitFor()
        await link(jumpOf(page, route), route).click()
        await waitForHeadline(page, route)
        await expectOnFirstScreen(page, cause)
        await page.locator('#find').fill(consumer)
        await page.getByRole('link', { name: RegExp(`^consumer ${consumer}`) }).click()
        await waitForHeadline(page, consumer)
        await expectOnFirstScreen(page, cause)
      }
      await page.removeAllListeners('requestfinished', { behavior: 'wait' })
      const seen = (await Promise.all(bodies)).join()
      expect(seen).to.include('Invalid signature')
      for (const secret of [...Object.values(secrets), 'the-api-key']) expect(seen).to.not.include(secret)
    })

  it('names the change before each jump and offers to undo it, but ignores a steady flood', async () => {
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, '3 of 3 nodes in sync. 1 route is returning errors.')
    for (const [route, change] of Object.entries(changes))
      await link(jumpOf(page, route), `change ${change}`).waitFor()
    await jumpOf(page, 'office').getByText('deploy created ip-restriction on office').waitFor()
    expect(await jumpOf(page, 'metered').innerText()).to.not.include('change')
    expect(await jumpOf(page, 'scanned').count()).to.equal(0)
    await inspect(page, 'rejections-overview')
    await link(jumpOf(page, 'office'), 'Undo it').click()
    await page.getByText('ip-restriction').first().waitFor()
    expect(page.url()).to.include(`/undo?change=${changes.office}`)
  })

  it('reports jumps in `troop status`, which still exits with 0 and lists no problem', async () => {
    const status = async (...flags: string[]) =>
      (
        await promisify(execFile)(process.execPath, [
          troopProgram,
          'status',
          ...flags,
          '-c',
          cluster.nodes[1].configPath,
        ])
      ).stdout
    const text = await status()
    expect(text).to.match(/\[INFO\] rejections by acl on route members jumped from 0% to 100%/)
    expect(text).to.include(`troop undo ${changes.members}`).and.not.include('[WARN]')
    const { problems, rejectionJumps } = JSON.parse(await status('--json')).status
    expect(problems).to.deep.equal([])
    expect(rejectionJumps.data.map(({ plugin }: JsonObject) => plugin)).to.have.members(
      causes.map((cause) => cause[2]),
    )
  })

  it('marks a rejection as unverified if the token only claims to be from the consumer', async () => {
    const page = await cluster.open('/consumers/jana', tokens.editor)
    await row(page, 'Unverified: it claims to be from jana').waitFor()
    await inspect(page, 'rejections-claimed')
    expect((await cluster.ask('GET /cluster/refusals?consumer=jana')).body.data).to.deep.equal([])
    await page.goto(page.url().replace('consumers/jana', 'routes/tokens'))
    await page.getByText(/^rejected \d+%$/).waitFor()
    await inspect(page, 'rejections-route')
  })

  it('lists the used-up quota of a key first, then the others by name, and resets it', async () => {
    const page = await cluster.open('/consumers/bob')
    const quotas = page.getByRole('region', { name: 'Quotas' })
    const [first, items] = [quotas.getByRole('listitem').first(), quotas.getByRole('listitem')]
    await first.getByText('year: 0 of 30 left').waitFor()
    await quotas.getByText('10 of 15, used-up ones first', { exact: true }).waitFor()
    const scopes = (await items.allInnerTexts()).map((text) => /route (\w+)/.exec(text)?.[1])
    expect(scopes).to.deep.equal(['metered', ...Array.from({ length: 9 }, (_, i) => `a${i + 1}`)])
    await inspect(page, 'rejections-quotas')
    await button(first, /^Reset$/).click()
    await button(first, 'Reset quota').click()
    await first.getByText('year: 30 of 30 left').waitFor()
    expect(await send('metered', 30, customers.metered)).to.deep.equal([200])
  })

  it('sorts and filters routes and services by the share of rejections', async () => {
    const page = await cluster.open('/routes')
    await link(page, 'Rejected').click()
    await page
      .locator('tbody tr')
      .first()
      .filter({ hasText: /100%0%$/ })
      .waitFor()
    await inspect(page, 'rejections-routes')
    await page.locator('#find').fill('rejected:>99')
    await page.getByText(/^[1-6] of 19 routes match/).waitFor()
    await link(page, 'Services').click()
    await row(page, /^shop.*\d%/).waitFor()
    await inspect(page, 'rejections-services')
    await page.locator('#find').fill('rejected:>1')
    await page.getByText('1 of 2 services matches').waitFor()
  })

  it('finds a service by each form of its address, and rejections by the client address', async () => {
    const page = await cluster.open('/cluster')
    const [failure] = (await cluster.ask('GET /cluster/refusals?status=5xx')).body.data
    for (const address of [`localhost:${closedPort}`, `http://localhost:${closedPort}`, failure.address]) {
      await page.locator('#find').fill('nothing-like-it')
      await page.getByText('a service named nothing-like-it').or(page.getByText('Nothing matches')).waitFor()
      await page.locator('#find').fill(address)
      await page.getByRole('link', { name: /^service ledger/ }).waitFor()
    }
    await page.locator('#find').fill('127.0.0.1')
    await page.getByText('The address 127.0.0.1 is not allowed').waitFor()
    await inspect(page, 'rejections-search')
  })

  it('forgets the rejections of a deleted consumer on all nodes', async () => {
    const recorded = async () =>
      (await cluster.ask('GET /cluster/refusals')).body.data.map(JSON.stringify).join()
    expect(await recorded()).to.include('"vera"')
    await cluster.ask('DELETE /consumers/vera')
    expect(await recorded()).to.not.include('"vera"')
  })

  it('shows the problems on the first screen of a phone, and closes the menu with Escape', async () => {
    const page = await cluster.open('/cluster')
    await page.setViewportSize({ width: 390, height: 664 })
    await expectOnFirstScreen(page, 'refused the connection')
    await button(page, 'Menu').click()
    await link(page, 'Services').focus()
    await page.keyboard.press('Escape')
    await link(page, 'Services').waitFor({ state: 'hidden' })
    await button(page, 'Menu').and(page.locator(':focus')).waitFor()
  })
})
