// Restores by Postgres' own programs under three running nodes. Each restore stops before the rows of the
// plugins, when the log and the keys are there and the security plugins are not.
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { expectCorrectStatuses, KeyedCluster } from '../support/cluster/keyed-cluster.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../support/node/released-checkout.ts'
import { until } from '../support/wait.ts'

/**
 * Makes a restore wait for the advisory lock 1 when it copies the plugins, or disables their triggers for
 * that.
 */
const pauseInPlugins = `
  create schema test; grant usage on schema test to public;
  create function test.pause() returns trigger language plpgsql as $$
    begin perform pg_advisory_xact_lock_shared(1); return null; end $$;
  create function test.arm() returns event_trigger language plpgsql as $$ begin
    if exists (select from pg_event_trigger_ddl_commands() where object_identity = 'public.gateway_plugins') then
      create trigger pause before insert on public.gateway_plugins execute function test.pause();
    end if;
  end $$;
  create event trigger arm on ddl_command_end when tag in ('CREATE TABLE') execute function test.arm();
  create function test.stop() returns event_trigger language plpgsql as $$ begin
    if current_query() like '%gateway_plugins DISABLE TRIGGER%' then perform pg_advisory_xact_lock_shared(1); end if;
  end $$;
  create event trigger stop on ddl_command_start when tag in ('ALTER TABLE') execute function test.stop()`

describe('restores under running nodes', () => {
  let cluster: KeyedCluster
  let dir: string
  const dump = () => join(dir, 'dump')
  const restore = (...flags: string[]) => cluster.client('pg_restore', '-d', 'gateway', ...flags, dump())

  before(async function () {
    cluster = await KeyedCluster.start(this)
    dir = await mkdtemp(join(tmpdir(), 'troop-dump-'))
    await cluster.populate()
  })
  after(async () => {
    await cluster?.remove()
    if (dir) await rm(dir, { recursive: true, force: true })
  })

  /** Runs `meanwhile` while `run` waits before the rows of the plugins. */
  async function paused(run: () => Promise<unknown>, meanwhile: () => Promise<void>): Promise<void> {
    const sessions = (event: string) => `from pg_stat_activity where wait_event = '${event}'`
    const waits = async (event: string) =>
      (await cluster.postgres.query(`select ${sessions(event)}`)).length > 0
    await cluster.sql(pauseInPlugins)
    const holding = cluster.sql('select pg_advisory_lock(1), pg_sleep(600)').catch(() => undefined)
    await until(() => waits('PgSleep'))
    const restoring = run()
    try {
      await Promise.race([until(() => waits('advisory')), restoring])
      await meanwhile()
    } finally {
      await cluster.postgres.query(`select pg_terminate_backend(pid) ${sessions('PgSleep')}`)
      await Promise.all([holding, restoring]).finally(() => cluster.sql('drop schema test cascade'))
    }
  }

  const ways = {
    'psql -f': { format: 'plain', run: () => cluster.client('psql', '-X', '-d', 'gateway', '-f', dump()) },
    pg_restore: { run: () => restore() },
    'pg_restore --jobs 4': { run: () => restore('--jobs', '4') },
    'pg_restore --single-transaction': { run: () => restore('--single-transaction') },
    'pg_restore --clean': {
      isInPlace: true,
      run: () => restore('--clean', '--if-exists', '--exit-on-error'),
    },
    'pg_restore --data-only': {
      run: async () => {
        await restore('--schema-only')
        await restore('--data-only', '--disable-triggers', '-U', 'troop')
      },
    },
  }

  for (const [name, way] of Object.entries(ways)) {
    it(`admits the right callers during ${name} and a restart, and counts every node afterwards`, async () => {
      const [restarted, ...running] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess]
      // The dump has the nodes' log position, so the stamp (position and digest) cannot distinguish
      // half-filled tables from complete ones.
      await cluster.client('pg_dump', '-F', 'format' in way ? way.format : 'custom', '-f', dump(), 'gateway')
      const statuses = await cluster.underTraffic(running, async () => {
        if (!('isInPlace' in way)) await cluster.loseDatabase()
        await paused(way.run, async () => {
          for (const node of cluster.nodes) expectCorrectStatuses(await cluster.visit(node))
          for (const node of running) expect(await cluster.write(node)).to.equal('503 nowhere')
          await cluster.kill(restarted)
          await restarted.launch()
          expectCorrectStatuses(await cluster.visit(restarted))
          for (const node of cluster.nodes)
            await until(async () => (await cluster.conditionOf(node)) === 'incomplete')
        })
        await restarted.logged(/the start from the local copy is completed/)
        await cluster.settled()
      })
      expectCorrectStatuses(statuses)
      for (const node of cluster.nodes) expect(await cluster.write(node)).to.equal('201 3/3')
    })
  }

  it('makes a new node wait for the restore, and reports the changes that the dump lacks until the report is removed', async () => {
    const [writer, stopped] = cluster.nodes as [NodeProcess, NodeProcess]
    await cluster.client('pg_dump', '-F', 'custom', '-f', dump(), 'gateway')
    expect((await writer.askGateway('DELETE', '/consumers/caller-398/key-auth/key-398')).status).to.equal(204)
    await cluster.kill(stopped)
    const before = await copiesSetAside(stopped)
    await cluster.loseDatabase()
    const added = await cluster.addNode()
    let started: Promise<void> | undefined
    await paused(ways.pg_restore.run, async () => {
      started = added.launch()
      await Promise.race([added.logged(/Waiting for Postgres: the database is half restored/), started])
      expect(added.output).to.not.include('Migrating').and.not.include('Started')
    })
    await Promise.all([started, stopped.launch()])
    await cluster.settled()
    expectCorrectStatuses(await cluster.visit(added))

    const logs = join(stopped.dir, 'work', 'logs')
    const [report = ''] = (await readdir(logs)).filter((file) => file.startsWith('lost-changes-'))
    const problems = async () => (await added.askGateway('GET', '/cluster/problems')).text
    expect((await cluster.troop(stopped, 'status')).stdout)
      .to.include('has lost changes')
      .and.include(report)
    expect(await problems()).to.include(report)
    await rm(join(logs, report))
    expect(await problems()).to.not.include(report)
    expect(await copiesSetAside(stopped)).to.have.length(before.length + 1)
  })

  it('sets the local copy aside after a restore that has the complete change log, but lacks the rows of a table', async () => {
    const [node] = cluster.nodes as [NodeProcess]
    const before = await copiesSetAside(node)
    const withoutPlugins = ['--exclude-table-data', 'gateway_plugins']
    await cluster.client('pg_dump', '-F', 'custom', ...withoutPlugins, '-f', dump(), 'gateway')
    await cluster.loseDatabase()
    await restore('--section', 'pre-data', '--section', 'data')
    await until(async () => (await cluster.conditionOf(node)) === 'incomplete')
    await restore('--section', 'post-data')
    await cluster.settled()
    const [folder = ''] = (await copiesSetAside(node)).filter((one) => !before.includes(one))
    const { stdout } = await cluster.troop(node, 'config', 'export', '--copy-dir', folder)
    expect(stdout).to.include('name: key-auth')
  })
})

