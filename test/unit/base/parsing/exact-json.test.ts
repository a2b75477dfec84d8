import { expect } from 'chai'
import fc from 'fast-check'
import { tryParseJson } from '../../../../src/base/json.ts'
import { tryParseExact } from '../../../../src/base/parsing/exact-json.ts'
import { nearJson } from '../../../support/base/json-texts.ts'
import { itHolds } from '../../../support/property.ts'

describe('tryParseExact', () => {
  const rewritten = (text: string) => JSON.stringify(tryParseExact(text))

  it('keeps the digits of numbers that a double would change', () => {
    const text =
      '{"__proto__":12345678901234567891,"a":[1e400,-0.10000000000000000001,1e200,"2e200\\",1e400"]}'
    expect(rewritten(text)).to.equal(text)
  })

  it('parses a long number as a normal number if a double preserves it', () => {
    expect(tryParseExact('[0.30000000000000004,1e+200,1e400]'))
      .to.have.length(3)
      .and.include.members([0.30000000000000004, 1e200])
  })

  it('parses a long number at any depth', () => {
    expect(tryParseExact(`${'['.repeat(100_000)}1e400${']'.repeat(100_000)}`)).to.be.an('array')
  })

  itHolds('accepts what JSON.parse accepts, and returns the same values', 50_000, (numRuns) =>
    fc.assert(
      fc.property(nearJson, (inner) => {
        const text = `[12345678901234567891,${inner}]`
        expect(JSON.stringify(tryParseJson(rewritten(text) ?? ''))).to.equal(
          JSON.stringify(tryParseJson(text)),
        )
      }),
      { numRuns },
    ),
  )
})
