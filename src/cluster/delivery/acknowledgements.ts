// Tracks which nodes have acknowledged a change.
import type { Position } from '../../base/stamp.ts'

/** A node that was registered when the change was committed. */
export interface Recipient {
  readonly name: string
  /** Acknowledgements of other generations do not count. */
  readonly life: Position
  /**
   * Time until a node that was removed by force stops serving, even if it never detects its removal; null for
   * others.
   */
  readonly lapsesMs: number | null
}

export interface DeliveryReport {
  /** Number of nodes that have the change, including this one. */
  readonly applied: number
  readonly of: number
  /** Lists the nodes that have not acknowledged the change. Nodes that still respond come first. */
  readonly lagging: readonly string[]
}

export class Acknowledgements {
  readonly #missing: Map<string, Recipient>
  #count: number
  #change = Promise.withResolvers<void>()

  constructor(recipients: readonly Recipient[]) {
    this.#missing = new Map(recipients.map((recipient) => [recipient.name, recipient]))
    this.#count = this.#missing.size
  }

  /** Returns true if the acknowledgement counts. */
  record(name: string, life: Position): boolean {
    if (this.#missing.get(name)?.life !== life) return false
    this.#missing.delete(name)
    this.#change.resolve()
    this.#change = Promise.withResolvers()
    return true
  }

  lapses(name: string): boolean {
    return this.#missing.get(name)?.lapsesMs != null
  }

  /** Removes nodes that were forced out and have stopped serving by now. */
  removeLapsed(elapsedMs: number): void {
    for (const { name, lapsesMs } of this.#missing.values()) {
      if (lapsesMs === null || elapsedMs <= lapsesMs) continue
      this.#missing.delete(name)
      this.#count--
    }
  }

  /** Resolves with the next acknowledgement that counts. */
  changed(): Promise<void> {
    return this.#change.promise
  }

  /** Runs after each acknowledgement, so it must not sort a thousand names as `missing` does. */
  isAnyMissing(counts: (name: string) => boolean): boolean {
    return this.#missing.keys().some(counts)
  }

  /** Sorted names. */
  get missing(): readonly string[] {
    return [...this.#missing.keys()].sort()
  }

  report(isResponsive: (name: string) => boolean): DeliveryReport {
    const lagging = responsiveFirst(this.missing, isResponsive)
    return { applied: this.#count - lagging.length, of: this.#count, lagging }
  }
}

/** Keeps the order within each of the two groups. */
export function responsiveFirst(names: readonly string[], isResponsive: (name: string) => boolean): string[] {
  const { answering = [], failed = [] } = Object.groupBy(names, (name) =>
    isResponsive(name) ? 'answering' : 'failed',
  )
  return [...answering, ...failed]
}
