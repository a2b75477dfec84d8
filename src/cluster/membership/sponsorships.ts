// Tracks the data planes that have started from this node's local copy while the datastore was unreachable.
// They have no registration, so writes do not wait for them yet. This node, their sponsor, therefore
// acknowledges on their behalf.
//
// Invariant: starting before such a data plane serves, the sponsor acknowledges a change that is older than
// the data plane's registration only after the data plane has, and does not leave the cluster. That holds
// across restarts of the sponsor.
import type { Logger } from '../../base/logs/logger.ts'
import type { Position } from '../../base/stamp.ts'
import { asOutage } from '../../datastore/postgres/outage.ts'
import type { NodeChange } from './joins.ts'
import type { NodeIdentity, OwnRegistry } from './registry.ts'

/** The name is new, so any row with that name is newer than the sponsorship. */
export interface Sponsorship {
  readonly identity: NodeIdentity
  /**
   * The data plane's generation: writes from this log position on count it. Undefined before its
   * registration.
   */
  readonly life?: Position | undefined
}

export interface SponsorshipStorage {
  read(): Promise<readonly Sponsorship[]>
  /** Resolves once the list is durable. Calls never overlap. */
  write(all: readonly Sponsorship[]): Promise<void>
}

export interface SponsorshipsDeps {
  /** Undefined on a data plane. */
  readonly storage: SponsorshipStorage | undefined
  readonly registry: Pick<OwnRegistry, 'register' | 'rows'>
  /** Called when `unregistered` has changed. */
  readonly onChange: () => void
  readonly logger: Logger
}

export class Sponsorships {
  readonly #deps: SponsorshipsDeps
  readonly #byName = new Map<string, Sponsorship>()
  #isLoaded = false
  #writing: Promise<unknown> = Promise.resolve()
  #registering: Promise<void> | undefined

  constructor(deps: SponsorshipsDeps) {
    this.#deps = deps
  }

  get unregistered(): NodeIdentity[] {
    return [...this.#byName.values()].flatMap(({ identity, life }) => (life === undefined ? identity : []))
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** Returns the data planes that the write at `position` has not counted. */
  uncountedAt(position: Position): string[] {
    return [...this.#byName].flatMap(([name, { life = Infinity }]) => (position < life ? name : []))
  }

  /** Must precede this node's first acknowledgement. */
  async load(): Promise<void> {
    if (this.#isLoaded) return
    for (const sponsorship of (await this.#deps.storage?.read()) ?? [])
      this.#byName.set(sponsorship.identity.name, sponsorship)
    this.#isLoaded = true
  }

  /**
   * From this call on, acknowledgements wait for the data plane. The data plane may serve once this has
   * resolved.
   */
  async add(identity: NodeIdentity): Promise<void> {
    this.#byName.set(identity.name, { identity })
    try {
      await this.#save()
    } catch (error) {
      this.#byName.delete(identity.name)
      throw error
    } finally {
      this.#deps.onChange()
    }
  }

  /** A data plane registers by itself if it reaches the datastore through another control plane. */
  onApplied(changes: readonly NodeChange[]): void {
    for (const { new: row, position } of changes) this.#onRegistered(String(row?.name), position)
  }

  /** Gives a row to each data plane that has none, even if it is not responding. Never rejects. */
  register(): Promise<void> {
    this.#registering ??= this.#registerAll().finally(() => {
      this.#registering = undefined
    })
    return this.#registering
  }

  /**
   * Runs a registration of this node after those of its data planes. Older writes do not count its new
   * generation, so it no longer needs to acknowledge on behalf of the registered data planes.
   */
  async runOwnRegistration<T>(register: () => Promise<T>): Promise<T> {
    if (this.#byName.size === 0) return register()
    await this.register()
    const ended = [...this.#byName].filter(([, { life }]) => life !== undefined)
    const result = await register()
    for (const [name] of ended) this.#byName.delete(name)
    this.#saveSoon()
    return result
  }

  async #registerAll(): Promise<void> {
    const { registry, logger } = this.#deps
    for (const identity of this.unregistered) {
      const { name } = identity
      try {
        const life =
          (await registry.register(identity, undefined)) ??
          (await registry.rows()).find((row) => row.name === name)?.life
        if (life !== undefined) this.#onRegistered(name, life)
      } catch (error) {
        if (asOutage(error)) return
        logger.warn('sponsored data plane not registered', { member: name, error })
      }
    }
  }

  #onRegistered(name: string, life: Position): void {
    const known = this.#byName.get(name)
    if (!known || known.life !== undefined) return
    this.#byName.set(name, { ...known, life })
    this.#deps.logger.info('sponsored data plane is registered', { member: name, life })
    this.#deps.onChange()
    this.#saveSoon()
  }

  /**
   * Saves in the background. A stale list only makes the next run wait for more data planes than necessary.
   */
  #saveSoon(): void {
    this.#save().catch((error) => this.#deps.logger.warn('sponsored data planes not stored', { error }))
  }

  #save(): Promise<void> {
    const written = this.#writing.then(() => this.#deps.storage?.write([...this.#byName.values()]))
    this.#writing = written.catch(() => undefined)
    return written
  }
}
