import { expect } from 'chai'
import { MaskingReader, withoutSecretFields } from '../../../../src/admin/kong3/masking-reader.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { mask, maskOfRow } from '../../../../src/model/tables/masks.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { MemoryStore } from '../../../../src/testing/memory-store.ts'

const uuid = (digit: string) => `${digit.repeat(8)}-0000-4000-8000-000000000000`
const [id, consumer, key] = [uuid('a'), uuid('b'), uuid('c')]

describe('the rows that a read-only token gets', () => {
  const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
  const entityOf = (name: string) => model.entities.get(name) as Entity
  const store = new MemoryStore()
  const readerOf = (isMasked: boolean) =>
    new MaskingReader(store, { model, clock: systemClock }, () => isMasked)
  const find = (name: string, key: string, isMasked = true) =>
    readerOf(isMasked).find({ entity: entityOf(name) }, key)

  before(() =>
    store.write('test', async (rows) => {
      await rows.insert(tableOf(entityOf('consumers')), { id: consumer, username: 'ann' })
      await rows.insert(tableOf(entityOf('keyauth_credentials')), { id, consumer, key })
      await rows.insert(tableOf(entityOf('jwt_secrets')), { id, consumer, key: 'issuer', secret: 'hush' })
    }),
  )

  it('have a mask for each secret, which differs for each API key', async () => {
    expect(await find('jwt_secrets', 'issuer')).to.include({ key: 'issuer', secret: mask })
    expect(await find('keyauth_credentials', id.toUpperCase())).to.include({ id, key: maskOfRow(id) })
  })

  it('are not found by a secret, even if it is a UUID', async () => {
    expect(await find('keyauth_credentials', 'hush').catch(String)).to.include(
      'cannot look up entities by key',
    )
    expect(await find('keyauth_credentials', key)).to.equal(null)
  })

  it('are found by their secret and unmasked, if the caller can write them', async () => {
    expect(await find('keyauth_credentials', key, false)).to.include({ id, key })
  })

  it('cannot be searched or sorted by a secret', () => {
    expect(withoutSecretFields(entityOf('jwt_secrets')).fields)
      .to.include.keys('id', 'key')
      .and.not.have.any.keys('secret')
  })
})
