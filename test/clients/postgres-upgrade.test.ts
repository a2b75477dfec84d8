// Follows docs/guides/upgrade-postgres.md from Debian's Postgres to a newer one, with a control plane and two
// data planes, of which one is cut off. TEST_RELEASE chooses the commit of the nodes.
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import pg from 'pg'
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { Reader, readPage } from '../support/manual/reader.ts'
import { TcpProxy } from '../support/network/tcp-proxy.ts'
import { troopProgram } from '../support/node/bundle.ts'
import { type Launch, type NodeProcess, patientPostgres } from '../support/node/node-process.ts'
import { linkAddress, Planes } from '../support/node/planes.ts'
import { untilDatastoreResponds } from '../support/node/recovery.ts'
import { checkOutRelease, lastRelease } from '../support/node/released-checkout.ts'
import { nameOf, untilResumable, writeToAll } from '../support/node/remote-planes.ts'
import { Revokers } from '../support/node/revokers.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { skipWithout } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { eventually, until } from '../support/wait.ts'

const guide = readPage('upgrade-postgres.md')
const keys = ['busy', 'unused', 'first', 'second', 'third']
/** pg_upgrade refuses to run as root. */
const asPostgres =
  process.getuid?.() === 0 ? ['setpriv', '--reuid=postgres', '--regid=postgres', '--init-groups'] : []

const loginTo = (...servers: DebianPostgres[]) => ({
  postgres: {
    url: `postgres://gateway:secret@${servers.map(({ port }) => `127.0.0.1:${port}`)}/troop`,
    ...patientPostgres,
  },
})

