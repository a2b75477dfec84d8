// The storage interface of the local copy, the node's on-disk copy of all rows. It stores strings under keys,
// and does not deal with events. Its callers see plaintext, even if the copy is sealed (encrypted).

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
  /** The keyring key that seals this copy for its entire lifetime. Absent if the copy is unencrypted. */
  readonly keyId?: string | undefined
  readonly stamp: Stamp
  /** An estimate of the number of rows. */
  readonly rows: number
  /** The list is far larger than a typical change, so a storage does less if it gets the same array again. */
  readonly entities: readonly CopiedEntity[]
  /** The tables with an unfinished cache purge. After a restart, their lookups still go to Postgres. */
  readonly purged?: readonly string[]
  /** See `RepairAnnouncer.pending`. */
  readonly unannounced?: readonly string[]
  /** Absent until the copy has applied an event. */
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

/** A file that is `replaced` or deleted stays open, and keeps returning correct results. */
export type Tampering = 'replaced' | 'overwritten'

export type CopyReads = Pick<CopyRows, 'find' | 'page'>

/**
 * Holds a copy and, during a rebuild, the next copy that will replace it. The inherited methods use the next
 * copy while there is one. Calls take effect in the order in which they are made. Each may reject, or take
 * arbitrarily long.
 */
export interface CopyStorage extends CopyRows {
  /** The copy that the next copy will replace. */
  readonly previous: CopyRows
  /** The copy that is being received from another node. The other calls do not see it. */
  readonly incoming: CopyRows
  /**
   * Returns the state of the last commit, or undefined if there is no copy. It ignores the next copy, and
   * rejects if the copy's key is missing, or its file is damaged.
   * @param only  limits the search for damage to these entities, since it takes seconds for a large file
   */
  readState(only?: readonly string[]): Promise<StoredCopy | undefined>
  /** Returns undefined unless another program has changed the copy that is in use. */
  findTampering(): Promise<Tampering | undefined>
  /**
   * Returns a port for one worker. Its reads see the last commit of the copy, and do not wait for other
   * calls. Must not be called during a rebuild.
   */
  connect(): ReaderPort
  /** Begins an empty next copy, and deletes any earlier next copy. It closes all ports of `connect` first. */
  beginNextCopy(): Promise<void>
  /** Deletes `incoming`, whose next commit begins a new copy. */
  clearIncoming(): Promise<void>
  /**
   * Replaces the current copy with the next copy, or with `incoming`. After a crash at any moment, the
   * storage has either the new or the previous copy.
   * @returns the folder of the previous copy, if it was set aside
   */
  promote(keepsPrevious: boolean, which?: 'successor' | 'incoming'): Promise<string | undefined>
}

export interface CopyRows {
  /**
   * Stores the state and the writes, in their order, atomically. Resolves once they are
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
  /**
   * Returns up to `size` rows in the order of their ids, starting after `after`.
   * @param bytesMax  lets it stop once the images reach this length. See `readStoredPage`.
   */
  page(entity: string, after: string | null, size: number, bytesMax?: number): Promise<readonly StoredRow[]>
}
