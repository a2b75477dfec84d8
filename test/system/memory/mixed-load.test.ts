// Ten times the load that fits into 256 MB, in a seeded mix, against a node with default settings. The seed
// also selects the node's size and the peers' buffers, so that eight seeds in a row cover all combinations.
//
// Beside a series of plans, the mix of protocols, bodies, plugins and slow peers rises to 12,000 stalled
// transfers. It keeps pace with the node, and stops rising after 50 seconds, so on two cores it reaches about
// 9 times what fits in 256 MB, and 5 times in 512 MB. Each transfer must either complete with the correct
// bytes, or be rejected within 10 seconds per worker, not counting its upload, its wait for memory and its
// peers' pauses. Afterward, the budget's use must return to its idle value.
//
// TEST_SEED sets the first seed, and TEST_SEEDS their number. A seed determines the transfers, but not their
// timing. A shipped plugin that accesses a body or queues records needs a route in mix.ts.
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import { freePort } from '../../support/network/free-port.ts'
import { UdpSink } from '../../support/network/udp-sink.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { isolateAws } from '../../support/plugins/aws-environment.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { eventually, inTime, retryUntil } from '../../support/wait.ts'
import { Bystander } from './bystander.ts'
import { Clients } from './clients.ts'
import { describeSize, isLimited, LimitedNode, programUnderTest, type Size, sizes } from './limited-node.ts'
import { caller, mixOf } from './mix.ts'
import { MixedLoad, type Stage } from './mixed-load.ts'
import type { Buffers } from './narrow-sockets.ts'
import { addMeasuredRoutes, callMeasuredRoutes } from './scrapes.ts'
import { Services } from './services.ts'
import { tally } from './transfer.ts'

const firstSeed = Number(process.env.TEST_SEED ?? 1)
const seeds = Number(process.env.TEST_SEEDS ?? (process.env.TEST_SEED ? 1 : 4))

/** The budget's gauges are required only for this version, and only under a limit. */
const needsGauges = isLimited && !process.env.TEST_RELEASE

/** Longer than the time for which a log queue gathers a batch. */
const settleMs = 1500

const countedGauges = [
  'held_body_bytes',
  'disk_body_bytes',
  'bodies_waiting',
  'service_open_requests',
  'connections',
  'upstream_connections',
  'plugin_calls_open',
  'plugin_records_queued',
]

/** Compiled code, caches and half-empty pages remain after the load. */
const remainderMb: Readonly<Record<number, number>> = { 256: 45, 512: 120 }

describe('a node under more load than fits into its memory', () => {
  const suiteReleases = new AsyncDisposableStack()
  let releases: AsyncDisposableStack
  let program: Launch

  before(async function () {
    requireMemoryLimits(this)
    program = await programUnderTest(this, suiteReleases)
  })
  beforeEach(() => {
    releases = new AsyncDisposableStack()
  })
  afterEach(() => releases?.disposeAsync())
  after(() => suiteReleases.disposeAsync())

  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const size = sizes[(seed - 1) % sizes.length] as Size
    const buffers = (seed + Math.floor((seed - 1) / sizes.length)) % 2 ? 'narrow' : 'default'
    const title = `seed ${seed}, ${describeSize(size)}, ${buffers} buffers`
    it(`serves or rejects each request, and frees its memory: ${title}`, async () => {
      const stage = await setUp(program, size, buffers, releases)
      const { node, services } = stage
      const load = new MixedLoad(seed, stage)
      expect(await inTime(load.tryRoutes(), 'a request on each route'), 'failures when idle').to.deep.equal(
        [],
      )
      await services.reviveReceivers()
      const idle = await settledUse(stage)
      const idleMb = needsGauges ? await measuredMb(node) : 0
      services.failReceivers()

      const bystander = await Bystander.start(node, services.url, ['keep-alive'])
      await load.run().finally(() => bystander.stop())
      console.log(`      ${await node.peak()}; ${bystander.summary}`)

      const context = `TEST_SEED=${seed}, ${load.inFlight}\n`
      if (node.isKilled) throw new Error(`the node was killed for lack of memory\n${context}`)
      for (const line of load.summary) console.log(`      ${line}`)
      const faults = [...load.faults].map(
        ([fault, all]) => `${all.length} times "${fault}", such as:\n  ${all.slice(0, 4).join('\n  ')}\n`,
      )
      if (faults.length > 0) throw new Error(`${faults.join('')}${context}`)
      expect(tally(bystander.failures), `${context}failures of the bystander`).to.deep.equal({})

      await services.reviveReceivers()
      await settledUse(stage)
      await eventually(async () => expect(await budgetUse(node), context).to.deep.equal(idle))
      expect(await inTime(load.tryRoutes(), 'a request on each route'), 'failures afterwards').to.deep.equal(
        [],
      )
      await node.expectUnharmed()
      if (!needsGauges) return
      const usedMb = await retryUntil(
        () => setTimeout(settleMs).then(() => measuredMb(node)),
        (usedMb) => usedMb <= idleMb + (remainderMb[size.limitMb] as number),
      )
      console.log(`      the budget's use was ${idleMb} MB before the load, and ${usedMb} MB after it`)
    })
  }
})

