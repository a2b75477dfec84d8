import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { root } from '../support/sources.ts'
import { jobsOf } from './jobs.ts'
import { releaseParts } from './release-parts.ts'

describe('the suites', () => {
  const parts = Object.keys(releaseParts)

  for (const [commands, suites] of Object.entries({
    '.ci/run and .ci/release': ['everyday', 'ci', ...parts],
    'npm run test:full': ['full'],
    'npm test, test:slow, test:clients and test:containers': ['everyday', 'slow', 'clients', 'containers'],
  }))
    it(`of ${commands} have all tests, each once`, () => {
      const jobs = jobsOf(...suites)
      for (const file of globSync('test/**/*.test.ts', { cwd: root })) {
        const selections = jobs.filter(({ files }) => files.includes(file)).map(({ tests }) => tests)
        expect(selections.sort().join(), file).to.be.oneOf(['all', 'tagged,untagged'])
      }
    })

  it('have no job without a file', () => {
    for (const suite of ['everyday', 'ci', 'protocols', ...parts]) {
      const counts = jobsOf(suite).map(({ files }) => files.length)
      expect(counts, suite).to.not.be.empty.and.not.include(0)
    }
  })

  it('of the release are those that .ci/release knows, beside the run on Node 26', () => {
    const script = readFileSync(join(root, '.ci', 'release'), 'utf8')
    expect(/^all=\((.*)\)$/m.exec(script)?.[1]?.split(' ')).to.have.members([...parts, 'node-26'])
  })

  it('refuse an unknown name, and list the known ones', () => {
    expect(() => jobsOf('ci', 'constructor')).to.throw(/no suite constructor, but everyday, ci, /)
  })
})
