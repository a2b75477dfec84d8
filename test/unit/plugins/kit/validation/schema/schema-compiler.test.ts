import { expect } from 'chai'
import type { Json } from '../../../../../../src/base/json.ts'
import { UnsupportedSchema } from '../../../../../../src/plugins/kit/validation/schema/errors.ts'
import {
  type Dialect,
  SchemaCompiler,
} from '../../../../../../src/plugins/kit/validation/schema/schema-compiler.ts'
import { StepBudget } from '../../../../../../src/plugins/kit/validation/schema/step-budget.ts'
import { compile, compileNow, nest, times, violationOf } from './compiling.ts'

const dialects: Dialect[] = [
  'draft4',
  'draft6',
  'draft7',
  'draft201909',
  'draft202012',
  'openapi30',
  'openapi31',
]

describe('SchemaCompiler', () => {
  describe('violations', () => {
    it('gives the location with and without array indexes', () => {
      const validate = compile({
        properties: { 'a/b': { items: { properties: { 7: { type: 'integer' } } } } },
      })
      expect(validate({ 'a/b': [{}, { 7: 'x' }] })).to.eql({
        location: '/a~1b/1/7',
        generalLocation: '/a~1b/*/7',
        keyword: 'type',
        rule: 'must be an integer',
      })
    })

    const cases: [Json, Json, string][] = [
      [{ additionalProperties: false }, { secret: 1 }, 'must not have additional properties'],
      [{ additionalProperties: { required: ['id'] } }, { secret: {} }, '/* must have the property "id"'],
      [{ patternProperties: { s: { maximum: 0 } } }, { secret: 1 }, '/* must be at most 0'],
      [{ unevaluatedProperties: { type: ['string', 'null'] } }, { secret: 1 }, '/* must be a string or null'],
      [{ propertyNames: { maxLength: 1 } }, { secret: 1 }, '/* must have a name that matches propertyNames'],
      [{ enum: ['secret'] }, 'x', 'must be one of the allowed values'],
      [{ const: 'secret' }, 'x', 'must be the allowed value'],
      [{ pattern: 'secret' }, 'x', 'must match the pattern'],
      [{ required: [''] }, {}, 'must have the property ""'],
      [{ required: ['x'.repeat(999)] }, {}, `must have the property "${'x'.repeat(80)}…"`],
    ]
    it("contains neither the client's text nor the values in the schema", () => {
      for (const [schema, value, expected] of cases)
        expect(violationOf(compile(schema), value)).to.equal(expected)
    })

    it('reports the violation of the only branch that the client can have meant', () => {
      const tagged = (kind: string) => ({
        type: 'object',
        properties: { kind: { const: kind }, n: { minimum: 1 } },
      })
      const validate = compile({ anyOf: [{ type: 'null' }, tagged('a'), tagged('b')] })
      expect(violationOf(validate, { kind: 'b', n: 0 })).to.equal('/n must be at least 1')
      expect(violationOf(validate, { n: 0 })).to.equal('must match one of the schemas in anyOf')
    })

    it('reports the types or the values of an optional property, as FastAPI writes it', () => {
      const optional = (schema: Json) => compile({ anyOf: [schema, { type: 'null' }] })
      expect(violationOf(optional({ type: 'boolean' }), 'x')).to.equal('must be a boolean or null')
      expect(violationOf(optional({ enum: ['a'] }), 'x')).to.equal('must be one of the allowed values')
      expect(violationOf(optional({ items: { type: 'string' } }), [1])).to.equal('/0 must be a string')
    })
  })

  describe('dialects', () => {
    // https://github.com/membrane/api-gateway/issues/3119
    it('accepts null for `nullable` before any other keyword', () => {
      const text = { $ref: '#/definitions/text' }
      const properties = {
        a: { ...text, nullable: true },
        b: { allOf: [text], enum: ['x'], nullable: true },
        c: text,
      }
      for (const dialect of dialects) {
        const validate = compile({ properties, definitions: { text: { type: 'string' } } }, dialect)
        expect(violationOf(validate, { a: null, b: null, c: null }), dialect).to.equal('/c must be a string')
      }
    })

    it('ignores the siblings of $ref before 2019-09', () => {
      const schema = { $ref: '#/definitions/any', type: 'string', definitions: { any: {} } }
      const ignoring = dialects.filter((dialect) => !compile(schema, dialect)(1))
      expect(ignoring).to.eql(['draft4', 'draft6', 'draft7', 'openapi30'])
    })

    it('ignores `format`, and the keywords of other drafts', () => {
      const schema = { format: 'email', const: 1, $dynamicRef: '#a' }
      expect(violationOf(compile(schema, 'draft4'), 'x')).to.equal('valid')
    })

    it('accepts both forms of an exclusive limit', () => {
      for (const dialect of ['draft4', 'openapi30', 'openapi31'] as const) {
        const validate = compile({ minimum: 1, exclusiveMinimum: true, exclusiveMaximum: 3 }, dialect)
        expect([1, 2, 3].map((n) => validate(n)?.rule)).to.eql([
          'must be greater than 1',
          undefined,
          'must be less than 3',
        ])
      }
    })

    it('applies string lengths to arrays only with arrayLengthCompat', () => {
      const schema = { minLength: 1, maxLength: 2 }
      const validate = compileNow(
        new SchemaCompiler(schema, { dialect: 'draft4', arrayLengthCompat: true }),
        schema,
      )
      const keywords = [[], [1], [1, 2, 3]].map((value) => validate(value, new StepBudget(99))?.keyword)
      expect(keywords).to.eql(['minItems', undefined, 'maxItems'])
      expect(violationOf(compile(schema, 'draft4'), [])).to.equal('valid')
    })
  })

  describe('values', () => {
    it('checks multipleOf in decimal', () => {
      const validate = compile({ multipleOf: 0.01 })
      expect([19.99, 1e308, 0, 19.991, Infinity].map((n) => !validate(n))).to.eql([
        true,
        true,
        true,
        false,
        false,
      ])
    })

    it('treats the names in Object.prototype like any other', () => {
      for (const name of ['__proto__', 'constructor', 'toString']) {
        const properties = { [name]: { type: 'integer' } }
        const closed = compile({ properties, required: [name], additionalProperties: false })
        expect(violationOf(closed, { [name]: 1 })).to.equal('valid')
        expect(violationOf(closed, { [name]: 'x' })).to.equal(`/${name} must be an integer`)
        expect(violationOf(closed, {})).to.equal(`must have the property "${name}"`)
        expect(compile({ unevaluatedProperties: false })({ [name]: 1 })).not.to.equal(undefined)
        expect(violationOf(compile({ dependentRequired: { [name]: ['a'] } }), {})).to.equal('valid')
      }
    })

    it('compares long values by their entire content', () => {
      const validate = compile({ uniqueItems: true })
      const long = 'x'.repeat(2000)
      expect(violationOf(validate, [`${long}\ud800`, `${long}\ud801`, ['a', 'b'], ['a,1:b']])).to.equal(
        'valid',
      )
      expect(
        validate([
          { a: long, b: 1 },
          { b: 1, a: long },
        ])?.keyword,
      ).to.equal('uniqueItems')
      expect(violationOf(compile({ enum: [long] }), long)).to.equal('valid')
    })

    it('checks more properties than one step compiles', () => {
      const properties = Object.fromEntries(times(3000, (i) => [`p${i}`, { type: 'string' }]))
      expect(violationOf(compile({ properties }), { p2999: 1 })).to.equal('/p2999 must be a string')
    })
  })

  describe('references', () => {
    it('follows a reference to any location in the document, and inspects nothing else', () => {
      const document = {
        paths: { '/a b': [{ type: 'string', $anchor: 'unused' }] },
        other: { $ref: 'remote.json' },
      }
      const validate = compile({ $ref: '#/paths/~1a%20b/0' }, 'openapi31', document)
      expect(violationOf(validate, 1)).to.equal('must be a string')
    })

    it('follows a reference relative to the $id of the root', () => {
      const schema = { $id: 'https://example.com/a.json', $ref: 'a.json#/$defs/b', $defs: { b: false } }
      expect(compile(schema)(1)).not.to.equal(undefined)
    })

    it('follows a long chain of references through properties @slow', () => {
      const link = (i: number) => (i < 2000 ? { additionalProperties: { $ref: `#/chain/${i + 1}` } } : false)
      expect(violationOf(compile({ $ref: '#/chain/0', chain: times(2001, link) }), { a: {} })).to.equal(
        'valid',
      )
    })

    it('fails again for a schema that refers to one that failed', () => {
      const document = { a: { items: { $ref: '#/b' } }, b: { items: { $ref: '#/a' }, type: 1 }, c: false }
      const compiler = new SchemaCompiler(document, { dialect: 'draft7' })
      for (const $ref of ['#/a', '#/a', '#/b'])
        expect(() => compileNow(compiler, { $ref })).to.throw('#/b/type')
      expect(compileNow(compiler, { $ref: '#/c' })(1, new StepBudget(9))).not.to.equal(undefined)
    })
  })

  describe('unsupported schemas', () => {
    const chain = times(5000, (i) => ({ $ref: `#/chain/${i + 1}` }))
    const cases: [string, Json, string, Dialect?][] = [
      ['a remote reference', { not: { $ref: 'file:///a.json' } }, '#/not: $ref "file:///a.json" is remote'],
      [
        'a broken reference',
        { not: { $ref: '#/constructor' } },
        '#/not: $ref "#/constructor" points to nothing',
      ],
      ['a reference to an anchor', { not: { $ref: '#a' } }, '#/not: $ref "#a" refers to an anchor'],
      ['a reference to a string', { $ref: '#/title', title: 'a' }, '#/title: must be a schema'],
      ['a cycle that consumes no input', { anyOf: [{ not: { $ref: '#' } }] }, '#: refers to itself'],
      ['$dynamicRef', { $dynamicRef: '#a' }, '#/$dynamicRef: is not supported'],
      ['$recursiveRef', { $recursiveRef: '#' }, '#/$recursiveRef: is not supported', 'draft201909'],
      [
        'a reference below a nested $id',
        { items: { $id: 'a', items: { $ref: '#' } } },
        '#/items/items: $ref inside',
      ],
      [
        'a reference that is reached past a nested $id',
        { $ref: '#/a/not', a: { $id: 'a', not: { $ref: '#/b' } }, b: {} },
        '#/a/not: $ref inside',
      ],
      [
        'a keyword of the wrong type',
        { properties: { a: { required: true } } },
        '#/properties/a/required: must be an array',
      ],
      ['an unknown type', { type: 'file' }, '#/type: must be one or more of boolean, '],
      ['a tuple in `items` in 2020-12', { items: [{}] }, '#/items: must be a schema'],
      [
        'an unknown meta-schema',
        { $schema: 'https://example.com/s' },
        '#/$schema: is an unknown meta-schema',
      ],
      ['deep nesting', nest(10_000, {}, (items) => ({ items })), 'is nested more than 128 levels deep'],
      ['a deeply nested constant', { const: nest(50_000, 1, (item) => [item]) }, '#: is nested too deeply'],
      ['a long chain of references', { $ref: '#/chain/0', chain }, 'is part of a chain of more than 128'],
    ]
    for (const [name, schema, message, dialect] of cases) {
      it(`rejects ${name}`, () => {
        expect(() => compile(schema, dialect)).to.throw(UnsupportedSchema, message)
      })
    }
  })
})