async function setUp(
  program: Launch,
  size: Size,
  buffers: Buffers,
  releases: AsyncDisposableStack,
): Promise<Stage> {
  const services = await Services.start(releases, buffers)
  const issuer = releases.adopt(await new ScriptedIssuer().start(), (one) => one.stop())
  const udp = releases.adopt(await new UdpSink().start(), (one) => one.stop())
  releases.defer(isolateAws(services.url))
  const streamPort = await freePort()
  const settings = { stream_listen: `127.0.0.1:${streamPort}` }
  const node = await LimitedNode.start(program, size, releases, settings)
  const { port, grpcUrl, deadPorts } = services
  const routes = mixOf({ port, grpcUrl, deadPorts, issuerUrl: issuer.url, udpPort: udp.port })
  await node.add('/consumers', { username: caller })
  await node.add(`/consumers/${caller}/hmac-auth`, { username: caller, secret: caller })
  const stream = { protocols: ['tcp'], paths: null, destinations: [{ port: streamPort }] }
  for (const { name, url = services.url, protocol, fields, plugins = [] } of routes) {
    await node.addRoute(name, url, protocol === 'tcp' ? stream : fields)
    for (const plugin of plugins) await node.add(`/routes/${name}/plugins`, plugin)
  }
  await addMeasuredRoutes(node.process)
  await callMeasuredRoutes(node.process)
  // A larger window would let the test's process buffer entire responses for a client that does not read.
  const clients = releases.use(new Clients(node.process, { streamPort, buffers, windowBytes: 65_535 }))
  return { node, workers: size.workers, services, clients, routes }
}

/** Lets the log queues drain, closes all connections, and returns the budget's use once it is steady. */
async function settledUse({ node, services, clients }: Stage): Promise<Record<string, number>> {
  clients.closeConnections()
  await eventually(async () => {
    const queued = (await node.metrics()).samples('troop_plugin_records_queued')
    expect(queued.filter(({ value }) => value > 0)).to.deep.equal([])
  })
  const sampleTwice = async () => {
    services.closeConnections()
    const before = await budgetUse(node)
    await setTimeout(settleMs)
    return { before, after: await budgetUse(node) }
  }
  return (await retryUntil(sampleTwice, ({ before, after }) => isDeepStrictEqual(before, after))).after
}

/** Returns the parts of the budget that the node counts itself. */
async function budgetUse(node: LimitedNode): Promise<Record<string, number>> {
  const metrics = await node.metrics()
  const sumOf = (name: string) => metrics.samples(`troop_${name}`).reduce((sum, { value }) => sum + value, 0)
  return Object.fromEntries(countedGauges.map((name) => [name, sumOf(name)]))
}

async function measuredMb(node: LimitedNode): Promise<number> {
  return Math.round(Number((await node.metrics()).value('troop_memory_budget_used_bytes')) / 2 ** 20)
}
