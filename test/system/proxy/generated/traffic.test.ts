// Random plugins, protocols, destinations and callers on a real node, with a write before and during each
// round. A round has as many calls as the node has request slots, and more bytes than it has memory for
// bodies.
//
// TEST_SEEDS sets the number of seeds.
import type { ClientHttp2Session } from 'node:http2'
import http2 from 'node:http2'
import { expect } from 'chai'
import { seededRandom } from '../../../simulation/chance.ts'
import { type TestDatabase, testDatabase } from '../../../support/datastore/postgres.ts'
import { Exposition } from '../../../support/node/exposition.ts'
import { NodeProcess } from '../../../support/node/node-process.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'
import { beginHttp2 } from '../../../support/proxy/http2-client.ts'
import { begin, type RawResponse, readFullResponse } from '../../../support/proxy/raw-http.ts'
import { eventually, until } from '../../../support/wait.ts'
import { fileOf } from './configuration.ts'
import { bodyOf, type Call, drawScenario, type Scenario, scopeFor } from './scenario.ts'
import { type Arrival, responseBody, Services } from './services.ts'

const seeds = Number(process.env.TEST_SEEDS ?? 20)
const places = 24
const untrusting = { rejectUnauthorized: false }

const outcomes = {
  serves: 'served',
  rejects: 'refused',
  fails: 'failed',
  drops: 'failed',
  breaks: 'failed',
  hangs: 'left',
}

const gauges = [
  'service_open_requests',
  'held_body_bytes',
  'disk_body_bytes',
  'bodies_waiting',
  'limit_conn_held',
  'limit_conn_waiting',
  'plugin_calls_open',
]

describe('generated traffic', () => {
  let database: TestDatabase
  let node: NodeProcess
  const issuer = new ScriptedIssuer()
  const [httpServices, grpcServices] = [new Services(), new Services()]
  let plain: ClientHttp2Session
  let encrypted: ClientHttp2Session

  before(async () => {
    await Promise.all([issuer.start(), httpServices.start('http'), grpcServices.start('grpc')])
    database = await testDatabase()
    const proxy = { connections_max: places, held_body_max: 500_000, body_budget: 2_000_000 }
    node = await NodeProcess.start(database, { workers: 1, proxy })
  })
  beforeEach(() => {
    plain = http2.connect(node.proxy)
    encrypted = http2.connect(`https://localhost:${node.tlsPort}`, untrusting)
  })
  afterEach(() => {
    for (const session of [plain, encrypted]) session.destroy()
  })
  after(async () => {
    await node?.remove()
    await Promise.all([issuer.stop(), httpServices.stop(), grpcServices.stop(), database?.drop()])
  })

  for (let seed = 1; seed <= seeds; seed++)
    it(`reaches the service intact, with the right caller and the expected outcome, with seed ${seed}`, async () => {
      const scenario = drawScenario(seededRandom(seed), places)
      const services = scenario.isGrpc ? grpcServices : httpServices
      await apply(fileOf(scenario, services.ports, issuer.url))
      const counts = countsIn(await scrape())
      const seen = await run(scenario, services)
      for (const [i, call] of scenario.calls.entries()) {
        const arrivals = services.arrivalsOf(call.id)
        const claim = JSON.stringify({ ...scenario, calls: call })
        expect(arrivals.length, `the arrivals of ${claim}`).to.be.within(
          1,
          call.method === 'POST' ? 1 : Infinity,
        )
        for (const arrival of arrivals) expectRequest(arrival, scenario, call, claim)
        expect(seen[i], claim).to.equal(outcomes[call.ending])
        for (const subject of ['route', 'service', ...(scenario.canaryBy ? [arrivals[0]?.variant] : [])])
          add(counts, `${subject} ${seen[i]}`, 1)
      }
      await eventually(async () => {
        const metrics = await scrape()
        const counted = countsIn(metrics)
        expect(counted, JSON.stringify({ counted, counts })).to.deep.equal(counts)
        expect(
          gauges.flatMap((name) => metrics.samples(`troop_${name}`)).filter(({ value }) => value),
        ).to.eql([])
      })
    })

  const scrape = async () => new Exposition((await node.ask('GET', '/metrics')).text)

  async function apply(config: string): Promise<void> {
    const { status, text } = await node.askGateway('POST', '/config', { config })
    expect(status, text).to.be.below(300)
  }

  /** Returns the outcome of each call as its client saw it. */
  async function run(scenario: Scenario, services: Services): Promise<string[]> {
    const ended = new Set<Call>()
    const isThrough = (call: Call) => ended.has(call) || services.arrivalsOf(call.id).length > 0
    services.arrivals = []
    // All calls are open at once, unless a plugin needs their bodies, which then wait for memory one after
    // the other.
    if (!scenario.changesBodies) services.gate = until(() => scenario.calls.every(isThrough))
    const seen = scenario.calls.map(async (call) => {
      const exchange = send(scenario, call)
      const outcome = readFullResponse(exchange)
        .then(outcomeOf, () => 'failed')
        .finally(() => ended.add(call))
      if (call.ending !== 'hangs') return outcome
      await Promise.all([services.gate, until(() => isThrough(call))])
      exchange.abandon()
      return ended.has(call) ? outcome : 'left'
    })
    expect(await node.askGateway('PATCH', '/routes/shop', { tags: [scenario.id] })).to.include({
      status: 200,
    })
    return Promise.all(seen)
  }

  function send({ isGrpc }: Scenario, call: Call) {
    const { id, method, caller, ending, bytes, hasLength, isEncrypted } = call
    const credential = caller === 'user' ? ['Authorization', `Bearer ${issuer.sign()}`] : ['apikey', caller]
    const type = isGrpc ? 'application/grpc' : 'application/x-www-form-urlencoded'
    const headers = ['Host', 'test', 'x-call', id, 'x-ending', ending, ...credential]
    if (bytes > 0) headers.push('Content-Type', type)
    const request = { method, headers, ...(bytes > 0 && { body: hasLength ? bodyOf(call) : [bodyOf(call)] }) }
    if (call.isHttp2) return beginHttp2(isEncrypted ? encrypted : plain, '/', request)
    if (isEncrypted) return begin(node.tlsPort, '/', { ...request, tls: untrusting })
    return begin(Number(new URL(node.proxy).port), '/', request)
  }
})

