// Keeps some connections of a pool open, so that requests after an idle period need not wait for new ones.
// Many nodes share the server's `max_connections`, so a node takes spare connections only while the server
// has plenty.
import type { Clock } from '../../base/clock.ts'

export interface WarmedPool {
  /** Open connections, and connections that are opening. */
  size(): number
  /** Returns the fraction of the server's `max_connections` that is in use. */
  readLoad(): Promise<number>
  /** Opens missing connections in the background. Surplus ones close when they are unused. */
  keepWarm(count: number): void
}

/**
 * One connection for heartbeats and reads of the event log, and three for concurrent requests. Further
 * requests wait for one of these.
 */
const warmMax = 4
/**
 * Below the first server load, a node opens one more connection. Above the second, it keeps only one. The gap
 * keeps nodes from oscillating.
 */
const growsBelow = 0.5
const shrinksAbove = 0.75

/** A lost connection is replaced after this time. */
const tickMs = 1000
/** Time between two reads of the load while no connection is missing. */
const loadIntervalMs = 30_000

/**
 * Runs until `signal` aborts.
 * @param poolSize  limit of the pool
 */
export async function keepPoolWarm(
  pool: WarmedPool,
  poolSize: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  let warm = 1
  let nextReadMs = clock.monotonic()
  while (!signal.aborted) {
    if (pool.size() < warm || clock.monotonic() >= nextReadMs) {
      // The error can be ignored, because heartbeats and the replica's health check report a failing server.
      const load = await pool.readLoad().catch(() => undefined)
      if (load !== undefined) {
        const before = warm
        warm = Math.min(nextWarm(warm, load), poolSize)
        nextReadMs = clock.monotonic() + (warm > before ? 0 : loadIntervalMs)
        pool.keepWarm(warm)
      }
    }
    await clock.sleep(tickMs, signal)
  }
}

/**
 * Grows by one at a time, so that nodes which start together see each other's connections before they take
 * more.
 */
function nextWarm(warm: number, load: number): number {
  if (load > shrinksAbove) return 1
  return load < growsBelow ? Math.min(warm + 1, warmMax) : warm
}
