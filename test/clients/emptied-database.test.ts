// A node without a local copy starts on a database that was emptied under a running node.
import { join } from 'node:path'
import { expect } from 'chai'
import { expectCorrectStatuses, KeyedCluster } from '../support/cluster/keyed-cluster.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { PgBouncer } from '../support/programs/pgbouncer.ts'
import { requireProgram } from '../support/programs/program.ts'
import { eventually, until } from '../support/wait.ts'

describe("a new node on an emptied database that another cluster's nodes still use, behind PgBouncer", () => {
  let cluster: KeyedCluster
  let pooler: PgBouncer
  let old: NodeProcess
  let added: NodeProcess

  before(async function () {
    const program = requireProgram(this, 'pgbouncer')
    cluster = await KeyedCluster.start(this)
    const server = {
      host: '127.0.0.1',
      port: cluster.postgres.port,
      user: 'gateway',
      password: 'secret',
      database: 'gateway',
    }
    pooler = await PgBouncer.start(program, server, { server_login_retry: 1 })
    old = await prepareNode()
    await old.launch()
    await cluster.configure(old)
    await cluster.settled()
  })
  beforeEach(async () => {
    added = await prepareNode()
  })
  afterEach(() => cluster.removeNode(added))
  after(async () => {
    await cluster?.remove()
    await pooler?.stop()
  })

  async function prepareNode(): Promise<NodeProcess> {
    const node = await cluster.addNode()
    await node.configure({ postgres: { ...pooler.address } })
    return node
  }

  const readinessOf = async (node: NodeProcess) => (await node.askGateway('GET', '/ready')).status

  async function expectRecovery(): Promise<void> {
    await cluster.settled()
    for (const node of cluster.nodes) expectCorrectStatuses(await cluster.visit(node))
    expect(await readinessOf(added)).to.equal(200)
    await until(async () => (await cluster.sql('select name from datastore_notes')) === '')
  }

  it('is healthy but not ready, and rejects writes, from its start until a local copy is imported', async () => {
    await cluster.loseDatabase()
    await added.launch()
    expect([await readinessOf(added), await readinessOf(old)]).to.deep.equal([503, 200])
    const writes = await Promise.all([
      added.askGateway('DELETE', '/consumers/caller-2'),
      added.askGateway('POST', '/routes', { paths: ['/new'] }),
      added.askGateway('POST', '/config', { config: '_format_version: "3.0"' }),
      added.ask('POST', '/consumers', { username: 'ann' }),
    ])
    for (const { status, text } of writes)
      expect(`${status} ${text}`).to.match(/^503 .*another cluster.*troop migrations up.*nothing was changed/)
    for (const path of ['/health', '/routes'])
      expect((await added.askGateway('GET', path)).status).to.equal(200)
    expect((await cluster.troop(added, 'cluster', 'rotate-key')).code).to.equal(1)
    expect(added.output).to.include('Warning: not ready')
    expectCorrectStatuses(await cluster.visit(old))

    const file = join(old.dir, 'gateway.yml')
    await cluster.troop(old, 'config', 'export', '--copy', '-o', file)
    expect((await cluster.troop(added, 'config', 'import', file)).code).to.equal(0)
    await expectRecovery()
  })

  it('stops being ready when an old node reconnects late, until a dump is restored', async () => {
    const dump = join(old.dir, 'dump')
    await cluster.client('pg_dump', '-F', 'custom', '-f', dump, 'gateway')
    await cluster.kill(old)
    await cluster.loseDatabase()
    await added.launch()
    expect(await readinessOf(added)).to.equal(200)
    await old.launch()
    await eventually(async () => expect(await readinessOf(added)).to.equal(503))

    await cluster.client(
      'pg_restore',
      '--clean',
      '--if-exists',
      '--single-transaction',
      '-d',
      'gateway',
      dump,
    )
    await expectRecovery()
  })

  it('accepts writes as soon as an operator has confirmed the empty database', async () => {
    await cluster.loseDatabase()
    await added.launch()
    expect(await cluster.write(added)).to.equal('503 nowhere')
    await cluster.troop(added, 'migrations', 'up')
    expect(await cluster.write(added)).to.match(/^201/)
    expect(await readinessOf(added)).to.equal(200)
    await cluster.settled()
  })
})
