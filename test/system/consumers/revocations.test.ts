// Revocations on real nodes whose caches hold few of their callers, so that requests read the local copy.
//
// 7,000 individual changes and 12 bulk changes reach 20,000 consumers while nodes are killed, paused and
// restarted, disks stall, and Postgres fails over. Once a node has confirmed a change, it must never return
// the previous status. A preloaded library stalls the disks, so the test requires a C compiler.
// TEST_LOAD=0.05 keeps all faults, with fewer individual changes.
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { rowsFile } from '../../../src/catalog/local-copy/sqlite-storage.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { type NodeProcess, patientCluster, type TestResponse } from '../../support/node/node-process.ts'
import { DebianPostgres, requirePostgres } from '../../support/programs/debian-postgres.ts'
import { retryUntil } from '../../support/wait.ts'
import type { Access } from '../faults/stalling-disk.ts'
import { bulkChanges, type Change, consumers, population, singleChanges } from './changes.ts'
import { CrowdedCluster, copyDirOf, metricsOf, stop } from './crowded-cluster.ts'
import { Ledger } from './ledger.ts'
import { ProxyClient } from './proxy-client.ts'

/** Breaks something, awaits `meanwhile`, and repairs it. */
type Fault = (meanwhile: () => Promise<void>) => Promise<void>

const writers = 20
const readersPerNode = 3

/** A write lists a paused node as lagging after this time. */
const hasty = { ...patientCluster, ack_timeout: '1s' }

