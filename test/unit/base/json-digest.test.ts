import { expect } from 'chai'
import type { Json } from '../../../src/base/json.ts'
import { jsonDigest } from '../../../src/base/json-digest.ts'

describe('jsonDigest', () => {
  it('is equal only for equal values', () => {
    const scalars = [null, 'null', 1, '1', true, '', '\ud800', '\ud801']
    const lists = [[], [[]], ['a', 'b'], ['ab'], [['a'], 'b'], [['a', 'b']], [1, 2], [12]]
    const objects = [{}, { a: 'b' }, { a: ['b'] }, { a: { b: null } }, { a: {}, b: null }]
    const values: Json[] = [...scalars, ...lists, ...objects]
    expect(new Set(values.map(jsonDigest)).size).to.equal(values.length)
    expect(structuredClone(values).map(jsonDigest)).to.deep.equal(values.map(jsonDigest))
  })
})
