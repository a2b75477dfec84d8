// Both Admin APIs reject a body that does not fit into memory, before they parse it.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { consumer } from '../../../src/model/tables/consumer.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { startAdmin } from '../../support/admin/admin.ts'
import { startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { fixedMemory } from '../../support/base/fixed-memory.ts'
import { formBodies, jsonBodies } from '../../support/base/large-bodies.ts'

const bodies = {
  JSON: jsonBodies.emptyObjects(200_000),
  'a long name': formBodies.controlCharacters(200_000),
  'a form': formBodies.emptyFields(200_000),
  'a multipart body': formBodies.emptyFiles(200_000),
}

for (const name of ['the Admin API', "Kong 0.8's Admin API"])
  describe(`${name} with little memory`, () => {
    const memory = fixedMemory(1e9)
    const store = new MemoryStore()
    const start = (configuration: JsonObject) =>
      name.includes('0.8')
        ? startAdmin(store, { memory, configuration })
        : startGatewayAdmin({ store, plugins: [], memory, configuration })
    let admin: { readonly origin: string; stop(): Promise<void> }
    before(async () => {
      admin = await start({})
    })
    after(() => admin?.stop())

    async function send(method: string, path: string, body?: object, { origin } = admin): Promise<number> {
      const request = { method, headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) }
      return (await fetch(origin + path, request)).status
    }

    async function addConsumer(username: string, length: number): Promise<void> {
      Object.assign(memory, { reservableBytes: 1e9, freeBytes: 1e9 })
      expect(await send('POST', '/consumers', { username })).to.equal(201)
      const consumers = name.includes('0.8') ? consumer : gatewayTables.consumers
      const custom_id = username.padEnd(length, '.')
      await store.write(null, (rows) =>
        rows.update(consumers, { username }, (row) => ({ ...row, custom_id })),
      )
    }

    for (const [kind, { type, bytes }] of Object.entries(bodies))
      it(`rejects ${kind} with 413 if it can never fit, and with 503 if it does not fit now`, async () => {
        const statuses: number[] = []
        for (const [reservableBytes, freeBytes] of [
          [1, 1],
          [1e9, 1],
          [1e9, 1e9],
        ]) {
          Object.assign(memory, { reservableBytes, freeBytes })
          const request = { method: 'POST', headers: { 'Content-Type': type }, body: new Uint8Array(bytes) }
          const response = await fetch(`${admin.origin}/consumers`, request)
          await response.arrayBuffer()
          statuses.push(response.status)
        }
        expect(statuses, 'the last body is parsed, and is no consumer').to.deep.equal([413, 503, 400])
        expect(memory.reservedBytes).to.equal(0)
      })

    it('rejects a small update of a large entity with 503, but still deletes it', async () => {
      await addConsumer('large', 300_000)
      await addConsumer('small', 1)
      memory.freeBytes = 1
      expect(await send('PATCH', '/consumers/large', { username: 'larger' })).to.equal(503)
      expect(await send('PATCH', '/consumers/small', { username: 'smaller' })).to.equal(200)
      expect(await send('DELETE', '/consumers/large')).to.equal(204)
    })

    it('needs less free memory for an update if Postgres runs outside the memory limit', async () => {
      await using releases = new AsyncDisposableStack()
      const withPostgres = releases.adopt(await start({ database: 'postgres' }), (made) => made.stop())
      await addConsumer('external', 300_000)
      const updateWithin = (freeBytes: number, through: typeof admin) => {
        memory.freeBytes = freeBytes
        return send('PATCH', '/consumers/external', { username: 'external' }, through)
      }
      expect([
        await updateWithin(6e6, admin),
        await updateWithin(6e6, withPostgres),
        await updateWithin(5e6, withPostgres),
      ]).to.deep.equal([503, 200, 503])
    })

    it('does not validate a large entity without the memory for that', async () => {
      await addConsumer('unchecked', 300_000)
      const sendInvalid = () => send('PATCH', '/consumers/unchecked', { unknown: 'a' })
      expect(await sendInvalid()).to.equal(400)
      memory.freeBytes = 1
      expect(await sendInvalid()).to.equal(503)
    })

    it('rejects the update of a large entity with 503 while another one needs the free memory', async () => {
      await addConsumer('first', 300_000)
      await addConsumer('second', 300_000)
      memory.freeBytes = 10e6
      const [written, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const write = store.write.bind(store)
      store.write = async (...call) => {
        store.write = write
        const result = await write(...call)
        written.resolve()
        await resumed.promise
        return result
      }
      const first = send('PATCH', '/consumers/first', { username: 'first' })
      await written.promise
      const statuses = [await send('PATCH', '/consumers/second', { username: 'second' })]
      resumed.resolve()
      statuses.push(await first, await send('PATCH', '/consumers/second', { username: 'second' }))
      expect(statuses).to.deep.equal([503, 200, 200])
    })

    it('rejects a body with 503 if its memory is taken while it waits for the datastore', async () => {
      Object.assign(memory, { reservableBytes: 1e9, freeBytes: 1e9 })
      expect(await send('POST', '/consumers', { username: 'ada' })).to.equal(201)
      const write = store.write.bind(store)
      store.write = (...call) => {
        memory.freeBytes = 1
        return write(...call)
      }
      expect(await send('PATCH', '/consumers/ada', { ['x'.repeat(200_000)]: 1 })).to.equal(503)
    })
  })
