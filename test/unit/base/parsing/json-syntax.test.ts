import { expect } from 'chai'
import fc from 'fast-check'
import { tryParseJson } from '../../../../src/base/json.ts'
import { visitJson } from '../../../../src/base/parsing/json-syntax.ts'
import { nearJson, validJson } from '../../../support/base/json-texts.ts'
import { itHolds } from '../../../support/property.ts'

describe('visitJson', () => {
  itHolds('accepts exactly what JSON.parse accepts', 100_000, (numRuns) =>
    fc.assert(
      fc.property(nearJson, (text) => visitJson(text, () => {}) === (tryParseJson(text) !== undefined)),
      { numRuns },
    ),
  )

  itHolds('visits the outermost members or elements', 10_000, (numRuns) =>
    fc.assert(
      fc.property(validJson, (text) => {
        const value = JSON.parse(text)
        const found: unknown[] = []
        visitJson(text, (name, source) =>
          found.push([name ? JSON.parse(name) : String(found.length), JSON.parse(source)]),
        )
        expect(found).to.deep.equal(typeof value === 'object' ? Object.entries(value ?? {}) : [])
      }),
      { numRuns },
    ),
  )

  it('handles a million levels, and a million escapes in one string @slow', () => {
    const nested = `${'[{"a":'.repeat(500_000)}"${'\\n'.repeat(1_000_000)}"${'}]'.repeat(500_000)}`
    expect(visitJson(nested, () => {})).to.equal(true)
    expect(visitJson(nested.replace('}]', ']}'), () => {})).to.equal(false)
  })
})
