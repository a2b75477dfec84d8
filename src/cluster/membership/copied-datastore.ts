// Tells a copied datastore from a moved one. A copy contains the cluster id, secret and node addresses of the
// original, and its nodes must not join the original's. After a move, however, nodes must stay in their
// cluster. Heartbeats decide: the original's nodes write none into a copy.
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Random } from '../../base/random.ts'
import { makeKey } from '../transport/keys.ts'
import type { RegisteredNode, Registry } from './registry.ts'

export interface SeparationDeps {
  readonly registry: Registry
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Heartbeats are written every 10 s. The remaining 5 s allow for a busy machine. */
const watchMs = 15_000
const pollIntervalMs = 500

/**
 * Gives a copied datastore its own cluster id and secret. Must run before id, secret or addresses are used.
 */
export async function separateCopy({ registry, clock, random, logger }: SeparationDeps): Promise<void> {
  if (await registry.isSettled()) return
  const first = (await registry.rows()).filter(mayRun)
  if (first.length > 0)
    logger.info('datastore may be a copy: waiting for heartbeats of its nodes', { watchMs })
  const endMs = clock.monotonic() + watchMs
  for (let rows = first; rows.length > 0 && clock.monotonic() < endMs; ) {
    await clock.sleep(pollIntervalMs)
    const next = (await registry.rows()).filter(mayRun)
    if (next.some((row) => hasHeartbeat(row, rows))) return registry.settle()
    rows = next
  }
  const isReplaced = await registry.separate(makeKey(random))
  if (!isReplaced) return
  const dropped = first.map(({ name }) => name)
  // Expected after an update from version 0.1.0, which recorded no server. Then no nodes are dropped.
  const level = dropped.length > 0 ? 'warn' : 'info'
  logger[level]('datastore may be a copy: it now has a cluster id and a secret of its own', { dropped })
}

function mayRun({ status, expired }: RegisteredNode): boolean {
  return status !== 'left' && !expired
}

/**
 * Returns true if the node is new or has written a heartbeat since `before`. Otherwise `silentMs` only grows.
 */
function hasHeartbeat({ name, silentMs }: RegisteredNode, before: readonly RegisteredNode[]): boolean {
  const known = before.find((row) => row.name === name)
  return known === undefined || silentMs < known.silentMs
}
