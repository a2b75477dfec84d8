// Real nodes, and a failover to a standby of Debian's Postgres that lacks the nodes' latest registrations.
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { TcpProxy } from '../support/network/tcp-proxy.ts'
import { NodeProcess, patientCluster, patientPostgres } from '../support/node/node-process.ts'
import { linkAddress, Planes } from '../support/node/planes.ts'
import { untilAllNodesCounted, untilDatastoreResponds } from '../support/node/recovery.ts'
import { checkOutRelease, lastRelease } from '../support/node/released-checkout.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { eventually, until } from '../support/wait.ts'

const unused = { host: '', port: 0, user: '', password: '', database: '' }

describe('a failover that loses node registrations', () => {
  let primary: DebianPostgres
  let standby: DebianPostgres
  let cleanup: AsyncDisposableStack
  let writes = 0

  beforeEach(async function () {
    cleanup = new AsyncDisposableStack()
    primary = cleanup.adopt(await DebianPostgres.primary(requirePostgres(this)), (server) => server.remove())
    standby = cleanup.adopt(await primary.makeStandby(), (server) => server.remove())
  })
  afterEach(() => cleanup.disposeAsync())

  function settingsFor(servers = [primary, standby]): JsonObject {
    const url = `postgres://troop:secret@${servers.map(({ port }) => `127.0.0.1:${port}`)}/postgres`
    return { postgres: { url, ...patientPostgres }, cluster: patientCluster }
  }

  async function start(servers?: DebianPostgres[]): Promise<NodeProcess> {
    return cleanup.adopt(await NodeProcess.start(unused, settingsFor(servers)), (node) => node.remove())
  }

  /** The standby has all that is committed now, and gets nothing more. */
  async function leaveStandbyBehind(): Promise<void> {
    const [{ lsn } = {}] = await primary.query('select pg_current_wal_lsn() as lsn')
    await until(
      async () => (await standby.query(`select where pg_last_wal_replay_lsn() >= '${lsn}'`)).length > 0,
    )
    await standby.stop()
  }

  async function failOver(nodes: readonly NodeProcess[]): Promise<void> {
    await primary.stop()
    await standby.start()
    await standby.promote()
    for (const node of nodes) await untilDatastoreResponds(node)
  }

  async function newestName(): Promise<string> {
    return (await primary.query('select name from nodes order by life desc'))[0]?.name
  }

  /** Returns the count and the lagging nodes of a write. */
  async function write(node: NodeProcess): Promise<[string | null, string | null]> {
    const { status, headers, text } = await node.askGateway('POST', '/consumers', {
      username: `user-${++writes}`,
    })
    expect(status, text).to.equal(201)
    return [headers.get('x-troop-applied'), headers.get('x-troop-lagging')]
  }

  /** Nodes that reach the new primary register again, and may be reported as lagging too until they have. */
  function untilWritesSay(node: NodeProcess, count: string, lagging: string | null): Promise<void> {
    return eventually(async () => {
      const answer = await write(node)
      expect(answer).to.deep.equal([count, lagging])
    })
  }

  async function expectNamed(node: NodeProcess, name: string, of: number): Promise<void> {
    const [count, lagging] = await write(node)
    expect(count).to.match(new RegExp(`/${of}$`))
    expect(lagging).to.include(name)
  }

  async function statusOn(node: NodeProcess, name: string): Promise<string | undefined> {
    const { body } = await node.askGateway('GET', '/cluster')
    return body.data.find((member: JsonObject) => member.name === name)?.status
  }

  async function forceLeave(node: NodeProcess, name: string): Promise<void> {
    const { status, text } = await node.askGateway('DELETE', `/cluster/nodes/${encodeURIComponent(name)}`)
    expect(status, text).to.be.within(200, 204)
  }

  it('reports a cut-off node as lagging, also on a node that starts later, until a single force-leave', async () => {
    const [a, b] = [await start(), await start()]
    await leaveStandbyBehind()
    const c = await start()
    const name = await newestName()
    await untilAllNodesCounted([a, b, c])
    expect(await write(a)).to.deep.equal(['3/3', null])
    c.signal('SIGSTOP')
    cleanup.defer(() => c.signal('SIGCONT'))
    await until(async () => (await statusOn(a, name)) === 'failed')
    await failOver([a, b])
    for (const node of [a, b]) await expectNamed(node, name, 3)
    for (const node of [a, b]) await untilWritesSay(node, '2/3', name)
    expect(await statusOn(a, name)).to.equal('failed')

    const events = await standby.query(
      `select body::jsonb -> 'new' as row from events where body like '%${name}%'`,
    )
    expect(
      events.map(({ row }) => typeof row.life),
      'one event, which is no join',
    ).to.deep.equal(['number'])
    await a.logged(/the datastore has lost changes/)
    const logs = join(a.dir, 'work', 'logs')
    const [report = ''] = (await readdir(logs)).filter((file) => /^lost-changes-.*json$/.test(file))
    expect(JSON.parse(await readFile(join(logs, report), 'utf8')).nodes).to.deep.equal([name])

    const late = await start()
    await untilWritesSay(late, '3/4', name)
    await forceLeave(late, name)
    for (const node of [a, b, late]) expect(await write(node)).to.deep.equal(['3/3', null])

    c.signal('SIGCONT')
    await untilAllNodesCounted([a, b, c, late])
    expect(await write(a)).to.deep.equal(['4/4', null])
  })

  it('reports a node of the last release as lagging along with another node, and counts it under its name when it returns', async function () {
    const release = cleanup.adopt(await checkOutRelease(this, lastRelease.commit), (one) => one.remove())
    const startOlder = async () => {
      const node = await NodeProcess.prepare(unused, settingsFor(), { checkout: release.dir })
      await cleanup.adopt(node, () => node.remove()).launch()
      return node
    }
    const [a, b] = [await start(), await startOlder()]
    await leaveStandbyBehind()
    const c = await startOlder()
    const name = await newestName()
    const names = 'select name from nodes order by name'
    const before = await primary.query(names)
    await untilAllNodesCounted([a, b, c])
    c.signal('SIGSTOP')
    cleanup.defer(() => c.signal('SIGCONT'))
    await until(async () => (await statusOn(b, name)) === 'failed')
    await failOver([a, b])
    await expectNamed(a, name, 3)
    for (const node of [a, b]) await untilWritesSay(node, '2/3', name)

    c.signal('SIGCONT')
    await untilAllNodesCounted([a, b, c])
    for (const node of [a, b, c]) await untilWritesSay(node, '3/3', null)
    expect(await standby.query(names)).to.deep.equal(before)
  })

  it('reports a node as lagging that restarted during the lost period, and reaches its peers but not the new primary', async () => {
    const [a, c] = [await start(), await start([primary])]
    const name = await newestName()
    c.signal('SIGTERM')
    await c.ended()
    await leaveStandbyBehind()
    await c.launch()
    await untilAllNodesCounted([a, c])
    await failOver([a])
    await until(async () => (await standby.query(`select from nodes where status = 'alive'`)).length === 2)
    await expectNamed(a, name, 2)
  })

  it('reports a cut-off data plane as lagging, and counts it under its name when it returns', async () => {
    const planes = cleanup.adopt(await Planes.make(), (all) => all.remove())
    const a = await planes.startControlPlane(settingsFor())
    const wire = await TcpProxy.to('127.0.0.1', Number(linkAddress(a).split(':').at(-1)))
    cleanup.defer(() => wire.stop())
    await leaveStandbyBehind()
    await planes.startDataPlane([`127.0.0.1:${wire.port}`])
    const name = await newestName()
    await untilWritesSay(a, '2/2', null)
    wire.cut()
    wire.isolate()
    await failOver([a])
    await expectNamed(a, name, 2)
    await untilWritesSay(a, '1/2', name)

    const late = await planes.startControlPlane(settingsFor())
    await untilWritesSay(late, '2/3', name)
    await forceLeave(late, name)
    for (const node of [a, late]) expect(await write(node)).to.deep.equal(['2/2', null])

    wire.reconnect()
    await untilWritesSay(a, '3/3', null)
    expect(await standby.query(`select name from nodes where role = 'data_plane'`)).to.deep.equal([{ name }])
  })

  it('makes nodes announce their plugins again, although no change log event is lost', async () => {
    const planes = cleanup.adopt(await Planes.make(), (all) => all.remove())
    const a = await planes.startControlPlane(settingsFor())
    await planes.startDataPlane([a])
    const announced = async (server: DebianPostgres) =>
      (await server.query('select from nodes where announcement is not null and applied is not null')).length
    await until(async () => (await announced(primary)) === 2)
    await untilWritesSay(a, '2/2', null)
    // The standby is then like one that the announcements have not reached.
    await primary.query('update nodes set announcement = null')
    await leaveStandbyBehind()
    await failOver([a])
    await until(async () => (await announced(standby)) === 2)
  })
})
