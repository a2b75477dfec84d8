// Global plugins on real nodes: a change through one node takes effect in every worker of the others as soon
// as the write returns, whichever plugin lists they have already cached.

import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'
import { ask } from '../../support/proxy/raw-http.ts'

describe('global plugins', () => {
  let group: NodeGroup
  let one: NodeProcess
  let two: NodeProcess

  before(async () => {
    group = await sharedGroup()
    ;[one, two] = group.nodes as [NodeProcess, NodeProcess]
    for (const name of ['a', 'b']) await addRoute(one, name, group.upstream.url)
    await write(one, 'POST', '/consumers', { username: 'bob' })
    await write(one, 'POST', '/consumers/bob/key-auth', { key: 'bobs' })
  })

  /** Writes, and expects that all nodes have it. */
  const write = async (
    node: NodeProcess,
    method: string,
    path: string,
    body?: JsonObject,
  ): Promise<TestResponse> => {
    const answered = await node.askGateway(method, path, body)
    expect(answered.status, JSON.stringify(answered.body)).within(200, 204)
    expect(answered.headers.get('x-troop-applied')).equal('3/3')
    return answered
  }

  /**
   * Returns the statuses of many requests to a node. Each uses a new connection, so that both workers take
   * part.
   */
  const statuses = async (node: NodeProcess, path: string, key?: string) => {
    const port = Number(new URL(node.proxy).port)
    const headers = ['Host', 'x', ...(key === undefined ? [] : ['apikey', key])]
    const all = await Promise.all(Array.from({ length: 12 }, () => ask(port, path, { headers })))
    return [...new Set(all.map(({ status }) => status))]
  }
  const expectEverywhere = async (path: string, status: number, key?: string) => {
    for (const node of group.nodes.toReversed())
      expect(await statuses(node, path, key), path).deep.equal([status])
  }

  it('applies, changes and removes a global plugin on all nodes at once, unless a route has its own', async () => {
    for (const path of ['/a', '/b']) await expectEverywhere(path, 200)
    const { body: guard } = await write(one, 'POST', '/plugins', { name: 'key-auth' })
    for (const path of ['/a', '/b']) await expectEverywhere(path, 401)

    await write(two, 'PATCH', `/plugins/${guard.id}`, { config: { key_names: ['x-key'] } })
    await expectEverywhere('/a', 401, 'bobs')
    const { body: own } = await write(two, 'POST', '/routes/a/plugins', { name: 'key-auth' })
    await expectEverywhere('/a', 200, 'bobs')
    await expectEverywhere('/b', 401, 'bobs')

    await write(one, 'DELETE', `/plugins/${own.id}`)
    await expectEverywhere('/a', 401, 'bobs')
    await write(two, 'DELETE', `/plugins/${guard.id}`)
    for (const path of ['/a', '/b']) await expectEverywhere(path, 200)
  })

  it("applies a consumer's global plugin on all nodes, unless the consumer has one for the route", async () => {
    const { body: guard } = await write(one, 'POST', '/plugins', { name: 'key-auth' })
    for (const path of ['/a', '/b']) await expectEverywhere(path, 200, 'bobs')
    const restriction = (address: string) => ({ name: 'ip-restriction', config: { allow: [address] } })
    const { body: away } = await write(one, 'POST', '/consumers/bob/plugins', restriction('10.8.8.8'))
    for (const path of ['/a', '/b']) await expectEverywhere(path, 403, 'bobs')

    const here = { ...restriction('127.0.0.1'), consumer: away.consumer }
    const { body: own } = await write(two, 'POST', '/routes/b/plugins', here)
    await expectEverywhere('/a', 403, 'bobs')
    await expectEverywhere('/b', 200, 'bobs')

    for (const { id } of [own, away, guard]) await write(two, 'DELETE', `/plugins/${id}`)
    for (const path of ['/a', '/b']) await expectEverywhere(path, 200, 'bobs')
  })
})
