import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { packRows } from '../../../src/catalog/packed-rows.ts'
import { ProjectedTables } from '../../../src/catalog/projected-tables.ts'
import { uuid } from './world.ts'

describe('ProjectedTables', () => {
  it('stores equal values only once, including those of changed rows', () => {
    const tables = new ProjectedTables()
    const tags = { a: ['a'], b: ['b'] }
    const make = (id: number, tag: 'a' | 'b') => ({ id: uuid(id), tags: tags[tag], text: '["a"]' })
    // A value that only one row of a chunk has is not shared.
    for (const first of [1, 5]) {
      const part = [make(first, 'a'), make(first + 1, 'b'), make(first + 2, 'b'), make(first + 3, 'a')]
      for (const packed of packRows('routes', part)) tables.add(packed.entity, tables.unpack(packed))
    }
    const { next } = tables.patch({ entity: 'routes', id: uuid(8), row: structuredClone(make(8, 'b')) })
    const rows = [...tables.rows('routes').values()] as Row[]
    expect(rows.map(({ tags }) => String(tags))).to.deep.equal([...'abbaabbb'])
    expect(new Set(rows.map(({ tags }) => tags))).to.have.property('size', 2)
    expect(rows[7]).to.equal(next)
  })
})
