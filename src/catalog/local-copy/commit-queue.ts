// Commits changes to the local copy's storage in the background. Changes that come during a commit share the
// next one.
//
// A commit is sent only after the one before it succeeded. Otherwise a later stamp (log position) could cover
// rows that were lost.
import type { CopyRows, CopyVersion, RowWrite, StoredCopy } from './copy-storage.ts'
import { CopyUnusable } from './errors.ts'

export interface CommitQueueOptions {
  readonly storage: CopyRows
  /** The last commit that the storage has. Undefined for a new copy. */
  readonly stored: CopyVersion | undefined
  /** Returns the state that results from all writes that were added. */
  readonly state: () => StoredCopy
  /** The maximum size of the row images that are not committed yet. */
  readonly bytesMax: number
  readonly onCommit: (state: StoredCopy) => void
  readonly onFailure: (error: unknown) => void
}

/** Memory of a write besides its image. It also bounds a queue of deletions. */
const writeBytes = 100

export class CommitQueue {
  readonly #options: CommitQueueOptions
  /** The writes of the commit that is not sent yet, if one is due. */
  #waiting: RowWrite[] | undefined
  #last: Promise<void>
  #stored: CopyVersion | undefined
  #bytes = 0
  #isClosed = false

  /** @param prepared  no commit is sent before it resolves */
  constructor(options: CommitQueueOptions, prepared: Promise<void>) {
    this.#options = options
    this.#stored = options.stored
    this.#last = prepared.catch((error) => this.#fail(error))
  }

  /** Resolves once everything added so far is durable, or has failed. It never rejects. */
  get settled(): Promise<void> {
    return this.#last
  }

  /** The writes of one call are never split. Without writes, only the state is stored. */
  add(writes: readonly RowWrite[]): void {
    if (this.#isClosed) return
    const waiting = this.#waiting ?? this.#schedule()
    for (const write of writes) waiting.push(write)
    this.#bytes += bytesOf(writes)
    if (this.#bytes > this.#options.bytesMax)
      this.#fail(new CopyUnusable('the disk cannot keep up with changes'))
  }

  /** Sends no more commits. */
  close(): void {
    this.#isClosed = true
    this.#waiting?.splice(0)
  }

  #schedule(): RowWrite[] {
    const writes: RowWrite[] = []
    this.#waiting = writes
    this.#last = this.#last.then(() => this.#commit(writes)).catch((error) => this.#fail(error))
    return writes
  }

  async #commit(writes: readonly RowWrite[]): Promise<void> {
    if (this.#isClosed) return
    this.#waiting = undefined
    const state = this.#options.state()
    await this.#options.storage.commit(state, writes, this.#stored)
    this.#stored = { id: state.id, stamp: state.stamp }
    this.#bytes -= bytesOf(writes)
    if (!this.#isClosed) this.#options.onCommit(state)
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return
    this.close()
    this.#options.onFailure(error)
  }
}

function bytesOf(writes: readonly RowWrite[]): number {
  return writes.reduce((sum, { row }) => sum + writeBytes + (row?.image.length ?? 0), 0)
}
