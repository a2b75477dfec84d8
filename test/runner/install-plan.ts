// Prints, as bash arrays, the parts that the arguments of `.ci/release` name, and what it installs for those
// that have not yet passed on this commit. No argument means all parts.
import { jobsOf } from './jobs.ts'
import { dependenciesOf, partNames } from './release-parts.ts'
import { ReleaseResults } from './release-results.ts'

const named = process.argv.slice(2)
const unknown = named.find((name) => !partNames.includes(name))
if (unknown !== undefined) {
  console.error(`there is no part ${unknown}; the parts are: ${partNames.join(' ')}`)
  process.exit(2)
}

const parts = named.length > 0 ? named : partNames
const results = new ReleaseResults()
const needed = parts
  .filter((part) => !jobsOf(part).every((job) => results.hasPassed(job)))
  .flatMap(dependenciesOf)
const arrays = {
  parts,
  packages: needed.flatMap(({ packages = [] }) => packages),
  modules: needed.flatMap(({ modules = [] }) => modules),
  installs: needed.flatMap(({ install = [] }) => install),
}
for (const [name, words] of Object.entries(arrays))
  console.log(`${name}=(${[...new Set(words)].map((word) => `'${word}'`).join(' ')})`)
