// Measures how long it takes until a change is served. Each node's proxy gets one request after another until
// its response reflects the change.
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { RawResponse } from '../../support/proxy/raw-http.ts'
import type { Fleet } from './fleet.ts'
import { type WriteMode, Writer } from './writer.ts'

/** One change. Times are on the monotonic clock. */
export interface Served {
  readonly sentMs: number
  readonly answeredMs: number
  /** When each node other than the writer first responded according to the new state. */
  readonly seenMs: readonly number[]
  /**
   * The nodes that still served the old state to the first request that was sent after the write had
   * returned.
   */
  readonly stale: number
}

export interface ServingOptions {
  readonly rounds: number
  readonly way: WriteMode
  /** The pause between two requests to one node. Default: 0. */
  readonly pauseMs?: number
}

/** The pause between two changes, in which the work of the previous change finishes. */
const settleMs = 50
/** The first changes open connections, and are not counted. */
const warmUps = 3

export async function timeServing(fleet: Fleet, options: ServingOptions): Promise<readonly Served[]> {
  const { rounds, way, pauseMs = 0 } = options
  const watched = way === 'commit' ? fleet.nodes : fleet.nodes.slice(1)
  const clients = watched.map((node) => fleet.client(node.proxy))
  const all: Served[] = []
  const writer = new Writer(fleet)
  try {
    for (let round = -warmUps; round < rounds; round++) {
      await systemClock.sleep(settleMs)
      const name = `served-${systemRandom.hex(6)}`
      const sentMs = systemClock.monotonic()
      let isAnswered = false
      const written = writer.write(way, name).then(() => {
        isAnswered = true
        return systemClock.monotonic()
      })
      const watching = clients.map((client) =>
        watch(() => client(`/${name}`), { written, isAnswered: () => isAnswered, pauseMs }),
      )
      const [answeredMs, ...sightings] = await Promise.all([written, ...watching])
      const seenMs = sightings.map(({ atMs }) => atMs)
      const stale = sightings.filter((sighting) => sighting.stale).length
      if (round >= 0) all.push({ sentMs, answeredMs, seenMs, stale })
    }
    return all
  } finally {
    await writer.stop()
  }
}

interface Watching {
  /** The write's pending response, and whether it has arrived. */
  readonly written: Promise<unknown>
  readonly isAnswered: () => boolean
  readonly pauseMs: number
}

/** Polls until the new state is seen, and until one request was sent after the write returned. */
async function watch(
  ask: () => Promise<RawResponse>,
  { written, isAnswered, pauseMs }: Watching,
): Promise<{ readonly atMs: number; readonly stale: boolean }> {
  let atMs: number | undefined
  let stale: boolean | undefined
  while (atMs === undefined || stale === undefined) {
    const isAfter = isAnswered()
    const isServed = (await ask()).status !== 404
    if (isServed) atMs ??= systemClock.monotonic()
    if (isAfter) stale ??= !isServed
    if (atMs !== undefined) await written
    else if (pauseMs > 0) await systemClock.sleep(pauseMs)
  }
  return { atMs, stale }
}
