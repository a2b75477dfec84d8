// The cluster's interface to the receipt of a node with a local copy. catalog/local-copy/receipt-keeper.ts
// implements it.
//
// The receipt is a file that records the highest position that the node may have acknowledged. Its lease is
// the time until which writers are certain to count the node. Together they decide whether the next run may
// start from its local copy without the datastore.
import type { ClockReading } from '../../base/clock.ts'
import type { Position } from '../../base/stamp.ts'
import type { PeerAddress } from '../membership/member.ts'
import type { Credentials } from '../membership/registry.ts'

/** A node needs this to continue its registration after a restart without the datastore. */
export interface SavedRegistration extends PeerAddress {
  readonly credentials: Credentials
  readonly peers: readonly PeerAddress[]
  /**
   * Lists registered nodes that are not in the member table. They count in `X-Troop-Applied`, but are not
   * dialled.
   */
  readonly unmet?: readonly PeerAddress[]
}

export interface Receipts {
  /** True if the node could start from its copy now, and writers would count it. */
  readonly hasLease: boolean
  /**
   * Invalidates the receipt of the last run. Must be called before the node registers, except on a data plane
   * that has kept its copy.
   */
  begin(): Promise<void>
  /** Restores the receipt of the last run, after the datastore has rejected every attempt to register. */
  revert(): Promise<void>
  /**
   * Continues the receipt of the last run under the new registration, for a node that has kept its copy.
   * @param until  bounds the last run's lease; undefined if writers may have stopped counting the node
   */
  carryOver(until: ClockReading | undefined): void
  /** Returns true once no later run can serve anything older than `position`; false after `limitMs`. */
  cover(position: Position, limitMs: number): true | Promise<boolean>
  /** @param until  undefined if the registration has ended or is uncertain */
  setLease(until: ClockReading | undefined): void
  /** Returns true once no later run can have a lease; false if the disk takes too long. */
  endLease(): true | Promise<boolean>
  /** Reports that the `SavedRegistration` has changed. */
  update(): void
  /** Stops writing the receipt. The next run finds the last one that was written. */
  stop(): Promise<void>
}