describe('revocations among 20,000 consumers', function () {
  this.timeout(1_800_000)
  const releases = new AsyncDisposableStack()
  /** Nodes that are paused or down. They get no writes, and no write waits for a request to them. */
  const away = new Set<NodeProcess>()
  let primary: DebianPostgres
  let standby: DebianPostgres
  let cluster: CrowdedCluster
  let controlPlanes: [NodeProcess, NodeProcess]
  let dataPlane: NodeProcess
  let ledger: Ledger

  before(async function () {
    primary = releases.adopt(await DebianPostgres.primary(requirePostgres(this)), (one) => one.remove())
    cluster = await CrowdedCluster.make(this, databaseOn(primary), population, releases)
    standby = releases.adopt(await primary.makeStandby(), (one) => one.remove())
    await primary.query(`alter system set synchronous_standby_names = '*'`)
    await primary.query('select pg_reload_conf()')
    const url = `postgres://troop:secret@127.0.0.1:${primary.port},127.0.0.1:${standby.port}/postgres`
    const settings = { postgres: { url }, cluster: hasty }
    // Without the key filter, the copy must also resolve lookups of deleted keys.
    const unfiltered = { ...settings, filter_keys_max: 0 }
    controlPlanes = [await cluster.startControlPlane(settings), await cluster.startControlPlane(unfiltered)]
    dataPlane = await cluster.startDataPlane(controlPlanes, { cluster: hasty, filter_keys_max: 0 })
    await cluster.untilWhole()
    ledger = new Ledger([...singleChanges, ...bulkChanges], releases.use(new ProxyClient()))
  })
  after(() => releases.disposeAsync())

  const interrupted =
    (node: NodeProcess, interrupt: () => unknown): Fault =>
    async (meanwhile) => {
      away.add(node)
      await interrupt()
      await meanwhile()
      await node.revive()
      away.delete(node)
    }
  const killed = (node: NodeProcess) => interrupted(node, () => node.signal('SIGKILL'))
  const paused = (node: NodeProcess) => interrupted(node, () => node.signal('SIGSTOP'))
  const restarted = (node: NodeProcess) => interrupted(node, () => stop(node))

  const stalled =
    (prefix: string, ...accesses: readonly Access[]): Fault =>
    async (meanwhile) => {
      await cluster.disk.stall(prefix, ...accesses)
      await meanwhile()
      await cluster.disk.untilBlocked('writes')
      await cluster.disk.resume()
    }
  /** The node keeps confirming changes, while its readers find the rows from before them. */
  const lagging = (node: NodeProcess) => stalled(join(copyDirOf(node), rowsFile), 'writes')

  const failover: Fault = async (meanwhile) => {
    await Promise.all([meanwhile(), primary.crash().then(() => standby.promote())])
  }

  it('cause no stale response while nodes are killed, paused and restarted, disks stall and Postgres fails over', async () => {
    const [first, second] = controlPlanes
    const faults = [
      lagging(first),
      lagging(second),
      lagging(dataPlane),
      stalled(copyDirOf(second), 'reads', 'writes'),
      killed(first),
      paused(second),
      paused(dataPlane),
      failover,
      restarted(second),
      killed(dataPlane),
      restarted(dataPlane),
      lagging(first),
    ]
    const share = Math.ceil(singleChanges.length / faults.length / 2)
    const [singles, bulks] = [[...singleChanges], [...bulkChanges]]
    await whileReading(async () => {
      for (const fault of faults) {
        const struck = Promise.withResolvers<void>()
        const during = singles.splice(0, share).toSpliced(share / 2, 0, ...bulks.splice(0, 1))
        // The second share is written during the repair.
        await Promise.all([
          fault(() => makeAll(during).then(struck.resolve)),
          struck.promise.then(() => makeAll(singles.splice(0, share))),
        ])
        expectNothingWrong()
        await cluster.untilWhole()
      }
    })
    expect([singles, bulks], 'changes that were left out').to.deep.equal([[], []])
    await checkEveryChange()
    expectNothingWrong()
    expect(ledger.counts.unanswered).to.be.below(ledger.counts.requests / 10)
  })

  it('are tested with a cache miss in nearly every request', async () => {
    const [node] = controlPlanes
    const misses = async () => (await metricsOf(node)).value('troop_cache_misses_total', { level: 'workers' })
    const before = await misses()
    for (let i = 0; i < 500; i++) await ledger.check(node, consumers - i * 10)
    expect((await misses()) - before).to.be.above(400)
  })

  function expectNothingWrong(): void {
    expect(ledger.wrong.slice(0, 20), `${ledger.wrong.length} wrong responses`).to.deep.equal([])
  }

  /** Keeps evicting the entries of all workers during `work`. */
  async function whileReading(work: () => Promise<void>): Promise<void> {
    let isOver = false
    const read = async (node: NodeProcess) => {
      while (!isOver) {
        const isAnswered = await ledger.check(node, 1 + Math.floor(systemRandom.fraction() * consumers))
        await systemClock.sleep(isAnswered ? 5 : 100)
      }
    }
    const readers = cluster.nodes.flatMap((node) => Array.from({ length: readersPerNode }, () => read(node)))
    await work().finally(() => {
      isOver = true
    })
    await Promise.all(readers)
  }

  async function makeAll(changes: readonly Change[]): Promise<void> {
    const left = changes.values()
    const write = async () => {
      for (const change of left) await make(change)
    }
    await Promise.all(Array.from({ length: writers }, write))
  }

  async function make(change: Change): Promise<void> {
    const sample = change.callers.filter((_, i) => i % 20 === 0)
    // Each node gets two requests at once, which reaches both workers more often than not.
    const checkOn = (nodes: readonly NodeProcess[]) => {
      const present = nodes.filter((node) => !away.has(node))
      return Promise.all(
        [...present, ...present].flatMap((node) => sample.map((one) => ledger.check(node, one))),
      )
    }
    ledger.begin(change)
    // Half of the changes race with lookups of their rows. The others meet caches that never had them.
    if (systemRandom.fraction() < 0.5) void checkOn(cluster.nodes)
    const answer = await write(change)
    await checkOn(ledger.confirm(change, answer, cluster.nodes))
  }

  /** A failed write may have been stored. Its retry then has no position, so a later write gives one. */
  async function write({ request }: Change): Promise<TestResponse> {
    const answer = await ask(...request)
    if (answer && answer.status < 300) return answer
    expect(answer?.status ?? 503, `${request.slice(0, 2)}: ${answer?.text}`).to.equal(503)
    const repeated = await retryUntil(
      () => ask(...request),
      (one) => one !== undefined && one.status < 500,
    )
    expect(repeated?.status, repeated?.text).to.be.oneOf([200, 201, 204, 404, 409])
    return writeMark()
  }

  async function writeMark(): Promise<TestResponse> {
    const add = () => ask('POST', '/consumers', { username: `mark-${systemRandom.hex(8)}` })
    return (await retryUntil(add, (one) => one?.status === 201)) as TestResponse
  }

  function ask(...request: Change['request']): Promise<TestResponse | undefined> {
    const present = controlPlanes.filter((node) => !away.has(node))
    const node = present[Math.floor(systemRandom.fraction() * present.length)] as NodeProcess
    return node.askGateway(...request).catch(() => undefined)
  }

  /** Finds what a node has missed while it was listed as lagging. */
  async function checkEveryChange(): Promise<void> {
    const last = bulkChanges[0] as Change
    await retryUntil(
      async () => ledger.confirm(last, await writeMark(), cluster.nodes),
      (confirmers) => confirmers.length === cluster.nodes.length,
    )
    const callers = [...singleChanges, ...bulkChanges].flatMap((change) => change.callers).values()
    const check = async () => {
      for (const caller of callers)
        for (const node of cluster.nodes) expect(await ledger.check(node, caller), 'answered').to.equal(true)
    }
    await Promise.all(Array.from({ length: writers }, check))
  }
})

function databaseOn(server: DebianPostgres): TestDatabase {
  const address = { host: '127.0.0.1', port: server.port, user: 'troop', password: 'secret' }
  const query = ((text: string) => server.query(text)) as TestDatabase['query']
  return { ...address, database: 'postgres', query, drop: async () => {} }
}
