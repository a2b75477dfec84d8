// Real nodes in two zones that are 40 ms apart (zone-link.ts), with eight servers in each and one standby.
// The nodes reach Postgres without a delay. With each algorithm and protocol, no request may leave its zone
// while that zone is healthy, and none may fail while a zone's servers stop one by one. The test requires
// root and /dev/net/tun.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { request } from 'undici'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { TargetList } from '../../../src/reports/cluster-activity.ts'
import { requireZoneLink, roundTripMs } from '../../support/network/zone-link.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { applyToAll, untilCurrent, writeToAll } from '../../support/node/remote-planes.ts'
import { allServers, serversIn, TwoZones, targetOf, zoneRanges } from '../../support/node/two-zones.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { eventually } from '../../support/wait.ts'
import { Caller } from './caller.ts'
import {
  algorithms,
  firstPorts,
  type Protocol,
  poolsFile,
  protocols,
  standby,
  streamListen,
  timeoutMs,
  uncheckedPools,
} from './pools.ts'

/**
 * The percentage of requests that stays in the zone, by the number of stopped local servers: Envoy's 1.4 ×
 * available ÷ all.
 */
const nearPercentages = new Map([
  [2, 100],
  [4, 70],
  [7, 17.5],
  [8, 0],
])

describe('zone-aware balancing across two zones', () => {
  const resources = new CleanupStack()
  let sites: TwoZones
  let ams: NodeProcess
  let fra: NodeProcess
  let dataPlane: NodeProcess
  let inAms: Caller[]
  let inFra: Caller[]

  before(async function () {
    requireZoneLink(this)
    sites = await TwoZones.make(resources)
    const settings = { zones: zoneRanges, stream_listen: streamListen(firstPorts.node) }
    ;[ams, fra] = await Promise.all([sites.startNode('ams', settings), sites.startNode('fra', settings)])
    // The control plane is in the other zone, so a data plane that took over its zone would fail the tests.
    const own = { zones: zoneRanges, zone: 'ams', stream_listen: streamListen(firstPorts.dataPlane) }
    dataPlane = await sites.startDataPlane('ams', fra, own)
    inAms = [
      new Caller('ams', ams, firstPorts.node),
      new Caller('the data plane', dataPlane, firstPorts.dataPlane),
    ]
    inFra = [new Caller('fra', fra, firstPorts.node)]
    for (const caller of [...inAms, ...inFra]) resources.use(caller.name, caller)
    await untilCurrent(ams, 3)
    await applyToAll(ams, poolsFile)
  })
  beforeEach(restoreServers)
  after(() => resources.release())

  it('sends half of the requests over the slow link for an upstream without the zone tag', async () => {
    const answered: string[] = []
    for (const _ of allServers) {
      const startMs = systemClock.monotonic()
      const { text } = await ams.call('/http.untagged')
      if (serversIn.fra.includes(text)) expect(systemClock.monotonic() - startMs).to.be.at.least(roundTripMs)
      answered.push(text)
    }
    expect(answered).to.have.members(allServers)
  })

  it('sends no request to the other zone while all servers are up, also for one name with sixteen addresses', async () => {
    await expectNoCrossing([...algorithms, 'named'])
  })

  it('spreads the requests over all servers in its own zone', async () => {
    for (const pool of ['round-robin', 'named']) {
      const answers = await times(8, () => fra.call(`/http.${pool}`))
      expect(
        answers.map(({ text }) => text),
        pool,
      ).to.have.members(serversIn.fra)
    }
  })

  it('fails no request while the local servers stop one by one, and keeps 100%, 70%, 17.5% and 0% in the zone', async () => {
    for (let stopped = 1; stopped <= serversIn.ams.length; stopped++) {
      // Only HTTP is under way during a stop: no proxy may repeat a call or a connection that is aborted.
      const running = [standby, ...serversIn.ams.slice(stopped)]
      await Promise.all([
        sample(inAms, algorithms, 20, ['http']),
        sample(inAms, algorithms, 1, ['http']).then(() => sites.servers.ams.runOnly(running)),
      ])
      // These requests do not wait for the health checks, so some of them meet the stopped server.
      expectOnly(allServers, await sample(inAms, algorithms, 8))
      const percentage = nearPercentages.get(stopped)
      if (percentage === undefined) continue
      await untilUnhealthy(serversIn.ams.slice(0, stopped))
      const samples = await sample(inAms, algorithms, percentage % 100 === 0 ? 16 : 48)
      expectOnly(allServers, samples)
      const total = { way: 'all ways', servers: samples.flatMap(({ servers }) => servers) }
      for (const one of [...samples, total]) expectShareInAms(one, percentage / 100)
    }
    expectOnly(serversIn.fra, await sample(inFra, algorithms, 16))
  })

  it('serves each request at its second attempt if the local zone drops all packets, without health checks', async () => {
    // A gRPC call on a connection that falls silent may have been processed. So only HTTP has open ones.
    await sites.servers.ams.runOnly([])
    await sites.servers.ams.runOnly(serversIn.ams)
    const warmUps = await times(4, () => sample(inAms, uncheckedPools, 16, ['http']))
    expectOnly(serversIn.ams, warmUps.flat())
    await sites.dropPackets('ams', serversIn.ams)
    const startMs = systemClock.monotonic()
    // The burst exceeds the ten retries of the retry budget, on kept connections and on new ones.
    const bursts = await times(4, () => sample(inAms, uncheckedPools, 16))
    expectOnly(serversIn.fra, bursts.flat())
    expect(systemClock.monotonic() - startMs).to.be.at.least(timeoutMs)
  })

  it('uses the standby while both zones are down, and sends no request to the other zone when they return', async () => {
    await Promise.all([sites.servers.ams.runOnly([standby]), sites.servers.fra.runOnly([])])
    await untilUnhealthy(allServers)
    expectOnly([standby], await sample([...inAms, ...inFra], algorithms, 4))
    await restoreServers()
    await expectNoCrossing(algorithms)
  })

  it('sends requests with the same cookie to the same server from both zones', async () => {
    const servers = await times(48, async (i) => {
      const headers = { cookie: `server=client-${i}` }
      const answers = await Promise.all(
        [ams, fra, dataPlane].map((node) => node.call('/http.sticky', { headers })),
      )
      const texts = new Set(answers.map(({ text }) => text))
      expect([...texts], headers.cookie).to.have.lengthOf(1)
      return String(answers[0]?.text)
    })
    expect(allServers).to.include.members(servers)
    expectShareInAms({ way: 'cookies', servers }, 0.5)
  })

  it('invalidates a cached response in both zones before it responds to a write', async () => {
    const plugins = [{ name: 'proxy-cache', config: { strategy: 'memory', invalidation: 'cluster' } }]
    await applyToAll(ams, {
      services: [{ name: 'cached', host: 'round-robin', routes: [{ paths: ['/cached'] }], plugins }],
    })
    const nodes = [ams, fra, dataPlane]
    async function cacheStatusOf(node: NodeProcess, method: 'GET' | 'PUT') {
      const response = await request(`${node.proxy}/cached`, { method, headers: { host: 'shop' } })
      expect(response.statusCode, await response.body.text()).to.equal(200)
      return response.headers['x-cache-status']
    }
    const readAll = () => Promise.all(nodes.map((node) => cacheStatusOf(node, 'GET')))
    await readAll()
    for (const writer of nodes) {
      expect(await readAll()).to.deep.equal(['Hit', 'Hit', 'Hit'])
      const startMs = systemClock.monotonic()
      await cacheStatusOf(writer, 'PUT')
      expect(systemClock.monotonic() - startMs).to.be.at.least(roundTripMs)
      expect(await readAll()).to.deep.equal(['Miss', 'Miss', 'Miss'])
    }
    // Older nodes cannot join while this configuration exists.
    const [{ id }] = (await ams.askGateway('GET', '/services/cached/plugins')).body.data
    await writeToAll(ams, `DELETE /plugins/${id}`)
  })

  it("lets a target's zone tag override the address ranges, also after deck dump and deck sync", async function () {
    const program = requireProgram(this, 'deck')
    const deck = (...words: string[]) => runProgram(program, ...words, '--kong-addr', ams.gatewayAdmin)
    const [taggedFra, taggedAms] = [String(serversIn.ams[0]), String(serversIn.fra[0])]
    const targets = [
      { ...targetOf(taggedFra), tags: ['deck', 'zone:fra'] },
      { ...targetOf(taggedAms), tags: ['deck', 'zone:ams'] },
    ]
    await applyToAll(ams, {
      upstreams: [{ name: 'swapped', tags: ['deck', 'prefer-same-zone'], targets }],
      services: [
        { name: 'swapped', host: 'swapped', routes: [{ name: 'swapped', paths: ['/http.swapped'] }] },
      ],
    })
    const file = join(ams.dir, 'dump.yaml')
    await writeFile(file, await deck('dump', '--select-tag', 'deck', '--output-file', '-'))
    await writeToAll(ams, 'DELETE /upstreams/swapped')
    expect(await deck('sync', '--state', file)).to.include('Created: 3')
    expectOnly([taggedAms], await sample(inAms, ['swapped'], 8, ['http']))
    expectOnly([taggedFra], await sample(inFra, ['swapped'], 8, ['http']))
  })

  async function restoreServers(): Promise<void> {
    await sites.dropPackets('ams', [])
    await sites.servers.ams.runOnly([standby, ...serversIn.ams])
    await sites.servers.fra.runOnly(serversIn.fra)
    await untilUnhealthy([])
  }

  /** Waits until the health checks of all nodes have marked exactly these servers as unhealthy. */
  async function untilUnhealthy(servers: readonly string[]): Promise<void> {
    for (const pool of algorithms) {
      const { id } = (await ams.askGateway('GET', `/upstreams/${pool}`)).body
      await eventually(async () => {
        const report: TargetList = (await ams.askGateway('GET', `/cluster/targets?upstream=${id}`)).body
        expect(report.unanswered).to.deep.equal([])
        const verdicts = report.data.flatMap(({ target, unhealthy_on }) => unhealthy_on.map(() => target))
        const expected = servers.flatMap((server) => Array(report.nodes).fill(targetOf(server).target))
        expect(verdicts, pool).to.have.members(expected)
      })
    }
  }

  async function expectNoCrossing(pools: readonly string[]): Promise<void> {
    expectOnly(serversIn.ams, await sample(inAms, pools, 16))
    expectOnly(serversIn.fra, await sample(inFra, pools, 16))
  }
})

