import { expect } from 'chai'
import type { Json } from '../../../../../../src/base/json.ts'
import { StepsExceeded } from '../../../../../../src/plugins/kit/validation/schema/errors.ts'
import { compile, nest, times } from './compiling.ts'

describe('the step budget', () => {
  const numbers = times(2000, (i) => i + 0.5)
  const wide = Object.fromEntries(numbers.map((n) => [`k${n}`, n]))
  const long = 'a'.repeat(50_000)
  const manyProperties = Object.fromEntries(times(90, (i) => [`p${i}`, { type: 'string' }]))

  // Each schema is applied 20 times, and takes at least 500 steps each time.
  const cases: [string, Json, Json][] = [
    ['items', { items: {} }, numbers],
    ['contains', { not: { contains: false } }, numbers],
    ['uniqueItems', { uniqueItems: true }, [long, wide]],
    ['const', { not: { const: [] } }, numbers],
    ['multipleOf', { items: { multipleOf: 1e-300 } }, numbers.slice(0, 50)],
    ['maxLength', { maxLength: 1e6 }, long],
    ['pattern', { not: { pattern: 'a{100}b' } }, long.slice(0, 200)],
    ['properties', { items: { properties: manyProperties } }, times(100, () => ({}))],
    ['minProperties', { minProperties: 1 }, wide],
    ['additionalProperties', { additionalProperties: true }, wide],
    ['unevaluatedItems', { unevaluatedItems: true }, numbers],
  ]
  for (const [keyword, schema, value] of cases) {
    it(`counts the work of ${keyword}`, () => {
      const validate = compile({ allOf: times(20, () => ({ $ref: '#/$defs/a' })), $defs: { a: schema } })
      expect(() => validate(value, 10_000)).to.throw(StepsExceeded)
    })
  }

  // https://github.com/networknt/json-schema-validator/issues/1276
  it('stops a recursive anyOf, and suggests a discriminator', () => {
    const branch = { type: 'array', items: { $ref: '#' } }
    const value = nest(40, 1, (item) => [item])
    expect(() => compile({ anyOf: [branch, branch] })(value, 10_000))
      .to.throw(StepsExceeded)
      .with.property('advice', 'a recursive anyOf needs a discriminator')
  })

  it('gives no advice for a union that is not recursive, also on the second call', () => {
    const validate = compile({ anyOf: [{ items: {} }] })
    for (const value of [numbers, numbers]) {
      expect(() => validate(value, 100))
        .to.throw(StepsExceeded)
        .with.property('advice', undefined)
    }
  })

  it('reports a full stack as too many steps', () => {
    const value = nest(50_000, [], (item) => [item])
    expect(() => compile({ items: { $ref: '#' } })(value)).to.throw(StepsExceeded)
  })

  it('is enough for a simple pattern on a string of 1 MB', () => {
    const base64 = '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'
    expect(compile({ pattern: base64, maxLength: 2 ** 20 })('a'.repeat(2 ** 20))).to.equal(undefined)
  })

  it('is enough for a plain body of 200,000 values @slow', () => {
    const item = { type: 'object', required: ['p0'], properties: manyProperties, additionalProperties: false }
    const validate = compile({ items: { $ref: '#/$defs/item' }, $defs: { item } })
    expect(validate(times(40_000, () => ({ p0: 'a', p1: 'b', p2: 'c', p3: 'd' })))).to.equal(undefined)
  })
})
