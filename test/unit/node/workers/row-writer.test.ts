// Writes of plugins, from a worker over a message port to the store.

import { MessageChannel } from 'node:worker_threads'
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { ThreadRpc } from '../../../../src/base/threads/thread-rpc.ts'
import { commonFields, defineEntity } from '../../../../src/model/tables/define.ts'
import { createAgentClient } from '../../../../src/node/workers/agent-client.ts'
import { rowWriter } from '../../../../src/node/workers/row-writer.ts'
import type { Writer } from '../../../../src/plugins/api/host.ts'
import { MemoryStore } from '../../../../src/testing/memory-store.ts'
import { insertRow } from '../../../support/datastore/single-writes.ts'
import { consumer } from '../../../support/model/tables.ts'
import { noKeys } from '../../../support/permissive-options.ts'

const code = defineEntity({
  name: 'codes',
  fields: { ...commonFields, code: { type: 'string' }, custom_id: { type: 'string' } },
  lookups: [],
  logged: false,
})

describe('writes of plugins', () => {
  let store: MemoryStore
  let published: { row: Row | undefined; waitMs: number }[]
  let publishing: Promise<unknown>
  let writer: Writer
  let close: () => void

  beforeEach(async () => {
    store = new MemoryStore()
    published = []
    publishing = Promise.resolve()
    const rows = rowWriter({
      store,
      entities: () => [consumer, code],
      keyring: noKeys(),
      publish: ({ rows }, waitMs) => {
        published.push({ row: rows.at(-1)?.row, waitMs })
        return publishing
      },
      ackTimeoutMs: () => 700,
      logger: silentLogger,
    })
    const { port1, port2 } = new MessageChannel()
    new ThreadRpc(port1, rows, () => new Error())
    writer = createAgentClient(port2).writer
    close = () => port1.close()
    await insertRow(store, consumer, { username: 'bob', custom_id: '1' })
    await insertRow(store, consumer, { username: 'ann', custom_id: '9' })
  })
  afterEach(() => close())

  const names = () =>
    store.rows('gateway_consumers').map(({ username, custom_id }) => `${username} ${custom_id}`)

  it('update the row that matches all conditions, and publish it', async () => {
    expect(await writer.update(consumer, { username: 'bob', custom_id: '1' }, { custom_id: '2' })).equal(true)
    expect(names()).deep.equal(['bob 2', 'ann 9'])
    expect(published.map(({ row, waitMs }) => [row?.custom_id, waitMs])).deep.equal([['2', 0]])
  })

  it('remove the row that matches, and notify the other nodes', async () => {
    expect(await writer.remove(consumer, { username: 'bob' })).equal(true)
    expect(await writer.remove(consumer, { username: 'bob' })).equal(false)
    expect(names()).deep.equal(['ann 9'])
    expect(published.map(({ waitMs }) => waitMs)).deep.equal([700])
  })

  it('resolve for a new row once other nodes have it', async () => {
    const { promise, resolve } = Promise.withResolvers<void>()
    publishing = promise
    let answered = false
    const made = writer.insert(consumer, { username: 'eve' }).then((row) => {
      answered = true
      return row
    })
    // Requested later, but done earlier.
    await writer.update(consumer, { username: 'ann' }, {})
    expect([answered, published[0]?.waitMs]).deep.equal([false, 700])
    resolve()
    const row = await made
    expect(row).include({ username: 'eve' })
    expect(row.id).match(/^[0-9a-f-]{36}$/)
  })

  it('resolve only once other nodes have the change, for an update that asks to wait', async () => {
    const { promise, resolve } = Promise.withResolvers<void>()
    publishing = promise
    const waiting = writer.update(consumer, { username: 'bob' }, {}, { waits: true }).then(() => 'bob')
    const other = writer.update(consumer, { username: 'ann' }, {}).then(() => 'ann')
    expect([await Promise.race([waiting, other]), published[0]?.waitMs]).deep.equal(['ann', 700])
    resolve()
    await waiting
  })

  it('insert a row even if publishing fails', async () => {
    publishing = Promise.reject(new Error('away'))
    publishing.catch(() => {})
    expect(await writer.insert(consumer, { username: 'eve' })).include({ username: 'eve' })
  })

  it('exchange a row for another only once, copy the columns that both have, and do not publish unlogged rows', async () => {
    await writer.insert(code, { custom_id: '7', code: 'secret' })
    expect(published).deep.equal([])
    const give = () => writer.exchange(code, { code: 'secret' }, consumer, { username: 'eve' })
    const row = await give()
    expect(row).include({ username: 'eve', custom_id: '7' }).not.have.property('code')
    expect(await give()).equal(null)
    expect(store.rows('codes')).deep.equal([])
    expect(published).deep.equal([{ row, waitMs: 700 }])
  })

  it('change nothing without a matching row', async () => {
    expect(await writer.update(consumer, { username: 'bob', custom_id: '2' }, { custom_id: '3' })).equal(
      false,
    )
    expect([names(), published]).deep.equal([['bob 1', 'ann 9'], []])
  })

  it('resolve independently, and reject with the error of the store', async () => {
    const update = (name: string) => writer.update(consumer, { username: name }, { custom_id: name })
    expect(await Promise.all([update('eve'), update('ann'), update('bob')])).deep.equal([false, true, true])
    store.failure = new Error('the database is unreachable')
    const error = await update('bob').catch((error) => error)
    expect([error.code, error.message]).deep.equal(['write-failed', 'the database is unreachable'])
    store.failure = undefined
    const taken = await writer.insert(consumer, { username: 'bob' }).catch((error) => error)
    expect([taken.code, taken.reason]).deep.equal(['write-failed', 'already-exists'])
    const unknown = { ...consumer, name: 'unheard_of' }
    const refused = await writer.update(unknown, {}, {}).catch((error) => error)
    expect(refused.message).match(/unheard_of/)
  })
})
