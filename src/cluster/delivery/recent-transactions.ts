// Keeps the last applied transactions, byte for byte, to send them to other nodes.
import type { Position } from '../../base/stamp.ts'
import { type LogEvent, lengthOf } from '../../event-log/event.ts'

/** Nodes that are further behind read the datastore. */
const transactionsMax = 1024
const bytesMax = 16 << 20
/** Larger transactions are read from the datastore. */
const transactionBytesMax = 512 << 10

interface StoredTransaction {
  readonly events: readonly LogEvent[]
  readonly bytes: number
}

export class RecentTransactions {
  /** By last position, in order and without gaps. */
  readonly #byEnd = new Map<Position, StoredTransaction>()
  #bytes = 0

  add(events: readonly LogEvent[]): void {
    const [first, last] = [events[0], events.at(-1)]
    if (!first || !last) return
    const bytes = lengthOf(events)
    if (bytes > transactionBytesMax || !this.#byEnd.has(first.position - 1)) this.clear()
    if (bytes > transactionBytesMax) return
    this.#byEnd.set(last.position, { events, bytes })
    this.#bytes += bytes
    for (const [end, oldest] of this.#byEnd) {
      if (this.#byEnd.size <= transactionsMax && this.#bytes <= bytesMax) break
      this.#byEnd.delete(end)
      this.#bytes -= oldest.bytes
    }
  }

  /** Also called when the history changes. */
  clear(): void {
    this.#byEnd.clear()
    this.#bytes = 0
  }

  /** Oldest first. */
  all(): readonly (readonly LogEvent[])[] {
    return [...this.#byEnd.values()].map(({ events }) => events)
  }

  /** Returns the transaction that ends at `position`, or an empty list. */
  get(position: Position): readonly LogEvent[] {
    return this.#byEnd.get(position)?.events ?? []
  }

  /** Returns the kept transactions whose last position is between `first` and `last`. */
  between(first: Position, last: Position): readonly LogEvent[] {
    return Array.from({ length: last - first + 1 }, (_, i) => this.get(first + i)).flat()
  }

  /**
   * Returns complete transactions after `position`, up to `pageBytes` in total or a single larger one. Empty
   * if they are not kept.
   */
  after(position: Position, pageBytes: number): readonly LogEvent[] {
    const found: LogEvent[] = []
    let size = 0
    for (const [end, { events, bytes }] of this.#byEnd) {
      if (end <= position) continue
      size += bytes
      if (found.length > 0 && size > pageBytes) break
      found.push(...events)
    }
    return found[0]?.position === position + 1 ? found : []
  }
}
