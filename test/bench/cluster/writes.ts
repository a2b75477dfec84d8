// Measures the response time of a write in each write mode. The modes alternate, so that a slow moment of the
// machine affects all of them.
import { systemClock } from '../../../src/base/clock.ts'
import type { Fleet } from './fleet.ts'
import { type WriteMode, Writer } from './writer.ts'

/** Durations by write mode. */
export type WriteTimes = Readonly<Record<WriteMode, readonly number[]>> & { readonly incomplete: number }

/** The pause between two writes, in which the other nodes finish the work of the previous write. */
const pauseMs = 50
/** The first writes open connections and create query plans, and are not counted. */
const warmUps = 5

export async function timeWrites(fleet: Fleet, rounds: number): Promise<WriteTimes> {
  const times = { commit: [] as number[], none: [] as number[], all: [] as number[] }
  const writer = new Writer(fleet)
  try {
    for (let round = -warmUps; round < rounds; round++) {
      for (const way of ['commit', 'none', 'all'] as const) {
        await systemClock.sleep(pauseMs)
        const start = systemClock.monotonic()
        await writer.write(way, `written-${way}-${round}`)
        if (round >= 0) times[way].push(systemClock.monotonic() - start)
      }
    }
    return { ...times, incomplete: writer.incomplete }
  } finally {
    await writer.stop()
  }
}
