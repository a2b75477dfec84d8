// Postgres responds, but rejects registrations or has lost all data. Nodes start from their local copies, and
// report why.
import { randomUUID } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { expectCorrectStatuses, KeyedCluster } from '../support/cluster/keyed-cluster.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { until } from '../support/wait.ts'

describe('nodes on a Postgres that cannot be used', () => {
  let cluster: KeyedCluster
  let node: NodeProcess

  before(async function () {
    cluster = await KeyedCluster.start(this)
    await cluster.populate()
    node = cluster.nodes[0] as NodeProcess
  })
  after(() => cluster?.remove())

  const set = (name: string, value: string) => cluster.setOnServer(name, value)
  const sleepers = `from pg_stat_activity where wait_event = 'PgSleep'`

  /** A registration fails at its commit, after the trial write has passed. */
  const fillDisk = `
    create function fail() returns trigger language plpgsql as $$
      begin raise exception 'could not extend file' using errcode = 'disk_full'; end $$;
    create trigger fail before insert on events for each row when (new.body like '%"nodes"%') execute function fail()`

  const faults = {
    'is read-only': {
      begin: () => set('default_transaction_read_only', 'on'),
      end: () => set('default_transaction_read_only', 'off'),
      says: 'the database is read-only',
    },
    'is full': {
      begin: () => cluster.sql(fillDisk),
      end: () => cluster.sql('drop function fail() cascade'),
      says: 'no room left on its disk',
    },
    'is out of connections': {
      begin: () => cluster.sql('alter role gateway connection limit 0'),
      end: () => cluster.sql('alter role gateway connection limit -1'),
      says: 'too many connections',
    },
    'has a locked table': {
      async begin() {
        cluster.sql('lock table gateway_keyauth_credentials; select pg_sleep(600)').catch(() => undefined)
        await until(async () => (await cluster.postgres.query(`select ${sleepers}`)).length > 0)
      },
      end: () => cluster.postgres.query(`select pg_terminate_backend(pid) ${sleepers}`),
      says: 'another session holds the table gateway_keyauth_credentials',
    },
    'denies it the tables': {
      begin: () => cluster.sql('revoke all on all tables in schema public from gateway'),
      end: () => cluster.sql('grant all on all tables in schema public to gateway'),
      says: 'denies this node the use of its tables',
    },
    'lacks its synchronous standby': {
      begin: () => set('synchronous_standby_names', 'absent'),
      end: () => set('synchronous_standby_names', ''),
      says: 'Postgres takes no changes',
    },
  }

  it('starts from its local copy if Postgres can count the services, but has lost their long values', async () => {
    const tags = Array.from({ length: 400 }, () => randomUUID())
    expect((await node.askGateway('PATCH', '/services/shop', { tags })).status).to.equal(200)
    await cluster.settled()
    await cluster.kill(node)
    const longValues = await cluster.sql(
      `select reltoastrelid::regclass from pg_class where relname = 'gateway_services'`,
    )
    const repair = await cluster.damage(longValues)
    try {
      await node.launch()
      expect(node.output).to.include('serves from its local copy').and.include('could not open file')
      expectCorrectStatuses(await cluster.visit(node))
    } finally {
      await repair()
    }
    await cluster.settled()
  })

  for (const [name, { begin, end, says }] of Object.entries(faults)) {
    it(`starts from its local copy and serves every caller while Postgres ${name}`, async () => {
      await cluster.kill(node)
      await begin()
      try {
        await node.launch()
        expect(node.output).to.include('serves from its local copy').and.include(says)
        for (const one of cluster.nodes) expectCorrectStatuses(await cluster.visit(one))
      } finally {
        await end()
      }
      await node.logged(/the start from the local copy is completed/)
      await cluster.settled()
    })
  }

  it('pauses its registration instead of leaving the cluster while Postgres is read-only, so that a restart works', async () => {
    await faults['is read-only'].begin()
    try {
      node.signal('SIGTERM')
      await node.ended()
      await node.launch()
      expectCorrectStatuses(await cluster.visit(node))
      await until(async () => (await cluster.conditionOf(node)) === 'read-only')
      expect((await cluster.troop(node, 'status')).stdout)
        .to.include('takes no changes')
        .and.include('read-only')
    } finally {
      await faults['is read-only'].end()
    }
    await cluster.settled()
  })

  it('fails to start if it is configured with an empty database, and keeps its local copy', async () => {
    await cluster.postgres.query('create database typo owner gateway')
    await cluster.kill(node)
    const login = { host: '127.0.0.1', port: cluster.postgres.port, user: 'gateway', password: 'secret' }
    await node.configure({ postgres: { ...login, database: 'typo' } })
    node.launch().catch(() => undefined)
    await node.logged(/Waiting for Postgres: the database has no tables of troop/)
    expect(node.output).to.include('troop migrations up')
    await cluster.kill(node)
    await node.configure({})
  })

  it('keeps serving after the database is emptied and every node is killed, also next to a new node', async () => {
    await cluster.loseDatabase()
    await Promise.all(cluster.nodes.map((one) => cluster.kill(one)))
    await Promise.all(cluster.nodes.map((one) => one.launch()))
    for (const one of cluster.nodes) expectCorrectStatuses(await cluster.visit(one))
    expect(await cluster.sql(`select from pg_tables where schemaname = 'public'`)).to.equal('')
    const { stdout } = await cluster.troop(node, 'status')
    expect(stdout).to.include('has no tables of troop').and.include('troop migrations up')

    // A new pod has no local copy, so it creates the tables.
    const added = await cluster.addNode()
    await added.launch()
    expect(await cluster.write(added)).to.equal('503 nowhere')
    await cluster.removeNode(added)
    await cluster.troop(node, 'migrations', 'up', '--unattended')
    await cluster.kill(node)
    await node.launch()
    for (const one of cluster.nodes) {
      await until(async () => (await cluster.conditionOf(one)) === 'other-cluster')
      expectCorrectStatuses(await cluster.visit(one))
      expect(await cluster.write(one)).to.equal('503 nowhere')
    }
  })

  it('switches to the empty database once an operator confirms, and sets its local copy aside', async () => {
    expect((await cluster.troop(node, 'migrations', 'up')).code).to.equal(0)
    await cluster.settled()
    for (const one of cluster.nodes) expect((await one.call('/shop')).status).to.equal(404)
    const aside = join(node.dir, 'work', 'copy-set-aside')
    const [folder = ''] = await readdir(aside)
    const { stdout } = await cluster.troop(node, 'config', 'export', '--copy-dir', join(aside, folder))
    expect(stdout).to.include('key-399').and.include('/shop')
  })

  it('starts on a datastore that an operator has reset', async () => {
    await Promise.all(cluster.nodes.map((one) => cluster.kill(one)))
    expect((await cluster.troop(node, 'migrations', 'reset', '--yes')).code).to.equal(0)
    await Promise.all(cluster.nodes.map((one) => one.launch()))
    for (const one of cluster.nodes) expect(one.output).to.not.include('serves from its local copy')
    await cluster.settled()
  })
})
