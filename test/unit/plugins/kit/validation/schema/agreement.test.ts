// Compares the compiler with an independent validator.
import { type Schema, Validator } from '@cfworker/json-schema'
import { expect } from 'chai'
import fc from 'fast-check'
import type { Json } from '../../../../../../src/base/json.ts'
import { itHolds } from '../../../../../support/property.ts'
import { compile, inspectBody } from './compiling.ts'

const name = fc.constantFrom('a', 'b', 'ab', '1')
const count = fc.nat(3)
const scalar = fc.constantFrom<Json>(null, true, 0, 1, 1.5, 4, -2, '', 'a', 'ab', '😀')

const { value } = fc.letrec<{ value: Json }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 2 },
    scalar,
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(name, tie('value'), { maxKeys: 3 }),
  ),
}))

const { schema } = fc.letrec<{ schema: Json; keyword: [string, Json] }>((tie) => {
  const list = fc.array(tie('schema'), { minLength: 1, maxLength: 3 })
  const keywords = (names: string, argument: fc.Arbitrary<Json>) =>
    fc.tuple(fc.constantFrom(...names.split(' ')), argument)
  return {
    schema: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom<Json>(true, false, { type: 'number' }, { type: 'string' }, { required: ['a'] }),
      {
        weight: 4,
        arbitrary: fc.array(tie('keyword'), { minLength: 1, maxLength: 3 }).map(Object.fromEntries),
      },
    ),
    keyword: fc.oneof(
      keywords('type', fc.subarray(['null', 'integer', 'string', 'array', 'object'], { minLength: 1 })),
      keywords('minimum maximum exclusiveMinimum exclusiveMaximum minLength maxLength', count),
      keywords('minItems maxItems minProperties maxProperties', count),
      keywords('multipleOf', fc.constantFrom(0.5, 2)),
      keywords('pattern', fc.constantFrom('^a', 'b$', '^.$')),
      keywords('enum', fc.array(scalar, { minLength: 1 })),
      keywords('uniqueItems', fc.boolean()),
      keywords('required', fc.uniqueArray(name, { maxLength: 2 })),
      keywords('dependentRequired', fc.dictionary(name, fc.uniqueArray(name))),
      keywords(
        'properties patternProperties dependentSchemas',
        fc.dictionary(name, tie('schema'), { maxKeys: 2 }),
      ),
      keywords('items contains additionalProperties propertyNames not if then else', tie('schema')),
      keywords('allOf anyOf oneOf prefixItems', list),
    ),
  }
})

describe('generated schemas', () => {
  itHolds('agree with @cfworker/json-schema', 2000, (numRuns) => {
    const property = fc.property(schema, fc.array(value, { minLength: 10 }), (generated, values) => {
      const validate = compile(generated)
      const other = new Validator(structuredClone(generated) as Schema, '2020-12')
      for (const sample of values) {
        expect(!validate(sample), JSON.stringify(sample)).to.equal(other.validate(sample).valid)
      }
    })
    fc.assert(property, { numRuns, seed: 119 })
  })

  const blinded = {
    'skipped patterns': (text: string) => text.replace(/"(\^a|b\$|\^\.\$)"/g, '"(?=)$1"'),
    'formats in place of patterns': (text: string) => text.replaceAll('"pattern":', '"format":'),
  }
  for (const [name, blind] of Object.entries(blinded))
    itHolds(
      `with ${name} reject no valid value, and give the same result without strings`,
      2000,
      (numRuns) => {
        const withPattern = schema.filter((generated) => JSON.stringify(generated).includes('"pattern"'))
        const property = fc.property(withPattern, fc.array(value, { minLength: 10 }), (generated, values) => {
          const full = compile(generated)
          const { validate } = inspectBody({ Body: JSON.parse(blind(JSON.stringify(generated))) }, true)
          const isOnlyForStrings = !JSON.stringify(generated).includes('"type"')
          for (const sample of values) {
            const text = JSON.stringify(sample)
            if (!full(sample)) expect(validate(sample), text).to.equal(undefined)
            else if (isOnlyForStrings && !text.includes('"'))
              expect(validate(sample), text).not.to.equal(undefined)
          }
        })
        fc.assert(property, { numRuns, seed: 134 })
      },
    )
})
