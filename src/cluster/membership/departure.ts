// Decides whether a stopping node leaves the cluster, or only pauses. Writers do not wait for a node that has
// left, so such a node must not restart from its local copy. During an outage, a node therefore keeps its
// lease (the period in which writers still count it), announces nothing, and is seen as failed.
import { type Clock, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Stamp } from '../../base/stamp.ts'
import type { Receipts } from '../delivery/receipts.ts'
import type { Registry } from './registry.ts'
import type { Sponsorships } from './sponsorships.ts'

export type Departure = 'left' | 'paused'

export interface DepartureDeps {
  /** Undefined without a local copy. */
  readonly receipts: Receipts | undefined
  readonly sponsorships: Pick<Sponsorships, 'unregistered'>
  readonly log: { head(): Promise<Stamp> }
  readonly registry: Pick<Registry, 'requireWritable'>
  readonly isUnreachable: () => boolean
  readonly clock: Clock
  readonly logger: Logger
}

/** A datastore that takes longer for one small read is unlikely to record the leave. */
const probeLimitMs = 2000

/**
 * Returns `left` only after the lease is removed from the receipt on the disk. That must come first, since
 * the leave may commit although its response is lost.
 */
export async function prepareDeparture(deps: DepartureDeps): Promise<Departure> {
  const { receipts, sponsorships, logger } = deps
  if (sponsorships.unregistered.length > 0) {
    logger.warn('no leave is announced, since writes count this node for the data planes that it sponsors')
    return 'paused'
  }
  if (!receipts) return 'left'
  if (await wouldPause(deps)) logger.warn('no leave is announced, since the datastore does not answer')
  else if (await receipts.endLease()) return 'left'
  else logger.warn('no leave is announced, since the disk does not record it')
  return 'paused'
}

/**
 * Returns true if the node has a lease and the datastore is unreachable or read-only, and so could record
 * neither the leave nor the next registration. It probes the datastore, since an outage may have begun after
 * the last heartbeat.
 */
export async function wouldPause({
  receipts,
  log,
  registry,
  isUnreachable,
  clock,
}: Omit<DepartureDeps, 'sponsorships'>): Promise<boolean> {
  if (!receipts?.hasLease) return false
  if (isUnreachable()) return true
  const probe = withTimeout(clock, probeLimitMs, log.head(), () => new Error('no response'))
  return probe
    .then(() => registry.requireWritable())
    .then(
      () => false,
      () => true,
    )
}
