// Finds Kong 0.8 plugins on a gateway that has routes but no API. They protect nothing, and were probably
// sent to port 8001 by a command that was meant for Kong 3.
import type { LogView } from '../../admin/server/log-view.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { otherApiHint } from '../../kong08/admin/other-api.ts'
import { plugin } from '../../kong08/entities/plugin.ts'
import type { RowProblem } from '../../reports/row-problem.ts'

export interface IdlePluginsDeps {
  readonly store: Pick<Store, 'distinct'>
  readonly log: Pick<LogView, 'watch'>
  readonly hasOnlyRoutes: () => boolean
}

export class IdlePlugins {
  readonly #deps: IdlePluginsDeps
  #names: readonly string[] = []
  #isStale = false
  #reading = Promise.resolve()
  #watch: { end(): void } | undefined

  constructor(deps: IdlePluginsDeps) {
    this.#deps = deps
  }

  get problems(): RowProblem[] {
    if (!this.#deps.hasOnlyRoutes()) return []
    const reason = `this Kong 0.8 plugin has no effect, because there are no APIs; ${otherApiHint}`
    return this.#names.map((id) => ({
      entity: 'api_plugins',
      id,
      name: null,
      field: null,
      closes: false,
      reason,
    }))
  }

  start(): void {
    this.#watch = this.#deps.log.watch({
      apply: (changes) => this.#onChange(changes.some(({ entity }) => entity === plugin.name)),
      onGap: () => this.#onChange(true),
    })
    this.#read()
  }

  stop(): void {
    this.#watch?.end()
  }

  /** A gateway with APIs reads nothing here, however often its plugins change. */
  #onChange(concernsPlugins: boolean): void {
    this.#isStale ||= concernsPlugins
    if (this.#isStale && this.#deps.hasOnlyRoutes()) this.#read()
  }

  #read(): void {
    this.#isStale = false
    this.#reading = this.#reading.then(async () => {
      try {
        this.#names = await this.#deps.store.distinct(plugin, 'name')
      } catch {
        this.#isStale = true
      }
    })
  }
}
