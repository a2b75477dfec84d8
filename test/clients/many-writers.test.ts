// Many writers on real nodes at once, so that their writes share commits, pushes and receipts (on-disk
// records of acknowledged changes).
import { expect } from 'chai'
import pg from 'pg'
import type { JsonObject } from '../../src/base/json.ts'
import { filesOf } from '../support/admin/users.ts'
import { type TestDatabase, testServer } from '../support/datastore/postgres.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { Planes } from '../support/node/planes.ts'
import { untilAllNodesCounted } from '../support/node/recovery.ts'
import { checkOutRelease, lastRelease } from '../support/node/released-checkout.ts'
import { Revokers } from '../support/node/revokers.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { PgBouncer } from '../support/programs/pgbouncer.ts'
import { requireProgram } from '../support/programs/program.ts'
import { eventually, until } from '../support/wait.ts'

const keysQuery = 'select key from gateway_keyauth_credentials'
const keysIn = async (database: { query(text: string): Promise<pg.QueryResultRow[]> }) =>
  (await database.query(keysQuery)).map(({ key }) => String(key))

/** A write reports a paused node as lagging after this time. */
const hasty = { ...patientCluster, ack_timeout: '1s' }

describe('many writers on all nodes', function () {
  this.timeout(1_800_000)
  let releases: AsyncDisposableStack
  beforeEach(() => {
    releases = new AsyncDisposableStack()
  })
  afterEach(() => releases.disposeAsync())

  const keep = <T extends { remove(): Promise<void> }>(made: T) => releases.adopt(made, () => made.remove())

  async function startThree(database?: TestDatabase, settings: JsonObject = {}): Promise<NodeGroup> {
    const group = keep(await NodeGroup.make(database))
    for (let count = 0; count < 3; count++) await group.start(settings)
    await untilAllNodesCounted(group.nodes)
    await Revokers.prepare(group.nodes[0] as NodeProcess)
    return group
  }

  /** The node stays down until the others have revoked some keys without it. */
  const interrupt = (revokers: Revokers, node: NodeProcess, signal: 'SIGKILL' | 'SIGSTOP') => async () => {
    revokers.unreachable.add(node)
    node.signal(signal)
    const before = revokers.revoked.length
    await until(() => revokers.revoked.length > before + 20)
    await node.revive()
    revokers.unreachable.delete(node)
  }

  for (const writers of [10, 100])
    it(`get no stale response and lose no write in 5,000 revocations by ${writers}, while nodes are killed and paused and Postgres fails over`, async function () {
      const primary = keep(await DebianPostgres.primary(requirePostgres(this)))
      const standby = keep(await primary.makeStandby())
      await primary.query(`alter system set synchronous_standby_names = '*'`)
      await primary.query('select pg_reload_conf()')
      const url = `postgres://troop:secret@127.0.0.1:${primary.port},127.0.0.1:${standby.port}/postgres`
      const nodes: NodeProcess[] = []
      for (let count = 0; count < 3; count++)
        nodes.push(keep(await NodeProcess.start({} as TestDatabase, { postgres: { url }, cluster: hasty })))
      await untilAllNodesCounted(nodes)
      await Revokers.prepare(nodes[0] as NodeProcess)
      const revokers = new Revokers(nodes)
      const failOver = async () => {
        await primary.crash()
        await standby.promote()
        await eventually(async () =>
          expect((await nodes[0]?.askGateway('PUT', '/consumers/probe', {}))?.status).to.equal(200),
        )
      }
      const faults = nodes.flatMap((node) => [
        interrupt(revokers, node, 'SIGKILL'),
        interrupt(revokers, node, 'SIGSTOP'),
      ])
      await revokers.run(writers, 5000, faults.toSpliced(3, 0, failOver))
      await revokers.expectNothingLost(await keysIn(standby))
    })

  it('lose no confirmed write while Postgres is killed', async () => {
    const server = keep(await testServer({ synchronous_commit: 'on' }))
    const group = await startThree(await server.database())
    const revokers = new Revokers(group.nodes)
    const killPostgres = () => server.kill().then(() => server.start())
    await revokers.run(30, 600, [killPostgres, killPostgres, killPostgres])
    await revokers.expectNothingLost(await keysIn(group.database))
  })

  for (const writers of [10, 100])
    it(`get no stale response as ${writers} behind PgBouncer, with data planes, and beside nodes of the last release that write too`, async function () {
      const planes = keep(await Planes.make())
      const pooler = await PgBouncer.start(requireProgram(this, 'pgbouncer'), planes.group.database)
      releases.defer(() => pooler.stop())
      const settings = { postgres: { ...pooler.address }, cluster: hasty }
      const proxying = { ...settings, proxy_listen: '127.0.0.1:0' }
      const carriers = [await planes.startControlPlane(proxying), await planes.startControlPlane(proxying)]
      const { dir: checkout } = keep(await checkOutRelease(this, lastRelease.commit))
      for (let count = 0; count < 2; count++) await planes.group.start(settings, { checkout })
      const dataPlanes = [await planes.startDataPlane(carriers), await planes.startDataPlane(carriers)]
      const [first, second] = carriers as [NodeProcess, NodeProcess]
      await Revokers.prepare(first)
      await eventually(async () =>
        expect(
          (await first.askGateway('PUT', '/consumers/probe', {})).headers.get('x-troop-applied'),
        ).to.equal('6/6'),
      )
      const revokers = new Revokers(planes.group.nodes, dataPlanes)
      await revokers.run(writers, 5000, [
        interrupt(revokers, first, 'SIGKILL'),
        interrupt(revokers, second, 'SIGSTOP'),
        interrupt(revokers, dataPlanes[0] as NodeProcess, 'SIGKILL'),
      ])
      await revokers.expectNothingLost(await keysIn(planes.group.database))
    })

  it('each get their own result if all try to create the same name', async () => {
    const { nodes } = await startThree()
    for (let round = 0; round < 20; round++) {
      const create = (i: number) =>
        (nodes[i % 3] as NodeProcess).askGateway('POST', '/consumers', { username: `twin-${round}` })
      const answers = await Promise.all(Array.from({ length: 10 }, (_, i) => create(i)))
      expect(answers.map(({ status }) => status).sort()).to.deep.equal([201, ...Array(9).fill(409)])
    }
  })

  it('do not deadlock with applies and a psql session that change the same rows, and their writes reach all nodes', async () => {
    const { nodes, database } = await startThree()
    const psql = releases.adopt(new pg.Client(database), (client) => client.end())
    await psql.connect()
    const names = Array.from({ length: 12 }, (_, i) => `shop-${i}`)
    const apply = (port: number) =>
      (nodes[0] as NodeProcess).askGateway(
        'POST',
        '/config/apply',
        filesOf({
          _info: { select_tags: ['file'] },
          services: names.map((name) => ({ name, host: 'shop.test', port })),
        }),
      )
    await apply(1)
    let isOver = false
    const outcomes = new Set<string>()
    const repeat = async (step: (round: number) => Promise<unknown>) => {
      for (let round = 0; !isOver; round++) await step(round)
    }
    const patch = (name: string, i: number) =>
      repeat(async (round) => {
        const node = nodes[i % 3] as NodeProcess
        const { status, text } = await node.askGateway('PATCH', `/services/${name}`, { retries: round % 9 })
        outcomes.add(status === 200 ? 'saved' : `${status} ${text}`)
      })
    // An apply locks its rows in the order of their ids, so this transaction does too.
    const byHand = `begin; select from gateway_services order by id for update; update gateway_services set read_timeout = read_timeout + 1; commit`
    const revokers = new Revokers(nodes)
    await Promise.all([
      ...names.map(patch),
      repeat((round) => apply(2 + round)),
      repeat(async () => {
        await psql.query(byHand)
        const before = revokers.revoked.length
        await until(() => isOver || revokers.revoked.length > before + 5)
      }),
      revokers.run(30, 600).finally(() => (isOver = true)),
    ])
    expect([[...outcomes], revokers.incomplete]).to.deep.equal([['saved'], []])
    await revokers.expectNothingLost(await keysIn(database))
    expect(nodes.map(({ output }) => output).join()).not.to.include('deadlock')
  })
})