describe('an upgrade of Postgres', () => {
  let cleanup: AsyncDisposableStack
  let oldBin: string
  let newBin: string
  let old: DebianPostgres
  let next: DebianPostgres
  let planes: Planes
  let controlPlane: NodeProcess
  let linked: NodeProcess
  let cutOff: NodeProcess
  let wire: TcpProxy
  let cluster: string
  let how: Launch
  let stopTraffic: () => Promise<{ passed: number; failed: unknown[] }>

  beforeEach(async function () {
    cleanup = new AsyncDisposableStack()
    oldBin = requirePostgres(this)
    newBin = process.env.TEST_NEWER_POSTGRES ?? skipWithout(this, 'TEST_NEWER_POSTGRES')
    how = await launchOf(this, process.env.TEST_RELEASE)
    old = await startServer(oldBin, { wal_level: 'logical' })
    await createDatabase(old)
    planes = cleanup.adopt(await Planes.make(), (all) => all.remove())
  })
  afterEach(() => cleanup.disposeAsync())

  async function launchOf(context: Mocha.Context, commit: string | undefined): Promise<Launch> {
    if (!commit) return {}
    return { checkout: cleanup.adopt(await checkOutRelease(context, commit), (one) => one.remove()).dir }
  }

  async function startServer(bin: string, settings?: Record<string, string>): Promise<DebianPostgres> {
    const server = cleanup.adopt(await DebianPostgres.primary(bin), (one) => one.remove())
    if (!settings) return server
    await server.stop()
    await server.start(settings)
    return server
  }

  /** Its owner is not a superuser, so Postgres 16 and newer restrict the replication worker. */
  async function createDatabase(server: DebianPostgres): Promise<void> {
    await server.query(`create role gateway login password 'secret'`)
    await server.query('create database troop owner gateway')
  }

  async function queryAt({ port }: DebianPostgres, text: string): Promise<pg.QueryResultRow | undefined> {
    const client = new pg.Client(`postgres://troop:secret@127.0.0.1:${port}/troop`)
    await client.connect()
    return (await client.query(text).finally(() => client.end())).rows[0]
  }

  async function startCluster(login: JsonObject = loginTo(old)): Promise<void> {
    controlPlane = await planes.startControlPlane(login, how)
    await Revokers.prepare(controlPlane)
    for (const key of keys) await writeToAll(controlPlane, 'POST /consumers/ada/key-auth', { key })
    wire = await TcpProxy.to('127.0.0.1', Number(linkAddress(controlPlane).split(':').at(-1)))
    cleanup.defer(() => wire.stop())
    linked = await planes.startDataPlane([controlPlane], {}, how)
    cutOff = await planes.startDataPlane([`127.0.0.1:${wire.port}`], {}, how)
    for (const node of [controlPlane, linked, cutOff]) await untilResumable(node)
    cluster = (await queryAt(old, 'select id from cluster'))?.id
    stopTraffic = sendTraffic([linked, cutOff])
    cleanup.defer(async () => void (await stopTraffic()))
    wire.cut()
    wire.isolate()
    await expectRevocation('first')
  }

  function sendTraffic(nodes: readonly NodeProcess[]): typeof stopTraffic {
    const result = { passed: 0, failed: [] as unknown[] }
    let isStopped = false
    const clients = nodes.map(async (node) => {
      while (!isStopped) {
        const outcome = await node.call('/?apikey=busy').then(({ status }) => status, String)
        if (outcome === 200) result.passed++
        else result.failed.push(outcome)
        await systemClock.sleep(20)
      }
    })
    return async () => {
      isStopped = true
      await Promise.all(clients)
      return result
    }
  }

  /** The linked data plane may be reported as lagging too while it reconnects. */
  async function expectRevocation(key: string, nodes = 3): Promise<void> {
    const { status, headers, text } = await controlPlane.askGateway('DELETE', `/key-auths/${key}`)
    expect(status, text).to.equal(204)
    expect(headers.get('x-troop-applied')).to.match(new RegExp(`/${nodes}$`))
    const lagging = headers.get('x-troop-lagging')
    expect(lagging).to.include(await nameOf(cutOff))
    expect((await cutOff.call(`/?apikey=${key}`)).status).to.equal(200)
    const isRevoked = async () => (await linked.call(`/?apikey=${key}`)).status === 401
    if (lagging?.includes(await nameOf(linked))) await until(isRevoked)
    else expect(await isRevoked()).to.equal(true)
  }

  /** Runs the commands of a section of the guide. */
  function follow(heading: string, reader = readerOf()): Promise<void> {
    const [section = ''] = guide.slice(guide.indexOf(`# ${heading}\n`)).split(/\n##+ /)
    expect(section).to.include('```sh\n')
    return reader.followPassage(section)
  }

  function readerOf(from = old, through: readonly string[] = []): Reader {
    const urlOf = ({ port }: DebianPostgres) => `postgres://troop:secret@127.0.0.1:${port}/troop`
    const PATH = `${next.bin}:${process.env.PATH}`
    return new Reader({
      dir: next.dir,
      env: { PATH, PGUSER: 'troop', old: urlOf(from), new: urlOf(next) },
      through,
      localize: (page) =>
        page
          .replace('/usr/lib/postgresql/15/bin', oldBin)
          .replace('/srv/postgres/15', join(from.dir, 'data'))
          .replace('/srv/postgres/18', join(next.dir, 'data')),
    })
  }

  async function stopControlPlane(): Promise<void> {
    controlPlane.signal('SIGTERM')
    expect(await controlPlane.ended()).to.equal(0)
  }

  /** Leaves both servers stopped. */
  async function runPgUpgrade(from = old): Promise<void> {
    next = await startServer(newBin)
    await Promise.all([from.stop(), next.stop()])
    const reader = readerOf(from, asPostgres)
    // Postgres 18 has checksums by default, and pg_upgrade needs the setting of the old server.
    await reader.run('pg_checksums --disable --no-sync data')
    await follow('With pg_upgrade', reader)
  }

  async function startEmptyServer(bin = newBin): Promise<void> {
    next = await startServer(bin)
    await createDatabase(next)
  }

  /** No data plane has looked up the key `unused` before. */
  async function takeOverAddress(): Promise<void> {
    for (const node of [linked, cutOff]) expect((await node.call('/?apikey=unused')).status).to.equal(200)
    await next.start({ port: String(old.port) })
    const version = 'select current_setting($$server_version_num$$)::int / 10000 as major'
    expect((await queryAt(old, version))?.major).to.be.above(Number(/\/(\d+)\/bin/.exec(oldBin)?.[1]))
  }

  async function switchServers(): Promise<void> {
    await Promise.all([old.stop(), next.stop()])
    await takeOverAddress()
  }

  /**
   * Checks the pass criteria with the first write after the upgrade, and lets the other data plane return.
   */
  async function expectSameCluster(server = old): Promise<void> {
    await expectRevocation('third')
    expect(await queryAt(server, 'select id from cluster')).to.deep.equal({ id: cluster })
    expect(await statusOf(controlPlane)).not.to.include('dropped-data-planes')
    const logs = await readdir(join(controlPlane.dir, 'work', 'logs'))
    expect(logs.filter((file) => file.startsWith('lost-changes'))).to.deep.equal([])
    await expectReturn()
  }

  async function expectReturn(): Promise<void> {
    wire.reconnect()
    for (const key of ['first', 'third'])
      await eventually(async () => expect((await cutOff.call(`/?apikey=${key}`)).status).to.equal(401))
    const { passed, failed } = await stopTraffic()
    expect(failed).to.deep.equal([])
    expect(passed).to.be.above(0)
  }

  /** Fails if the exit code is not 0. */
  function statusOf(node: NodeProcess): Promise<string> {
    return runProgram(process.execPath, troopProgram, 'status', '-c', node.configPath)
  }

  it('keeps the data planes registered through pg_upgrade', async () => {
    await startCluster()
    await stopControlPlane()
    await runPgUpgrade()
    await takeOverAddress()
    await controlPlane.launch()
    await expectSameCluster()
  })

  it('keeps the data planes registered through a dump and its restore', async () => {
    await startCluster()
    await startEmptyServer()
    await follow('Stop the writes')
    expect((await controlPlane.askGateway('DELETE', '/key-auths/second')).status).to.equal(503)
    await stopControlPlane()
    await follow('With dump and restore')
    await switchServers()
    await controlPlane.launch()
    await expectSameCluster()
  })

  it('keeps the data planes registered through a blue/green upgrade with a first copy', async () => {
    await startCluster()
    await startEmptyServer()
    await follow('Blue/green with logical replication')
    await expectRevocation('second')
    await stopControlPlane()
    await follow('Stop the writes')
    await follow('End the replication')
    await switchServers()
    await controlPlane.launch()
    await expectSameCluster()
  })

  it("lets a provider's upgraded clone replace the database, and a running control plane prepare it for the next control plane", async () => {
    await startCluster()
    await queryAt(old, 'create publication troop for all tables')
    const clone = cleanup.adopt(await old.makeStandby(), (one) => one.remove())
    await clone.promote()
    await runPgUpgrade(clone)
    await next.start()
    await readerOf().run(
      `psql "$new" -c "create subscription troop connection '$old' publication troop with (copy_data = false)"`,
    )
    await expectRevocation('second')
    await follow('Stop the writes')
    await follow('End the replication')
    await switchServers()
    await controlPlane.logged(/datastore has moved/)
    await stopControlPlane()
    const cluster = { data_plane_listen: linkAddress(controlPlane) }
    controlPlane = await planes.startControlPlane({ ...loginTo(old), cluster }, how)
    await expectSameCluster()
  })

  it('moves running nodes to another address, also within a major version', async () => {
    await startEmptyServer(oldBin)
    await startCluster(loginTo(old, next))
    await follow('Blue/green with logical replication')
    await expectRevocation('second')
    await follow('Stop the writes')
    await follow('End the replication')
    await old.stop()
    await controlPlane.logged(/datastore has moved/)
    await untilDatastoreResponds(controlPlane)
    await stopControlPlane()
    await controlPlane.configure(loginTo(next))
    await controlPlane.launch()
    await expectSameCluster(next)
  })

  it('keeps the data planes registered for a working directory of the last release', async function () {
    const newer = how
    how = await launchOf(this, lastRelease.commit)
    await startCluster()
    await stopControlPlane()
    await runPgUpgrade()
    await takeOverAddress()
    controlPlane.how = newer
    await controlPlane.launch()
    await expectSameCluster()
  })

  it('reports the dropped data planes on a new control plane, until the previous control plane restores them', async () => {
    await startCluster()
    await stopControlPlane()
    await runPgUpgrade()
    await takeOverAddress()
    const former = controlPlane
    controlPlane = await planes.startControlPlane(loginTo(old), how)
    const names = [await nameOf(linked), await nameOf(cutOff)]
    const warning = /Warning: the database is treated as a copy.*/.exec(controlPlane.output)?.[0]
    const status = await statusOf(controlPlane)
    for (const name of names) for (const text of [warning, status]) expect(text).to.include(name)
    expect(await queryAt(old, 'select id from cluster')).not.to.deep.equal({ id: cluster })

    await former.launch()
    expect(former.output).not.to.include('is treated as a copy')
    await expectRevocation('third', 4)
    expect(await statusOf(controlPlane)).not.to.include('dropped-data-planes')
    await expectReturn()
  })
})
