// Reads the log from other nodes if the datastore is unreachable. Received events are checked against the
// hash chain.
import { z } from 'zod'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import { extendsChain } from '../../event-log/digest.ts'
import type { EventLog, Page } from '../../event-log/event-log.ts'
import { loggedEvent, type PushTarget } from './change-pusher.ts'
import type { RecentTransactions } from './recent-transactions.ts'

export interface PeerLogDeps {
  /** The log in the datastore. */
  readonly log: EventLog
  /** Returns true if the datastore is unreachable. Then other nodes are tried first. */
  readonly isUnreachable: () => boolean
  /** Returns connections to members that have applied more. */
  readonly peersAhead: (applied: Stamp) => readonly PushTarget[]
  readonly recent: RecentTransactions
  /** Returns the digest at the end of a recent transaction. */
  readonly digestAt: (position: Position) => string | undefined
  readonly applied: () => Stamp
  readonly logger: Logger
}

export const fetchMethod = 'fetch'

/** Wire format: fields may only be added. */
const fetchRequest = z.object({ position: z.int().nonnegative(), digest: z.string().length(64) })
const fetchResult = z.object({ events: z.array(loggedEvent), applied: z.int() })

/** A quarter of a frame, since JSON escapes add to it. */
const pageBytes = 256 << 10
const fetchTimeoutMs = 1000

export class PeerLog implements EventLog {
  readonly #deps: PeerLogDeps

  constructor(deps: PeerLogDeps) {
    this.#deps = deps
  }

  head(): Promise<Stamp> {
    return this.#deps.log.head()
  }

  async read(applied: Stamp, eventsMax?: number): Promise<Page> {
    const { log, isUnreachable } = this.#deps
    const early = isUnreachable() ? await this.#fetchFromPeers(applied) : undefined
    if (early) return early
    try {
      return await log.read(applied, eventsMax)
    } catch (error) {
      const page = isUnreachable() ? undefined : await this.#fetchFromPeers(applied)
      if (page) return page
      throw error
    }
  }

  /** Queries only the datastore, since other nodes may be on a history that it has lost. */
  hasBoth(one: Stamp, other: Stamp): Promise<boolean> {
    return this.#deps.log.hasBoth(one, other)
  }

  /** Returns the events after a position. Empty if it belongs to another history or is too old. */
  handleFetch(params: unknown): z.infer<typeof fetchResult> {
    const { position, digest } = fetchRequest.parse(params)
    const { digestAt, recent, applied } = this.#deps
    const events = digestAt(position) === digest ? [...recent.after(position, pageBytes)] : []
    return { events, applied: applied().position }
  }

  /**
   * Like `handleFetch`. A restart empties the in-memory events, so a control plane that cannot reach the
   * datastore fetches them from its peers.
   */
  async handleDataPlaneFetch(applied: Stamp): Promise<z.infer<typeof fetchResult>> {
    const local = this.handleFetch(applied)
    if (local.events.length > 0 || local.applied <= applied.position || !this.#deps.isUnreachable())
      return local
    const page = await this.#fetchFromPeers(applied)
    return page?.kind === 'events' ? { ...local, events: [...page.events] } : local
  }

  async #fetchFromPeers(applied: Stamp): Promise<Page | undefined> {
    const { peersAhead, logger } = this.#deps
    for (const peer of peersAhead(applied)) {
      try {
        const page = fetchResult.parse(await peer.call(fetchMethod, applied, fetchTimeoutMs))
        const last = page.events.at(-1)
        if (last && extendsChain(applied, page.events)) {
          return { kind: 'events', events: page.events, more: page.applied > last.position, path: 'peer' }
        }
      } catch (error) {
        logger.debug('log not read from member', { error })
      }
    }
    return undefined
  }
}
