import { expect } from 'chai'
import fc from 'fast-check'
import { isObject, type Json } from '../../../../src/base/json.ts'
import { countJson, jsonCost } from '../../../../src/base/parsing/json-cost.ts'
import { nearJson, validJson } from '../../../support/base/json-texts.ts'
import { jsonBodies } from '../../../support/base/large-bodies.ts'
import { itHolds } from '../../../support/property.ts'

describe('countJson', () => {
  const allIn = (value: Json): Json[] =>
    typeof value === 'object' && value ? [value, ...Object.values(value).flatMap(allIn)] : [value]

  itHolds('counts the values that JSON.parse builds', 10_000, (numRuns) =>
    fc.assert(
      fc.property(validJson, (text) => {
        const all = allIn(JSON.parse(text))
        const counts = countJson(text)
        expect(counts).to.include({
          values: all.length,
          containers: all.filter((value) => typeof value === 'object' && value).length,
          objects: all.filter(isObject).length,
          strings: all.filter((value) => typeof value === 'string').length,
          members: all.filter(isObject).flatMap(Object.keys).length,
          outerMembers: isObject(all[0]) ? Object.keys(all[0]).length : 0,
        })
        expect(counts.doubles).to.be.at.least(
          all.filter((n) => typeof n === 'number' && n !== (n | 0)).length,
        )
      }),
      { numRuns },
    ),
  )

  itHolds('counts the values in the valid start of the input, whatever follows', 10_000, (numRuns) =>
    fc.assert(
      fc.property(validJson, nearJson, (start, rest) => jsonCost(`[${start},${rest}`) >= jsonCost(start)),
      { numRuns },
    ),
  )
})

describe('jsonCost', () => {
  const factorOf = (name: keyof typeof jsonBodies) => {
    const text = jsonBodies[name](1_000_000).bytes.toString()
    return jsonCost(text) / text.length
  }

  // Peak resident memory of `JSON.parse` in Node 24, as a multiple of the text's length.
  const measured = {
    emptyObjects: 33,
    nestedArrays: 50,
    shortStrings: 10,
    sparseElements: 44,
    distinctShapes: 46,
    manyMembers: 15,
  }
  for (const [name, factor] of Object.entries(measured))
    it(`covers the measured cost of ${name}`, () => {
      expect(factorOf(name as keyof typeof measured)).to.be.at.least(factor)
    })

  it('charges a list of records less than eight times its size', () => {
    expect(factorOf('records')).to.be.below(8)
  })

  it("charges a known shape again once a body has too many shapes to share V8's hidden classes", () => {
    const shapes = (count: number) => Array.from({ length: count }, (_, i) => `{"k${i}":0},`).join('')
    const addedBytes = (start: string) =>
      countJson(`[{"a":0},${start}{"a":0}]`).nameBytes - countJson(`[{"a":0},${start}0]`).nameBytes
    expect(addedBytes(shapes(10))).to.equal(0)
    expect(addedBytes(shapes(1500))).to.be.above(100)
  })
})
