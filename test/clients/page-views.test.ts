// The lists, explanations, history, traffic and search of the Admin UI.
import { expect } from 'chai'
import type { Page } from 'playwright-core'
import { Upstream } from '../../src/testing/upstream.ts'
import { button, field, inspect, link, PageCluster, row, waitForHeadline } from '../support/admin/page.ts'
import { requireProgram } from '../support/programs/program.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const document: any, window: any

describe('Admin UI views', () => {
  let cluster: PageCluster
  const spare = new Upstream()

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'))
    const { upstream } = cluster.group
    await spare.start()
    for (const server of [upstream, spare])
      server.answer = ({ url = '' }, response) => response.writeHead(url.includes('fail') ? 500 : 200).end()
    const active = {
      timeout: 30,
      healthy: { interval: 0.2, successes: 1 },
      unhealthy: { interval: 0.2, http_failures: 2 },
    }
    const tenants = Array.from({ length: 10_000 }, (_, i) => ({
      name: `tenant-${String(i).padStart(4, '0')}`,
      hosts: [`t${i}.test`],
    }))
    await cluster.apply({
      upstreams: [
        {
          name: 'pool',
          healthchecks: { active },
          targets: [upstream, spare].map(({ url }) => ({ target: new URL(url).host })),
        },
      ],
      services: [
        {
          name: 'orders',
          host: 'pool',
          routes: [
            { name: 'orders', paths: ['/v1/orders'], tags: ['shop'] },
            {
              name: 'orders-beta',
              paths: ['/v1/orders'],
              headers: { 'x-channel': ['beta'] },
              tags: ['shop'],
            },
            { name: 'fallback', paths: ['/v1'], tags: ['shop'] },
          ],
        },
        { name: 'invoices', url: upstream.url, routes: [{ name: 'invoices', paths: ['/invoices'] }] },
      ],
      routes: tenants,
      consumers: [{ username: 'acme', keyauth_credentials: [{ key: 'key-of-acme' }] }],
      plugins: [
        { name: 'key-auth', route: 'orders' },
        { name: 'acl', route: 'orders', config: { allow: ['partners'] } },
        { name: 'correlation-id', service: 'orders' },
      ],
    })
  })
  afterEach(() => cluster.closeTabs())
  after(async () => {
    await cluster?.stop()
    await spare.stop()
  })

  const names = (page: Page) => page.locator('a[data-row]').allInnerTexts()
  const find = (page: Page) => page.getByRole('searchbox')
  const signedIn = async (view: string, sentence: string | RegExp) => {
    const page = await cluster.open(view)
    await waitForHeadline(page, sentence)
    return page
  }

  it('list 10,000 routes with only the visible ones in the DOM, and filter them', async () => {
    const page = await signedIn('/routes', /^10.004 routes/)
    expect(await page.getByRole('table').getAttribute('aria-rowcount')).to.equal('10005')
    await row(page, '/v1/orders').getByText('correlation-id, key-auth, acl').waitFor()
    await page.evaluate(() => window.scrollTo(0, document.body.scrollHeight))
    await link(page, 'tenant-9999').waitFor()
    expect((await names(page)).length).to.be.below(100)
    expect(await row(page, 'tenant-9999').getAttribute('aria-rowindex')).to.equal('10005')

    await page.keyboard.press('/')
    await page.keyboard.type('T1234.test')
    await page.getByText(/^1 of 10.004 routes matches/).waitFor()
    expect(await names(page)).to.deep.equal(['tenant-1234'])
    await link(page, 'shop (3)').click()
    await page.getByText(/^3 of 10.004 routes match/).waitFor()
    await page.reload()
    await link(page, 'fallback').waitFor()
    expect([await find(page).inputValue(), ...(await names(page))]).to.deep.equal([
      'tag:shop',
      'fallback',
      'orders',
      'orders-beta',
    ])
    await find(page).fill('/v3/orders')
    await page.getByText('No routes match “/v3/orders”').waitFor()
    await inspect(page, 'routes-none')
  })

  it('put routes with errors first, and show the traffic of each and of all', async () => {
    const page = await signedIn('/routes', /^10.004 routes/)
    for (const node of cluster.nodes)
      for (const path of ['/v1', '/v1', '/v1', '/invoices', '/invoices/fail']) await node.call(path)
    await waitForHeadline(page, '1 route is returning errors')
    await page.locator('[aria-rowindex="2"]', { hasText: /invoices.*50%/s }).waitFor()
    await page.locator('[aria-rowindex="3"]', { hasText: 'fallback' }).waitFor()
    await inspect(page, 'routes')
    await find(page).fill('errors:>1 service:invoices')
    await page.getByText(/^1 of 10.004 routes matches/).waitFor()
    await link(page, 'invoices').click()
    await page.getByText('6 requests: 0 returned 4xx, 3 returned 5xx').waitFor()
    await waitForHeadline(page, /^invoices is returning errors for 50% of requests$/)
    await row(page, /127.0.0.1:\d+ answered with 500/)
      .first()
      .waitFor()
    await link(page.getByRole('main'), 'invoices').first().click()
    await row(page, /^invoices\s*6\s*0%\s*50%/).waitFor()
    await link(page, 'Cluster').click()
    await page
      .getByRole('figure')
      .filter({ hasText: /Errors 20%/ })
      .waitFor()
    await page.getByRole('img', { name: /p99 latency in the last hour, peak \d/ }).waitFor()
  })

  it('explain a rejected request, and a request that the user types in', async () => {
    const page = await signedIn('/explain', 'What happens to a request?')
    await cluster.nodes[2].call('/v1/orders/7?secret=1')
    await link(page, /^GET 127.0.0.1:\d+\/v1\/orders\/7$/).click()
    await waitForHeadline(page, 'key-auth refused it with 401')
    await field(page, 'Headers, one per line').fill('apikey: key-of-acme')
    await button(page, 'Explain').click()
    await waitForHeadline(page, 'acl rejects it with 403')
    expect(page.url()).to.not.include('key-of-acme')
    expect(await page.locator('.flow b').allInnerTexts()).to.deep.equal([
      'orders',
      'correlation-id',
      'key-auth',
      'acl',
      'orders',
    ])
    await row(page, 'orders-beta').getByText('needs the header x-channel: beta').waitFor()
    await row(page, 'fallback').getByText('its path /v1 is shorter').waitFor()
    await inspect(page, 'explain')

    await link(page, 'Add acme to partners').click()
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
    await page.goBack()
    await waitForHeadline(page, 'orders receives the request')
    await field(page, 'URL').fill("curl -X POST 'shop.test/nowhere'")
    await page.keyboard.press('Enter')
    await waitForHeadline(page, 'No route matches: 404')
    await field(page, 'Consumer').fill('nobody')
    await page.keyboard.press('Enter')
    await page.getByRole('alert').getByText('there is no consumer nobody').waitFor()
    await waitForHeadline(page, 'This request cannot be explained')
  })

  it('show every change with author, time and fields, and delay new entries while the pointer is over the list', async () => {
    await cluster.ask('PATCH /routes/invoices', { methods: ['GET'], tags: ['billing'] })
    const page = await signedIn('/history', 'deploy changed invoices')
    expect(await page.locator('.diff').innerText()).to.match(/Tags\s+billing\s+Methods\s+GET/)
    await page.getByRole('heading', { name: /^Applied on 3 of 3 nodes in \d/ }).waitFor()
    await inspect(page, 'history')

    await row(page, 'invoices').first().hover()
    for (const username of ['one', 'two']) await cluster.ask('POST /consumers', { username })
    await button(page, '2 new changes').waitFor()
    await waitForHeadline(page, 'deploy changed invoices')
    await page.mouse.move(0, 0)
    await waitForHeadline(page, 'deploy created two')

    await row(page, /and 10.0\d\d other entities/)
      .getByRole('link')
      .click()
    await page.getByText(/^Created: 10.004 routes, 3 plugins, 2 services/).waitFor()
    await button(page, 'Next entities').click()
    await page.getByText(/^9 to 16 of 10.0\d\d/).waitFor()
    await inspect(page, 'history-file')
    await find(page).fill('by:editor')
    await waitForHeadline(page, 'editor created partners of acme')
    await find(page).fill('tenant-7777')
    await waitForHeadline(page, 'deploy created tenant-7777')
    await page.goto(page.url().replace(/#.*/, '#/history?change=999999'))
    await waitForHeadline(page, 'Change 999999 is not in the change log')
  })

  it('show the health of targets as it changes, and drain one by a command', async () => {
    const page = await signedIn('/upstreams', '1 upstream')
    await link(page, 'pool').click()
    await waitForHeadline(page, /^pool: 2 of 2 targets are receiving requests/)
    const { answer } = spare
    spare.answer = (_, response) => response.writeHead(503).end()
    const address = new URL(spare.url).host
    await waitForHeadline(page, new RegExp(`1 of 2 targets.*${address} is unhealthy`))
    await page
      .getByText(
        /It returned errors \(status 503\). It became unhealthy at .*All 3 nodes report this.* 1 successful check/,
      )
      .waitFor()
    await inspect(page, 'upstream')
    await link(page, 'Upstreams').click()
    await waitForHeadline(page, '1 upstream has unhealthy targets')
    await inspect(page, 'upstreams')
    spare.answer = answer
    await waitForHeadline(page, /^1 upstream$/)

    await find(page).press('Backspace')
    await page.keyboard.type(`drain pool ${address}`)
    await page.keyboard.press('Enter')
    await waitForHeadline(page, address)
    expect(await field(page, 'Weight').inputValue()).to.equal('0')
    await button(page, 'Save to 3 nodes').click()
    await link(page, 'Open the upstream').click()
    await row(page, 'drained').waitFor()
    await link(page, 'Edit the upstream').click()
    await button(page, /more fields/).click()
    await inspect(page, 'upstream-edit')
  })

  it('find rows, nodes, changes and requests', async () => {
    const page = await signedIn('/cluster', '3 of 3 nodes in sync')
    await page.keyboard.press('Control+k')
    await page.keyboard.type('orders')
    await link(page, /^service orders/).waitFor()
    await link(page, /^add a route to orders/).waitFor()
    await inspect(page, 'search')
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('Escape')
    await waitForHeadline(page, '3 of 3 nodes in sync')

    const { headers } = await cluster.nodes[1].call('/v1/orders')
    const written = await cluster.ask('POST /consumers', { username: 'numbered' })
    for (const [text, sentence] of [
      ['acme', /^acme$/],
      [headers.get('x-kong-request-id'), 'key-auth refused it with 401'],
      [written.headers.get('x-troop-position'), 'deploy created numbered'],
      ['curl http://a.test/v1/orders -H "apikey: key-of-acme"', 'orders receives the request'],
      [cluster.nodes[2].clusterAddress, '3 of 3 nodes in sync'],
      ['curl http://a.test/v1/orders?apikey=key-of-acme', 'orders receives the request'],
      ['http://a.test/v1/orders?apikey=key-of-acme', 'orders receives the request'],
      ['add service billing', 'New service'],
      ['add key-auth', 'New key-auth'],
      ['add cors to fallback', 'New cors'],
      ['add key acme', /^New key$/],
      ['add group acme', 'New ACL group'],
      ['by:editor', /^editor /],
      ['tag:shop', /route/],
      ['no such thing', 'Nothing matches'],
    ] as const) {
      await page.goto(page.url().replace(/#.*/, '#/file'))
      await waitForHeadline(page, 'Apply a configuration file')
      await find(page).fill(String(text))
      expect(page.url()).to.not.include('key-of-acme')
      await page.keyboard.press('Enter')
      await waitForHeadline(page, sentence)
      expect(page.url()).to.not.include('key-of-acme')
    }
  })

  it('can be operated by keyboard, unless single-key shortcuts are turned off', async () => {
    const page = await signedIn('/cluster', '3 of 3 nodes in sync')
    await page.keyboard.type('gr')
    await link(page, 'shop (3)').press('Enter')
    await page.getByText(/^3 of 10.004 routes match/).waitFor()
    const [, second = ''] = await names(page)
    await page.keyboard.type('jjjk')
    expect(await page.locator(':focus').innerText()).to.equal(second)
    await page.keyboard.press('e')
    await page.getByRole('heading', { name: `Why ${second} matches` }).waitFor()
    await page.getByLabel('Keyboard shortcuts').uncheck()
    await page.locator('main').focus()
    await page.keyboard.type('gh')
    expect(page.url()).to.include('#/explain')
  })

  it('show names of 200 characters and with <script> as text, within the screen', async () => {
    const long = 'W'.repeat(200)
    const script = '<script>alert(1)</script><img src=x onerror=alert(2)>'
    const tag = '<img src=x onerror=alert(3)>'
    await cluster.ask('POST /services', { name: long, host: 'pool', tags: [tag, long] })
    await cluster.ask(`POST /services/${long}/routes`, {
      name: long,
      paths: ['/long'],
      headers: { 'x-a': [script] },
      tags: [tag, long],
    })
    await cluster.ask(`POST /routes/${long}/plugins`, {
      name: 'request-termination',
      config: { message: script },
    })
    const { id } = (await cluster.ask('POST /consumers', { username: script, custom_id: long, tags: [tag] }))
      .body
    await cluster.nodes[0].call(`/long/${long}`, { headers: { 'x-a': script } })
    const page = await cluster.open('/cluster')
    for (const [name, view, text] of [
      ['cluster', '/cluster', script],
      ['consumers', '/consumers?q=script', script],
      ['consumer', `/consumers/${id}`, script],
      ['routes', '/routes?q=WWW', long],
      ['route', `/routes/${long}`, `/long/${long}`],
      ['services', '/services', tag],
      ['plugins', '/plugins', 'request-termination'],
      ['history', '/history', script],
      ['search', `/search?q=${encodeURIComponent('<script>')}`, script],
      ['explain', '/explain?url=http://a.test/long', script],
    ]) {
      await page.goto(page.url().replace(/#.*/, `#${view}`))
      await page.getByText(String(text)).filter({ visible: true }).first().waitFor()
      expect(await page.locator('main :is(script, img)').count(), name).to.equal(0)
      await inspect(page, `long-${name}`)
    }
  })

  it('show the exact interval of a health check', async () => {
    const page = await signedIn('/upstreams/pool', /^pool/)
    await page.getByText('GET / every 0.2 seconds').waitFor()
  })

  it('load without layout shifts', async () => {
    await cluster.nodes[0].call('/v1')
    const page = await signedIn('/cluster', '3 of 3 nodes in sync')
    for (const [view, last] of [
      ['/cluster', 'ms in Troop'],
      ['/routes', 'correlation-id'],
      ['/routes/orders', 'returned 4xx'],
      ['/upstreams/pool', 'Used by'],
      ['/history', 'Slowest node'],
    ] as const) {
      await page.goto(page.url().replace(/#.*/, `#${view}`))
      await page.reload()
      await page.getByText(last).first().waitFor()
      const shift = await page.evaluate(() => {
        const observer = new window.PerformanceObserver(() => undefined)
        observer.observe({ type: 'layout-shift', buffered: true })
        return observer.takeRecords().reduce((sum: number, { value }: { value: number }) => sum + value, 0)
      })
      expect(shift, view).to.be.below(0.01)
    }
  })
})
