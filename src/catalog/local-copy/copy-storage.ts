// The disk behind the local copy. It stores texts under keys, and knows nothing of events. Its callers see
// clear texts, also if the copy is sealed.

import type { Stamp, Stamped } from '../../base/stamp.ts'
import type { Lookup } from '../../model/tables/define.ts'
import type { ReaderPort } from '../reader-protocol.ts'

/** The parts of an entity's definition on which its stored rows depend. */
export interface EntityShape {
  readonly name: string
  readonly version: number
  readonly columns: readonly string[]
  readonly lookups: readonly Lookup[]
}

export interface CopiedEntity extends EntityShape {
  /** True if the copy has all rows of the entity, as they were at its stamp. */
  readonly isComplete: boolean
}

/** Describes the stored rows. Each commit replaces it. */
export interface StoredCopy {
  /** Random. Every load from Postgres begins a copy with another id. */
  readonly id: string
  /** The key of the keyring that seals this copy for its whole life. Absent if the copy is clear. */
  readonly keyId?: string | undefined
  readonly stamp: Stamp
  /** An estimate of the number of rows. */
  readonly rows: number
  /** The list is far larger than a usual change, so a storage does less if it gets the same array again. */
  readonly entities: readonly CopiedEntity[]
  /** The tables with an unfinished cache purge. After a restart, Postgres still answers for them. */
  readonly purged?: readonly string[]
  /** See `RepairAnnouncer.pending`. */
  readonly unannounced?: readonly string[]
  /** Absent until the copy has applied an event, and in copies of versions before 0.9.0. */
  readonly lastChange?: LastChange | undefined
}

/** Describes the last transaction of a copy, which can be ahead of its receipt. See `HistoryTime`. */
export interface LastChange {
  /** The stamp before the transaction. */
  readonly after: Stamp
  /** See `RowChange.at`. */
  readonly at: number
}

/** Identifies one commit of one copy. */
export type CopyVersion = Pick<StoredCopy, 'id' | 'stamp'>

export interface StoredRow {
  readonly id: string
  /** The row as JSON. */
  readonly image: string
}

/** Sets a row, or deletes it if `row` is null. */
export interface RowWrite {
  readonly entity: string
  readonly id: string
  /** `keys` has the row's cache key for each lookup of the entity, in their order. */
  readonly row: { readonly image: string; readonly keys: readonly string[] } | null
}

/** A file that is `replaced` or deleted stays open, and goes on answering correctly. */
export type Tampering = 'replaced' | 'overwritten'

export type CopyReads = Pick<CopyRows, 'find' | 'page'>

/**
 * Holds a copy, and at times a successor beside it. The inherited calls go to the successor while there is
 * one. Calls take effect in the order in which they are made. Each may reject, or take any time.
 */
export interface CopyStorage extends CopyRows {
  /** The copy that the successor will replace. */
  readonly former: CopyRows
  /** The copy that is being received from another node. The other calls do not see it. */
  readonly incoming: CopyRows
  /**
   * Returns the state of the last commit, or undefined if there is no copy. It ignores a successor, and
   * rejects if the copy's key is missing, or its file is damaged.
   * @param only  limits the search for damage to these entities, since it takes seconds for a large file
   */
  readState(only?: readonly string[]): Promise<StoredCopy | undefined>
  /** Returns undefined unless another program has changed the copy that is in use. */
  findTampering(): Promise<Tampering | undefined>
  /**
   * Returns a port for one worker. Its reads see the last commit of the copy, and do not wait for other
   * calls. Must not be called while there is a successor.
   */
  connect(): ReaderPort
  /** Begins an empty successor, and deletes an earlier one. It closes all ports of `connect` first. */
  beginSuccessor(): Promise<void>
  /** Deletes `incoming`, whose next commit begins a new copy. */
  clearIncoming(): Promise<void>
  /**
   * Makes the successor the copy, or `incoming` in its place. After a crash at any moment, the storage has
   * either that or the former copy.
   * @returns the place of the former copy, if it was set aside
   */
  promote(keepsPrevious: boolean, which?: 'successor' | 'incoming'): Promise<string | undefined>
}

export interface CopyRows {
  /**
   * Stores the state and the writes, in their order, as a whole or not at all. Resolves once they are
   * durable.
   * @param follows  the `CopyVersion` that the storage must be at. Undefined for a copy's first commit.
   */
  commit(state: StoredCopy, writes: readonly RowWrite[], follows?: CopyVersion): Promise<void>
  /**
   * Returns the images of the rows that have one of the keys, in any order, with the stamp of the last
   * commit.
   * @param lookup  an index into the entity's lookups
   */
  find(entity: string, lookup: number, keys: readonly string[]): Promise<Stamped<readonly string[]>>
  /** Returns up to `size` rows in the order of their ids, beginning behind `after`. */
  page(entity: string, after: string | null, size: number): Promise<readonly StoredRow[]>
}
