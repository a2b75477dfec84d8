// What receipts add to a write that waits for three nodes. Two clusters take turns, so that a slow moment
// hits both.
import { systemClock } from '../../../src/base/clock.ts'
import type { TestServer } from '../../support/datastore/postgres.ts'
import { median, p50p99, table } from '../../support/measure.ts'
import { type Fleet, withFleet } from './fleet.ts'
import { Writer } from './writer.ts'

/** Between two writes: the copies have committed the last one by then. */
const pauseMs = 30
/** The first writes make connections and plans, and are not counted. */
const warmUps = 10

export function compareReceipts(server: TestServer, rounds: number): Promise<string> {
  return withFleet(server, { size: 3, settings: { start_without_postgres: 'never' } }, (plain) =>
    withFleet(server, { size: 3 }, async (copying) => {
      await Promise.all(copying.nodes.map((node) => node.logged(/local copy is complete/)))
      const [without = [], withCopy = []] = await timeInTurns([plain, copying], rounds)
      const ratio = (median(withCopy) / median(without)).toFixed(2)
      const rows = [
        'without p50,p99,with p50,p99,with/without'.split(','),
        [...p50p99(without), ...p50p99(withCopy), ratio],
      ]
      return `Milliseconds of a write that waits for three nodes, without and with local copies\n\n${table(rows)}`
    }),
  )
}

async function timeInTurns(fleets: readonly Fleet[], rounds: number): Promise<number[][]> {
  const sides = fleets.map((fleet) => ({ writer: new Writer(fleet), times: [] as number[] }))
  try {
    for (let round = -warmUps; round < rounds; round++) {
      for (const { writer, times } of sides) {
        await systemClock.sleep(pauseMs)
        const start = systemClock.monotonic()
        await writer.write('all', `written-${round}`)
        if (round >= 0) times.push(systemClock.monotonic() - start)
      }
    }
    return sides.map(({ times }) => times)
  } finally {
    await Promise.all(sides.map(({ writer }) => writer.stop()))
  }
}
