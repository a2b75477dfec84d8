// Requests that a server can read as those of a guarded route. test/clients/guarded-paths.test.ts sends such
// paths to Tomcat and Express.
import { posix } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { Balancing } from '../../../src/proxy/balancing/balancing.ts'
import { HealthMonitor } from '../../../src/proxy/balancing/health-monitor.ts'
import { HostResolver } from '../../../src/proxy/outbound/host-resolver.ts'
import { requestToExplain } from '../../../src/reports/request-explanation.ts'
import { detailOf } from '../../../src/reports/request-failure.ts'
import { recorderName } from '../../../src/testing/in-process-proxy.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { DnsServer } from '../../support/network/dns-server.ts'
import { itHolds } from '../../support/property.ts'
import { targetRows, upstreamRow } from '../../support/proxy/balanced.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { route as routeModel } from '../../support/proxy/models.ts'
import { forEachProtocol, http1 } from '../../support/proxy/protocol-variants.ts'
import { findingsOf } from '../../support/proxy/shadowed.ts'
import { retryUntil, until } from '../../support/wait.ts'

describe('a request that a server can read in another way', () => {
  let server: Upstream
  let gateway: TestGateway
  let protocol = http1('fast')

  before(async () => {
    server = await new Upstream().start()
  })
  afterEach(() => gateway.stop())
  after(() => server.stop())

  async function start(options: TestGatewayOptions = {}, variant = http1('fast')): Promise<void> {
    protocol = variant
    gateway = await new TestGateway({ ...options, lane: variant.lane }).start()
  }

  /**
   * Adds a route with a service of its own.
   * @param match  a value of `paths`, or the fields of the route
   */
  function open(match: string | Row, service: Row | null = {}): Row {
    const own = service && gateway.add('services', { host: '127.0.0.1', port: server.port, ...service })
    const fields = typeof match === 'string' ? { paths: [match] } : match
    return gateway.add('routes', { service: own?.id ?? null, strip_path: false, ...fields })
  }

  async function plug(name: string, scope: Row, config: JsonObject = {}): Promise<void> {
    gateway.add('plugins', { name, config: await routeModel.complete(name, config), ...scope })
  }

  function guarded(match: string | Row, service: Row | null = {}, config: JsonObject = {}): Promise<void> {
    return plug('key-auth', { route: open(match, service).id as string }, config)
  }

  async function expectStatuses(expected: Record<number, string[]>, headers: string[] = []): Promise<void> {
    const actual: Record<number, string[]> = {}
    for (const path of Object.values(expected).flat()) {
      const { status, body } = await protocol.ask(gateway, path, { headers: ['Host', 'test', ...headers] })
      if (status === 400) expect(body, path).to.include('The path is ambiguous')
      actual[status] = [...(actual[status] ?? []), path]
    }
    expect(actual).to.deep.equal(expected)
  }

  forEachProtocol('in front of Tomcat or Express', (variant) => {
    beforeEach(() => start({}, variant))

    it('cannot climb from a public path to a guarded one', async () => {
      await guarded('/')
      open('/public/')
      await expectStatuses({
        200: ['/public/cart;jsessionid=1A2B', '/public/cars;color=red/list', '/public/;/a', '/public/A'],
        400: [
          '/public/..;/admin/users',
          '/public/;/..;/admin/users',
          '/public/%3Bx/..%2Fadmin',
          '/public/a/..;',
        ],
        401: ['/admin/users', '/PUBLIC/a'],
      })
    })

    it('cannot climb to a page that has no route', async () => {
      open('/public')
      await expectStatuses({
        200: ['/public/a/..;/b', '/public/a%2F..%2Fb'],
        400: ['/public/..;/manager', '/public/;/..;/manager', '/public/..%2Fmanager'],
      })
    })

    it("cannot leave the service's path", async () => {
      open({ paths: ['/api'], strip_path: true }, { path: '/public' })
      open({ paths: ['/v1'], strip_path: true, path_handling: 'v1' }, { path: '/public' })
      await expectStatuses({
        200: ['/api/a/..;/b', '/api;jsessionid=1A2B', '/api/a..;/b'],
        400: ['/api/;/..;/admin/users', '/api..;/admin', '/api;/..;/admin', '/v1/;/..;/admin', '/v1..;/a'],
      })
    })

    it('cannot reach the guarded server through a canary', async () => {
      const route = open('/', { port: 1 }).id as string
      await guarded('/admin')
      await plug('canary', { route }, { upstream_port: server.port, percentage: 100 })
      await expectStatuses({ 200: ['/Other'], 400: ['/Admin'] })
    })

    it('does not leave a route for HTTPS to a broader one that ties with it', async () => {
      const id = (digit: string) => digit + crypto.randomUUID().slice(1)
      await guarded({ id: id('f'), paths: ['~/admin/.*'], protocols: ['https'] })
      open({ id: id('5'), paths: ['~/.*'] })
      open({ id: id('e'), paths: ['~/staff/.*'], protocols: ['grpc'] })
      await guarded({ id: id('0'), paths: ['~/staff/.*'] })
      expect((await protocol.ask(gateway, '/admin/a', { headers: ['Host', 'test'] })).status).oneOf([
        401, 426,
      ])
      await expectStatuses({ 200: ['/Other'], 400: ['/Staff/a'], 401: ['/staff/a'] })
    })

    it('cannot hide a guarded path behind parameters', async () => {
      open('/')
      await guarded('/admin')
      await guarded('/api/admin')
      await expectStatuses({
        200: ['/api;x/public', '/;/public', '/api/x;/admin', '/api%253Bx/admin'],
        400: ['/;/admin/users', '/api;x/admin', '/api%3bx/admin', '/api;x%2Fy/admin', '/api;x%5Cadmin'],
        401: ['/admin;x'],
      })
    })

    it('cannot reach a guarded path in another case', async () => {
      open('/app')
      await guarded('/app/admin')
      await expectStatuses({
        200: ['/app/Users/Ann', '/app/Admi'],
        400: ['/app/Admin/users', '/app/%41dmin', '/app;x/ADMIN', '/app%2FAdmin', '/app/adm%C4%B1n'],
        401: ['/app/admin/Users'],
      })
    })
  })

  describe('with any kind of route', () => {
    beforeEach(async () => {
      await start()
      open('/')
    })

    const admin: Record<string, Row> = {
      'a prefix with a capital': { paths: ['/app/Admin'] },
      'a regular expression': { paths: ['~/app/Admin$'] },
      'a regular expression without a prefix': { paths: ['~/\\w+/Admin$'] },
      'a character class': { paths: ['~/app/[A-C]dmin$'] },
      'an equal path': { expression: 'http.path == "/app/Admin"' },
      'a suffix': { expression: 'http.path =^ "/app/Admin"' },
      'an anchored pattern': { expression: 'http.path ~ "^/app/A.+n$"' },
      'an unanchored pattern': { expression: 'http.path ~ "p/Admin$"' },
      segments: { expression: 'http.path.segments.0_1 == "app/Admin" && http.path.segments.len == 2' },
    }
    for (const [title, fields] of Object.entries(admin))
      it(`is rejected for ${title}`, async () => {
        await guarded(fields)
        const isPrefix = title.includes('capital') || title === 'segments'
        await expectStatuses({
          200: ['/app/Other', '/app;x/other/'],
          400: [
            '/app/admin',
            '/APP/ADMIN/',
            '/app;x/Admin',
            '/;/app/admin;x',
            ...(isPrefix ? [] : ['/app/Admin/']),
          ],
          401: ['/app/Admin'],
        })
      })

    it('is rejected among many routes', async () => {
      for (let i = 0; i < 40; i++) await guarded(`/shop-${i}/é`)
      await expectStatuses({ 200: ['/Shop-7/e'], 400: ['/Shop-7/%C3%A9', '/shop-39/%C3%89'] })
    })

    it('is rejected if it only escapes the negation of a public route', async () => {
      await guarded('/app')
      open({ expression: 'http.path != "/app/me" && !(http.path ^= "/app/admin")' })
      await expectStatuses({ 200: ['/app/Other/'], 400: ['/app/Admin', '/app/me/'], 401: ['/app/admin'] })
    })

    it('is served with a final slash that a guarded expression exempts', async () => {
      await guarded({ expression: '!(http.path ^= "/public/")' })
      await expectStatuses({ 200: ['/public/', '/public/A/'], 401: ['/public'] })
    })

    it('is rejected without the final slash of a guarded path, unless it has a route of its own', async () => {
      for (const match of ['/admin/', '/users/', '~/v\\d/report/$', '~/v\\d/files/.*']) await guarded(match)
      open('/users')
      const expected = {
        200: ['/users', '/users;jsessionid=1', '/admi', '/admins'],
        400: ['/admin', '/Admin', '/admin;x', '/v1/report', '/v1/files'],
      }
      await expectStatuses(expected)
      for (let i = 0; i < 40; i++) open(`/shop-${i}`)
      await expectStatuses(expected)
    })

    it('is rejected as HEAD if its GET is guarded, unless HEAD has a route of its own', async () => {
      await guarded({ paths: ['/admin', '/files'], methods: ['GET'] })
      await guarded({ expression: 'http.path ^= "/report" && http.method == "GET"' })
      open({ paths: ['/files'], methods: ['HEAD'] })
      const statuses = ['/admin/x', '/Admin/x', '/report', '/files/a', '/other'].map(
        async (path) => (await protocol.ask(gateway, path, { method: 'HEAD' })).status,
      )
      expect(await Promise.all(statuses)).to.deep.equal([400, 400, 400, 200, 200])
    })

    it('is rejected if only some servers read it as a public exception', async () => {
      await guarded('/admin')
      for (const match of ['~/admin/[a-z]+$', '/admin/public/', '/ADMIN/']) open(match)
      await guarded('/admin/')
      await expectStatuses({
        200: ['/Admin/Public/a'],
        400: ['/Admin/ABC', '/Admin/publ%C4%B1c/', '/aDMIN/1'],
      })
    })

    it("is rejected if it only escapes a public route's negated class", async () => {
      await guarded('/app/')
      open('~/app/[^a]')
      await expectStatuses({ 200: ['/app/Public'], 400: ['/app/Admin'], 401: ['/app/admin'] })
    })

    it('is rejected if a route with any service blocks it', async () => {
      await plug(
        'request-termination',
        { route: open('/admin', { port: 1 }).id as string },
        { status_code: 403 },
      )
      await expectStatuses({ 400: ['/Admin'], 403: ['/admin'] })
    })

    it('is rejected for a class that excludes one case', async () => {
      for (const match of ['~/admin/[^A-Z]+$', '~/app/[^a-z/]+$']) await guarded(match)
      await expectStatuses({ 200: ['/App/A/B'], 400: ['/Admin/users', '/App/REPORT'] })
    })

    it('is rejected if one value of a repeated parameter or header selects a guarded route', async () => {
      await guarded({ expression: 'http.queries.format == "csv" && !(http.queries.scope == "own")' })
      await guarded({ expression: 'http.headers.x_mode == "debug"' })
      await expectStatuses({
        200: ['/?format=a&format=b', '/?format=csv&format=a&scope=own'],
        400: ['/?format=csv&format=a', '/?format=a&format=csv&scope=own&scope=all'],
        401: ['/?format=csv'],
      })
      await expectStatuses({ 400: ['/'] }, ['X-Mode', 'debug', 'X-Mode', 'other'])
    })

    it('is rejected if stripping a prefix leaves the guarded path', async () => {
      open({ paths: ['/api'], strip_path: true })
      await guarded({ paths: ['/api/admin'], strip_path: true }, { path: '/admin' })
      await expectStatuses({
        200: ['/api', '/apis', '/api;jsessionid=1/cart'],
        400: ['/apiadmin', '/api../admin', '/api./admin', '/api..;/admin', '/api;x/admin', '/apiAdmin'],
      })
    })

    it('is served below a public exception, and rejected if that leads to another server', async () => {
      await guarded('/admin')
      open('/admin/login')
      open('~/.*\\.js$', { host: '127.0.0.2' })
      await expectStatuses({
        200: ['/;/admin/login', '/Admin/login'],
        400: ['/;/admin/LOGIN', '/Admin/users/7.JS'],
      })
    })

    it('is served if its spelling has a route of its own', async () => {
      open('/Admin')
      await guarded('/admin')
      await guarded('/Docs')
      open('/docs')
      await expectStatuses({
        200: ['/Admin/a', '/docs/A'],
        401: ['/admin', '/Docs'],
      })
    })

    it('is served if the guarded route is for another host or method, or is disabled', async () => {
      await guarded({ paths: ['/a'], hosts: ['other'] })
      await guarded({ paths: ['/b'], methods: ['POST'] })
      await guarded('/c', { enabled: false })
      await expectStatuses({ 200: ['/A', '/B', '/C', '/;/a', '/;/b', '/;/c'] })
    })

    it('is served with a long path, and rejected with too many readings to check', async () => {
      await guarded('/admin')
      await expectStatuses({
        200: [`/image;w=1/https%3A%2F%2Fa.test%2F${'A'.repeat(4000)}`],
        400: [`/a${'/b;%3B%2F%5C%3A;c%2F.%2F'.repeat(250)}`],
      })
    })
  })

  describe('between routes with guards', () => {
    const key = ['apikey', 'secret']
    let consumer: string

    beforeEach(async () => {
      await start()
      consumer = routeModel.addKeyHolder(gateway, 'ann', 'secret').consumer.id as string
    })

    it('is served if both have the same guard, and rejected if its configuration differs', async () => {
      await guarded('/')
      await guarded('/same')
      await guarded('/other', {}, { key_in_query: false })
      await expectStatuses({ 200: ['/Same', '/;/same'], 400: ['/Other', '/;/other'] }, key)
    })

    it("counts a service's guards and strict limits, but no plugin that can let all requests pass", async () => {
      open('/')
      await plug('acl', { service: open('/staff').service as string }, { allow: ['staff'] })
      await plug(
        'rate-limiting',
        { route: open('/login').id as string },
        { minute: 5, fault_tolerant: false },
      )
      await plug('rate-limiting', { route: open('~/cart$').id as string }, { minute: 5 })
      await plug('cors', { route: open('/cors').id as string })
      await plug('key-auth', { route: open('/off').id as string, enabled: false })
      await expectStatuses({ 200: ['/Cors', '/Off', '/cart;jsessionid=1'], 400: ['/Staff', '/Login'] })
    })

    it('counts a route without a service, and one whose plugin cannot run', async () => {
      open('/')
      await plug('request-termination', { route: open('/metrics', null).id as string }, { status_code: 403 })
      gateway.add('plugins', { name: 'missing', config: {}, route: open('/broken').id as string })
      await expectStatuses({ 400: ['/Metrics', '/Broken'], 403: ['/metrics'], 503: ['/broken'] })
    })

    it("counts a consumer's guard on the route, for that consumer only", async () => {
      open('/')
      await plug('key-auth', {})
      await plug(
        'request-termination',
        { route: open('/admin').id as string, consumer },
        { status_code: 403 },
      )
      routeModel.addKeyHolder(gateway, 'bob', 'other')
      await expectStatuses({ 200: ['/Other'], 400: ['/Admin', '/;/admin'], 403: ['/admin'] }, key)
      await expectStatuses({ 200: ['/Admin', '/;/admin'] }, ['apikey', 'other'])
    })
  })

  it('is rejected if the other route gains a guard while the request waits', async () => {
    const [waiting, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const queue = definePlugin({
      name: 'queue',
      priority: 9000,
      phases: {
        async access() {
          waiting.resolve()
          await resumed.promise
          return undefined
        },
      },
    })
    await start({ plugins: [queue] })
    routeModel.addKeyHolder(gateway, 'ann', 'secret')
    gateway.add('plugins', { name: 'queue', config: {} })
    await plug('key-auth', {})
    open('/')
    const route = open('/admin').id as string
    const checked = expectStatuses({ 400: ['/Admin'] }, ['apikey', 'secret'])
    await waiting.promise
    await plug('acl', { route }, { allow: ['staff'] })
    resumed.resolve()
    await checked
  })

  describe('with services that have different hosts', () => {
    let dns: DnsServer
    let monitor: HealthMonitor

    beforeEach(async () => {
      dns = await new DnsServer().start()
      dns.names.set('same.test', { addresses: ['127.0.0.2', '127.0.0.1'], ttlSeconds: 60 })
      dns.names.set('other.test', { addresses: ['127.0.0.2'], ttlSeconds: 60 })
      dns.names.set('failing.test', 'server failure')
      const [clock, files] = [fairClock, { hostsFile: '/dev/null', resolvFile: '/dev/null' }]
      const resolver = new HostResolver({ clock, servers: [dns.address], ...files })
      monitor = new HealthMonitor({ resolver, workers: 1, clock, logger: silentLogger, tlsFor: () => ({}) })
      const balancing = new Balancing({ end: monitor.connect(1), worker: 1, random: systemRandom, clock })
      await start({ outbound: { resolver, balancing } })
      open('/')
    })
    afterEach(async () => {
      monitor.stop()
      await dns.stop()
    })

    function addUpstream(name: string, ...addresses: string[]): void {
      const targets = targetRows(Object.fromEntries(addresses.map((one) => [`${one}:${server.port}`, 100])))
      monitor.update([{ upstream: upstreamRow(name), targets, certificate: null }], [])
    }

    it('is rejected only if their addresses overlap or are unknown', async () => {
      addUpstream('shared', '127.0.0.2', '127.0.0.1')
      addUpstream('apart', '127.0.0.2')
      for (const host of ['same.test', 'other.test', 'failing.test', 'localhost', 'shared', 'apart'])
        await guarded(`/${host}`, { host })
      await guarded('/port', { port: server.port + 1 })
      await expectStatuses({
        200: ['/Other.test', '/Apart', '/Port', '/;/port'],
        400: ['/Same.test', '/Failing.test', '/Localhost', '/Shared'],
      })
    })

    it('is compared with the planned targets in a shadow run', async () => {
      addUpstream('apart', '127.0.0.2')
      await guarded('/admin', { host: 'apart' })
      const targets = [{ target: `127.0.0.1:${server.port}`, weight: 1, isStandby: false, isNew: true }]
      const patch = ['planned_targets', null, { id: 'apart', upstream: { threshold: 0, targets } }]
      gateway.gateway.setShadow({ patches: JSON.stringify(patch), urgentRoutes: [] })
      await until(() => gateway.gateway.takeShadow() !== 'preparing')
      await expectStatuses({ 200: ['/Admin'] })
      const { groups } = await findingsOf(gateway.gateway, 1)
      expect(groups.map(({ kind, after }) => [kind, after.status])).to.deep.equal([['refused', 400]])
    })
  })

  itHolds('is never served if its canonical path needs a key, for random routes', 100, async (numRuns) => {
    await start()
    const patterns = ['~/a/b$', '~/[^/]+/b', '~/b/.+']
    const expressions = ['http.path == "/b"', '!(http.path ^= "/a/")', 'http.path.segments.1 == "a"']
    const matches = ['/a', '/a/', '/a/b', '/b', '/b/a', '/ab', ...patterns, ...expressions]
    const routes = fc.uniqueArray(fc.tuple(fc.constantFrom(...matches), fc.boolean()), {
      selector: ([match]) => match,
      minLength: 2,
      maxLength: 12,
    })
    const segment = fc.constantFrom('a', 'b', 'A', 'B', 'aB', 'a;x', 'B;', ';', '..;')
    const path = fc.array(segment, { minLength: 1, maxLength: 4 }).map((all) => `/${all.join('/')}`)
    const somePaths = fc.array(path, { minLength: 5, maxLength: 5 })
    const readers = [
      (path: string) => posix.normalize(path.replace(/;[^/]*/g, '')),
      (path: string) => path.toLowerCase(),
    ]
    let sites = 0
    const property = fc.asyncProperty(routes, somePaths, async (routes, paths) => {
      const host = `site-${sites++}`
      for (const [match, isGuarded] of [['/', false] as const, ...routes]) {
        const fields = expressions.includes(match)
          ? { expression: `http.host == "${host}" && ${match}` }
          : { hosts: [host], paths: [match] }
        await (isGuarded ? guarded(fields) : open(fields))
      }
      const statusOf = async (path: string) =>
        (await protocol.ask(gateway, path, { headers: ['Host', host] })).status
      for (const path of paths) {
        if ((await statusOf(path)) !== 200) continue
        for (const read of readers) expect(await statusOf(read(path)), path).not.to.equal(401)
      }
    })
    await fc.assert(property, { numRuns, seed: 1 })
  })

  it('tells the operator, but not the client, which guard was at stake', async () => {
    await start()
    open({ name: 'site', paths: ['/'] })
    await guarded({ name: 'staff', paths: ['/admin'] })
    gateway.add('plugins', { name: recorderName, config: {} })
    expect((await protocol.ask(gateway, '/Admin')).body).not.to.match(/staff|key-auth/)
    expect((await gateway.record()).response).to.include({ status: 400 })

    const [record] = await retryUntil(
      () => gateway.refusals.take(),
      ({ length }) => length > 0,
    )
    expect(record).to.deep.include({ status: 400, reason: 'path-ambiguous' })
    expect(record?.route?.name).to.equal('site')
    const detail = record && detailOf(record)
    expect(detail).to.include('the route staff, and bypass its key-auth').and.include('add a route')

    const question = requestToExplain.parse({ url: 'http://test/Admin' })
    const ports = { plain: 80, tls: 443 }
    const explanation = await gateway.gateway.explain({ ...question, consumers: undefined, ports })
    expect(explanation).to.include({ outcome: 'refused', status: 400, message: detail })
  })
})
