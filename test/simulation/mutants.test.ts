// Checks that the simulation's oracle detects injected protocol mistakes. A few are tested here, and all of
// them by `npm run simulate:mutants`.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { root } from '../support/sources.ts'
import { mutations } from './mutations.ts'
import { MutationSandbox } from './workshop.ts'

/** The mistakes that are found within one or two seeds. */
const quick = [
  'the old key of a renamed row stays cached',
  'an unknown entry is reported as absent',
  'a worker does not read its messages before a lookup',
  'a removed target is not noticed before the first byte',
]

describe('faults injected into the protocol', () => {
  it('finds the source text of each fault exactly once in its file', () => {
    const gone = mutations.flatMap(({ mistake, edits }) =>
      edits
        .filter(({ file, from }) => readFileSync(join(root, file), 'utf8').split(from).length !== 2)
        .map(({ file }) => `${mistake}: ${file}`),
    )
    expect(gone).to.deep.equal([])
    expect(new Set(mutations.map(({ mistake }) => mistake)).size).to.equal(mutations.length)
  })

  it('detects each fault within a few seeds', async () => {
    const workshop = await MutationSandbox.open(40)
    try {
      for (const mutation of mutations.filter(({ mistake }) => quick.includes(mistake))) {
        const { mistake, seeds } = await workshop.try(mutation, 1)
        expect(seeds, mistake).to.be.a('number')
      }
    } finally {
      await workshop.close()
    }
  })
})
