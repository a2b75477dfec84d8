// A budget of the last release keeps its count through a rolling upgrade and a rollback, and usage can be
// corrected beside a node of that release.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { chat, ScriptedModel } from '../../support/plugins/scripted-model.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { eventually, until } from '../../support/wait.ts'

const policies = ['cluster', 'redis']

describe('token budgets in a cluster with a node of the last release @slow', () => {
  it('keep their counts in Postgres and in Redis', async function () {
    const program = requireProgram(this, 'redis-server')
    await using resources = new AsyncDisposableStack()
    const checkout = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) =>
      made.remove(),
    ).dir
    const server = await ServerProcess.start(program, (port) => [
      '--port',
      `${port}`,
      '--save',
      '',
      '--bind',
      '127.0.0.1',
    ])
    resources.defer(() => server.stop())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const model = new ScriptedModel(group.upstream)
    const settings = { cluster: patientCluster }
    const [one, two] = [await group.start(settings, { checkout }), await group.start(settings, { checkout })]
    await one.askGateway('POST', '/services', { name: 'model', url: group.upstream.url })
    for (const policy of policies) {
      const config = {
        year: 5000,
        max_tokens: 1024,
        policy,
        redis: { host: '127.0.0.1', port: server.port, timeout: 20_000 },
      }
      await one.askGateway('POST', '/services/model/routes', { name: policy, paths: [`/${policy}`] })
      await one.askGateway('POST', `/routes/${policy}/plugins`, { name: 'ai-budget', config })
    }

    let spent = 0
    async function useAll(): Promise<void> {
      const post = (node: NodeProcess, policy: string, more = {}) =>
        node.call(`/${policy}/v1/chat/completions`, {
          method: 'POST',
          body: JSON.stringify({ ...chat, ...more }),
        })
      spent += 2 * 15
      for (const policy of policies) {
        for (const node of [one, two]) expect((await post(node, policy)).status).equal(200)
        for (const node of [one, two])
          await eventually(async () => {
            const { headers } = await post(node, policy, { max_tokens: 9999 })
            expect(5000 - Number(headers.get('x-ai-budget-remaining-year')), policy).equal(spent)
          })
      }
    }

    await useAll()
    for (const how of [{}, { checkout }])
      for (const node of [one, two]) {
        node.signal('SIGQUIT')
        await node.ended()
        node.how = how
        await node.launch()
        await useAll()
      }
    expect(new Set(model.prompts.map(({ max_tokens }) => max_tokens)), 'the stored cap').deep.equal(
      new Set([1024]),
    )
  })
})

describe("a caller's usage in a cluster with a node of the last release @slow", () => {
  it('is corrected through either node, also if the old node has another Redis', async function () {
    const program = requireProgram(this, 'redis-server')
    await using resources = new AsyncDisposableStack()
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const startRedis = async (address: string, port?: number) => {
      const args = (free: number) => ['--port', `${free}`, '--save', '', '--bind', address]
      const server = resources.adopt(await ServerProcess.start(program, args, port), (made) => made.stop())
      await until(() => server.output.includes('Ready to accept'))
      return server.port
    }
    const port = await startRedis('127.0.0.2', await startRedis('127.0.0.1'))
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const resolving = async (address: string) => {
      const hosts_file = join(release.dir, `hosts-${address}`)
      await writeFile(hosts_file, `${address} redis.test\n`)
      return { dns: { hosts_file } }
    }
    const old = await group.start(await resolving('127.0.0.2'), { checkout: release.dir })
    const current = await group.start(await resolving('127.0.0.1'))
    for (const node of [old, current])
      await until(async () => (await node.ask('GET', '/cluster?status=alive')).body.total === 2)
    await current.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
    const stores = {
      postgres: { policy: 'cluster' },
      shared: { policy: 'redis', redis: { host: '127.0.0.1', port } },
      separate: { policy: 'redis', redis: { host: 'redis.test', port } },
    }
    const outcomes: string[] = []
    for (const [name, store] of Object.entries(stores)) {
      await current.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
      const plugin = { name: 'rate-limiting', instance_name: name, config: { year: 5, ...store } }
      await current.askGateway('POST', `/routes/${name}/plugins`, plugin)
      const path = `/plugins/${name}/usage/127.0.0.1`
      await old.askGateway('PATCH', path, { spent: 5 })
      const { headers } = await current.askGateway('PATCH', path, { spent: 0 })
      outcomes.push(`${headers.get('x-troop-applied')} ${(await old.call(`/${name}`)).status}`)
    }
    expect(outcomes).deep.equal(['2/2 200', '2/2 200', '2/2 200'])
  })
})
