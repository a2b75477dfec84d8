// Stores this node's announcement (its custom plugins, and whether it proxies) in its row of `nodes`, so that
// writers have that information even while the node is unreachable.
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { ActiveRegistration, Announcement, HeartbeatResult, OwnRegistry } from './registry.ts'

export interface AnnouncerDeps {
  readonly registry: Pick<OwnRegistry, 'announce'>
  readonly registration: () => ActiveRegistration | undefined
  readonly isUnreachable: () => boolean
  readonly clock: Clock
  readonly logger: Logger
}

interface Written {
  readonly announcement: Announcement
  readonly registration: ActiveRegistration
  readonly instance: string | undefined
}

/** A start or a reload waits no longer than this for a slow datastore. */
const waitMs = 2000

export class Announcer {
  readonly #deps: AnnouncerDeps
  #wanted: Announcement | undefined
  /** The server of the last heartbeat. A failover can lose the announcement without losing an event. */
  #instance: string | undefined
  #stored: Written | undefined
  /** Writes are serialized, so that an older announcement never replaces a newer one. */
  #writing = Promise.resolve()

  constructor(deps: AnnouncerDeps) {
    this.#deps = deps
  }

  /** Never rejects. A write that fails is repeated after each heartbeat. */
  async announce(announcement: Announcement): Promise<void> {
    this.#wanted = announcement
    if (!this.#deps.isUnreachable()) await waitAtMost(this.#deps.clock, waitMs, this.#enqueueWrite())
  }

  onHeartbeat({ state, instance }: Pick<HeartbeatResult, 'state' | 'instance'>): void {
    this.#instance = instance
    if (state !== 'held') this.#stored = undefined
    else if (this.#wanted) void this.#enqueueWrite()
  }

  /**
   * The announcement is not in the log. So a restore can lose it and keep the registration, and a row that
   * another node has written back lacks it.
   */
  onLost(): void {
    this.#stored = undefined
  }

  #enqueueWrite(): Promise<void> {
    this.#writing = this.#writing
      .then(() => this.#write())
      .catch((error) => this.#deps.logger.debug('plugins not announced', { error }))
    return this.#writing
  }

  async #write(): Promise<void> {
    const announcement = this.#wanted
    const registration = this.#deps.registration()
    if (!announcement || !registration) return
    const [instance, stored] = [this.#instance, this.#stored]
    if (
      announcement === stored?.announcement &&
      registration === stored.registration &&
      instance === stored.instance
    )
      return
    await this.#deps.registry.announce(registration.identity.name, registration.life, announcement)
    this.#stored = { announcement, registration, instance }
  }
}
