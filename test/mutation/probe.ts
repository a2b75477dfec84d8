// Each instrumented file imports this one first, in every process and thread. The names below `__stryker__`
// are those that the instrumented code reads and writes.
import { appendFileSync } from 'node:fs'

/** Ends a mutant's endless loop, which would keep mocha's timeout from firing. */
const hitLimit = 100_000_000

const { MUTANT_SWITCH: activeMutant, MUTANT_COVERAGE: coverageFile } = process.env

/** Nodes are often killed, so each switch is recorded as soon as it is reached. */
function recordedIn(file: string): Record<string, number> {
  return new Proxy<Record<string, number>>(
    {},
    {
      set(counts, switchName: string, count) {
        if (count === 1) appendFileSync(file, `${switchName}\n`)
        return Reflect.set(counts, switchName, count)
      },
    },
  )
}

if (!('__stryker__' in globalThis)) {
  const mutantCoverage = { static: coverageFile ? recordedIn(coverageFile) : {} }
  Object.assign(globalThis, { __stryker__: { activeMutant, mutantCoverage, hitCount: 0, hitLimit } })
}