function expectRequest(
  { method, headers, body }: Arrival,
  scenario: Scenario,
  call: Call,
  claim: string,
): void {
  const sent = bodyOf(call) + (scenario.changesBodies && call.bytes > 0 ? '&via=plugin' : '')
  const length = scenario.isGrpc || call.bytes === 0 ? undefined : String(sent.length)
  expect(
    [method, headers['content-length'], headers['transfer-encoding'], body === sent, headers['x-scope']],
    claim,
  ).to.deep.equal([call.method, length, undefined, true, scopeFor(scenario, call)])
}

/** Any response that ends cleanly with a good status counts as served, so a broken one must not end so. */
function outcomeOf({ status, headers, trailers, body }: RawResponse): string {
  const grpcStatus = String(trailers['grpc-status'] ?? headers['grpc-status'])
  const isGrpc = headers['content-type'] === 'application/grpc'
  const outcome = isGrpc ? ({ 0: 'served', 5: 'refused' }[grpcStatus] ?? 'failed') : outcomeOfStatus(status)
  return outcome === 'failed' || body === responseBody ? outcome : `${outcome} with the body ${body}`
}

function outcomeOfStatus(status: number): string {
  if (status === 499) return 'left'
  return status >= 500 ? 'failed' : status >= 400 ? 'refused' : 'served'
}

/** The keys are like `route served` and `canary failed`. */
function countsIn(metrics: Exposition): Record<string, number> {
  const counts = {}
  for (const subject of ['route', 'service', 'canary'])
    for (const { labels, value } of metrics.samples(`troop_${subject}_responses_total`))
      add(counts, `${labels.variant ?? subject} ${outcomeOfStatus(Number(labels.status))}`, value)
  return counts
}

function add(counts: Record<string, number>, key: string, count: number): void {
  if (count > 0) counts[key] = (counts[key] ?? 0) + count
}