interface Sample {
  /** A label with the protocol, the pool and the node. */
  readonly way: string
  /** The server of each request. */
  readonly servers: readonly string[]
}

/** Sends this many requests for each caller, pool and protocol, up to 16 at once. Each must succeed. */
function sample(
  callers: readonly Caller[],
  pools: readonly string[],
  requests: number,
  only: readonly Protocol[] = protocols,
): Promise<Sample[]> {
  const send = async (caller: Caller, pool: string, protocol: Protocol) => {
    const servers: string[] = []
    while (servers.length < requests)
      servers.push(
        ...(await times(Math.min(16, requests - servers.length), () => caller.call(protocol, pool))),
      )
    return { way: `${protocol} to ${pool} through ${caller.name}`, servers }
  }
  return Promise.all(
    callers.flatMap((caller) =>
      pools.flatMap((pool) => only.map((protocol) => send(caller, pool, protocol))),
    ),
  )
}

function times<T>(length: number, act: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, (_, i) => act(i)))
}

function expectOnly(allowed: readonly string[], samples: readonly Sample[]): void {
  for (const { way, servers } of samples)
    expect(
      servers.filter((server) => !allowed.includes(server)),
      way,
    ).to.deep.equal([])
}

/** Allows five standard deviations of a random choice, which is no deviation for the shares 0 and 1. */
function expectShareInAms({ way, servers }: Sample, share: number): void {
  const near = servers.filter((server) => serversIn.ams.includes(server))
  expect(near.length / servers.length, way).to.be.closeTo(
    share,
    5 * Math.sqrt((share * (1 - share)) / servers.length),
  )
}
