// Reports the data planes that a database has dropped from its registry because it was treated as a copy of
// the cluster's database. If it was moved instead, they still serve: a data plane writes no heartbeats while
// its control planes are down.
import type { LogView } from '../../admin/server/log-view.ts'
import type { Clock } from '../../base/clock.ts'
import type { DroppedDataPlane } from '../../cluster/membership/postgres-identity.ts'
import type { LoggedChange } from '../../event-log/event-pages.ts'
import { datastoreProblem, type RowProblem } from '../../reports/row-problem.ts'

export interface DroppedDataPlanesDeps {
  readonly read: () => Promise<readonly DroppedDataPlane[]>
  readonly log: Pick<LogView, 'watch'>
  readonly clock: Clock
}

export class DroppedDataPlanes {
  readonly #deps: DroppedDataPlanesDeps
  #dropped: readonly { readonly name: string; readonly expiresAtMs: number }[] = []
  /** True after a failed read, which the next event repeats. */
  #isStale = false
  #reading = Promise.resolve()
  #watch: { end(): void } | undefined

  constructor(deps: DroppedDataPlanesDeps) {
    this.#deps = deps
  }

  get problems(): RowProblem[] {
    const nowMs = this.#deps.clock.monotonic()
    const names = this.#dropped.filter(({ expiresAtMs }) => nowMs < expiresAtMs).map(({ name }) => name)
    if (names.length === 0) return []
    const reason =
      'the database is treated as a copy, so writes no longer report these data planes: ' +
      `${names.join(', ')}. If it was moved or upgraded instead, they may accept revoked keys: ` +
      'reconnect or stop them'
    return [datastoreProblem('dropped-data-planes', reason)]
  }

  /** Resolves after the first read. Never rejects. */
  start(): Promise<void> {
    this.#watch = this.#deps.log.watch({
      apply: (changes) => this.#apply(changes),
      onGap: () => void this.#read(),
    })
    return this.#read()
  }

  stop(): void {
    this.#watch?.end()
  }

  /** If another node drops the data planes while this one is running, their deletion arrives as events. */
  #apply(changes: readonly LoggedChange[]): void {
    const matters = ({ entity, new: row }: LoggedChange) =>
      entity === 'nodes' && (!row || this.#dropped.some(({ name }) => name === row.name))
    if (this.#isStale || changes.some(matters)) void this.#read()
  }

  #read(): Promise<void> {
    const { read, clock } = this.#deps
    this.#isStale = false
    this.#reading = this.#reading.then(async () => {
      try {
        const dropped = await read()
        const nowMs = clock.monotonic()
        this.#dropped = dropped.map(({ name, remainingMs }) => ({ name, expiresAtMs: nowMs + remainingMs }))
      } catch {
        this.#isStale = true
      }
    })
    return this.#reading
  }
}
