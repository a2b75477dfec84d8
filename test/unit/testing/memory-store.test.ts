import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { insertRow, removeRow } from '../../support/datastore/single-writes.ts'
import { gatewayStoreSuite, storeSuite } from '../../support/datastore/store-suite.ts'
import { consumer, credential } from '../../support/model/tables.ts'

storeSuite('memory', async () => ({ store: new MemoryStore({ entities: storedEntities }) }))
gatewayStoreSuite('memory', async () => ({ store: new MemoryStore({ entities: storedEntities }) }))

describe('MemoryStore', () => {
  const told: [string, Row | null, Row | null][] = []
  const store = new MemoryStore({
    entities: storedEntities,
    onChange: ({ name }, old, next) => void told.push([name, old, next]),
  })
  let bob: Row
  before(async () => {
    bob = (await insertRow(store, consumer, { username: 'bob' })).row
    await insertRow(store, credential, { consumer: bob.id as string, key: 'k' })
  })

  it('returns all columns of a row, null if unset', () => {
    expect(bob)
      .to.include({ username: 'bob', custom_id: null })
      .and.have.all.keys(Object.keys(consumer.fields))
  })

  it('enforces unique lookups and references', async () => {
    const refused = (row: Row) => insertRow(store, credential, row).catch((error) => error)
    const twin = await refused({ consumer: bob.id as string, key: 'k' })
    expect(twin).to.include({ code: 'already-exists', attribute: 'key', value: 'k' })
    const orphan = await refused({ consumer: 'nobody', key: 'l' })
    expect(orphan).to.include({ code: 'does-not-exist', attribute: 'consumer', value: 'nobody' })
  })

  it('deletes referring rows first', async () => {
    told.length = 0
    await removeRow(store, consumer, { username: 'bob' })
    expect(told.map(([name, , next]) => [name, next])).to.deep.equal([
      ['gateway_keyauth_credentials', null],
      ['gateway_consumers', null],
    ])
    expect(await store.count(credential)).to.equal(0)
  })
})
