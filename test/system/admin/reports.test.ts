// The reports of a control plane with a data plane, validated against its /openapi.json. The tests build on
// each other, and the last one counts the members that they have seen.
import { Validator } from '@seriousme/openapi-schema-validator'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { type Paths, ReportChecker } from '../../support/admin/report-checker.ts'
import { type Ask, adminClientOf, emergencyToken, filesOf, withUsers } from '../../support/admin/users.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { testKey } from '../../support/node/keyring.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes, sharedPair } from '../../support/node/planes.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { eventually, inTime } from '../../support/wait.ts'

const key = testKey('reports')
const redirectUri = 'https://admin.example.com/troop/'

/** These members need a state that this file does not create. */
const rareMembers = Object.values({
  'an outage of Postgres': ['condition', 'reason', 'degraded', 'sponsor'],
  'an overload, or a slow or failed service': ['crowded_by', 'slow', 'overdue', 'diverted'],
  'a shadow run that leaves too few healthy targets': ['lacks_target'],
  'a shadow run in which a validator rejects requests': ['validation', 'plugin', 'operation', 'rule'],
  'a shadow run with several paths on one route': ['other_examples'],
  'a plugin that validates requests': ['violation', 'operation', 'old_bytes', 'new_bytes'],
  'a caller without a consumer': ['caller'],
  'a pruned log': ['pruned'],
  'a running activation of a key': ['key', 'done', 'rows'],
  'an undo or a POST /config that reports all that an apply can': ['failed', 'routes'],
}).flat()

