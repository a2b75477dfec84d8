// Real nodes count together in Postgres and in Redis: beside the last release, and across an outage.
import { expect } from 'chai'
import { sql } from 'kysely'
import type { JsonObject } from '../../src/base/json.ts'
import { openDatabase } from '../support/event-log/log.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../support/node/released-checkout.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { eventually } from '../support/wait.ts'

const limit = 20

describe('rate limit counters of real nodes', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let redis: JsonObject
  let node: NodeProcess
  let released: NodeProcess

  before(async function () {
    const program = requireProgram(this, 'redis-server')
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const server = resources.adopt(
      await ServerProcess.start(program, (port) => [
        '--port',
        `${port}`,
        '--save',
        '',
        '--bind',
        '127.0.0.1',
      ]),
      (made) => made.stop(),
    )
    redis = { host: '127.0.0.1', port: server.port, timeout: 20_000 }
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    const settings = { cluster: patientCluster }
    node = await group.start({ ...settings, workers: 2 })
    released = await NodeProcess.prepare(group.database, settings, { checkout: release.dir })
    group.nodes.push(released)
    await released.launch()
    await node.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
  })
  after(() => resources.disposeAsync())

  const plugins = {
    'rate-limiting': (policy: string) => ({ year: limit, policy, redis }),
    'rate-limiting-advanced': (strategy: string) => ({
      limit: [limit],
      window_size: [315_360_000],
      strategy,
      redis,
    }),
  }

  async function addRoute(name: string, plugin: string, config: JsonObject): Promise<string> {
    await node.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
    const { headers } = await node.askGateway('POST', `/routes/${name}/plugins`, { name: plugin, config })
    expect(headers.get('x-troop-applied')).equal('2/2')
    return `/${name}`
  }

  async function passedOf(length: number, path: string, nodes: readonly NodeProcess[]): Promise<number> {
    const calls = Array.from({ length }, (_, i) =>
      (nodes[i % nodes.length] as NodeProcess).call(path, { headers: { connection: 'close' } }),
    )
    return (await Promise.all(calls)).filter(({ status }) => status === 200).length
  }

  for (const [plugin, configOf] of Object.entries(plugins)) {
    for (const store of ['cluster', 'redis'])
      it(`let ${plugin} share its limit in ${store} with a node of ${lastRelease.version}`, async () => {
        const path = await addRoute(`${store}-${plugin}-beside`, plugin, configOf(store))
        expect(await passedOf(100, path, [node, released])).equal(limit)
      })

    it(`let ${plugin} grant no quota twice after Postgres was locked`, async () => {
      const path = await addRoute(`locked-${plugin}`, plugin, configOf('cluster'))
      await group.database.query('delete from ratelimiting_metrics')
      const other = openDatabase(group.database, { poolSize: 1 })
      await other.primary.transaction().execute(async (locking) => {
        await sql`lock table ratelimiting_metrics`.execute(locking)
        expect(await passedOf(limit, path, [node])).equal(limit)
      })
      await other.stop()
      const column = plugin === 'rate-limiting' ? 'used[6]' : 'used[2]'
      await eventually(async () =>
        expect(
          await group.database.query(`select ${column}::int as used from ratelimiting_metrics`),
        ).deep.equal([{ used: limit }]),
      )
      expect(await passedOf(limit, path, [node, released])).equal(0)
    })
  }
})
