// The cluster's interface to the receipt of a node with a local copy. catalog/local-copy/receipt-keeper.ts
// implements it.
import type { ClockReading } from '../../base/clock.ts'
import type { Position } from '../../base/stamp.ts'
import type { PeerAddress } from '../membership/member.ts'
import type { Credentials } from '../membership/registry.ts'

/** A node needs this to go on with its life after a restart without the datastore. */
export interface SavedLife extends PeerAddress {
  readonly credentials: Credentials
  readonly peers: readonly PeerAddress[]
  /** Registered nodes that are no members. They count, but are not dialled. */
  readonly unmet?: readonly PeerAddress[]
}

export interface Receipts {
  /** True if the node could start from its copy now, and writers would count it. */
  readonly hasLease: boolean
  /** Voids the receipt of the last run before a new life begins. */
  begin(): Promise<void>
  /** Brings that receipt back, after the datastore has refused every attempt to register. */
  revert(): Promise<void>
  /** Returns true once no later run can serve anything older than `position`; false after `limitMs`. */
  cover(position: Position, limitMs: number): true | Promise<boolean>
  /** @param until  undefined if the life has ended or is uncertain */
  setLease(until: ClockReading | undefined): void
  /** Returns true once no later run can have a lease; false if the disk takes too long. */
  endLease(): true | Promise<boolean>
  /** Reports that the `SavedLife` has changed. */
  update(): void
  /** The receipt stays as it is from then on. */
  stop(): Promise<void>
}
