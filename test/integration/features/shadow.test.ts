// Tests a worker's part of a shadow run, which evaluates live requests against a planned configuration. It
// uses the real planner and real sockets.

import { connect } from 'node:http2'
import type { Socket } from 'node:net'
import { expect } from 'chai'
import fc from 'fast-check'
import { GatewayConfiguration } from '../../../src/admin/declarative/configuration.ts'
import { systemClock, threadCpuMs } from '../../../src/base/clock.ts'
import { systemRandom as random } from '../../../src/base/random.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { summaryOf } from '../../../src/features/shadow/shadow-summary.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { pluginTypes, routePlugins } from '../../../src/node/host/plugins.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { configurationRequest } from '../../../src/reports/configuration-change.ts'
import { requestToExplain } from '../../../src/reports/request-explanation.ts'
import { shadowLines } from '../../../src/reports/shadow-messages.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { type Edit, mistakes, shopFile } from '../../support/proxy/shadow-files.ts'
import { findingsOf, shadowed } from '../../support/proxy/shadowed.ts'
import { nextEvent, until } from '../../support/wait.ts'

const blocking = definePlugin({
  name: 'blocking',
  priority: 1,
  foresees: true,
  config: {},
  phases: {
    access() {
      const endMs = threadCpuMs() + 110
      while (threadCpuMs() < endMs);
      return undefined
    },
  },
})

/** Accepts one copy of a request, and rejects all later copies. */
const expiring = definePlugin({
  name: 'expiring',
  priority: 1,
  foresees: true,
  config: {},
  open() {
    let copies = 0
    return {
      access: (_request, _config, { explain }) => (explain && ++copies > 1 ? { status: 401 } : undefined),
    }
  },
})

/** The gateway's end of each connection. */
const sockets: Socket[] = []
const noting = definePlugin({
  name: 'noting',
  priority: 1,
  config: {},
  phases: { access: ({ incoming }) => void sockets.push(incoming.connection as Socket) },
})

