// Prints, as bash arrays, what `.ci/release` installs for the parts in the arguments, or for all parts.
import { dependenciesOf, partNames } from './release-parts.ts'

const parts = process.argv.length > 2 ? process.argv.slice(2) : partNames
const unknown = parts.find((part) => !partNames.includes(part))
if (unknown !== undefined) {
  console.error(`there is no part ${unknown}, but: ${partNames.join(' ')}`)
  process.exit(2)
}

const needed = parts.flatMap(dependenciesOf)
const arrays = {
  parts,
  packages: needed.flatMap(({ packages = [] }) => packages),
  modules: needed.flatMap(({ modules = [] }) => modules),
  installs: needed.flatMap(({ install = [] }) => install),
}
for (const [name, words] of Object.entries(arrays))
  console.log(`${name}=(${[...new Set(words)].map((word) => `'${word}'`).join(' ')})`)
