// Postgres fails in one way after another, under three nodes with complete local copies, cold caches and
// traffic.
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.ts'
import { workingDirAt } from '../../src/node/host/working-dir.ts'
import { loadConfig } from '../../src/settings/config.ts'
import { exportWholeCopy } from '../support/admin/exports.ts'
import { callers, expectCorrectStatuses, KeyedCluster, takeReport } from '../support/cluster/keyed-cluster.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { until } from '../support/wait.ts'

const keys = 'gateway_keyauth_credentials'

function expectAllKeys(exported: string): void {
  expect(exported.match(/key: key-\d+/g)?.length).to.equal(callers)
  expect(exported).to.not.include('revoked-')
}

for (const isPooled of [false, true]) {
  describe(`nodes on an unhealthy Postgres${isPooled ? ' behind PgBouncer' : ''}`, () => {
    let cluster: KeyedCluster
    let nodes: [NodeProcess, NodeProcess, NodeProcess]
    const revoked: string[] = []

    before(async function () {
      cluster = await KeyedCluster.start(this)
      if (isPooled) await cluster.usePooler(this)
      await cluster.populate()
      nodes = cluster.nodes as typeof nodes
      await addLimitedRoute('used-up', 1)
      await addLimitedRoute('counted', 1_000_000)
      expect((await nodes[0].call('/used-up')).status).to.equal(200)
    })
    after(() => cluster?.remove())

    async function change(method: string, path: string, body?: Parameters<NodeProcess['ask']>[2]) {
      const { headers, text } = await nodes[0].askGateway(method, path, body)
      expect(headers.get('x-troop-applied'), text).to.equal('3/3')
    }

    async function addLimitedRoute(name: string, year: number): Promise<void> {
      await change('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
      const config = { year, policy: 'cluster' }
      await change('POST', `/routes/${name}/plugins`, { name: 'rate-limiting', config })
    }

    const statusOf = async (node: NodeProcess, apikey: string) =>
      (await node.call('/shop', { headers: { apikey } })).status

    /** Revokes a key that every node has cached. */
    async function revokeKey(): Promise<void> {
      const key = `revoked-${revoked.length}`
      await change('POST', '/consumers/caller-0/key-auth', { key })
      for (const node of nodes) expect(await statusOf(node, key)).to.equal(200)
      await change('DELETE', `/consumers/caller-0/key-auth/${key}`)
      revoked.push(key)
    }

    async function expectRightCallers(node: NodeProcess): Promise<void> {
      expectCorrectStatuses(await cluster.visit(node))
      for (const key of revoked) expect(await statusOf(node, key), key).to.equal(401)
    }

    async function expectServing(node: NodeProcess): Promise<void> {
      await expectRightCallers(node)
      expect((await node.call('/used-up')).status, 'the used-up limit').to.equal(429)
    }

    async function expectExport(node: NodeProcess): Promise<void> {
      const { code, stdout } = await cluster.troop(node, 'config', 'export', '--copy')
      expect(code).to.equal(0)
      expectAllKeys(stdout)
    }

    /** Calls the code of that command in this process, which costs a fifth as much as a new process. */
    async function expectWholeCopy({ dir, configPath }: NodeProcess): Promise<void> {
      const { copyDir } = workingDirAt(join(dir, 'work'))
      expectAllKeys((await exportWholeCopy(copyDir, await loadConfig({ path: configPath }))).text)
    }

    /** Checks every response of the nodes, before, during and after `illness`. */
    async function underTraffic(illness: () => Promise<void>, visited = cluster.nodes): Promise<void> {
      await revokeKey()
      for (const node of nodes) await node.ask('DELETE', '/cache')
      await Promise.all(nodes.map(expectServing))
      let isOver = false
      const visitors = visited.map(async (node) => {
        for (; !isOver; await systemClock.sleep(500)) await expectServing(node)
      })
      const ended = illness()
        .then(() => cluster.settled())
        .finally(() => {
          isOver = true
        })
      await Promise.allSettled([ended, ...visitors])
      await Promise.all([ended, ...visitors])
      for (const node of nodes) await expectWholeCopy(node)
    }

    /** Waits until a lookup of each node has failed in Postgres for `reason`. */
    async function lookupsFail(reason: string): Promise<void> {
      const line = new RegExp(`${reason}.*lookup not answered by the datastore`)
      for (const node of nodes) {
        // A node that has read the table since the last purge would serve the lookup from its local copy
        // alone.
        await node.ask('DELETE', '/cache')
        await until(async () => {
          await expectServing(node)
          return line.test(node.output)
        })
      }
    }

    /** The second kill comes while the node fills a new copy. */
    async function restartTwice(node: NodeProcess): Promise<void> {
      for (let round = 0; round < 2; round++) {
        await cluster.kill(node)
        await expectExport(node)
        await node.launch()
        await expectRightCallers(node)
      }
    }

    it('serves every caller although the table of keys is damaged, also after restarts', () =>
      underTraffic(async () => {
        await using repairs = new AsyncDisposableStack()
        repairs.defer(await cluster.damage(keys))
        await lookupsFail('could not open file')
        const read = await nodes[0].askGateway('GET', '/key-auths/key-7')
        expect([read.status, read.headers.has('x-troop-copy-position')]).to.deep.equal([200, true])
        await restartTwice(nodes[0])
      }, nodes.slice(1)))

    it('serves every caller although a damaged table of services prevents a start and a full reload', () =>
      underTraffic(async () => {
        await using repairs = new AsyncDisposableStack()
        repairs.defer(await cluster.damage('gateway_services'))
        await cluster.kill(nodes[0])
        await nodes[0].launch()
        await expectRightCallers(nodes[0])
        await cluster.sql(`select append_event('log', 'reset', null, null, 1)`)
        for (const node of nodes) await node.logged(/full reload failed/)
        await Promise.all(nodes.map(expectRightCallers))
      }, nodes.slice(1)))

    it('serves every caller while a table is locked', () =>
      underTraffic(async () => {
        await using _lock = await cluster.hold(`lock table ${keys}`)
        for (const node of nodes) await until(async () => (await cluster.conditionOf(node)) === 'locked')
        await Promise.all(nodes.map(expectServing))
      }))

    it('serves and counts while more writes than connections wait for a synchronous standby', () =>
      underTraffic(async () => {
        await using repairs = new AsyncDisposableStack()
        await cluster.setOnServer('synchronous_standby_names', 'absent')
        repairs.defer(() => cluster.setOnServer('synchronous_standby_names', ''))
        const writes = Promise.all(
          nodes.flatMap((node) => Array.from({ length: 12 }, () => cluster.write(node))),
        )
        let areOver = false
        void writes.then(() => {
          areOver = true
        })
        await until(async () => {
          for (const node of nodes)
            expect((await node.call('/counted')).headers.get('ratelimit-limit')).to.equal('1000000')
          return areOver
        })
        expect(new Set(await writes)).to.deep.equal(new Set(['503 nowhere']))
      }))

    it('serves every caller while lookups end in the statement timeout', () =>
      underTraffic(async () => {
        await using repairs = new AsyncDisposableStack()
        await cluster.sql(`create policy slow on ${keys} using (pg_sleep(60) is not null);
          alter table ${keys} enable row level security, force row level security`)
        repairs.defer(async () => {
          await cluster.sql(`drop policy slow on ${keys};
            alter table ${keys} disable row level security, no force row level security`)
        })
        await until(async () => (await cluster.postgres.readLog()).includes('due to statement timeout'))
        await Promise.all(nodes.map(expectServing))
      }))

    it('reports a changed Postgres password, and serves every caller once the connections have closed', () =>
      underTraffic(async () => {
        const status = async () => (await cluster.troop(nodes[0], 'status')).stdout
        // Each call starts a process.
        const seldom = { pause: () => systemClock.sleep(2000) }
        await cluster.changePassword('other')
        try {
          await until(async () => (await status()).includes('refused the login'), seldom)
          await nodes[0].logged(/the datastore refuses new logins/)
          await cluster.sql(
            `select pg_terminate_backend(pid) from pg_stat_activity where usename = 'gateway'`,
          )
          await Promise.all(nodes.map(expectServing))
        } finally {
          await cluster.changePassword('secret')
        }
        await until(async () => !(await status()).includes('refused the login'), seldom)
      }))

    it('accepts writes after a dump, and serves that dump after its restore during concurrent writes', () =>
      underTraffic(async () => {
        const dump = join(nodes[0].dir, 'dump')
        await change('POST', '/consumers/caller-0/key-auth', { key: 'dumped' })
        await cluster.client('pg_dump', '-F', 'custom', '-f', dump, '-d', cluster.url)
        for (const node of nodes) expect(await cluster.write(node)).to.equal('201 3/3')
        await change('DELETE', '/consumers/caller-0/key-auth/dumped')
        await change('POST', '/consumers/caller-0/key-auth', { key: 'later' })

        let isRestored = false
        const writers = nodes.map((node) => until(async () => !!(await cluster.write(node)) && isRestored))
        const flags = ['--clean', '--if-exists', '--single-transaction']
        await cluster.client('pg_restore', ...flags, '-d', cluster.url, dump).finally(() => {
          isRestored = true
        })
        await Promise.all(writers)
        await cluster.settled()
        for (const node of nodes) {
          expect([await statusOf(node, 'dumped'), await statusOf(node, 'later')]).to.deep.equal([200, 401])
          const differences: { entity: string; operation: string }[] = (await takeReport(node)).differences
          const ofKeys = differences.filter(({ entity }) => entity === keys)
          expect(ofKeys.map(({ operation }) => operation)).to.have.members(['create', 'delete'])
        }
      }))
  })
}
