// Nodes restart while Postgres is unreachable: they serve from their local copies, and never accept a key
// whose revocation they have acknowledged.

import { execFile } from 'node:child_process'
import { cp, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { type WorkingDir, workingDirAt } from '../../../src/node/host/working-dir.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease, type ReleasedCheckout } from '../../support/node/released-checkout.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { root } from '../../support/sources.ts'
import { eventually, until } from '../../support/wait.ts'

/** The copy reads these in three pages. */
const keys = Array.from({ length: 3000 }, (_, i) => `key-${i}`)

describe('restarts without Postgres', () => {
  let server: TestServer
  let group: NodeGroup
  let release: ReleasedCheckout | undefined
  let nodes: readonly [NodeProcess, NodeProcess, NodeProcess]
  const revoked = new Set<string>()

  before(async () => {
    // A killed server must not lose changes that it has confirmed.
    server = await testServer({ synchronous_commit: 'on' })
    group = await NodeGroup.make(await server.database())
    const first = await group.start(await fixedSettings())
    for (const [name, plugin] of Object.entries({ keys: 'key-auth', badges: 'badges' })) {
      await write(first, 'POST', '/apis', {
        name,
        request_path: `/${name}`,
        upstream_url: group.upstream.url,
      })
      await write(first, 'POST', `/apis/${name}/plugins`, { name: plugin })
    }
    await write(first, 'POST', '/consumers', { username: 'bob' })
    for (const code of ['good', 'revoked']) await write(first, 'POST', '/consumers/bob/badges', { code })
    await group.database.query(
      'insert into keyauth_credentials (consumer_id, key) select id, unnest($1::text[]) from consumers',
      [keys],
    )
    const others = await Promise.all([group.start(await fixedSettings()), group.start(await fixedSettings())])
    nodes = [first, ...others]
    await settled()
  })
  after(async () => {
    await Promise.all(group?.nodes.map((node) => node.remove()) ?? [])
    await group?.upstream.stop()
    await server?.remove()
    await release?.remove()
  })

  /** A node that waits prints no address. */
  const fixedSettings = async () => ({
    admin_api_listen: await freeAddress(),
    custom_plugins: [join(root, 'test/support/plugins/api-badges.ts')],
  })

  const dirOf = (node: NodeProcess): WorkingDir => workingDirAt(join(node.dir, 'work'))
  const command = (node: NodeProcess, ...words: string[]) =>
    new Promise<{ code: number | null; stdout: string }>((resolve) => {
      const args = [troopProgram, ...words, '-c', node.configPath]
      const child = execFile(process.execPath, args, (_, stdout) => resolve({ code: child.exitCode, stdout }))
    })
  const statusOf = async (node: NodeProcess, key: string) => (await node.call(`/keys?apikey=${key}`)).status

  /** Returns `X-Troop-Applied`. */
  const write = async (node: NodeProcess, method: string, path: string, body?: JsonObject) => {
    const { status, text, headers } = await node.ask(method, path, body)
    expect(status, text).to.be.below(300)
    return headers.get('x-troop-applied')
  }

  const revoke = async (node: NodeProcess, key: string) => {
    const [{ id }] = await group.database.query('select id from keyauth_credentials where key = $1', [key])
    revoked.add(key)
    return write(node, 'DELETE', `/consumers/bob/key-auth/${id}`)
  }

  /**
   * Waits until each node has a lease for its current generation (registration number) on its disk, and has
   * met all others.
   */
  const settled = (some: readonly NodeProcess[] = nodes, members = 3) =>
    until(async () => {
      const rows = await group.database.query(`select name, life::int from nodes where status = 'alive'`)
      const states = some.map(async (node) => {
        const { receiptFile, controlFile } = dirOf(node)
        const { leaseEndsAt, registration } =
          (await readReceipt(receiptFile, await readCopyId(controlFile), noKeys())) ?? {}
        const isCurrent = rows.some(
          ({ name, life }) => name === registration?.name && life === registration?.life,
        )
        return Boolean(leaseEndsAt) && isCurrent && (await countAlive(node)) === members
      })
      return (await Promise.all(states)).every(Boolean)
    })

  const countAlive = async (node: NodeProcess) => (await node.ask('GET', '/cluster?status=alive')).body.total

  const end = async (node: NodeProcess, signal: NodeJS.Signals) => {
    node.signal(signal)
    await node.ended()
  }

  const bringPostgresBack = async (resumed: readonly NodeProcess[]) => {
    await server.start()
    await Promise.all(resumed.map((node) => node.logged(/the start from the local copy is completed/)))
  }

  /** Launches a node that must wait. The result resolves when the node serves. */
  const launchWaiting = async (node: NodeProcess, reason: RegExp) => {
    const started = node.launch()
    started.catch(() => undefined)
    await Promise.race([node.logged(/Waiting for Postgres/), started])
    expect(node.output).to.match(reason).and.not.include('Started')
    return { started }
  }

  it('accepts every key, even unused ones, and no revoked key after Postgres and all nodes were killed', async () => {
    const traffic = nodes.map((node) => new Traffic(node, ['/keys?apikey=key-2999']))
    for (let i = 0; i < 30; i++)
      expect(await revoke(nodes[i % 3] as NodeProcess, `key-${i * 7}`)).to.equal('3/3')
    const [{ id }] = await group.database.query(`select id from badges where code = 'revoked'`)
    expect(await write(nodes[1], 'DELETE', `/consumers/bob/badges/${id}`)).to.equal('3/3')
    await server.kill()
    for (const [i, node] of nodes.entries()) expect(await statusOf(node, `key-${2990 + i}`)).to.equal(200)
    for (const one of traffic)
      expect([...(await one.stop()).values()].map(Object.keys)).to.deep.equal([['200']])

    await Promise.all(nodes.map((node) => end(node, 'SIGKILL')))
    await Promise.all(nodes.map((node) => node.launch()))
    const wrong: string[] = []
    const lanes = Array.from({ length: 24 }, async (_, lane) => {
      for (const key of keys.filter((_, i) => i % 24 === lane)) {
        const status = await statusOf(nodes[lane % 3] as NodeProcess, key)
        if (status !== (revoked.has(key) ? 403 : 200)) wrong.push(`${key}: ${status}`)
      }
    })
    await Promise.all(lanes)
    expect(wrong).to.deep.equal([])
    for (const node of nodes) {
      for (const key of revoked) expect(await statusOf(node, key), key).to.equal(403)
      expect((await node.call('/badges', { headers: { badge: 'good' } })).status).to.equal(200)
      expect((await node.call('/badges', { headers: { badge: 'revoked' } })).status).to.equal(401)
      expect((await node.ask('GET', '/ready')).status).to.equal(200)
      await eventually(async () => expect(await countAlive(node)).to.equal(3))
    }
  })

  it('reports `degraded` while it runs from its copy', async () => {
    const [node] = nodes
    expect(node.output).to.include('Postgres is unreachable: the node serves from its local copy')
    const { code, stdout } = await command(node, 'status', '--json')
    expect(JSON.parse(stdout)).to.include({ state: 'degraded', reason: 'it runs from its local copy' })
    expect(code).to.equal(0)
    expect((await node.ask('GET', '/health')).body).to.include({
      ready: true,
      copy: 'complete',
      degraded: true,
    })
    expect((await node.ask('GET', '/metrics')).text).to.match(/^troop_local_copy_resumed 1$/m)
  })

  it('registers all nodes again under their names when Postgres is back, and they agree', async () => {
    const traffic = nodes.map((node) => new Traffic(node, ['/keys?apikey=key-2999']))
    await bringPostgresBack(nodes)
    await settled()
    expect(await revoke(nodes[0], 'key-1')).to.equal('3/3')
    for (const node of nodes) expect(await statusOf(node, 'key-1')).to.equal(403)
    for (const one of traffic)
      expect([...(await one.stop()).values()].map(Object.keys)).to.deep.equal([['200']])
    const verified = await command(nodes[0], 'cluster', 'verify')
    expect(verified.code, verified.stdout).to.equal(0)
    expect(JSON.parse((await command(nodes[0], 'status', '--json')).stdout).state).to.equal('running')
    expect((await nodes[0].ask('GET', '/health')).body).to.not.have.property('degraded')
    expect((await stat(dirOf(nodes[0]).copyDir)).mode & 0o777).to.equal(0o700)
  })

  it('refuses a restart with settings that Postgres does not accept, and keeps serving', async () => {
    const { host, port, user, database } = group.database
    await nodes[0].configure({ postgres: { host, port, user, database, password: 'wrong' } })
    const { code, stdout } = await command(nodes[0], 'restart')
    await nodes[0].configure({})
    expect(stdout).to.match(/Not restarted: .*refused the login.*would leave the cluster/)
    expect(code).to.equal(1)
    expect(await statusOf(nodes[0], 'key-2')).to.equal(200)
  })

  it('starts from its copy while the log is locked, and registers when the lock is released', async () => {
    const [node] = nodes
    const lock = `pg_advisory_lock(hashtextextended('troop:public', 0))`
    const holder = `from pg_stat_activity where wait_event = 'PgSleep'`
    const locking = group.database.query(`select ${lock}, pg_sleep(600)`).catch(() => undefined)
    await until(async () => (await group.database.query(`select ${holder}`)).length > 0)
    await end(node, 'SIGKILL')
    await node.launch()
    expect(node.output).to.include('serves from its local copy').and.include('Postgres takes no changes')
    expect(await statusOf(node, 'key-2')).to.equal(200)
    await group.database.query(`select pg_terminate_backend(pid) ${holder}`)
    await Promise.all([locking, node.logged(/the start from the local copy is completed/)])
    await settled()
  })

  it('lets a node that stopped during an outage resume, but makes a clone and a node that left the cluster wait', async () => {
    const [paused, witness, left] = nodes
    expect((await command(left, 'stop')).stdout).to.not.include('stays registered')
    await left.ended()
    await server.stop()
    expect((await command(paused, 'stop')).stdout).to.include('stays registered')
    await paused.ended()
    await eventually(async () =>
      expect((await witness.ask('GET', '/cluster?status=failed')).body.total).to.equal(1),
    )

    const clone = await NodeProcess.prepare(group.database, await fixedSettings())
    group.nodes.push(clone)
    await cp(dirOf(paused).path, dirOf(clone).path, { recursive: true })
    await launchWaiting(clone, /the advertised address has changed/)
    expect((await command(clone, 'stop')).code).to.equal(0)
    await clone.ended()

    await paused.launch()
    expect(await statusOf(paused, 'key-3')).to.equal(200)
    const { started } = await launchWaiting(left, /this node has left the cluster/)
    expect((await left.ask('GET', '/health')).status).to.equal(200)
    const ready = await left.ask('GET', '/ready')
    expect(ready.status).to.equal(503)
    expect(ready.body.reason).to.match(/waits for Postgres.*has left the cluster/)
    const status = await command(left, 'status')
    expect(status.stdout).to.match(/waits for Postgres: the database cannot be reached/)
    expect(status.code).to.equal(1)

    await bringPostgresBack([paused])
    await started
    await settled()
    expect(await revoke(left, 'key-3')).to.equal('3/3')
  })

  it('resumes in a cluster with the last release, but not from a copy of that release', async function () {
    release = await checkOutRelease(this, lastRelease.commit)
    const [resumed, other, downgraded] = nodes
    await end(downgraded, 'SIGKILL')
    downgraded.how = { checkout: release.dir }
    await downgraded.launch()
    await settled([resumed, other])
    expect(await revoke(downgraded, 'key-4')).to.equal('3/3')

    await server.stop()
    await end(resumed, 'SIGKILL')
    await eventually(async () => expect(await countAlive(downgraded)).to.equal(2))
    await resumed.launch()
    expect(await statusOf(resumed, 'key-4')).to.equal(403)
    await eventually(async () => expect(await countAlive(downgraded)).to.equal(3))

    await end(downgraded, 'SIGKILL')
    downgraded.how = {}
    const reason = /the last run did not leave a complete copy|the version of Troop has changed/
    const { started } = await launchWaiting(downgraded, reason)
    await bringPostgresBack([resumed])
    await started
    expect(await statusOf(downgraded, 'key-4')).to.equal(403)
    await settled()
  })

  it('fetches from other nodes what its copy lacks, before it serves', async () => {
    const [node, other] = nodes
    const { copyDir } = dirOf(node)
    const older = join(node.dir, 'older')
    const isRows = (path: string) => !path.endsWith('receipt')
    node.signal('SIGSTOP')
    await cp(copyDir, older, { recursive: true, filter: isRows })
    node.signal('SIGCONT')
    expect(await revoke(other, 'key-5')).to.equal('3/3')
    await server.stop()
    await end(node, 'SIGKILL')
    // The disk has lost the last commit of the rows.
    await cp(older, copyDir, { recursive: true })
    await node.launch()
    expect(await statusOf(node, 'key-5')).to.equal(403)
    await bringPostgresBack([node])
    await settled()
  })

  it('does not touch a database that comes back empty, and serves from its copy until it is restored', async () => {
    const [resumed, running] = nodes
    await group.database.query('alter schema public rename to backup; create schema public')
    await server.stop()
    await end(resumed, 'SIGKILL')
    await resumed.launch()
    await server.start()
    await resumed.logged(/the database has no tables of troop/)
    expect(await group.database.query(`select from pg_tables where schemaname = 'public'`)).to.deep.equal([])
    for (const node of [resumed, running]) {
      expect(await statusOf(node, 'key-200')).to.equal(200)
      expect(await statusOf(node, 'key-1')).to.equal(403)
    }

    await group.database.query('drop schema public; alter schema backup rename to public')
    await resumed.logged(/the start from the local copy is completed/)
    await settled()
  })

  it('responds to probes if Postgres fails between its registration and its first load', async () => {
    const [node] = nodes
    await end(node, 'SIGKILL')
    // With a receipt, the node would load its copy instead.
    await rm(dirOf(node).receiptFile)
    const locking = group.database
      .query('begin; lock table routes; select pg_sleep(600)')
      .catch(() => undefined)
    const started = node.launch()
    await node.logged(/catalog loads/)
    await server.kill()
    await locking
    await node.logged(/Waiting for Postgres/)
    expect((await node.ask('GET', '/health')).status).to.equal(200)
    expect((await node.ask('GET', '/ready')).status).to.equal(503)
    await server.start()
    await started
    await settled()
  })

  it('keeps no lease from a generation that rejected requests while stale, since writes stop waiting for such a node', async () => {
    const [node] = nodes
    await end(node, 'SIGKILL')
    await node.configure({ cluster: { ...patientCluster, on_stale: 'refuse', max_staleness: '30s' } })
    await node.launch()
    const { receiptFile, controlFile } = dirOf(node)
    await until(
      async () => (await readReceipt(receiptFile, await readCopyId(controlFile), noKeys())) !== undefined,
    )
    await server.stop()
    expect((await command(node, 'stop')).stdout).to.not.include('stays registered')
    await node.ended()
    await node.configure({})
    const { started } = await launchWaiting(node, /ran with cluster.on_stale: refuse/)
    await server.start()
    await started
    await settled()
  })

  it('applies its files when Postgres returns, and refuses a restart that would lose the copy', async () => {
    const [node] = nodes
    const file = join(node.dir, 'gateway.yml')
    const service = { name: 'late', url: group.upstream.url, routes: [{ name: 'late', paths: ['/late'] }] }
    await writeFile(file, JSON.stringify({ _format_version: '3.0', services: [service] }))
    await server.stop()
    await node.configure({ cluster: { ...patientCluster, start_without_postgres: 'never' } })
    expect((await command(node, 'restart')).stdout).to.match(/Not restarted: the database cannot be reached/)
    await node.configure({ apply: [file] })
    await end(node, 'SIGTERM')
    await node.launch()
    expect((await node.call('/late')).status).to.equal(404)
    await bringPostgresBack([node])
    await eventually(async () => expect((await node.call('/late')).status).to.equal(200))
  })

  it('starts and acknowledges with a copy folder that is unusable, and deletes it if the local copy is set to `never`', async () => {
    const [other, node] = nodes
    const { copyDir } = dirOf(node)
    await end(node, 'SIGKILL')
    await rm(copyDir, { recursive: true })
    await writeFile(copyDir, 'no folder')
    await node.launch()
    await settled([other])
    expect(await revoke(node, 'key-6')).to.equal('3/3')
    await end(node, 'SIGKILL')
    await node.configure({ cluster: { ...patientCluster, start_without_postgres: 'never' } })
    await node.launch()
    expect(await stat(copyDir).catch(({ code }) => code)).to.equal('ENOENT')
  })
})
