// The files of the local copy and of its successor. All calls block, so only sqlite-thread.ts imports this.
//
// The copy always has the same name, which exports and older versions read. The successor gets that name by
// one rename.
import { existsSync, renameSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { SealingKey } from '../../base/keyring.ts'
import { flushSync } from '../../base/os/sync-folder.ts'
import type { Stamped } from '../../base/stamp.ts'
import type { CopiedEntity, CopyVersion, RowWrite, StoredCopy, StoredRow, Tampering } from './copy-storage.ts'
import { CopyReplaced, CopyUnusable } from './errors.ts'
import { setAside } from './set-aside.ts'
import { SqliteFile } from './sqlite-file.ts'

/** `former` and `newest` mean the same file while there is no successor. */
export type Generation = 'former' | 'newest' | 'incoming'

/** A state without `entities` keeps the entity list of the previous commit, to any SQLite file. */
type SentState = Omit<StoredCopy, 'entities'> & { readonly entities: StoredCopy['entities'] | undefined }

export class SqliteFolder {
  readonly #keys = new Map<string, SealingKey>()
  readonly #copy: SqliteFile
  readonly #successor: SqliteFile
  readonly #incoming: SqliteFile
  #newest: SqliteFile
  #entities: readonly CopiedEntity[] = []
  /**
   * True if another file has taken the place of the copy. It is never read, since SQLite would combine it
   * with the write-ahead log of ours. It is set aside like a damaged one.
   */
  #isForeign = false

  /** @param path  of the copy's main file */
  constructor(path: string) {
    this.#copy = new SqliteFile(path, this.#keys)
    this.#successor = new SqliteFile(join(dirname(path), 'next.db'), this.#keys)
    this.#incoming = new SqliteFile(join(dirname(path), 'next.db.incoming'), this.#keys)
    this.#newest = this.#copy
    try {
      // A run that was killed during a transfer has left secrets there.
      this.clearIncoming()
    } catch {
      // The first SQLite read or commit reports a disk or permission error.
    }
  }

  /** A key is never removed: a copy must stay readable until its successor is compared with it. */
  async addKey(text: string): Promise<void> {
    // Ciphers cost this thread a megabyte, which a node without keys saves.
    const { SealingKey } = await import('../../base/keyring.ts')
    const key = new SealingKey(text)
    this.#keys.set(key.id, key)
  }

  readState(only?: readonly string[]): StoredCopy | undefined {
    if (this.#isForeign && existsSync(this.#copy.path)) throw new CopyReplaced()
    return this.#copy.readState(only)
  }

  findTampering(): Tampering | undefined {
    return this.#copy.findTampering()
  }

  beginSuccessor(): void {
    this.#newest = this.#successor
    this.#successor.clear()
    this.#isForeign ||= this.#copy.findTampering() !== undefined
    // Closing frees the disk space of the write-ahead log.
    this.#copy.close()
  }

  clearIncoming(): void {
    this.#incoming.clear()
  }

  /**
   * Renames the successor over the copy. Both write-ahead logs must be gone first, or SQLite would apply that
   * of the former copy to the successor.
   */
  promote(keepsPrevious: boolean, nowMs: number, which = 'successor'): string | undefined {
    const { path } = this.#copy
    const successor = which === 'incoming' ? this.#incoming : this.#successor
    const hasFormer = existsSync(path)
    this.#copy.close()
    successor.close()
    if (successor.hasWal || (hasFormer && !keepsPrevious && this.#copy.hasWal))
      throw new CopyUnusable('the latest commits cannot be checkpointed to the file; the disk may be full')
    const folder = hasFormer && keepsPrevious ? setAside(path, nowMs) : undefined
    if (this.#copy.hasWal) this.#copy.clear()
    flushSync(dirname(path))
    renameSync(successor.path, path)
    this.#newest = this.#copy
    this.#isForeign = false
    // From now on, reads and commits reach this file, even if it loses its name.
    this.#copy.open()
    flushSync(dirname(path))
    return folder
  }

  commit(generation: Generation, state: SentState, writes: readonly RowWrite[], follows?: CopyVersion): void {
    this.#entities = state.entities ?? this.#entities
    this.#file(generation).commit({ ...state, entities: this.#entities }, writes, follows)
  }

  find(
    generation: Generation,
    entity: string,
    lookup: number,
    keys: readonly string[],
  ): Stamped<readonly string[]> {
    return this.#file(generation).find(entity, lookup, keys)
  }

  page(generation: Generation, entity: string, after: string | null, size: number): readonly StoredRow[] {
    return this.#file(generation).page(entity, after, size)
  }

  close(): void {
    this.#copy.close()
    this.#successor.close()
    this.#incoming.close()
  }

  #file(generation: Generation): SqliteFile {
    return { former: this.#copy, newest: this.#newest, incoming: this.#incoming }[generation]
  }
}
