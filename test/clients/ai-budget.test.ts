// Three real nodes share one token budget, in Postgres and in Redis.
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { TcpProxy } from '../support/network/tcp-proxy.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { type NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { chat, ScriptedModel } from '../support/plugins/scripted-model.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { eventually, retryUntil, until } from '../support/wait.ts'

describe('ai-budget on three nodes', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let redis: JsonObject
  const nodeAt = (i: number) => group.nodes[i % 3] as NodeProcess

  before(async function () {
    const program = requireProgram(this, 'redis-server')
    const server = await ServerProcess.start(program, (port) => [
      '--port',
      `${port}`,
      '--save',
      '',
      '--bind',
      '127.0.0.1',
    ])
    resources.defer(() => server.stop())
    redis = { host: '127.0.0.1', port: server.port, timeout: 20_000 }
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    for (const workers of [2, 1, 1]) await group.start({ cluster: patientCluster, workers })
    await nodeAt(0).askGateway('POST', '/services', { name: 'model', url: group.upstream.url })
  })
  after(() => resources.disposeAsync())

  /** Returns a function that reserves about 600 of 1,000 tokens at a node, and uses 15. */
  async function addBudget(name: string, more: JsonObject) {
    await nodeAt(0).askGateway('POST', '/services/model/routes', { name, paths: [`/${name}`] })
    const config = { year: 1000, max_tokens: 584, redis, ...more }
    await nodeAt(0).askGateway('POST', `/routes/${name}/plugins`, { name: 'ai-budget', config })
    new ScriptedModel(group.upstream)
    return (i: number, n = 1) =>
      nodeAt(i).call(`/${name}/v1/chat/completions`, { method: 'POST', body: JSON.stringify({ ...chat, n }) })
  }

  for (const policy of ['cluster', 'redis'])
    it(`releases unused reserved tokens without waiting for sync_rate, with policy ${policy}`, async () => {
      const post = await addBudget(`ahead-${policy}`, { policy, sync_rate: 600 })
      const replies = [await post(1), await post(1), await post(1, 2)]
      expect(replies.map(({ status }) => status)).deep.equal([200, 200, 429])
    })

  it('enforces the budget on each node while the store is unreachable, and writes the usage afterwards', async () => {
    const link = resources.adopt(await TcpProxy.to('127.0.0.1', Number(redis.port)), (made) => made.stop())
    const store = { policy: 'redis', redis: { ...redis, port: link.port, timeout: 500 } }
    const post = await addBudget('tolerant', store)
    const postStrictly = await addBudget('strict', { ...store, fault_tolerant: false })
    link.isolate()
    const replies = [await post(1), await post(1), await post(1, 2), await postStrictly(1)]
    expect(replies.map(({ status }) => status)).deep.equal([200, 200, 429, 500])
    link.resume()
    await eventually(async () =>
      expect((await post(2, 2)).headers.get('x-ai-budget-remaining-year')).equal('970'),
    )
  })

  for (const [policy, budgets] of [
    ['cluster', 1],
    ['redis', 1],
    ['local', 3],
  ] as const)
    it(`admits only as many of 200 simultaneous requests as fit the budget, with policy ${policy}`, async () => {
      await nodeAt(0).askGateway('POST', '/services/model/routes', { name: policy, paths: [`/${policy}`] })
      // With the prompt's estimate of 16, each request reserves 100 tokens. It uses 104.
      // With `fault_tolerant`, each node would decide alone if Postgres took two seconds on a busy machine.
      const config = { year: 1050, max_tokens: 84, policy, redis, fault_tolerant: false }
      const { headers } = await nodeAt(0).askGateway('POST', `/routes/${policy}/plugins`, {
        name: 'ai-budget',
        config,
      })
      expect(headers.get('x-troop-applied')).equal('3/3')
      const { promise: pause, resolve } = Promise.withResolvers<void>()
      const model = Object.assign(new ScriptedModel(group.upstream), {
        promptTokens: 20,
        answerTokens: 84,
        pause,
      })
      // A 500 means that the store was too slow to decide.
      const post = (i: number, prompt: JsonObject) =>
        retryUntil(
          () =>
            nodeAt(i).call(`/${policy}/v1/chat/completions`, {
              method: 'POST',
              body: JSON.stringify(prompt),
            }),
          ({ status }) => status !== 500,
        )

      const statuses: number[] = []
      const calls = Array.from({ length: 200 }, async (_, i) => statuses.push((await post(i, chat)).status))
      await until(() => statuses.length + model.prompts.length === 200)
      resolve()
      await Promise.all(calls)

      expect(model.prompts).length(10 * budgets)
      expect(statuses.filter((status) => status === 429)).length(200 - 10 * budgets)
      for (const i of [0, 1, 2])
        await eventually(async () =>
          expect((await post(i, chat)).headers.get('x-ai-budget-remaining-year')).equal('10'),
        )
    })
})
