import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { explanationLines } from '../../../src/cli/explain-report.ts'
import { definePlugin, Refusal } from '../../../src/plugins/api/plugin.ts'
import { type RequestExplanation, requestToExplain } from '../../../src/reports/request-explanation.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'

const badge = definePlugin({
  name: 'badge',
  priority: 5,
  authenticates: 'badge',
  foresees: true,
  phases: {
    access(request, _config, { explain }) {
      if (!request.headers.has('badge')) throw new Refusal(401, 'No badge')
      request.consumer = { id: 'c1', username: 'ann' }
      explain?.('a badge of ann')
      return undefined
    },
  },
})
const counter = definePlugin({
  name: 'counter',
  priority: 4,
  phases: {
    access: () => {
      throw new Error('explaining a request does not run it')
    },
  },
})
const closed = definePlugin({
  name: 'closed',
  priority: 3,
  foresees: true,
  phases: { access: () => ({ status: 200, body: { message: 'Closed' } }) },
})

describe('explain', () => {
  let gateway: TestGateway
  let service: Row

  beforeEach(async () => {
    gateway = await new TestGateway({ plugins: [badge, counter, closed] }).start()
    service = gateway.add('services', { name: 'orders', host: 'orders.test', port: 8080, path: '/api' })
  })
  afterEach(() => gateway.stop())

  function explain(url: string, more: object = {}): Promise<RequestExplanation> {
    const question = requestToExplain.parse({ url, ...more })
    return gateway.gateway.explain({
      ...question,
      consumers: undefined,
      ports: { plain: 80, tls: 443 },
      ...more,
    } as never)
  }

  const addRoute = (name: string, row: Row) =>
    gateway.add('routes', { name, service: service.id as string, hosts: ['shop.test'], ...row })

  it('quotes the expression that matches a request, and the comparisons that other routes would need', async () => {
    const add = (name: string, expression: string, priority = 0) =>
      addRoute(name, { hosts: null, expression, priority })
    add('office', 'http.path ^= "/a" &&\n  net.src.ip in 10.0.0.0/8', 1)
    add('export', 'http.path ^= "/a" && (http.queries.as == "csv" || http.queries.as == "xml")', 2)
    add('rest', 'http.path ^= "/"')
    const told = await explain('http://shop.test/a/7?as=json', { from: '10.1.2.3' })
    expect(told).deep.include({
      reason: 'expression http.path ^= "/a" && net.src.ip in 10.0.0.0/8',
      url: 'http://orders.test:8080/api/7?as=json',
    })
    expect(told.close.map(({ route, reason }) => `${route?.name}: ${reason}`)).deep.equal([
      'export: needs (http.queries.as == "csv" || http.queries.as == "xml")',
      'rest: its priority is lower',
    ])
  })

  it('reports a disabled plugin, and the plugin with a wider scope that still applies', async () => {
    const route = addRoute('open', { paths: ['/open'] })
    addRoute('other', { paths: ['/other'] })
    gateway.add('plugins', { name: 'badge', service: service.id as string, config: {} })
    gateway.add('plugins', { name: 'badge', route: route.id as string, enabled: false, config: {} })
    const told = await explain('http://shop.test/open')
    expect(told.status).equal(401)
    expect(explanationLines(told, { paint: (_, text) => text, width: 200, admin: undefined })).include(
      '  The badge of the route is disabled, but the badge of the service still applies.',
    )
    expect(await explain('http://shop.test/other')).not.property('disabled_plugins')
  })

  it('reports a stored expression that cannot run, whose route rejects requests', async () => {
    addRoute('open', { paths: ['/'] })
    addRoute('guarded', { hosts: null, expression: 'http.cookies.a == "b"' })
    const { status, message } = await explain('http://shop.test/a')
    expect(status).equal(503)
    expect(message).include('guarded').and.include('http.cookies.a is not a request field')
  })

  it('reports where a request goes, and which routes almost match', async () => {
    const route = addRoute('orders', { paths: ['/v1/orders'] })
    addRoute('beta', { paths: ['/v1/orders'], headers: { 'X-Channel': ['beta'] } })
    addRoute('fallback', { paths: ['/v1'] })
    addRoute('elsewhere', { paths: ['/v1'], hosts: ['other.test'] })
    const told = await explain('https://shop.test/v1/orders/7?a=b')
    expect(told).deep.include({
      outcome: 'served',
      status: null,
      message: null,
      target: 'orders.test:8080',
      url: 'http://orders.test:8080/api/7?a=b',
      route: { id: route.id, name: 'orders' },
      service: { id: service.id, name: 'orders' },
    })
    expect(told.close.map(({ route, lacks, reason }) => [route?.name, lacks, reason])).deep.equal([
      ['beta', 'headers', 'needs the header X-Channel: beta'],
      ['fallback', 'priority', 'its path /v1 is shorter'],
    ])
  })

  it('lists the closest routes of a request that no route matches', async () => {
    addRoute('items', { paths: ['/v1/items'], methods: ['GET'] })
    addRoute('orders', { paths: ['/v1/orders'], methods: ['GET'] })
    addRoute('legacy', { paths: ['/v1'], hosts: ['old.test'] })
    const { outcome, status, message, close } = await explain('http://shop.test/v1/order')
    expect([outcome, status, message]).deep.equal(['unmatched', 404, 'no Route matched with those values'])
    expect(close.map(({ route, reason }) => [route?.name, reason])).deep.equal([
      ['orders', 'takes the path /v1/orders'],
      ['items', 'takes the path /v1/items'],
      ['legacy', 'takes the host old.test'],
    ])
  })

  it('reports how plugins would respond, without running them', async () => {
    const route = addRoute('orders', {})
    for (const name of ['badge', 'counter', 'closed'])
      gateway.add('plugins', { name, route: route.id as string, enabled: true, config: {} })
    const plugins = async (more: object) => {
      const told = await explain('http://shop.test/', more)
      return [
        told.outcome,
        told.status,
        told.message,
        ...told.plugins.map((one) => [one.name, one.outcome, one.reason]),
      ]
    }
    expect(await plugins({})).deep.equal([
      'refused',
      401,
      'No badge',
      ['badge', 'refuses', null],
      ['counter', 'skipped', null],
      ['closed', 'skipped', null],
    ])
    expect(await plugins({ headers: { badge: '1' } })).deep.equal([
      'answered',
      200,
      'Closed',
      ['badge', 'passes', 'a badge of ann'],
      ['counter', 'unknown', null],
      ['closed', 'answers', null],
    ])
    expect((await plugins({ consumers: { service: { id: 'c2', username: 'bob' } } }))[3]).deep.equal([
      'badge',
      'passes',
      'as bob, given by --consumer',
    ])
  })

  it('reports that mtls-auth lacks a certificate, unless a consumer is given in its place', async () => {
    const route = addRoute('orders', {}).id as string
    gateway.add('plugins', { name: 'mtls-auth', route, enabled: true, config: { anonymous: null } })
    const refused = await explain('https://shop.test/')
    expect(refused).include({ status: 401, message: 'No required TLS certificate was sent' })
    expect(refused.plugins[0]?.reason).include('--consumer stands in')
    const consumers = { service: { id: 'c2', username: 'bob' } }
    expect(await explain('https://shop.test/', { consumers })).include({ outcome: 'served' })
  })

  it('shows which headers a plugin sets, and not their values', async () => {
    const route = addRoute('orders', {}).id as string
    const config = { add: { headers: ['Authorization:Basic c2VjcmV0'] }, remove: { headers: ['x-a'] } }
    gateway.add('plugins', { name: 'request-transformer', route, enabled: true, config })
    const [plugin] = (await explain('http://shop.test/')).plugins
    expect(JSON.stringify(plugin)).include('Authorization:******').include('x-a').not.include('c2VjcmV0')
  })

  it('reports the API that wins a request, and the API that loses it', async () => {
    const api = gateway.addApi({ name: 'old', request_path: '/v1', upstream_url: 'http://old.test:9000' })
    gateway.add('routes', { name: 'same', paths: ['/v1'], service: service.id as string })
    const kept = await explain('http://shop.test/v1/x')
    expect([kept.api, kept.route, kept.url]).deep.equal([
      { id: api.id, name: 'old' },
      null,
      'http://old.test:9000/v1/x',
    ])
    expect(kept.close).deep.include({
      route: { id: kept.close[0]?.route?.id, name: 'same' },
      api: null,
      lacks: 'exactness',
      reason: 'its host and path are no more exact than those of the API old',
    })
    addRoute('orders', { paths: ['/v1'] })
    const taken = await explain('http://shop.test/v1/x')
    expect([taken.api, taken.route?.name, taken.close[0]?.api?.name]).deep.equal([null, 'orders', 'old'])
  })

  it('reports requests that the gateway itself rejects', async () => {
    addRoute('orders', { service: null })
    addRoute('secure', { paths: ['/s'], protocols: ['https'] })
    const refusal = async (url: string) => {
      const { outcome, status, message } = await explain(url)
      return [outcome, status, message]
    }
    expect(await refusal('http://shop.test/')).deep.equal([
      'refused',
      503,
      'no Service found with those values',
    ])
    expect(await refusal('http://shop.test/s')).deep.equal(['refused', 426, 'Please use HTTPS protocol'])
    expect(await refusal('http://shop.test/%2e%2e/%zz')).deep.equal(['refused', 400, 'Bad Request'])
  })
})
