// The cache keys that the latest events have touched, as one worker has applied them. A value from an earlier
// position is still correct if this window reaches back to that position, and no event has touched its key.
import type { Position, Stamp } from '../base/stamp.ts'
import type { CacheOperation } from './apply.ts'
import { keyPrefix } from './keys.ts'

/** Consecutive changes. The window drops an entire span at a time. */
interface Span {
  /** The span has all changes after this position. */
  readonly after: Position
  /** Includes the digest at `after`. */
  readonly digests: Map<Position, string>
  /** Maps a cache key, or the prefix of an entire lookup, to the log position of its last event. */
  readonly touched: Map<string, Position>
}

/** A span takes about 300 kB, and lasts over ten seconds at 50 writes a second. */
const spanEntriesMax = 2000

export class RecentChanges {
  #newer: Span
  #older: Span | undefined

  constructor(start: Stamp) {
    this.#newer = spanAfter(start)
  }

  /** Must see every change after the start, in order. */
  add(stamp: Stamp, operations: readonly CacheOperation[]): void {
    const { digests, touched } = this.#newer
    const isTooLarge = operations.length > spanEntriesMax
    digests.set(stamp.position, stamp.digest)
    for (const operation of isTooLarge ? [] : operations)
      touched.set('key' in operation ? operation.key : keyPrefix(operation.prefix), stamp.position)
    if (!isTooLarge && digests.size + touched.size < spanEntriesMax) return
    this.#older = isTooLarge ? undefined : this.#newer
    this.#newer = spanAfter(stamp)
  }

  /** True if `stamp` lies in the window, and belongs to this worker's log history. */
  includes({ position, digest }: Stamp): boolean {
    return (this.#newer.digests.get(position) ?? this.#older?.digests.get(position)) === digest
  }

  /** False also if the window does not reach back to `position`. */
  isUnchanged(key: string, prefix: string, position: Position): boolean {
    if (isTouched(this.#newer, key, prefix, position)) return false
    if (position >= this.#newer.after) return true
    return (
      this.#older !== undefined &&
      position >= this.#older.after &&
      !isTouched(this.#older, key, prefix, position)
    )
  }
}

function spanAfter({ position, digest }: Stamp): Span {
  return { after: position, digests: new Map([[position, digest]]), touched: new Map() }
}

function isTouched({ touched }: Span, key: string, prefix: string, since: Position): boolean {
  return (touched.get(key) ?? 0) > since || (touched.get(prefix) ?? 0) > since
}
