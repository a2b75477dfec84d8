// Tests that the Admin UI shows why a route fails.
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect } from 'chai'
import { makeSelfSigned } from '../../src/node/host/self-signed.ts'
import {
  button,
  inspect,
  link,
  PageCluster,
  readToken,
  row,
  signIn,
  tokens,
  waitForHeadline,
} from '../support/admin/page.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { freeAddress } from '../support/network/free-port.ts'
import { requireProgram } from '../support/programs/program.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const document: any, window: any

describe('Admin UI while requests fail', () => {
  let cluster: PageCluster
  /** Nothing listens at this address. */
  let closed: string

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'))
    closed = await freeAddress()
    const { url } = cluster.group.upstream
    const routeOf = (name: string) => ({ name, paths: [`/${name}`] })
    await cluster.apply({
      upstreams: [{ name: 'pool', targets: [{ target: new URL(url).host }, { target: closed }] }],
      services: [
        { name: 'invoices', url: `http://${closed}`, routes: [routeOf('invoices')] },
        { name: 'stock', host: 'pool', routes: [routeOf('stock')] },
        { name: 'shop', url, routes: [routeOf('orders'), routeOf('search')] },
      ],
      consumers: [{ username: 'acme', keyauth_credentials: [{ key: 'key-of-acme' }] }],
      plugins: [
        { name: 'correlation-id' },
        { name: 'key-auth', route: 'orders' },
        { name: 'acl', route: 'orders', config: { allow: ['partners'] } },
        { name: 'rate-limiting', route: 'search', config: { year: 1 } },
      ],
    })
    for (const node of cluster.nodes)
      for (const path of ['/invoices', '/stock', '/orders?apikey=key-of-acme', '/search'])
        await Promise.all([node.call(path), node.call(path)])
  })
  afterEach(() => cluster.closeTabs())
  after(() => cluster?.stop())

  it('links from the overview to the failing route, the failure reason and the upstream address', async () => {
    const cause = `${closed} refused the connection: 502`
    const page = await cluster.open('/')
    await waitForHeadline(page, '3 of 3 nodes in sync. 1 route is returning errors. 1 target is failing.')
    await page.locator('figcaption.fail', { hasText: 'Errors' }).waitFor()
    expect(await page.locator('main h2').allInnerTexts()).to.deep.equal([
      'Nodes',
      'Problems',
      'Traffic, last hour',
    ])
    await inspect(page, 'cluster-troubles')
    await link(page, new RegExp(`invoices.*${cause}`)).click()
    await waitForHeadline(page, /^invoices is returning errors for 100% of requests$/)
    expect(await page.locator('main section').first().getAttribute('aria-label')).to.include('failed')
    await row(page, cause).getByRole('cell', { name: 'Show 6' }).waitFor()
    await inspect(page, 'route-failing')
    await row(page, cause).getByRole('link').click()
    await waitForHeadline(page, cause)
    expect(await page.locator('.flow .stop').innerText()).to.include(cause)
    await inspect(page, 'explain-failed')
  })

  it('does not label a failure on a 0.2.0 node as a rejection, and prefers a failure that has a reason', async () => {
    const page = await cluster.visit('about:blank')
    await page.route('**/cluster/refusals?*', async (route) => {
      const json = await (await route.fetch()).json()
      const failure = json.data.find(({ status }: { status: number }) => status === 502)
      json.data.unshift({ ...failure, reason: null, address: null })
      // Many newer kinds of rejection do not displace its row either.
      if (!route.request().url().includes('status=5xx'))
        for (let status = 400; status < 425; status++) json.data.unshift({ ...failure, reason: null, status })
      await route.fulfill({ json })
    })
    await page.goto(`${cluster.nodes[0].gatewayAdmin}/`)
    await signIn(page, tokens.editor)
    await link(page, /invoices.*refused the connection/).click()
    await row(page, 'Troop reported no reason: 502').waitFor()
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  })

  it('lists each kind of rejection once, and shows the rejecting plugin when it is opened', async () => {
    const page = await cluster.open('/explain')
    await row(page, '429').waitFor()
    expect(await page.locator('.refusals tbody tr').count()).to.equal(3)
    await inspect(page, 'refusals')
    for (const [plugin, status] of [
      ['rate-limiting', 429],
      ['acl', 403],
    ]) {
      await row(page, `with ${status}`).getByRole('link').click()
      await waitForHeadline(page, `${plugin} refused it with ${status}`)
      await page.locator('.flow .stop b', { hasText: String(plugin) }).waitFor()
    }
    await link(page, 'Add acme to partners').waitFor()
    await inspect(page, 'explain-refused')
  })

  it('shows a read-only user recent failures, an uncertain route match, and each URL without a route', async () => {
    for (const path of ['/nope', '/nope', '/other', '/invoices/7']) await cluster.nodes[0].call(path)
    const page = await cluster.open('/explain?url=http://a.test/invoices', readToken)
    await waitForHeadline(page, /^invoices should receive it. 100% of recent requests failed/)
    await page.locator('.flow .stop', { hasText: `${closed} refused the connection: 502` }).waitFor()
    await row(page, '/nope').getByRole('cell', { name: 'Show 2' }).waitFor()
    await row(page, '/other').getByRole('cell', { name: 'Show 1' }).waitFor()
    await row(page, '/invoices/7')
      .getByText(/and \d other URLs/)
      .waitFor()
    await page.goto(page.url().replace('invoices', 'orders'))
    await waitForHeadline(page, 'shop probably receives the request')
  })

  it('expands a row to its requests after a flood of 4xx responses, and finds a request by its id on another node', async () => {
    const [first, second] = cluster.nodes
    const id = String((await second.call('/invoices/8')).headers.get('x-kong-request-id'))
    await Promise.all(Array.from({ length: 330 }, (_, i) => second.call(`/scan/${i}`)))
    const page = await cluster.open('/explain', readToken, `${first.gatewayAdmin}/`)
    await page.getByText('In the last hour, 8 requests returned 5xx and 342 returned 4xx.').waitFor()
    await button(row(page, '502'), 'Show 8').click()
    const requests = page.locator('.requests tbody tr')
    expect(await requests.count()).to.equal(8)
    const text = await requests.filter({ hasText: id }).innerText()
    for (const part of ['/invoices/8', closed, '6 attempts', 'refused', second.clusterAddress.split(':')[1]])
      expect(text).to.include(part)
    await button(requests.filter({ hasText: id }), 'Copy').click()
    expect(await page.evaluate(() => String(window.getSelection()))).to.equal(id)
    await inspect(page, 'refusals-opened')

    await page.locator('#find').fill('f'.repeat(32))
    await page.getByText('its node has discarded the record').waitFor()
    await page.locator('#find').fill(id.toUpperCase())
    await page.keyboard.press('Enter')
    await waitForHeadline(page, `${closed} refused the connection: 502`)
    await page.getByText(/^Nothing is listening on that port.* The request arrived at/).waitFor()
    expect(await page.locator('.record').innerText()).to.match(
      new RegExp(`${id}.*Client\\s127.0.0.1.*Route\\sinvoices.*Target\\s${closed}\\sAttempts\\s6`, 's'),
    )
  })

  it('shows the requests of a consumer after a click, pauses the list, and ends the stream', async () => {
    const page = await cluster.open('/consumers/acme')
    const streams: unknown[] = []
    page.on(
      'request',
      (request) => void (request.url().includes('/cluster/requests') && streams.push(request)),
    )
    const untilEnded = () => page.waitForEvent('requestfailed', (request) => request === streams.at(-1))
    await button(page, 'Watch').click()
    await page.getByText('No requests yet').waitFor()
    await cluster.nodes[0].call('/stock')
    const socket = connect(Number(new URL(cluster.nodes[2].proxy).port), '127.0.0.1').resume()
    socket.write(
      'GET /orders/<b>\u202egpj HTTP/1.1\r\nHost: a.test\r\napikey: key-of-acme\r\nConnection: close\r\n\r\n',
    )
    await once(socket, 'close')
    const requests = page.locator('.requests tbody tr')
    await requests.hover()
    expect(await requests.innerText()).to.match(/403.*<b>%E2%80%AEgpj.*acme.*acl refused it.*at change \d/s)
    await cluster.nodes[1].call('/orders/2?apikey=key-of-acme')
    await button(page, '1 new request').waitFor()
    expect(await requests.count()).to.equal(1)
    await page.mouse.move(0, 0)
    await requests.first().getByText('/orders/2').waitFor()
    await inspect(page, 'consumer-live')

    await Promise.all([untilEnded(), button(page, 'Stop').click()])
    expect(await requests.count()).to.equal(2)
    await button(page, 'Watch').click()
    await page.getByText('No requests yet').waitFor()
    await Promise.all([untilEnded(), link(page, 'Routes').click()])
    expect(streams).to.have.length(2)
  })

  it('reports gaps, missing nodes and the end of the request stream, and explains to a read-only user why it is unavailable', async () => {
    const page = await cluster.open('/routes/search')
    const request = { time: '2026-01-01T00:00:00Z', node: 'gw-1', method: 'GET', host: 'a.test', status: 200 }
    const events = [
      ['node', { node: 'gw-2', state: 'old' }],
      ['ready', { watched: 1, nodes: 2 }],
      ['gap', { left_out: 5 }],
      ...Array.from({ length: 201 }, (_, i) => ['request', { ...request, uri: `/search/${i}` }]),
      ['gap', { left_out: 7 }],
    ]
    const body = events.map(([name, data]) => `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`).join('')
    await page.route('**/cluster/requests?route=*', (route) => route.fulfill({ body }))
    await button(page, 'Watch').click()
    for (const text of ['closed the stream', '12 requests arrived too quickly', 'gw-2 runs a version before'])
      await page.getByText(text).waitFor()
    const shown = await page.locator('.requests tbody th').allTextContents()
    expect([shown.length, shown[0]]).to.deep.equal([200, 'GET a.test/search/200'])

    const reader = await cluster.open('/routes/search', readToken)
    await reader.getByText('Watching live requests requires a token with write access').waitFor()
    expect(await button(reader, 'Watch').count()).to.equal(0)
  })

  it('shows the entity that a plugin is attached to with its type, and its consumer group in an explanation', async () => {
    await cluster.ask('POST /consumer_groups', { name: 'gold' })
    await cluster.ask('POST /consumer_groups/gold/consumers', { consumer: 'acme' })
    await cluster.ask('POST /consumer_groups/gold/plugins', { name: 'rate-limiting', config: { year: 9 } })
    const page = await cluster.open('/explain?url=http://a.test/orders&consumer=acme')
    await page.locator('.flow li', { hasText: /rate-limiting.*configured for the group gold/ }).waitFor()
    await link(page, 'Plugins').click()
    for (const owner of ['consumer group gold', 'route search']) await row(page, owner).waitFor()
  })

  it('shows a dead target without health checks, and turns them on', async () => {
    const page = await cluster.open('/services/stock')
    await page.getByText(/It is receiving [\d.]+ requests per second/).waitFor()
    await link(page, 'pool').click()
    await waitForHeadline(page, `${closed} is failing`)
    await row(page, closed)
      .getByRole('cell', { name: /^100%$/ })
      .waitFor()
    await row(page, new URL(cluster.group.upstream.url).host)
      .getByRole('cell', { name: /\d.ms$/ })
      .waitFor()
    await page.getByText(`Nothing is listening on port ${closed.split(':')[1]}.`).waitFor()
    await inspect(page, 'upstream-failing')
    await link(page, 'Enable health checks').click()
    await button(page, 'Save to 3 nodes').waitFor()
    await inspect(page, 'upstream-checks')
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
    await page.goBack()
    await waitForHeadline(page, `${closed} is unhealthy`)
  })

  it('lists the global plugins once, outside the rows of routes', async () => {
    const page = await cluster.open('/routes')
    await page.getByText('Global plugins: correlation-id.').waitFor()
    await row(page, 'orders').getByText('key-auth, acl', { exact: true }).waitFor()
    await inspect(page, 'routes-failing')
    expect(await page.evaluate(() => document.documentElement.scrollHeight - window.innerHeight)).to.equal(0)
  })

  it('shows a new route in the history without its defaults, and the migrations as one change', async () => {
    await cluster.ask('POST /services/shop/routes', { name: 'beta', headers: { b: ['on'] } })
    const page = await cluster.open('/history')
    await waitForHeadline(page, 'deploy created beta')
    await page.locator('.diff').getByText('b: on').waitFor()
    expect(await page.locator('.diff th').allInnerTexts()).to.have.members(['Name', 'Headers', 'Service'])
    expect(await row(page, 'was migrated or restored').count()).to.equal(1)
  })

  it('keeps the end of a long name visible, and offers every tag', async () => {
    const name = `${'payments-reconciliation-'.repeat(4)}7-route-3`
    const tags = Array.from({ length: 40 }, (_, i) => `team-${10 + i}`)
    await cluster.ask('POST /services/shop/routes', { name, paths: ['/long'], tags })
    const page = await cluster.open('/routes')
    await button(page, 'More tags').click()
    await link(page, 'team-49 (1)').waitFor()
    const overflow = await link(page, name)
      .getByText('7-route-3')
      .evaluate((end) => end.getBoundingClientRect().right - end.closest('th').getBoundingClientRect().right)
    expect(overflow).to.be.at.most(0)
  })

  it('flags rows that cannot run and certificates that expire, in the overview and in their own views', async () => {
    const [now, dayMs] = [Date.now(), 86_400_000]
    const expiring = makeSelfSigned({
      validFrom: now - 88 * dayMs,
      validTo: now + 2 * dayMs,
      serial: '01',
    })
    await cluster.ask('POST /certificates', { cert: expiring.certificate, key: expiring.key })
    await cluster.group.database.query("update gateway_plugins set name = 'porter' where name = 'acl'")
    const page = await cluster.open('/')
    await waitForHeadline(page, '1 entity cannot run')
    await link(page, /^certificate .*! /).waitFor()
    await inspect(page, 'cluster-problems')
    await link(page, /^plugin porter/).click()
    await page.getByRole('alert').getByText('The plugin porter cannot run').waitFor()
    await button(page, 'Delete this plugin').waitFor()
    await link(page, 'orders').click()
    await waitForHeadline(page, 'orders')
    await page.getByRole('alert').getByText('The plugin porter cannot run').waitFor()
    await inspect(page, 'route-closed')
  })

  it('fits the nodes, the navigation and the search hint on a laptop screen, despite many problems', async () => {
    const page = await cluster.open('/')
    await page.setViewportSize({ width: 1366, height: 768 })
    await waitForHeadline(page, /cannot run.*returning errors.*unhealthy/)
    expect(await page.locator('.troubles li').count()).to.be.at.least(4)
    const visible = [
      ...(await page.locator('.nodes tbody tr').all()),
      page.locator('.troubles li').first(),
      link(page, 'Certificates'),
      link(page, 'Vaults'),
    ]
    expect(visible).to.have.length(6)
    for (const part of visible) {
      const box = await part.boundingBox()
      // The browser's own toolbars take some of the 768 pixels.
      expect(box && box.y + box.height, await part.innerText()).to.be.within(0, 650)
    }

    const navigation = await page.getByRole('banner').getByRole('navigation').allInnerTexts()
    for (const view of ['Explain', 'Consumer groups', 'History']) {
      await link(page, view).click()
      await page.locator('[aria-current=page]', { hasText: view }).waitFor()
      expect(await page.getByRole('banner').getByRole('navigation').allInnerTexts()).to.deep.equal(navigation)
      const spareWidth = await page.locator('#find').evaluate((input) => {
        const context = document.createElement('canvas').getContext('2d')
        context.font = window.getComputedStyle(input).font
        return input.clientWidth - context.measureText(input.placeholder).width
      })
      expect(spareWidth, view).to.be.above(0)
    }
  })

  it('keeps the navigation in a menu on a phone, which closes after a choice @slow', async () => {
    const page = await cluster.open('/')
    await page.setViewportSize({ width: 390, height: 800 })
    await page.locator('.nodes tbody tr').first().waitFor()
    const bar = page.getByRole('banner')
    expect((await bar.boundingBox())?.height).to.be.below(110)
    // The second choice of a view does not change the URL.
    for (const view of ['History', 'History', 'Vaults', 'Vaults']) {
      await button(bar, 'Menu').click()
      await link(bar, view).click()
      await link(bar, view).waitFor({ state: 'hidden' })
      expect(page.url()).to.include(view.toLowerCase())
    }
    await button(bar, 'Menu').click()
    await inspect(page, 'menu')
  })

  it('leaves room for the problem of a route beside long names', async () => {
    await cluster.ask('POST /services/shop/routes', { name: 'broken', paths: ['/broken'], hosts: ['b.test'] })
    await cluster.group.database.query(`update gateway_routes set paths = '["~/("]' where name = 'broken'`)
    const page = await cluster.open('/routes')
    for (const width of [901, 1101, 1366]) {
      await page.setViewportSize({ width, height: 768 })
      const box = await page.getByRole('columnheader', { name: 'Problem' }).boundingBox()
      expect(box?.width, `at ${width} px`).to.be.above(200)
    }
    await inspect(page, 'routes-problem')
    await cluster.ask('DELETE /routes/broken')
  })

  it('shows in the list that the key of a certificate is missing', async () => {
    const key = '{vault://env/missing-key}'
    const { id } = (
      await cluster.ask('POST /certificates', {
        cert: certificate,
        key: certificateKey,
        snis: ['keyless.test'],
      })
    ).body
    await cluster.ask(`PATCH /certificates/${id}`, { key })
    const page = await cluster.open('/certificates')
    await row(page, 'keyless.test')
      .getByRole('cell', { name: /^[!×] Key: / })
      .waitFor()
    await inspect(page, 'certificates-problem')
    await cluster.ask(`DELETE /certificates/${id}`)
  })

  it('stops counting a route as failing once it is deleted', async () => {
    await cluster.nodes[0].call('/invoices')
    const [first, list] = [await cluster.open('/'), await cluster.open('/routes')]
    for (const page of [first, list]) await waitForHeadline(page, '1 route is returning errors')
    await cluster.ask('DELETE /routes/invoices')
    await waitForHeadline(list, /^\d+ routes$/)
    await waitForHeadline(first, /^(?!.*returning errors).*1 entity cannot run/)
  })
})