describe('a shadow run in a worker @slow', () => {
  let test: TestDatabase
  let database: ReturnType<typeof openDatabase>
  let store: PostgresStore
  let model: GatewayModel
  let configuration: GatewayConfiguration
  let gateway: TestGateway
  let upstream: Upstream
  /** Each reading of the run's clock takes `stepMs`, and its pauses last until `resumed`. */
  const time = { nowMs: 0, stepMs: 0, resumed: Promise.resolve() }

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    store = new PostgresStore(database)
    model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random })
    const capabilities = { findUnmet: async () => [], requireRoom: async () => {} }
    configuration = new GatewayConfiguration({ model, clock: systemClock, random, store, capabilities })
    upstream = await new Upstream().start()
    const monotonic = () => (time.nowMs += time.stepMs)
    const sleep = (ms: number) => {
      time.nowMs += ms
      return time.resumed
    }
    gateway = await new TestGateway({
      plugins: [blocking, expiring, noting],
      pluginClock: { ...systemClock, monotonic, sleep },
    }).start()
  })
  afterEach(() => Object.assign(time, { stepMs: 0, resumed: Promise.resolve() }))
  after(async () => {
    await Promise.all([gateway, upstream, database].map((part) => part?.stop()))
    await test?.drop()
  })

  const requestOf = (edits: Edit[]) =>
    configurationRequest.parse({
      files: [{ name: 'kong.yml', text: shopFile(upstream.url, ...edits) }],
      prune: true,
    })

  async function apply(...edits: Edit[]): Promise<void> {
    gateway.gateway.setShadow(undefined)
    expect((await configuration.apply(requestOf(edits), 'test')).report.errors).to.deep.equal([])
    const tables = configuration.kinds.map((kind) => ({
      ...tableOf(model.entities.get(kind) as Entity),
      whole: true as const,
    }))
    for (const { name } of tables) gateway.catalog.remove(name, () => true)
    await store.scan(tables, ({ name }, rows) => {
      for (const row of rows) gateway.catalog.put(name, row)
    })
  }

  async function shadow(...edits: Edit[]) {
    const { report, shadow } = await configuration.planShadow(requestOf(edits))
    if (!shadow) expect.fail(JSON.stringify(report.errors))
    gateway.gateway.setShadow({ patches: shadow.patches, urgentRoutes: [] })
    await until(() => gateway.gateway.takeShadow() !== 'preparing')
    return shadow
  }

  const key = ['apikey', 'secret-key']
  function send(line: string, headers: string[] = [], body?: string) {
    const [method = '', target = ''] = line.split(' ')
    return ask(gateway.port, target, { method, headers: ['Host', 'shop', ...headers], ...(body && { body }) })
  }

  async function compare(...request: Parameters<typeof send>) {
    return { response: await send(...request), ...(await findingsOf(gateway.gateway, 1)) }
  }

  const withPlugin =
    (name: string, config: object): Edit =>
    (file) =>
      file.plugins.push({ name, config })
  const withOrders =
    (fields: object): Edit =>
    (file) =>
      Object.assign(file.services[1], fields)
  const withRoute =
    (fields: object): Edit =>
    (file) =>
      Object.assign(file.services[1].routes[0], fields)

  const withAlice =
    (fields: object): Edit =>
    (file) =>
      Object.assign(file.consumers[0], fields)

  const cases: [title: string, edit: Edit, headers: string[], kind: string | undefined][] = [
    ['a route that gains methods', mistakes.methods, key, 'moved'],
    ['a new pattern', mistakes.pattern, [], 'moved'],
    ['a wrong range', mistakes.range, key, 'refused'],
    ['another name of the key', mistakes.keyName, key, 'refused'],
    ['a deleted key', (file) => file.consumers[0].keyauth_credentials.pop(), key, 'refused'],
    [
      'a new key',
      (file) => file.consumers[0].keyauth_credentials.push({ key: 'b' }),
      ['apikey', 'b'],
      'admitted',
    ],
    ['a renamed consumer', withAlice({ username: 'new' }), key, 'path'],
    ['a blocked consumer', withAlice({ plugins: [{ name: 'request-termination' }] }), key, 'refused'],
    [
      'a new acl with its group',
      (file) => [withAlice({ acls: [{ group: 'a' }] })(file), withPlugin('acl', { allow: ['a'] })(file)],
      key,
      'path',
    ],
    ['no route', (file) => file.services.splice(0, 2), key, 'unrouted'],
    ['a lost key-auth, without a key', withOrders({ plugins: [] }), [], 'admitted'],
    ['a lost key-auth, with a key', withOrders({ plugins: [] }), key, 'unauthenticated'],
    ['a redirect', withPlugin('redirect', { location: 'https://a.example' }), key, 'status'],
    ['another port', withOrders({ url: 'http://127.0.0.1:1/orders' }), key, 'address'],
    ['a path that is no longer stripped', withRoute({ strip_path: false }), key, 'path'],
    ['a renamed route', withRoute({ name: 'new' }), key, 'rerouted'],
    ['a renamed service', withOrders({ name: 'new' }), key, undefined],
    ['a change of another route', mistakes.deletion, key, undefined],
  ]
  for (const [title, edit, headers, kind] of cases)
    it(`reports ${kind ?? 'nothing'} for ${title}`, async () => {
      await apply()
      await shadow(edit)
      const { response, ...findings } = await compare('GET /orders/7/items;id=secret?q=secret', headers)
      expect(response.status).to.equal(headers === key ? 200 : 401)
      expect(findings.groups.map((group) => [group.kind, group.path])).to.deep.equal(
        kind ? [[kind, '/orders/7/items']] : [],
      )
      expect(JSON.stringify(findings)).not.to.include('secret')
    })

  describe('in its decision whether to apply', () => {
    const guarded = (config: object) => withOrders({ plugins: [{ name: 'key-auth', config }] })
    const onIdleRoute =
      (name: string, config: object): Edit =>
      (file) =>
        file.services[2].plugins.push({ name, config })
    const limit = (year: number) => withPlugin('rate-limiting', { year, policy: 'local' })
    const cors = (origin: string) => withPlugin('cors', { origins: [origin] })
    const acl = (group: string) => withPlugin('acl', { allow: [group] })
    const inGroup = withAlice({ acls: [{ group: 'a' }] })
    const ldap = withPlugin('ldap-auth', {
      ldap_host: '127.0.0.1',
      ldap_port: 1,
      base_dn: 'dc=a',
      attribute: 'uid',
    })
    const lua = withPlugin('pre-function', { access: ['kong.service.request.set_header("k", "x")'] })
    const tracer = withPlugin('zipkin', { sample_ratio: 0.5 })
    const maintenance = withPlugin('request-termination', { status_code: 200 })
    const tag = withOrders({ tags: ['new'] })
    const pool =
      (upstream: object): Edit =>
      (file) =>
        Object.assign(file, { upstreams: [{ name: 'pool', ...upstream }] })
    const pooled = withOrders({ url: 'http://pool' })
    const withIdle =
      (fields: object): Edit =>
      (file) =>
        Object.assign(file.services[2].routes[0], fields)
    const consumer =
      (username: string, fields = {}): Edit =>
      (file) =>
        file.consumers.push({ username, keyauth_credentials: [{ key: 'other' }], ...fields })
    const rate = (config: object) => withPlugin('rate-limiting', { policy: 'local', ...config })
    const sliding = (limit: number) =>
      withPlugin('rate-limiting-advanced', { limit: [limit], window_size: [600], strategy: 'local' })
    const limited = { plugins: [{ name: 'rate-limiting', config: { year: 900, policy: 'local' } }] }
    const restricted = { plugins: [{ name: 'ip-restriction', config: { allow: ['10.0.0.0/8'] } }] }
    const forMembers = [consumer('guest'), guarded({ anonymous: 'guest' }), inGroup, acl('a')]
    const strict = { strict: true }
    const allowed = { allow_guard_changes: true, allow_unjudged: true }

    // biome-ignore format: a table
    const verdicts: [title: string, now: Edit[], planned: Edit[], reasons: string, words: string, choices?: object][] = [
      ['a new tag', [tracer], [tracer, tag], '', 'keep their route, address, headers', strict],
      ['an anonymous consumer', [], [guarded({ anonymous: 'alice' })], 'guard-changes', '! Affects security', { allow_unjudged: true }],
      ['an accepted change of a guard', [], [guarded({ anonymous: 'alice' })], '', '~ Affects security', allowed],
      ['a key that is passed on', [], [guarded({ hide_credentials: false })], 'guard-changes,differences', 'header apikey', strict],
      ['a deleted acl', [inGroup, acl('a')], [inGroup], 'guard-changes', 'plugin acl is deleted'],
      ['a deleted guard without traffic', [onIdleRoute('jwt', {})], [], 'guard-changes', 'jwt on service reports'],
      ['a narrower guard with other settings', [], [withRoute({ plugins: [{ name: 'key-auth', config: { anonymous: 'alice' } }] })], 'guard-changes', 'overrides a broader'],
      ['a deleted route with a guard', [onIdleRoute('jwt', {})], [onIdleRoute('jwt', {}), mistakes.deletion], 'guard-changes', 'lacks its jwt'],
      ['a lost authentication', [], [withOrders({ plugins: [] })], 'requests', 'without key-auth', allowed],
      ['a renamed service with its guard', [], [withOrders({ name: 'new' })], '', 'keep their route', strict],
      ['a redirect to https', [], [withRoute({ protocols: ['https'], https_redirect_status_code: 301 })], 'requests', 'get 301', allowed],
      ['a page with the status 200', [], [maintenance], 'requests', '200 from request-termination', allowed],
      ['an upstream without targets', [], [pool({}), pooled], 'requests', 'for lack of healthy targets', allowed],
      ['new probes', [pool({})], [pool({ healthchecks: { active: { healthy: { interval: 5 } } } })], 'unjudged', 'health checks'],
      ['a new ldap-auth', [], [ldap], 'unjudged', '--allow-unjudged', { allow_guard_changes: true }],
      ['an accepted ldap-auth', [], [ldap], '', '~ May reject', { allow_unjudged: true }],
      ['a tag behind ldap-auth', [ldap, acl('a')], [ldap, acl('a'), tag], '', 'assumed to let requests pass: acl; ldap-auth'],
      ['a wrong range behind ldap-auth', [ldap], [ldap, mistakes.range], 'requests', 'probably get 403', allowed],
      ['a new acl behind ldap-auth', [ldap], [ldap, acl('a')], 'unjudged', 'new plugin acl'],
      ['a limit of a consumer behind ldap-auth', [ldap], [ldap, consumer('bob', limited)], 'unjudged', 'new plugin rate-limiting'],
      ['a deleted limit of a consumer behind ldap-auth', [ldap, limit(1), consumer('bob', limited)], [ldap, limit(1), consumer('bob')], 'unjudged', 'deleted plugin rate-limiting', { allow_guard_changes: true }],
      ['the deletion of the only limit behind ldap-auth', [ldap, consumer('bob', limited)], [ldap, consumer('bob')], '', 'Not judged', { allow_guard_changes: true }],
      ['a limit of a consumer that sends no requests', [], [consumer('bob', limited)], '', 'Not judged', { allow_guard_changes: true }],
      ['a lost group behind ldap-auth', [ldap, inGroup, acl('a')], [ldap, acl('a')], 'unjudged', 'deleted acl'],
      ['a page behind a guard that Lua feeds', [lua, guarded({ key_names: ['k'] })], [lua, guarded({ key_names: ['k'] }), maintenance], 'requests', 'probably get 200'],
      ['a lower limit', [rate({ minute: 900 })], [rate({ minute: 61 })], '', 'Not judged: changed plugin rate-limiting'],
      ['a limit that only a longer run would reach', [rate({ minute: 900 })], [rate({ minute: 59 })], 'unjudged', 'would reject a single caller'],
      ['a limit in the wrong period', [rate({ minute: 900 })], [rate({ hour: 900 })], 'unjudged', 'would reject a single caller'],
      ['a limit with one window that is too small', [], [rate({ second: 100, day: 50_000 })], 'unjudged', 'would reject a single caller'],
      ['a sliding window above the traffic', [], [sliding(700)], '', 'Not judged'],
      ['a sliding window below the traffic', [], [sliding(500)], 'unjudged', 'would reject a single caller'],
      ['a timeout in seconds', [], [withOrders({ read_timeout: 30 })], 'unjudged', 'the lower read_timeout of service orders'],
      ['two lower timeouts', [], [withOrders({ connect_timeout: 5, write_timeout: 5 })], 'unjudged', 'connect_timeout and write_timeout'],
      ['a lower timeout of a renamed service', [], [withOrders({ name: 'new', read_timeout: 30 })], 'unjudged', 'read_timeout of service new'],
      ['an accepted lower timeout', [], [withOrders({ read_timeout: 30 })], '', '~ May reject', { allow_unjudged: true }],
      ['a higher timeout', [withOrders({ read_timeout: 30 })], [], '', 'change of timeouts'],
      ['a new service with a short timeout', [], [(file) => file.services.push({ name: 'new', host: 'new', read_timeout: 30 })], '', 'keep their route'],
      ['a limit below the traffic', [limit(900)], [limit(1)], 'unjudged', 'at the rate observed during the run'],
      ['a deleted limit', [limit(900)], [], 'guard-changes', 'without rate-limiting'],
      ['a second authentication that makes everybody a member', forMembers, [...forMembers, withPlugin('basic-auth', { anonymous: 'alice' })], 'guard-changes', 'can let requests bypass'],
      ['a renamed consumer that loses its guard', [consumer('bob', restricted)], [consumer('rob')], 'guard-changes', 'ip-restriction'],
      ['a consumer that leaves with its guard', [consumer('bob', restricted)], [], '', 'deleted consumer bob'],
      ['a renamed route that loses TLS', [withIdle({ protocols: ['https'] })], [withIdle({ name: 'new' })], 'guard-changes', 'no longer requires TLS'],
      ['a renamed route that loses its limit', [withIdle(limited)], [withIdle({ name: 'new' })], 'guard-changes', 'without its rate-limiting'],
      ['a renamed route that keeps its limit', [withIdle(limited)], [withIdle({ ...limited, name: 'new' })], '', 'keep their route'],
      ['a deleted limit that only one route replaces', [withIdle(limited), consumer('bob', limited)], [withIdle(limited), consumer('bob')], 'guard-changes', 'is deleted'],
      ['a deleted limit that hid a lower one', [limit(1), withAlice(limited)], [limit(1)], 'unjudged', 'would reject a single caller'],
      ['a higher limit that all callers share', [limit(1)], [rate({ year: 1.5, limit_by: 'service' })], 'unjudged', 'would reject a single caller'],
      ['a higher limit that has a longer period', [rate({ hour: 1 })], [rate({ day: 1.5 })], 'unjudged', 'would reject a single caller'],
      ['a limit that gets another message', [limit(1)], [rate({ year: 1, error_message: 'Wait' })], '', 'Not judged'],
      ['a new limit that the service counts', [], [withPlugin('response-ratelimiting', { limits: { sms: { year: 1 } } })], 'unjudged', 'response-ratelimiting'],
      ['another path', [], [withRoute({ strip_path: false })], '', 'change of path'],
      ['another Host', [], [withRoute({ preserve_host: true })], 'differences', 'header host', strict],
      ['a mistyped origin', [cors('https://a.example')], [cors('https://b.example')], 'differences', 'response header access-control-allow-origin', strict],
      ['a header that is no longer removed', [withPlugin('response-transformer', { remove: { headers: ['X-Debug'] } })], [], 'differences', 'response header x-debug', strict],
      ['a lost transformer', [withPlugin('request-transformer', { add: { headers: ['x-token:secret'], querystring: ['t:secret'] } })], [], 'differences', 'query and header x-token', strict],
    ]
    for (const [title, now, planned, reasons, words, choices = {}] of verdicts)
      it(`${reasons ? 'holds back' : 'passes'} the change: ${title}`, async () => {
        await apply(...now)
        const plan = await shadow(...planned)
        const request = () => compare('GET /orders/7', [...key, 'Origin', 'https://a.example'])
        const nodes = [await request(), await request()].map((findings) => ({
          name: 'a',
          state: 'running' as const,
          findings,
          // The rate is then one request a second.
          observedMs: 1000,
        }))
        const report = summaryOf({ plan, choices, plugins: routePlugins([]) }, nodes, new Set())
        const text = shadowLines(report, String).join('\n')
        expect(String(report.reasons?.map(({ code }) => code)), text).to.equal(reasons)
        expect(report.outcome).to.equal({ '': 'passed', unjudged: 'inconclusive' }[reasons] ?? 'stopped')
        expect(text).to.include(words).and.not.include('secret')
      })
  })

  it('does not count a rate limit rejection as a difference, and reports the changed limit', async () => {
    await apply(withPlugin('rate-limiting', { year: 1, policy: 'local' }))
    const { notJudged } = await shadow(withPlugin('rate-limiting', { year: 9, policy: 'local' }))
    for (const status of [200, 429]) {
      const { response, groups } = await compare('GET /')
      expect([response.status, groups]).to.deep.equal([status, []])
    }
    expect(notJudged).to.deep.equal(['changed plugin rate-limiting'])
  })

  describe('with a validator', () => {
    const withDocument = (paths: object, config = {}) =>
      withPlugin('oas-validation', { api_spec: JSON.stringify({ openapi: '3.1.0', paths }), ...config })
    const items = { '/items/{id}': { get: {} } }

    async function examplesOf(line: string): Promise<string[]> {
      const { groups } = await compare(line, ['X-Token', 'secret'])
      expect(JSON.stringify(groups)).not.to.include('secret')
      return groups.map(({ method, path }) => `${method} ${path}`)
    }

    it('reports the method and path of a request without an operation, as bounded text', async () => {
      await apply()
      await shadow(withDocument(items))
      expect(await examplesOf('GET /items/1')).to.deep.equal([])
      expect(await examplesOf('DELETE /items/1?secret')).to.deep.equal(['DELETE /items/1'])
      expect(await examplesOf('GET /health;secret')).to.deep.equal(['GET /health'])
      expect(await examplesOf(`GET /${'x'.repeat(4000)}`)).to.deep.equal([`GET /${'x'.repeat(499)}`])
      const reversing = Buffer.from('\u202e\u009b').toString('latin1')
      expect(await examplesOf(`GET /${reversing}`)).to.deep.equal(['GET /%E2%80%AE%C2%9B'])
    })

    it('reports the template of an operation that the new document lacks', async () => {
      await apply(withDocument(items))
      await shadow(withDocument({ '/other': { get: {} } }))
      expect(await examplesOf('GET /items/secret')).to.deep.equal(['GET /items/{id}'])
    })

    it('reports a path for request-validator, which has no operations', async () => {
      await apply()
      const parameter_schema = [{ in: 'query', name: 'page', required: true }]
      await shadow(withPlugin('request-validator', { parameter_schema }))
      expect(await examplesOf('GET /items?secret')).to.deep.equal(['GET /items'])
    })

    it('does not list a validator that stops or starts to only notify as not judged', async () => {
      const notifying = withDocument(items, { notify_only_request_validation_failure: true })
      await apply(notifying)
      expect((await shadow(withDocument(items))).notJudged).to.deep.equal([])
      expect((await compare('GET /health')).groups.map(({ kind }) => kind)).to.deep.equal(['refused'])
      await apply()
      expect((await shadow(notifying)).notJudged).to.deep.equal([])
    })
  })

  it('leaves the body to the real request, and reports the plugin that needs it', async () => {
    await apply()
    await shadow(
      withOrders({ plugins: [{ name: 'key-auth', config: { key_names: ['k'], key_in_body: true } }] }),
    )
    const json = ['Content-Type', 'application/json']
    const { groups, unknown } = await compare('POST /orders', [...key, ...json], '{"k":"secret-key"}')
    expect([groups, unknown, upstream.seen.at(-1)?.body]).to.deep.equal([
      [],
      ['key-auth'],
      '{"k":"secret-key"}',
    ])
  })

  it('does not evaluate a route that needs an open connection', async () => {
    await apply()
    const route = { name: 'local', expression: 'net.dst.ip == 127.0.0.1' }
    expect((await shadow((file) => file.services[0].routes.push(route))).notJudged).to.deep.equal([
      'new route local',
    ])
  })

  it('does not consume a counter value of correlation-id', async () => {
    const ids = withPlugin('correlation-id', { header_name: 'id' })
    await apply(ids)
    await shadow(ids, mistakes.deletion)
    for (const _ of [1, 2]) await compare('GET /')
    expect(upstream.seen.slice(-2).map(({ headers }) => headers.id?.split('#')[1])).to.deep.equal(['1', '2'])
  })

  it('counts a redirect to a sign-in as a rejection', async () => {
    const config = { issuer: upstream.url, client_id: ['shop'], client_secret: ['secret'] }
    const signIn = withPlugin('openid-connect', config)
    const kinds = async () => (await compare('GET /', ['Accept', 'text/html'])).groups.map(({ kind }) => kind)
    await apply(signIn)
    await shadow()
    expect(await kinds()).to.deep.equal(['admitted'])
    await apply()
    await shadow(signIn)
    const before = upstream.requests
    expect([await kinds(), upstream.requests - before]).to.deep.equal([['refused'], 1])
  })

  for (const name of ['key-auth', 'basic-auth', 'jwt', 'hmac-auth'])
    it(`logs nothing if a planned ${name} lacks its anonymous consumer`, async () => {
      await apply()
      await shadow(withPlugin(name, { anonymous: 'nobody' }))
      gateway.lines.length = 0
      expect((await compare('GET /')).groups[0]?.after.status).to.equal(500)
      expect(gateway.lines).to.deep.equal([])
    })

  it('runs no Lua of a planned template', async () => {
    await apply()
    await shadow(withPlugin('request-transformer', { add: { headers: ['a:$(kong.log.err("ran"))'] } }))
    gateway.lines.length = 0
    expect([(await compare('GET /')).unknown, gateway.lines]).to.deep.equal([['request-transformer'], []])
  })

  it('does not count a credential that expires between the two evaluations as a difference', async () => {
    await apply()
    gateway.add('plugins', { name: 'expiring', enabled: true, config: {} })
    const { groups } = await shadowed(gateway.gateway, [], () => send('GET /').then(() => send('GET /')))
    expect(groups).to.deep.equal([])
  })

  it('finds a slow plugin behind another plugin', async () => {
    await apply()
    const { groups } = await shadowed(gateway.gateway, [{ name: 'blocking' }], () => send('GET /orders', key))
    expect(groups.map(({ kind }) => kind)).to.deep.equal(['slow'])
  })

  it('does not wait for the log position that a client requests', async () => {
    await apply()
    await shadow(mistakes.range)
    await send('GET /', ['X-Troop-Min-Position', '999999999'])
    expect(gateway.gateway.takeShadow()).to.include({ compared: 1 })
  })

  it('does not evaluate a client certificate once its connection has closed', async () => {
    await apply()
    gateway.add('plugins', { name: 'noting', enabled: true, config: {} })
    const config = { ca_certificates: [random.uuid()] }
    const { groups, unknown } = await shadowed(gateway.gateway, [{ name: 'mtls-auth', config }], async () => {
      const { promise, resolve } = Promise.withResolvers<void>()
      time.resumed = promise
      await ask(gateway.tlsPort, '/', {
        headers: ['Host', 'shop', 'Connection', 'close'],
        tls: { rejectUnauthorized: false },
      })
      await until(() => sockets.at(-1)?.destroyed === true)
      resolve()
    })
    expect([groups, unknown]).to.deep.equal([[], ['noting', 'mtls-auth']])
  })

  it("compares WebSocket handshakes and gRPC calls, and does not count a canary's choice as a difference", async () => {
    const canary = withPlugin('canary', { upstream_uri: '/new', percentage: 50, hash: 'none' })
    const grpc = withRoute({ protocols: ['grpc'], strip_path: false })
    await apply(canary, grpc)
    await shadow(canary, grpc, mistakes.keyName)
    for (let i = 0; i < 10; i++)
      expect(
        (await compare('GET /', ['Connection', 'Upgrade', 'Upgrade', 'websocket'])).groups,
      ).to.deep.equal([])
    const session = connect(`http://127.0.0.1:${gateway.port}`)
    try {
      const call = { ':method': 'POST', ':path': '/orders/Get', 'content-type': 'application/grpc' }
      await nextEvent(session.request({ ...call, apikey: 'secret-key' }).end(Buffer.alloc(5)), 'response')
      const { groups } = await findingsOf(gateway.gateway, 1)
      expect(groups[0]).to.include({ kind: 'refused', path: '/orders/Get' })
    } finally {
      session.destroy()
    }
  })

  it("leaves the real request's headers and body alone", async () => {
    await apply()
    await shadow(withPlugin('request-transformer', { remove: { headers: ['x-team'], body: ['a'] } }))
    const { groups } = await compare(
      'POST /orders',
      [...key, 'X-Team', 'one', 'Content-Type', 'application/json'],
      '{"a":1}',
    )
    const seen = upstream.seen.at(-1)
    expect([seen?.headers['x-team'], seen?.body]).to.deep.equal(['one', '{"a":1}'])
    expect(groups[0]?.differs).to.deep.include({
      headers: ['x-team'],
      parts: ['the edits of request-transformer'],
    })
  })

  it('does not count a later write as a difference', async () => {
    await apply()
    await shadow(mistakes.deletion)
    gateway.catalog.remove('gateway_plugins', () => true)
    const { response, groups } = await compare('GET /orders')
    expect([response.status, groups]).to.deep.equal([200, []])
  })

  it('samples a rarely used route next to a busy one, and scales the counts by route', async () => {
    await apply()
    await shadow(mistakes.range)
    const { promise, resolve } = Promise.withResolvers<void>()
    time.resumed = promise
    for (let i = 0; i < 200; i++) await send('GET /')
    await send('GET /reports')
    resolve()
    const { groups, compared, waiting } = await findingsOf(gateway.gateway, 2)
    expect(groups.map(({ before, requests }) => `${before.route?.name} ${requests}`)).to.deep.equal([
      'web 200',
      'reports 1',
    ])
    expect([compared, waiting]).to.deep.equal([2, 0])
  })

  it('spends at most 5% of its time on comparisons', async () => {
    await apply()
    await shadow(mistakes.deletion)
    time.stepMs = 100
    await compare('GET /')
    const startMs = time.nowMs
    for (let i = 0; i < 20; i++) await compare('GET /')
    expect((20 * time.stepMs) / (time.nowMs - startMs)).to.be.closeTo(0.05, 0.002)
  })

  it('predicts the route and status that requests get after the apply, or makes no prediction', async function () {
    this.timeout(10 * this.timeout())
    const plugins = fc.subarray<object>(
      [
        { name: 'key-auth' },
        { name: 'acl', config: { deny: ['guests'] } },
        { name: 'ip-restriction', config: { deny: ['127.0.0.1'] } },
        { name: 'request-termination', config: { status_code: 418, trigger: 'apikey' } },
        { name: 'basic-auth', enabled: false },
        { name: 'cors' },
        { name: 'pre-function', config: { access: ['kong.response.exit(402)'] } },
      ],
      { maxLength: 1 },
    )
    const paths = fc.subarray(['/', '/a', '/a/b', '/c', '~/\\w+/\\d+'], { minLength: 1, maxLength: 2 })
    const route = fc.record({
      paths,
      plugins,
      methods: fc.constantFrom(null, null, ['GET'], ['POST']),
      hosts: fc.constantFrom(null, null, ['shop'], ['other']),
      protocols: fc.constantFrom(['http'], ['http'], ['http'], ['https']),
      service: fc.constantFrom('web', 'orders'),
    })
    const file = fc.tuple(fc.array(route, { minLength: 1, maxLength: 5 }), plugins, plugins, fc.nat(4)).map(
      ([routes, global, ofOrders, chance]): Edit =>
        (file) => {
          for (const service of file.services) service.routes = []
          Object.assign(file.services[1], { plugins: ofOrders, enabled: chance > 0 })
          Object.assign(file, {
            plugins: global,
            routes: routes.map((one, i) => ({ ...one, name: `r${i}` })),
          })
        },
    )
    const requests = ['GET /a/b', 'POST /a/7', 'GET /c', 'POST /x'].flatMap((line) =>
      [[], key].map((headers) => [line, headers] as const),
    )
    const routeOf = async (line: string) => {
      const [method, path] = line.split(' ')
      const question = requestToExplain.parse({ method, url: `http://shop${path}` })
      return (
        await gateway.gateway.explain({
          ...question,
          consumers: undefined,
          ports: { plain: gateway.port, tls: 0 },
        })
      ).route?.name
    }
    let differences = 0
    const property = fc.asyncProperty(file, file, async (present, planned) => {
      await apply(present)
      await shadow(planned)
      const predicted = []
      for (const [line, headers] of requests) {
        const {
          response,
          groups: [group],
          unknown,
        } = await compare(line, headers)
        const outcome = group
          ? [group.after.route?.name, group.after.status ?? 200]
          : [await routeOf(line), response.status]
        if (unknown.length > 0) continue
        predicted.push({ line, headers, outcome })
        if (group) differences++
      }
      await apply(planned)
      for (const { line, headers, outcome } of predicted)
        expect(
          [await routeOf(line), (await send(line, headers)).status],
          `${line} ${headers} ${shopFile('', present)} ${shopFile('', planned)}`,
        ).to.deep.equal(outcome)
    })
    await fc.assert(property, { numRuns: 60, seed: 1, endOnFailure: true })
    expect(differences).to.be.above(100)
  })
})
