import { globSync } from 'node:fs'
import { expect } from 'chai'
import { root } from '../support/sources.ts'
import { jobsOf, shardOf, startsLastRelease } from './jobs.ts'
import { releaseParts } from './release-parts.ts'

describe('the suites', () => {
  const parts = Object.keys(releaseParts)

  for (const [commands, suites] of Object.entries({
    '.ci/run and .ci/release': ['everyday', 'ci', ...parts],
    'npm run test:full': ['full'],
    'npm test, test:slow, test:clients and test:containers': ['everyday', 'slow', 'clients', 'containers'],
  }))
    it(`of ${commands} contain every test exactly once`, () => {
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

  it("for other versions of Node include the tests of Node's private APIs and of SQLite", () => {
    expect(jobsOf('node-26').flatMap(({ files }) => files)).to.include.members([
      'test/integration/base/socket-memory.test.ts',
      'test/integration/catalog/sqlite-storage.test.ts',
      'test/integration/proxy/route-certificates.test.ts',
      'test/unit/base/node-internals/thread-heap.test.ts',
      'test/unit/catalog/local-copy/reader-threads.test.ts',
      'test/unit/catalog/local-copy/sqlite-file.test.ts',
    ])
  })

  it('are split into shards that have each job once', () => {
    const jobs = jobsOf('everyday', 'ci')
    expect([1, 2, 3].flatMap((index) => shardOf(jobs, index, 3))).to.have.members([...jobs])
  })

  it('prepare the last release only if their files start it', () => {
    expect(jobsOf('test/system/upgrades/last-release.test.ts').some(startsLastRelease)).to.equal(true)
    expect(jobsOf('everyday').some(startsLastRelease)).to.equal(false)
  })

  it('reject an unknown name, and list the known ones', () => {
    expect(() => jobsOf('ci', 'constructor')).to.throw(/no suite constructor, but everyday, ci, /)
  })
})
