import { expect } from 'chai'
import fc from 'fast-check'
import { stringify } from 'yaml'
import { yamlOf } from '../../../../src/admin/declarative/export/item-yaml.ts'

const pieces = [
  ...'019abeExyYn_$+/=.,@:- #',
  'on',
  'No',
  'null',
  'true',
  '0x',
  '0b',
  '.inf',
  '2001-12-14',
  'T1:2:3',
  '---',
]
const text = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 4 })
const scalar = fc.oneof(text, text, text, fc.constantFrom(0, -0, 1, 80, -1, 1.5, 1e21, true, false, null))
const record = <T>(member: fc.Arbitrary<T>) =>
  fc.dictionary(text, member, { maxKeys: 2, noNullPrototype: true })
const list = <T>(member: fc.Arbitrary<T>) => fc.array(member, { maxLength: 2 })

describe('the YAML of an export', () => {
  it('is byte for byte what the YAML library writes', () => {
    const value = fc.oneof(
      scalar,
      list(scalar),
      list(list(scalar)),
      list(record(scalar)),
      record(list(scalar)),
    )
    const property = fc.property(value, (member) => {
      const file = { list: [{ first: member, last: 'z' }] }
      expect(yamlOf(file)).to.equal(stringify(file, { version: '1.1', lineWidth: 0 }))
    })
    fc.assert(property, { numRuns: Number(process.env.YAML_RUNS ?? 2000) })
  })
})
