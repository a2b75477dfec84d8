import { expect } from 'chai'
import fc from 'fast-check'
import {
  cacheKey,
  findableKey,
  isStorableKey,
  keyOfRow,
  keyPrefix,
  parseKey,
} from '../../../src/catalog/keys.ts'
import { plugin } from './world.ts'

const route = '11111111-1111-4111-8111-111111111111'
const consumer = '22222222-2222-4222-8222-222222222222'
const [lookup] = plugin.lookups

describe('cache keys', () => {
  it('leave out nulls at the end', () => {
    expect(cacheKey(lookup, [route, null])).to.equal(`plugins:${route}`)
    expect(cacheKey(lookup, [route, consumer])).to.equal(`plugins:${route}:${consumer}`)
    expect(keyOfRow(lookup, { route_id: route, consumer_id: null })).to.equal(`plugins:${route}`)
  })

  it('differ for different values with any characters', () => {
    const by = { prefix: 'p', by: ['a', 'b', 'c'] }
    const lists = [
      ['x:y', null, null],
      ['x', 'y', null],
      ['x%3Ay', null, null],
      ['x', '', null],
      ['x', null, 'y'],
      ['x', '', 'y'],
      ['x', '%', 'y'],
      ['x', null, null],
    ]
    expect(new Set(lists.map((values) => cacheKey(by, values))).size).to.equal(lists.length)
  })

  it('contain a single value unescaped', () => {
    expect(cacheKey({ prefix: 'keyauth_credentials', by: ['key'] }, ['a:b%'])).to.equal(
      'keyauth_credentials:a:b%',
    )
  })

  it('are missing for values that no row can have', () => {
    const lookup = { prefix: 'p', by: ['a'] }
    const keys = ['x', 'x\0', '\ud800'].map((value) => findableKey(lookup, [value]))
    expect(keys).to.deep.equal(['p:x', undefined, undefined])
  })

  describe('when parsed', () => {
    const columns = ['a', 'b', 'c']
    // Mostly of the characters that mean something in a key.
    const value = fc.option(
      fc.oneof(
        fc.string({ unit: fc.constantFrom(':', '%', '2', '5', '3', 'A', 'a', 'x') }),
        fc.string({ unit: 'binary' }),
      ),
    )
    const lookupAndValues = fc
      .array(value, { minLength: 1, maxLength: 3 })
      .map((values) => ({ lookup: { prefix: 'p', by: columns.slice(0, values.length) }, values }))

    it('give back the same values, with any characters @slow', () => {
      const check = fc.property(lookupAndValues, ({ lookup, values }) => {
        const key = cacheKey(lookup, values)
        expect(parseKey(lookup, key)).to.deep.equal(values)
        expect(keyPrefix(key)).to.equal('p')
      })
      fc.assert(check, { numRuns: 2000 })
    })

    it('are accepted only if they belong to the lookup', () => {
      const text = fc.string({ unit: fc.constantFrom('p', ':', '%', '2', '5', '3', 'A', 'a') })
      const check = fc.property(text, fc.integer({ min: 1, max: 3 }), (key, n) => {
        const by = { prefix: 'p', by: columns.slice(0, n) }
        const values = parseKey(by, key)
        if (values) expect(cacheKey(by, values)).to.equal(key)
      })
      fc.assert(check, { numRuns: 2000 })
      expect(parseKey(lookup, `consumers:${route}`)).to.equal(undefined)
      expect(parseKey(lookup, `pluginsx:${route}`)).to.equal(undefined)
      expect(parseKey(lookup, `plugins:${route}:${consumer}:x`), 'a value too many').to.equal(undefined)
      expect(parseKey(lookup, `plugins:${route}:%`), 'a null at the end').to.equal(undefined)
    })
  })

  it("exclude values that Postgres can't store", () => {
    expect(isStorableKey(['a', null, '', 'é😀'])).to.equal(true)
    expect(isStorableKey(['a\0b'])).to.equal(false)
    expect(isStorableKey(['\ud800'])).to.equal(false)
  })
})
