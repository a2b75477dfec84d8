import { expect } from 'chai'
import fc from 'fast-check'
import { HeaderRegex } from '../../../../src/model/regex/header-regex.ts'
import { PathRegex } from '../../../../src/model/regex/path-regex.ts'
import { regexProgram } from '../../../../src/model/regex/regex-programs.ts'
import { itHolds } from '../../../support/property.ts'

describe('a regular expression with large repetition counts', () => {
  it('matches up to its count, and no further', () => {
    const regex = new PathRegex('~/a/[^/]{1,2048}$')
    for (const char of ['x', 'é']) {
      const found = [0, 1, 512, 513, 2047, 2048, 2049, 5000].map((n) => regex.matches(`/a/${char.repeat(n)}`))
      expect(found).to.deep.equal([false, true, true, true, true, true, false, false])
    }
    const header = new HeaderRegex('~*^\\Qab\\E{1500,}$')
    expect([1499, 1500].map((n) => header.matches(`A${'B'.repeat(n)}`))).to.deep.equal([false, true])
  })

  it('does not match a very long text just because it has the largest counts', () => {
    const header = new HeaderRegex('~*^(.{1,65535})/(.{1,65535})\\d$')
    expect(['1', 'x'].map((end) => header.matches(`a/${'x'.repeat(40_000)}${end}`))).to.deep.equal([
      true,
      false,
    ])
  })

  it('uses one compiled program for inputs of all lengths if its counts are only nested', () => {
    const programs = [10, 1000, 5000].map((n) => regexProgram('(?:/[a-z]{1,255}){1,5}', 'x'.repeat(n)))
    expect(new Set(programs).size).to.equal(1)
  })

  itHolds('matches and captures like the engine of JavaScript', 100, (numRuns) => {
    const atoms = {
      a: 'a',
      '[a\\]]': ']',
      '\\x{61}': 'a',
      '(a|b)': 'b',
      '(?<n>ab)': 'ab',
      '(?:(a)b{1,3})': 'abb',
    }
    const size = fc.constantFrom(0, 1, 333, 999, 1000, 1001, 2000)
    const cases = fc.record({
      atom: fc.constantFrom(...Object.entries(atoms)),
      least: size,
      more: fc.option(size),
      laziness: fc.constantFrom('', '?'),
      end: fc.constantFrom('', '$'),
      off: fc.integer({ min: -1, max: 1 }),
      isAtMost: fc.boolean(),
    })
    const property = fc.property(
      cases,
      ({ atom: [atom, unit], least, more, laziness, end, off, isAtMost }) => {
        const source = `/(${atom}{${least},${more === null ? '' : least + more}}${laziness})(c?)${end}`
        const path = `/${unit.repeat(Math.max(0, least + (isAtMost ? (more ?? 1500) : 0) + off))}c`
        const expected = new RegExp(`^${source.replace('\\x{61}', 'a')}`).exec(path)
        const regex = new PathRegex(`~${source}`)
        expect(regex.fault).to.equal(undefined)
        expect(regex.matches(path)).to.equal(expected !== null)
        if (expected)
          expect({ ...regex.match(path).captures }).to.deep.equal(
            withoutAbsent({ ...Array.from(expected), ...expected.groups }),
          )
      },
    )
    fc.assert(property, { numRuns, seed: 40 })
  })
})

function withoutAbsent(groups: object): object {
  return Object.fromEntries(Object.entries(groups).filter(([, text]) => text !== undefined))
}