describe('the reports in /openapi.json', () => {
  const resources = new CleanupStack()
  let planes: Planes
  let issuer: ScriptedIssuer
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess
  let ask: Ask
  let document: { paths: Paths }
  let checker: ReportChecker

  before(async () => {
    issuer = resources.use('issuer', await new ScriptedIssuer().start())
    planes = await Planes.make()
    resources.defer('nodes', () => planes.remove())
    const client = { client_id: 'gateway', client_secret: 'hush', redirect_uri: redirectUri }
    controlPlane = await planes.startControlPlane({
      ...withUsers,
      keyring_keys: [key.text],
      admin_gui_auth: 'openid-connect',
      admin_gui_auth_conf: JSON.stringify({ issuer: issuer.url, ...client }),
    })
    dataPlane = await planes.startDataPlane([controlPlane], { zone: 'ams', keyring_keys: [key.text] })
    ask = adminClientOf(controlPlane, emergencyToken)
    document = (await ask('GET /openapi.json')).body
    // A plugin describes its routes itself, in JSON Schema.
    const ownPaths = Object.entries(document.paths).filter(([path]) => !path.startsWith('/proxy-cache'))
    checker = new ReportChecker(Object.fromEntries(ownPaths))
  })
  after(() => resources.release())

  /** Sends a request such as `GET /tags/{tag=shop}`, checks both bodies, and returns the response's. */
  async function check(request: string, sent?: JsonObject, expectedStatus = 200) {
    const operation = request.replace(/\?.*/, '').replaceAll(/=[^}]*/g, '')
    const { status, body, text } = await ask(request.replaceAll(/\{\w+=([^}]*)\}/g, '$1'), sent)
    expect(status, `${request}: ${text}`).to.equal(expectedStatus)
    expect(checker.findFaults(operation, status, body), `${request}: ${text}`).to.deep.equal([])
    if (sent && status < 400) expect(checker.findFaults(operation, 'body', sent), request).to.deep.equal([])
    return body
  }

  const idOf = async (path: string): Promise<string> => (await ask(`GET ${path}`)).body.id

  async function shopFile(): Promise<JsonObject> {
    const { url } = planes.group.upstream
    const canary = { percentage: 50, hash: 'none', upstream_uri: '/new' }
    const guards = [{ name: 'key-auth' }, { name: 'cors', enabled: false }]
    const routes = [
      { name: 'shop', paths: ['/shop'], tags: ['shop'], plugins: guards },
      { name: 'orders', paths: ['/shop/orders'], tags: ['shop'], methods: ['POST'] },
      { name: 'trial', paths: ['/trial'], plugins: [{ name: 'canary', config: canary }] },
    ]
    const targets = [
      { target: await freeAddress(), tags: ['zone:ams'] },
      { target: new URL(url).host, failover: true },
    ]
    return {
      services: [{ name: 'shop', host: 'pool', routes }],
      upstreams: [{ name: 'pool', targets, healthchecks: { passive: { unhealthy: { tcp_failures: 1 } } } }],
      consumer_groups: [{ name: 'gold', plugins: [{ name: 'request-transformer' }] }],
      consumers: [{ username: 'bob', groups: [{ name: 'gold' }], keyauth_credentials: [{ key: 'right' }] }],
    }
  }

  it('are valid OpenAPI, and allow additional members from later versions', async () => {
    expect(await new Validator().validate(structuredClone(document))).to.deep.equal({ valid: true })
    const responses = Object.values(document.paths).flatMap((path) =>
      Object.values(path).map((one) => one.responses),
    )
    expect(JSON.stringify(responses).includes('"additionalProperties":false')).to.equal(false)
  })

  it('do not match a response with an undeclared, a missing or a mistyped member', async () => {
    const workers = { running: 'one', wanted: 1, idle: 0 }
    expect(
      checker.findFaults('GET /health', 200, { ...(await check('GET /health')), workers }),
    ).to.have.members([
      '/workers/idle is not declared',
      "/workers must have required property 'hanging'",
      '/workers/running must be integer',
    ])
  })

  it('describe plans, applies and exports, and their rejections', async () => {
    const services = [{ name: 'first', url: planes.group.upstream.url, routes: [{ paths: ['/first'] }] }]
    await check('POST /config', { _format_version: '3.0', services }, 201)
    const files = filesOf(await shopFile(), { list_routes: true, message: 'open the shop' })
    const { position } = await check('POST /config/plan', files)
    await check('POST /config/apply', files)
    await ask('PATCH /services/shop', { retries: 4 })
    await check('POST /config/apply', { ...files, planned_at: position }, 409)
    await check('POST /config/plan', filesOf({ services: [{ name: 'shop', port: 'high' }] }), 400)
    await check('POST /config/apply', { files: [] }, 400)
    await check('GET /config')
    await check('GET /config?tags=shop')
    await check('GET /config/from-apis')
    await check(`GET /config/diff?from=${position}`)
  })

  it('describe the plan of a changed secret header', async () => {
    const withToken = (token: string) => {
      const plugins = [{ name: 'request-transformer', config: { add: { headers: [`X-Token:${token}`] } } }]
      return filesOf({ services: [{ name: 'backend', host: 'backend.test', plugins }] })
    }
    await check('POST /config/apply', withToken('old'))
    const { changes } = await check('POST /config/plan', withToken('new'))
    expect(changes[0].fields['config.add.headers'].changed).to.deep.equal(['X-Token'])
  })

  it('describe undos, the history and the log', async () => {
    const { headers } = await ask('POST /routes/orders/plugins', { name: 'key-auth' })
    const position = Number(headers.get('x-troop-position'))
    await check('POST /config/undo/plan', { position })
    await check('POST /config/undo', { position }, 400)
    await check('POST /config/undo', { entity: 'routes', name: 'unknown' }, 400)
    await check('POST /config/undo', { position, allow_opening: true })
    await check('GET /history')
    await check('GET /cluster/changes?counts=true')
    await check('GET /cluster/events')
    await check('GET /cluster/events?size=1')
  })

  it('describe traffic, rejected requests and targets', async () => {
    for (const path of ['/shop?apikey=right', '/shop', '/trial', '/trial', '/other'])
      await dataPlane.call(path)
    const targets = `GET /cluster/targets?upstream=${await idOf('/upstreams/pool')}`
    await eventually(async () => expect((await ask(targets)).text).to.include('"to":null'))
    await check(targets)
    await check(`GET /cluster/traffic?route=${await idOf('/routes/trial')}`)
    for (const report of ['traffic', 'traffic/routes', 'traffic/responses', 'refusals', 'upstreams'])
      await check(`GET /cluster/${report}`)
    await check('GET /upstreams/{upstreams=pool}/health')
    await check('GET /upstreams/{upstreams=pool}/health?balancer_health=1')
  })

  it('describe a jump in rejections, and a rejection that claims a consumer', async () => {
    await ask('POST /services/shop/routes', { name: 'locked', paths: ['/locked'] })
    const call = async (query = '') => {
      for (let i = 0; i < 12; i++) await dataPlane.call(`/locked${query}`)
    }
    await call()
    await ask('POST /consumers/bob/jwt', { key: 'bob' })
    await ask('POST /routes/locked/plugins', { name: 'jwt' })
    await call(
      `?jwt=${['{"alg":"HS256"}', '{"iss":"bob"}', 'wrong'].map((part) => Buffer.from(part).toString('base64url')).join('.')}`,
    )
    await eventually(async () =>
      expect((await check('GET /cluster/traffic/jumps')).data[0].change).to.not.equal(null),
    )
    await check('GET /cluster/refusals')
    await ask('DELETE /routes/locked')
  })

  it('describe a shadow run', async () => {
    const planned = {
      upstreams: [{ name: 'empty' }],
      services: [{ name: 'first', host: 'empty' }],
      plugins: [{ name: 'response-transformer', config: { add: { headers: ['x-new:1'] } } }],
    }
    const choices = { allow_guard_changes: true, allow_unjudged: true, strict: true }
    const files = filesOf(planned, { shadow_ms: 1000, ...choices })
    let isDone = false
    // The second run finds the data plane busy.
    const runs = Promise.all([1, 2].map(() => check('POST /config/plan', files))).finally(() => {
      isDone = true
    })
    while (!isDone) for (const path of ['/first', '/shop?apikey=right']) await dataPlane.call(path)
    expect((await runs).map(({ shadow }) => shadow.outcome)).to.have.members(['stopped', 'inconclusive'])
  })

  it('describe open requests and their termination', async () => {
    const arrived = Promise.withResolvers<void>()
    planes.group.upstream.answer = () => arrived.resolve()
    const ended = Promise.allSettled([dataPlane.call('/shop?apikey=right')])
    await inTime(arrived.promise, 'the request reaches the service')
    await check('GET /cluster/traffic/responses')
    expect(await check('POST /end-requests', { consumer: 'bob' })).to.include({ requests: 1 })
    await ended
    await check('GET /cluster/refusals')
  })

  it('describe the results of explain', async () => {
    await check('POST /explain', { url: 'http://shop.test/shop/orders', consumer: 'bob' })
    await check('POST /explain', { url: 'http://shop.test/shop', headers: { apikey: 'wrong' } })
    await check('POST /explain', { url: 'HTTP://shop.test/other' })
    await check('POST /explain', { url: 'udp://shop.test:53' })
  })

  it('describe users and sign-ins', async () => {
    const { url, ...attempt } = await check('GET /auth')
    const claims = { email: 'ann@example.com', email_verified: true, groups: ['default:admin'] }
    const { search } = new URL(issuer.approve(url, claims), redirectUri)
    await check('POST /auth', { ...attempt, search }, 201)
    await check('POST /rbac/users', { name: 'eve', roles: ['read-only'], ttl: 600 }, 201)
    const eve = '/rbac/users/{rbac_users=eve}'
    await check(`PATCH ${eve}`, { comment: 'on call' })
    await check(`POST ${eve}/roles`, { roles: 'admin' }, 201)
    for (const path of [eve, `${eve}/roles`, '/rbac/users?size=1', '/userinfo']) await check(`GET ${path}`)
  })

  it('describe the token usage of a caller', async () => {
    await ask('POST /consumers', { username: 'team' })
    for (const policy of ['cluster', 'local']) {
      const config = { day: 1000, policy }
      await ask('POST /consumers/team/plugins', { name: 'ai-budget', instance_name: 'tokens', config })
      const usage = '/plugins/{plugin=tokens}/usage/{caller=team}'
      await check(`PATCH ${usage}`, { spent: 10, period: 'day' })
      await check(`PATCH ${usage}`, { periods: { day: { spent: 5 } } })
      await check(`GET ${usage}`)
      await ask('DELETE /plugins/tokens')
    }
  })

  it('describe the keyring', async () => {
    await check('POST /keyring/activate', { key: key.id })
    await check('GET /keyring')
  })

  it('describe the log level', async () => {
    await check('GET /debug/node/log-level')
    for (const scope of ['node', 'cluster', 'cluster/control-planes-nodes'])
      await check(`PUT /debug/${scope}/log-level/{level=warn}`)
  })

  it('describe tags, credentials and the hints for forms', async () => {
    await check('GET /tags?size=1')
    await check('GET /tags/{tag=shop}')
    await check('GET /tag-counts/{entity=routes}')
    await check('GET /schemas/consumers/credentials')
    await check('GET /schemas/forms/hints')
  })

  it('describe a critical problem', async () => {
    const { certificate: cert, key } = sharedPair(Date.now() - 1000)
    await ask('POST /certificates', { cert, key })
    expect((await check('GET /cluster/problems')).data[0]).to.include({
      entity: 'certificates',
      critical: true,
    })
  })

  it('describe nodes that lack a plugin, also while one is down', async () => {
    await planes.group.database.query(`update gateway_plugins set name = 'absent' where name = 'key-auth'`)
    await eventually(async () => expect((await ask('GET /health')).body).to.have.property('missing_plugins'))
    for (const path of ['/health', '/ready', '/status/ready', '/cluster/problems']) await check(`GET ${path}`)
    const lists = ['/cluster', '/cluster/positions', '/clustering/data-planes', '/clustering/status']
    for (const path of lists) await check(`GET ${path}`)
    dataPlane.signal('SIGKILL')
    await dataPlane.ended()
    await Promise.all(lists.map((path) => check(`GET ${path}`)))
    await check('POST /config/apply', filesOf({ consumers: [{ username: 'late' }] }, { timeout_ms: 0 }))
    await check('DELETE /cluster/nodes?status=failed')
  })

  it('were all requested by the tests above, and each declared member appeared', () => {
    const unseen = checker.unseen.filter((name) => !rareMembers.includes(name))
    expect({ unasked: checker.unasked, unseen }).to.deep.equal({ unasked: [], unseen: [] })
  })
})