describe('a dump of the last release', () => {
  it('is restored into an empty database after the upgrade, and served once it is migrated', async function () {
    await using releases = new AsyncDisposableStack()
    const cluster = releases.adopt(await KeyedCluster.start(this), (cluster) => cluster.remove())
    const release = releases.adopt(await checkOutRelease(this, lastRelease.commit), (release) =>
      release.remove(),
    )
    const node = await cluster.addNode()
    const dump = join(node.dir, 'dump')
    node.how = { checkout: release.dir }
    await node.launch()
    await cluster.configure(node)
    await cluster.client('pg_dump', '-F', 'custom', '-f', dump, 'gateway')
    await cluster.kill(node)
    node.how = {}
    await node.launch()
    expect((await node.askGateway('POST', '/consumer_groups', { name: 'later' })).status).to.equal(201)
    await cluster.settled()

    await cluster.loseDatabase()
    await cluster.client('pg_restore', '--single-transaction', '-d', 'gateway', dump)
    await until(async () => (await cluster.conditionOf(node)) === 'outdated')
    expectCorrectStatuses(await cluster.visit(node))

    expect((await cluster.troop(node, 'migrations', 'up')).code).to.equal(0)
    await cluster.settled()
    expectCorrectStatuses(await cluster.visit(node))
    expect((await node.askGateway('GET', '/consumer_groups/later')).status).to.equal(404)
  })
})

async function copiesSetAside({ dir }: NodeProcess): Promise<string[]> {
  const parent = join(dir, 'work', 'copy-set-aside')
  return (await readdir(parent).catch(() => [])).map((name) => join(parent, name))
}
