// Mocha loads this file with every run (.mocharc.json).
import fc from 'fast-check'
import { restrictPrograms } from '../runner/program-restriction.ts'
import { fairClock } from './base/fair-clock.ts'
import { removeServers } from './datastore/postgres.ts'
import { tieWaitsTo } from './wait.ts'

export function mochaGlobalSetup(this: Mocha.Runner): void {
  tieWaitsTo(this)
  let restriction: Disposable | undefined
  this.on('suite', (suite) => {
    if (suite.parent?.root && suite.file) restriction = restrictPrograms(suite.file)
  })
  this.on('suite end', (suite) => {
    if (!suite.parent?.root) return
    fairClock.stopTicking()
    restriction?.[Symbol.dispose]()
  })
  // Fixed seeds: a failure is then caused by the current change, not by new random cases. `npm run fuzz`
  // tries new cases.
  if (process.env.FUZZ === undefined) fc.configureGlobal({ seed: 1 })
  // Mocha ignores unhandled rejections. Thrown, they become uncaught exceptions, which fail the running test.
  process.on('unhandledRejection', rethrow)
}

export async function mochaGlobalTeardown(): Promise<void> {
  process.off('unhandledRejection', rethrow)
  await removeServers()
  const leftBehind = () => {
    console.error('a test left something open:', process.getActiveResourcesInfo())
    process.exit(1)
  }
  // Mocha exits when its last handle closes. If it still runs after this time, a test has left a handle open.
  setTimeout(leftBehind, exitLimitMs).unref()
}

/** Longer than closed connections need to end. */
const exitLimitMs = 60_000

function rethrow(reason: unknown): never {
  throw reason instanceof Error ? reason : new Error(`rejected and unhandled: ${String(reason)}`)
}
