import { expect } from 'chai'
import { cacheOperations } from '../../../src/catalog/apply.ts'
import { plugin } from './world.ts'

describe('cacheOperations', () => {
  it('drops all lists for a global plugin of a newer schema', () => {
    const row = { id: '1', name: 'key-auth', route_id: null, consumer_id: null }
    const change = { entity: 'plugins', operation: 'create', schema: 99, old: null, new: row } as const
    expect(cacheOperations({ ...change, actor: null, at: 0 }, 7, plugin)).to.deep.include({
      kind: 'drop',
      prefix: 'plugins',
      position: 7,
    })
  })
})
