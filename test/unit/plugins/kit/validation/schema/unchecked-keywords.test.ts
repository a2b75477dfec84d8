import { expect } from 'chai'
import type { Json } from '../../../../../../src/base/json.ts'
import { inspectBody, times } from './compiling.ts'

describe('a keyword that is not checked', () => {
  const email = { format: 'email' }
  const short = { maxLength: 2 }
  const lookahead = '^(?!x)'
  const conditional = (condition: Json, ifValid: Json, ifInvalid: Json) =>
    Object.fromEntries([
      ['if', condition],
      ['then', ifValid],
      ['else', ifInvalid],
    ])

  const cases: Record<string, { schema: Json; valid: Json[]; invalid: Json[] }> = {
    "Django's blank URL": {
      schema: {
        oneOf: [
          { type: 'string', format: 'uri', maxLength: 9 },
          { type: 'string', maxLength: 0 },
        ],
      },
      valid: ['', 'a:b'],
      invalid: [1, 'a:very-long'],
    },
    contentEncoding: {
      schema: { oneOf: [{ contentEncoding: 'base64' }, { pattern: '^https:' }] },
      valid: ['https://a', 'YQ=='],
      invalid: [1],
    },
    'unevaluatedProperties beside a certain match': {
      schema: {
        oneOf: [
          { required: ['a'], properties: { a: {} } },
          { required: ['b'], properties: { b: email } },
        ],
        unevaluatedProperties: false,
      },
      valid: [{ a: 1 }, { b: 'x' }],
      invalid: [{ a: 1, b: 'x' }],
    },
    'two certain matches beside it': {
      schema: { oneOf: [email, short, { minLength: 2 }] },
      valid: ['a', 'abc'],
      invalid: ['ab', 1],
    },
    'a certain match after an uncertain one': {
      schema: { oneOf: [{ anyOf: [email, { const: 'ab' }] }, short] },
      valid: ['a'],
      invalid: ['ab'],
    },
    'numeric formats': {
      schema: { oneOf: [{ type: 'integer', format: 'unix-time' }, { format: 'double' }, { minimum: 5 }] },
      valid: [1, 5, 5.5],
      invalid: [null],
    },
    not: {
      schema: { not: { anyOf: [email, { const: 'admin' }] } },
      valid: ['a'],
      invalid: ['admin', 1, null],
    },
    'not within not': { schema: { not: { not: { ...email, ...short } } }, valid: ['a'], invalid: ['abc'] },
    'oneOf within not': {
      schema: { not: { oneOf: [{ ...email, ...short }, { minLength: 2 }] } },
      valid: ['a', 'ab'],
      invalid: ['abc'],
    },
    if: {
      schema: conditional(email, { minLength: 4, minimum: 5 }, short),
      valid: ['ab', 'abcd'],
      invalid: ['abc', 4],
    },
    'if within not': {
      schema: { not: conditional(email, { minLength: 2 }, short) },
      valid: ['a', 'abc'],
      invalid: ['ab'],
    },
    maxContains: {
      schema: { contains: { type: ['string', 'null'], ...email }, maxContains: 1 },
      valid: [
        ['a', 'b'],
        ['a', null],
      ],
      invalid: [[1], [null, null]],
    },
    'contains within not': { schema: { not: { contains: email } }, valid: [['a']], invalid: [['a', 1]] },
    'a skipped pattern': {
      schema: { oneOf: [{ pattern: lookahead, maxLength: 3 }, short] },
      valid: ['x', 'abc'],
      invalid: ['abcd', 1],
    },
    'a skipped patternProperties': {
      schema: {
        patternProperties: { [lookahead]: { type: 'integer' } },
        additionalProperties: { type: 'string' },
      },
      valid: [{ a: 1 }, { x: 'a' }],
      invalid: [{ a: null }],
    },
    'a skipped patternProperties within not': {
      schema: { not: { patternProperties: { [lookahead]: { type: 'integer' } } } },
      valid: [{ a: 'a' }],
      invalid: [{ a: 1 }, {}],
    },
  }
  for (const [name, { schema, valid, invalid }] of Object.entries(cases))
    it(`causes no rejection and turns nothing else off: ${name}`, () => {
      const { validate } = inspectBody({ Body: schema }, true)
      expect(valid.filter((value) => validate(value))).to.eql([])
      expect(invalid.filter((value) => !validate(value))).to.eql([])
    })

  it('is listed at each location if it is a pattern', () => {
    const properties = { a: { pattern: lookahead }, b: { pattern: lookahead }, c: { pattern: '^a' } }
    const { validate, patterns } = inspectBody({ Body: { properties } }, true)
    expect(patterns).to.eql(['Body/properties/a/pattern', 'Body/properties/b/pattern'])
    expect(validate({ c: 'b' })?.keyword).to.equal('pattern')
  })

  it("does not include the patterns that exceed a document's memory @slow", () => {
    const allOf = times(20, (i) => ({ pattern: `a{${19_000 + i}}` }))
    expect(() => inspectBody({ Body: { allOf } }, true)).to.throw("the document's patterns")
  })
})
