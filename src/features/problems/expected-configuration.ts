// A node that has reason to expect a configuration, and has no route and no API, is not ready. It stays
// healthy and keeps its Admin API open, so that it can be given a configuration.
import type { LogView } from '../../admin/server/log-view.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { DatastoreUnusable } from '../../datastore/postgres/errors.ts'
import type { Notes } from '../../datastore/postgres/notes.ts'
import { datastoreProblem, type RowProblem } from '../../reports/row-problem.ts'

const acceptEmptyHint = '"troop migrations up" accepts an empty gateway'

/** `/ready` shows a cause without a token, so no cause may mention an address or an entity. */
const reasons = {
  'other-cluster': {
    cause: 'nodes of another cluster hold a configuration that its database lacks',
    remedy:
      'restore a dump, or import the local copy from one of those nodes ' +
      `(docs/guides/lost-database.md); ${acceptEmptyHint}`,
  },
  'import-refused': {
    cause: 'the import from Kong was refused',
    remedy: `fix the errors and run "troop config import-kong", or apply a file; ${acceptEmptyHint}`,
  },
  unsent: {
    cause: 'it is waiting for the first one, like a DB-less Kong',
    remedy: 'let the controller send one, add an entity, or set TROOP_KONG_DBLESS=false',
  },
  unread: {
    cause: 'the database has not yet confirmed whether it should have one',
    remedy: 'check the connection to Postgres, or to the control plane',
  },
} as const

export type Reason = keyof typeof reasons

export interface ExpectedConfigurationDeps {
  readonly notes: Notes
  readonly log: Pick<LogView, 'watch'>
  /** True if the node has a route or an API. */
  readonly isConfigured: () => boolean
  /**
   * Set if the node waits for its first configuration. Any entity ends the wait: in a cluster without an
   * Ingress, Kong's controller sends a single upstream.
   */
  readonly hasEntities?: (() => Promise<boolean>) | undefined
  /** The reasons that the node's settings override. */
  readonly waived: readonly Reason[]
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * An operator's confirmation that the gateway may be empty creates no event, so a waiting node polls the
 * datastore's notes at this interval.
 */
const pollMs = 500

export class ExpectedConfiguration {
  readonly #deps: ExpectedConfigurationDeps
  #reason: Reason | undefined = 'unread'
  /** Reads run one at a time, so that an older result cannot replace a newer one. */
  #reading = Promise.resolve()
  #awaitsFirst: boolean
  #isStopped = false
  #poll: Timer | undefined
  #watch: { end(): void } | undefined

  constructor(deps: ExpectedConfigurationDeps) {
    this.#deps = deps
    this.#awaitsFirst = deps.hasEntities !== undefined
  }

  /** Why the node is not ready; undefined if it has a configuration or expects none. */
  get notReadyReason(): string | undefined {
    const reason = this.#unmetReason
    return reason && `the node has no configuration, and ${reasons[reason].cause}`
  }

  get problems(): readonly RowProblem[] {
    const reason = this.#unmetReason
    if (!reason) return []
    return [
      {
        ...datastoreProblem(reason, `not ready: ${this.notReadyReason}; ${reasons[reason].remedy}`),
        critical: true,
      },
    ]
  }

  /**
   * A write would not reach the nodes of another cluster, and a single route would replace all of theirs.
   * @throws {DatastoreUnusable} if nodes of another cluster use this datastore
   */
  async requireWritable(): Promise<void> {
    // An operator may have accepted the empty gateway since the last read.
    if (this.#unmetReason === 'other-cluster') await this.#read()
    if (this.#unmetReason !== 'other-cluster') return
    throw new DatastoreUnusable('other-cluster', `${this.notReadyReason}; ${reasons['other-cluster'].remedy}`)
  }

  /** Resolves after the first read. Never rejects. */
  start(): Promise<void> {
    this.#watch = this.#deps.log.watch({
      apply: () => {
        if (this.#awaitsFirst) void this.#read()
        else if (this.#unmetReason) this.#readLater()
      },
      onGap: () => void this.#read(),
    })
    return this.#read()
  }

  stop(): void {
    this.#isStopped = true
    this.#watch?.end()
    this.#poll?.cancel()
  }

  get #unmetReason(): Reason | undefined {
    return this.#reason && !this.#deps.isConfigured() ? this.#reason : undefined
  }

  #read(): Promise<void> {
    this.#reading = this.#reading
      .then(() => this.#readReason())
      .catch((error) => {
        this.#deps.logger.debug('the notes of the datastore could not be read', { error })
        this.#readLater()
      })
    return this.#reading
  }

  async #readReason(): Promise<void> {
    const { notes, isConfigured, hasEntities, waived, logger } = this.#deps
    const previous = this.#reason
    let noted = await notes.read()
    if (noted.includes('other-cluster') && isConfigured()) {
      await notes.forgetOtherCluster()
      noted = await notes.read()
    }
    this.#awaitsFirst &&= !(await hasEntities?.())
    this.#reason = noted.find((name) => !waived.includes(name)) ?? (this.#awaitsFirst ? 'unsent' : undefined)
    const reason = this.#unmetReason
    // The wait for a first configuration is not an error, and an event ends it.
    if (!reason || reason === 'unsent') return
    if (reason !== previous)
      logger.error('the node is not ready', { reason: this.notReadyReason, hint: reasons[reason].remedy })
    this.#readLater()
  }

  #readLater(): void {
    if (this.#isStopped) return
    this.#poll ??= this.#deps.clock.after(pollMs, () => {
      this.#poll = undefined
      void this.#read()
    })
  }
}
