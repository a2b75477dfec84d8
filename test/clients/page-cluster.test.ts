// Tests the Admin UI while nodes, the datastore and tokens fail, and on a new, empty gateway.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { Page, Route } from 'playwright-core'
import {
  button,
  field,
  inspect,
  link,
  PageCluster,
  readToken,
  signIn,
  tokens,
  waitForHeadline,
} from '../support/admin/page.ts'
import { type TestServer, testServer } from '../support/datastore/postgres.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'
import { version } from '../support/sources.ts'
import { until } from '../support/wait.ts'

describe('Admin UI of a cluster', () => {
  let server: TestServer
  let cluster: PageCluster

  before(async function () {
    const program = requireProgram(this, 'chromium-headless-shell')
    server = await testServer()
    cluster = await PageCluster.start(program, {}, await server.database())
  })
  afterEach(async () => {
    await cluster.group.revive()
    await cluster.closeTabs()
    await cluster.untilAgreed()
  })
  after(async () => {
    await cluster?.stop()
    await server?.remove()
  })

  /** The Admin UI labels nodes on the same machine with its name and their port. */
  const portOf = (node: NodeProcess) => node.clusterAddress.replace(/^.*:/, ':')
  const lineOf = (page: Page, node: NodeProcess) =>
    page.getByRole('row').filter({ has: page.getByRole('rowheader', { name: portOf(node) }) })

  it('shows the commands for a first service, which work in a terminal', async function () {
    requireProgram(this, 'curl')
    const page = await cluster.open('/')
    await waitForHeadline(page, 'Add your first service')
    await field(page, 'Service address').fill(cluster.group.upstream.url)
    const commands = await page.getByRole('region', { name: 'Or use a terminal' }).locator('pre').innerText()
    await promisify(execFile)('sh', ['-ec', commands], {
      env: { PATH: process.env.PATH, TOKEN: tokens.deploy },
    })
    await waitForHeadline(page, 'Your first route is ready')
    expect((await cluster.nodes[2].call('/any')).status).to.equal(200)
    await page.getByText('Your first request arrived, and the service responded.').waitFor()
    for (const path of ['/routes/web', '/services/web']) await cluster.ask(`DELETE ${path}`)
  })

  it('keeps the node list short with hundreds of data planes, and sends requests to one of them', async () => {
    await cluster.ask('PUT /consumers/fleet', {})
    const page = await cluster.open('/cluster')
    let failed = 0
    await page.route('**/cluster', async (route) => {
      const list = (await cluster.ask('GET /cluster')).body
      const dataPlanes = Array.from({ length: 400 }, (_, i) => ({
        ...list.data[0],
        name: `edge-${i >> 1}_data-plane_${String(i).padStart(4, '0')}abcdef`,
        address: `192.0.2.${i >> 1}`,
        role: 'data_plane',
        proxy_port: 8080,
        ...(i < failed && { status: 'failed', answers: false, proxy_port: null }),
      }))
      const controlPlanes = list.data.map((node: object) => ({
        ...node,
        role: 'control_plane',
        proxy_port: null,
      }))
      await route.fulfill({ json: { ...list, data: [...controlPlanes, ...dataPlanes] } })
    })
    await page.getByText('The cluster has 3 control planes and 400 data planes.').waitFor()
    await inspect(page, 'data-planes')
    failed = 200
    await waitForHeadline(
      page,
      /203 of 403 nodes in sync. edge-0\/0000, edge-0\/0001 and 198 more have failed/,
    )
    await page.getByText('And 379 more nodes, 176 of them failed or lagging.').waitFor()
    await inspect(page, 'data-planes-failed')

    await page.goto(page.url().replace(/#.*/, '#/explain'))
    await field(page, 'URL').fill('/orders')
    await page.keyboard.press('Enter')
    await page.waitForURL(/192\.0\.2\.100%3A8080/)
    await page.unrouteAll({ behavior: 'wait' })
    await cluster.ask('DELETE /consumers/fleet')
  })

  it('shows a read-only user the rows without secrets, and no controls that would change them', async () => {
    const plugins = [{ name: 'http-log', config: { http_endpoint: 'http://127.0.0.1:1/hush' } }]
    const routes = [{ name: 'orders', paths: ['/orders'], plugins }]
    await cluster.apply({
      services: [{ name: 'shop', host: 'pool', routes }],
      upstreams: [{ name: 'pool', targets: [{ target: '127.0.0.1:1' }] }],
      consumers: [{ username: 'mira', keyauth_credentials: [{ key: 'the-key-that-is-hush' }] }],
    })
    const page = await cluster.open('/routes', readToken)
    const refused: string[] = []
    page.on('response', (response) => void (response.status() === 403 && refused.push(response.url())))
    const writing =
      /^(Add|New|Save|Delete|Discard|Apply|Change(?! \d)|Edit|Enable|Undo|add|remove|drain)\b|delete it/
    for (const [view, text] of [
      ['/routes', '/orders'],
      ['/routes/orders?remove=true&name=other', '1. http-log'],
      ['/consumers/mira', /^key$/],
      ['/upstreams/pool', /^Health checks$/],
      ['/search?q=shop', /^service$/],
      ['/explain?url=http://a.test/nothing', /^No route/],
      ['/history', 'deploy'],
      ['/routes/new', 'This token is read-only'],
    ] as const) {
      await page.goto(`${cluster.nodes[0].gatewayAdmin}/#${view}`)
      await page.getByRole('main').getByText(text).locator('visible=true').first().waitFor()
      if (view.startsWith('/routes/orders')) {
        await page.getByText(text).click()
        await page.getByText('******', { exact: true }).waitFor()
        await inspect(page, 'route-of-reader')
        expect(await page.getByRole('main').getByRole('textbox').count()).to.equal(0)
      }
      const acts = await page.locator('main a, main button').allInnerTexts()
      expect(
        acts.filter((act) => writing.test(act)),
        view,
      ).to.deep.equal([])
      expect(await page.getByRole('main').innerText(), view).not.to.contain('hush')
    }
    expect(refused).to.deep.equal([])
    for (const path of ['/routes/orders', '/services/shop', '/upstreams/pool', '/consumers/mira'])
      await cluster.ask(`DELETE ${path}`)
  })

  it('guides the user from an empty gateway to its first request', async () => {
    const page = await cluster.open('/')
    await waitForHeadline(page, 'Add your first service')
    await inspect(page, 'start')
    await field(page, 'Service address').fill('http://not a host')
    await button(page, 'Add service').click()
    await page.getByRole('alert').getByText('host: invalid').waitFor()
    await field(page, 'Service address').fill(` ${new URL(cluster.group.upstream.url).host} `)
    await page.keyboard.press('Enter')
    await waitForHeadline(page, /^Applied on 3 of 3 nodes in \d/)
    await page.getByText('Waiting for a request.').waitFor()
    await link(page, 'Send it in a new tab').click()
    await page.getByText('Your first request arrived, and the service responded.').waitFor()
    await inspect(page, 'start-done')
    await page.reload()
    await waitForHeadline(page, '3 of 3 nodes in sync')
  })

  it('shows each node, and a change as it arrives', async () => {
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, '3 of 3 nodes in sync')
    await cluster.ask('POST /consumers', { username: 'newcomer' }, cluster.nodes[1])
    await page.getByRole('columnheader', { name: /newcomer new consumer .*deploy/ }).waitFor()
    for (const node of cluster.nodes) {
      const line = lineOf(page, node)
      await line.locator('td.new').getByText(/\d/).waitFor()
      expect(await line.innerText())
        .to.include(`127.0.0.1 · ${version} · up `)
        .and.match(/ up \d+/)
      expect(await line.locator('td.new.writer').count()).to.equal(node === cluster.nodes[1] ? 1 : 0)
    }
    await inspect(page, 'cluster')
    await link(page, 'Earlier').click()
    await page.getByRole('columnheader', { name: /newcomer/ }).waitFor({ state: 'detached' })
  })

  it('follows changes without the event stream', async () => {
    const page = await cluster.visit(`${cluster.nodes[0].gatewayAdmin}/#/consumers`)
    await page.route('**/cluster/events*', (route) => route.abort())
    await signIn(page, tokens.editor)
    await link(page, 'newcomer').waitFor()
    await page.getByText('3 of 3 nodes in sync').waitFor()
    await cluster.ask('POST /consumers', { username: 'polled' })
    await link(page, 'polled').waitFor()
  })

  it('shows a killed node in red, lists it as lagging after a write, and removes it on request', async () => {
    const killed = cluster.nodes[2]
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, '3 of 3 nodes in sync')
    const failure = new RegExp(`2 of 3 nodes in sync.*${portOf(killed)} has failed`)
    // While a poll is delayed, only the event stream can report the failure.
    let poll = Promise.withResolvers<Route>()
    await page.route('**/cluster', (route) => poll.resolve(route))
    const latePoll = await poll.promise
    const response = await latePoll.fetch()
    killed.signal('SIGKILL')
    await waitForHeadline(page, failure)
    // The response from before the kill must not revive the node.
    poll = Promise.withResolvers()
    await latePoll.fulfill({ response })
    const nextPoll = await poll.promise
    expect(await page.getByRole('heading', { level: 1, name: failure }).count()).to.equal(1)
    await nextPoll.continue()
    await page.unrouteAll()
    await page.getByRole('list', { name: 'What to do' }).getByText('out of the load balancer').waitFor()

    const other = await cluster.open('/consumers/new')
    await field(other, 'Username').fill('late')
    await button(other, 'Save to 3 nodes').click()
    await waitForHeadline(
      other,
      new RegExp(`Applied on 2 of 3 nodes in .*${portOf(killed)} is missing this change`),
    )
    await inspect(other, 'saved-lagging')
    await cluster.ask('POST /consumers', { username: 'later' })
    await lineOf(page, killed).getByText('Missing these 2 changes').waitFor()
    await lineOf(page, killed).getByText('unknown').first().waitFor()
    await inspect(page, 'cluster-failed')

    await button(page, /^Remove /).waitFor()
    await page.getByRole('searchbox').fill(`remove ${portOf(killed)}`)
    await page.keyboard.press('Enter')
    await page.getByText('It will rejoin if it comes back').waitFor()
    await inspect(page, 'cluster-removing')
    await button(page, /^Remove$/).click()
    await waitForHeadline(page, '2 of 2 nodes in sync')
  })

  it('counts the changes that a failed node is missing, and shows no propagation time for it after its restart', async () => {
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, '3 of 3 nodes in sync')
    await page.route('**/cluster', (route) => route.abort())
    await cluster.ask('POST /consumers', { username: 'had' }, cluster.nodes[1])
    cluster.nodes[2].signal('SIGKILL')
    await waitForHeadline(page, 'has failed')
    const { headers } = await cluster.ask('POST /consumers', { username: 'missed' })
    await page.unrouteAll()
    await page.getByText('It will fetch 1 missed change automatically').waitFor()
    await cluster.group.revive()
    await page.goto(page.url().replace(/#.*/, `#/history?change=${headers.get('x-troop-position')}`))
    await page.getByRole('heading', { name: /^Applied on 3 of 3 nodes, 2 of them in \d/ }).waitFor()
    await lineOf(page, cluster.nodes[2]).getByText('at startup').waitFor()
    await link(page, 'Cluster').click()
    await lineOf(page, cluster.nodes[2]).getByText('at startup').first().waitFor()
    await page.getByRole('columnheader', { name: 'rejoined' }).last().waitFor()
    await inspect(page, 'cluster-returned')
  })

  it('shows a hung node in red until it continues', async () => {
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, '3 of 3 nodes in sync')
    cluster.nodes[1].signal('SIGSTOP')
    await waitForHeadline(page, `${portOf(cluster.nodes[1])} has failed`)
    cluster.nodes[1].signal('SIGCONT')
    await waitForHeadline(page, '3 of 3 nodes in sync')
  })

  for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
    it(`reports that its own node does not respond after ${signal}, keeps what was typed, and links to the other nodes`, async () => {
      const [own, other] = cluster.nodes
      const page = await cluster.open('/routes/web')
      await field(page, 'Hosts').fill('typed.test')
      await page.getByText('3 of 3 nodes in sync').waitFor()
      own.signal(signal)
      await page
        .getByRole('alert')
        .getByText(`${portOf(own)} is not responding`)
        .waitFor()
      expect(await field(page, 'Hosts').inputValue()).to.equal('typed.test')
      await inspect(page, 'cut-off')
      await link(page, new RegExp(`Open this page on .*${portOf(other)}`)).click()
      await signIn(page, tokens.editor)
      await waitForHeadline(page, 'web')
      expect(page.url()).to.equal(`${other.gatewayAdmin}/#/routes/web`)
    })
  }

  it('reports an unreachable datastore, reads from the local copy, saves nothing, and recovers when the datastore is back', async () => {
    const page = await cluster.open('/routes/web')
    await field(page, 'Tags').fill('kept')
    await server.stop()
    try {
      await page.getByText('Postgres is unreachable.').waitFor()
      await button(page, 'Save to 3 nodes').click()
      await page.getByText('Postgres cannot be reached; nothing was changed').waitFor()
      await inspect(page, 'datastore-away')
      const fresh = await cluster.open('/')
      await waitForHeadline(fresh, '3 of 3 nodes in sync')
      await inspect(fresh, 'cluster-datastore-away')
      await link(fresh, 'Routes').click()
      await waitForHeadline(fresh, '1 route')
      const notice = fresh.getByText(/is showing this node's local copy, as of change \d+/)
      await notice.waitFor()
      await fresh.goBack()
      await waitForHeadline(fresh, '3 of 3 nodes in sync')
      await fresh.locator('#find').fill('web')
      await fresh.getByLabel('Results').getByRole('link').first().waitFor()
      await server.start()
      await notice.waitFor({ state: 'detached' })
    } finally {
      await server.start()
    }
    await page.getByText('Postgres is unreachable.').waitFor({ state: 'detached' })
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on \d of 3 nodes/)
  })

  it('prompts for a token, stores it for the current tab only, and prompts again when it has expired', async () => {
    const [node] = cluster.nodes
    const page = await cluster.visit(`${node.gatewayAdmin}/#/routes/web`)
    await waitForHeadline(page, 'Enter your admin token')
    await signIn(page, 'wröng')
    await page.getByText('This node does not recognize that token').waitFor()
    await inspect(page, 'sign-in')
    await signIn(page, ` ${tokens.editor} `)
    await waitForHeadline(page, 'web')
    await page.reload()
    await field(page, 'Hosts').fill('typed.test')
    const tab = await page.context().newPage()
    await tab.goto(page.url())
    await waitForHeadline(tab, 'Enter your admin token')

    await node.configure({ admin_api_tokens: [`deploy:${tokens.deploy}`] })
    node.signal('SIGHUP')
    await waitForHeadline(page, 'Your token is no longer valid')
    await signIn(page, tokens.deploy)
    await waitForHeadline(page, 'web')
    expect(await field(page, 'Hosts').inputValue()).to.equal('typed.test')
    await button(page, 'Sign out').click()
    await waitForHeadline(page, 'Enter your admin token')
    const before = node.output.length
    await node.configure({})
    node.signal('SIGHUP')
    await node.logged(/"reloaded"/, before)
  })

  it('works below the path of a reverse proxy, and points to the relevant setting if the proxy changes the host', async function () {
    const admin = cluster.nodes[0].gatewayAdmin
    const nginx = await Nginx.start(
      requireProgram(this, 'nginx'),
      ({ port }) => `server {
        listen 127.0.0.1:${port};
        gzip on; gzip_types application/json; gzip_min_length 1;
        location /tools/troop { rewrite ^/tools/troop/?(.*) /$1 break; proxy_pass ${admin}; proxy_set_header Host $http_host; }
        location /other/ { proxy_pass ${admin}/; }
      }`,
    )
    try {
      const page = await cluster.open('/routes/web', tokens.editor, `${nginx.url}/tools/troop`)
      await field(page, 'Tags').fill('proxied')
      await button(page, 'Save to 3 nodes').click()
      await waitForHeadline(page, /^Applied on 3 of 3 nodes/)
      await link(page, 'History').click()
      await cluster.ask('POST /consumers', { username: 'streamed' })
      await waitForHeadline(page, 'deploy created streamed')

      const asked: string[] = []
      page.on('request', (request) => asked.push(new URL(request.url()).pathname))
      await page.goto(`${nginx.url}/tools/troop#/routes/..\\..\\elsewhere`)
      await waitForHeadline(page, 'The route does not exist')
      expect(asked).to.not.include('/tools/elsewhere')

      const refused = await cluster.open('/routes/web', tokens.editor, `${nginx.url}/other/`)
      await field(refused, 'Tags').fill('refused')
      await button(refused, 'Save to 3 nodes').click()
      await refused.getByText(`Origin ${nginx.url} is not in admin_api_origins`).waitFor()
    } finally {
      await nginx.stop()
    }
  })

  it('shows since when nodes have been unable to confirm that they have every change', async () => {
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, /^3 of 3 nodes in sync/)
    await server.stop()
    try {
      await page
        .getByText(/last confirmed that it was up to date at/)
        .nth(2)
        .waitFor()
      await inspect(page, 'cluster-unconfirmed')
    } finally {
      await server.start()
    }
    await page
      .getByText(/last confirmed that/)
      .first()
      .waitFor({ state: 'detached' })
  })

  it('marks a node that runs from its local copy', async () => {
    const [, , node] = cluster.nodes
    const page = await cluster.open('/cluster')
    await waitForHeadline(page, /^3 of 3 nodes in sync/)
    await until(async () => (await cluster.ask('GET /health', undefined, node)).body.copy === 'complete')
    await server.stop()
    try {
      node.signal('SIGTERM')
      await node.ended()
      await node.launch()
      await waitForHeadline(page, new RegExp(`${portOf(node)} is running from its local copy`))
      await page.getByText(/started from its local copy at/).waitFor()
    } finally {
      await server.start()
    }
    await page
      .getByText(/from its local copy/)
      .first()
      .waitFor({ state: 'detached' })
  })
})
