import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { record, text } from '../../../src/model/fields.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { startGatewayAdmin, startGatewayAdminOnPostgres } from '../../support/admin/gateway-admin.ts'
import { fixedMemory } from '../../support/base/fixed-memory.ts'
import { send } from '../../support/node/node-process.ts'

describe('a plugin that compiles its configuration @slow', () => {
  it('compiles it first outside of the transaction, also for a PATCH of another field', async () => {
    let transactions = 0
    let calls: [config: JsonObject, transactions: number][] = []
    const compile = async (config: JsonObject) => {
      calls.push([config, transactions])
      return []
    }
    const plugins = [{ name: 'compiled', fields: { config: record({ a: text(), b: text() }) }, compile }]
    await using releases = new AsyncDisposableStack()
    const { origin, store } = releases.adopt(await startGatewayAdminOnPostgres({ plugins }), (made) =>
      made.stop(),
    )
    const write = store.write.bind(store)
    store.write = (...call) => {
      transactions++
      return write(...call).finally(() => transactions--)
    }

    for (const [method, path, given, complete] of [
      ['POST', '/plugins', { a: '1' }, { a: '1', b: null }],
      ['PATCH', '/plugins/one', { b: '2' }, { a: '1', b: '2' }],
      ['PUT', '/plugins/one', { b: '3' }, { a: null, b: '3' }],
    ] as const) {
      calls = []
      const plugin = { name: 'compiled', instance_name: 'one', config: given }
      const response = await send(method, origin + path, plugin)
      expect(response.body.config, response.text).to.deep.equal(complete)
      expect(calls[0], method).to.deep.equal([complete, 0])
    }
  })

  it('does not read a large row again if compiling it has used up the free memory', async () => {
    const memory = fixedMemory(1e9)
    const store = new MemoryStore()
    let freeAfterCompiling = 1e9
    const compile = async () => {
      memory.freeBytes = freeAfterCompiling
      return []
    }
    const plugins = [{ name: 'compiled', fields: { config: record({ a: text() }) }, compile }]
    await using releases = new AsyncDisposableStack()
    const { origin } = releases.adopt(await startGatewayAdmin({ store, plugins, memory }), (made) =>
      made.stop(),
    )
    const plugin = { name: 'compiled', instance_name: 'one', config: { a: 'a'.repeat(300_000) } }
    expect((await send('POST', `${origin}/plugins`, plugin)).status).to.equal(201)

    let transactions = 0
    const write = store.write.bind(store)
    store.write = (...call) => {
      transactions++
      return write(...call)
    }
    freeAfterCompiling = 1
    const { status } = await send('PATCH', `${origin}/plugins/one`, { tags: ['edited'] })
    expect({ status, transactions }).to.deep.equal({ status: 503, transactions: 1 })
  })

  it('gets the memory budget for a large configuration, also if that is only validated', async () => {
    const memory = fixedMemory(1e9)
    let budgets: unknown[] = []
    const compile = async (_config: JsonObject, budget: unknown) => {
      budgets.push(budget)
      return []
    }
    const plugins = [{ name: 'compiled', fields: { config: record({ a: text() }) }, compile }]
    await using releases = new AsyncDisposableStack()
    const starting = startGatewayAdmin({ store: new MemoryStore(), plugins, memory })
    const { origin } = releases.adopt(await starting, (made) => made.stop())
    for (const [path, status] of [
      ['/schemas/plugins/validate', 200],
      ['/plugins', 201],
    ] as const) {
      budgets = []
      const plugin = { name: 'compiled', config: { a: 'a'.repeat(300_000) } }
      expect((await send('POST', origin + path, plugin)).status).to.equal(status)
      expect(budgets[0], path).to.equal(memory)
    }
  })
})
