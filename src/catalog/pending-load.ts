// The rows of a worker's next snapshot, or of a large change. They are inserted into new tables alongside the
// current ones, between requests.
import type { Clock } from '../base/clock.ts'
import { yieldToEventLoop } from '../base/event-loop.ts'
import type { ProjectionBuilder } from './catalog.ts'
import type { PackedRows } from './packed-rows.ts'
import { ProjectedTables } from './projected-tables.ts'

/** Work per event loop iteration. A request needs several iterations, and waits this long in each. */
const sliceMs = 0.15

export class PendingLoad {
  readonly #builders: ReadonlyMap<string, ProjectionBuilder>
  readonly #clock: Clock
  readonly #tables = new ProjectedTables()
  /** For each chunk that is not in the tables yet, a step per row. */
  readonly #chunks: Iterator<void>[] = []
  #built: Promise<void> = Promise.resolve()

  /** @param builders  by the name of the entity; they get the rows as well */
  constructor(builders: ReadonlyMap<string, ProjectionBuilder>, clock: Clock) {
    this.#builders = builders
    this.#clock = clock
  }

  /** Resolves when all rows that were added by now are in the tables. */
  get built(): Promise<void> {
    return this.#built
  }

  /** Inserts the rows in one blocking step, which suits a worker that does not serve yet. */
  addImmediately(rows: PackedRows): void {
    this.#chunks.push(this.#stepsOf(rows))
    this.#buildNext()
  }

  addInSlices(rows: PackedRows): void {
    this.#chunks.push(this.#stepsOf(rows))
    this.#built = this.#built.then(async () => {
      await this.#clock.sleep(0)
      // Slices are separated by `yieldToEventLoop`: a timer would take a millisecond each, and writes wait
      // for the load.
      while (!this.#buildNext(this.#clock.monotonic() + sliceMs)) await yieldToEventLoop()
    })
  }

  /**
   * Inserts the remaining rows, which exist only if the main thread did not wait for this worker, and commits
   * the builders.
   */
  finish(): ProjectedTables {
    while (this.#chunks.length > 0) this.#buildNext()
    for (const builder of this.#builders.values()) builder.commit()
    return this.#tables
  }

  /** Returns false if the time was up before the end of the chunk. */
  #buildNext(endMs?: number): boolean {
    const [steps] = this.#chunks
    while (steps && !steps.next().done)
      if (endMs !== undefined && this.#clock.monotonic() > endMs) return false
    this.#chunks.shift()
    return true
  }

  *#stepsOf(packed: PackedRows): Iterator<void> {
    const builder = this.#builders.get(packed.entity)
    for (const row of this.#tables.unpack(packed)) {
      this.#tables.replace(packed.entity, builder?.add(row) ?? row)
      yield
    }
  }
}
