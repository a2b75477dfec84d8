// Brings an agent to the point where it may serve: from Postgres if that is usable, else from the local copy,
// else it waits. After a start from the copy, it runs the skipped steps when Postgres returns.
//
// With Postgres, too, a node loads its copy if it can, and then reads only the events that it has missed. If
// Postgres fails meanwhile, it serves from the copy under the same conditions as at a start without Postgres.

import type { CleanupStack } from '../../base/cleanup-stack.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Address } from '../../base/net/address.ts'
import type { Stamp } from '../../base/stamp.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Registry } from '../../cluster/membership/registry.ts'
import { asStartDelay } from '../../datastore/postgres/outage.ts'
import type { Follower } from '../../event-log/follower.ts'
import type { HeadPoller } from '../../event-log/head-poller.ts'
import { StartInterrupted } from '../host/errors.ts'
import type { EventFeed } from './event-feed.ts'
import type { LostChanges } from './lost-changes.ts'
import type { Resumed, Resumption } from './resumption.ts'

export interface StartSteps {
  /**
   * Checks and migrates the schema before a registration. It is repeated while Postgres is unreachable or
   * busy.
   */
  readonly prepare?: () => Promise<void>
  /**
   * Takes the place of `prepare` after a start from the copy, and is repeated while it throws. It must not
   * migrate: the copy was made with all migrations, so a database that lacks some is empty or is being
   * restored.
   */
  readonly checkSchema?: () => Promise<void>
  /**
   * Called after each attempt that has failed. Startup is aborted if it throws. Default: throws the error.
   */
  readonly onWaiting?: (delay: Delay) => void | Promise<void>
  /**
   * Called repeatedly while Postgres is unreachable or busy between the registration and the end of the first
   * load.
   */
  readonly onLoadStalled?: (error: unknown, blocker?: string) => Promise<void>
  /** Called after a start from the copy, once Postgres is back and the node has registered again. */
  readonly onReturned?: () => void
  /** Called after a start from the copy, if Postgres returns with rows that this version must not serve. */
  readonly onOutdated?: (error: unknown) => void
}

export interface Delay {
  /** Why Postgres cannot be used. */
  readonly error: unknown
  /** Why the copy cannot be used; undefined if the node keeps no copy. */
  readonly blocker: string | undefined
  /**
   * True if the node has resumed its registration, so that other nodes may send it the changes that it is
   * missing.
   */
  readonly isCatchingUp: boolean
}

export interface StartupDeps {
  readonly cluster: Cluster
  readonly registry: Pick<Registry, 'requireWritable'>
  /** Throws if a table that the first load needs cannot be read. */
  readonly requireLoadable: () => Promise<unknown>
  readonly follower: Follower
  readonly pull: HeadPoller
  readonly events: EventFeed
  /** Undefined without a local copy. */
  readonly resumption: Resumption | undefined
  readonly lostChanges: LostChanges | undefined
  readonly isDataPlane: boolean
  readonly clock: Clock
  readonly logger: Logger
}

/** Each attempt opens one connection to Postgres. */
const retryMs = 500

const catchUpPollMs = 20

const outageCodes: ReadonlySet<string | undefined> = new Set(['datastore-away', 'outcome-unknown'])

export class Startup {
  readonly #deps: StartupDeps
  readonly #stopping = new AbortController()
  /**
   * The phases of a start from the copy. It is `reloading` if Postgres has returned before the node could
   * serve.
   */
  #phase: 'catching-up' | 'reloading' | 'serving' = 'catching-up'
  #resumedAtMs: number | undefined

  constructor(deps: StartupDeps) {
    this.#deps = deps
  }

  /**
   * Time since the start from the copy; undefined after another start, and once the skipped steps are done.
   */
  get resumedMs(): number | undefined {
    if (this.#resumedAtMs === undefined) return undefined
    return Math.round(this.#deps.clock.monotonic() - this.#resumedAtMs)
  }

  /** Resolves with the address bound for other nodes, once the node may serve. */
  async run(resources: CleanupStack, steps: StartSteps): Promise<Address> {
    resources.defer('startup', () => this.#stopping.abort())
    for (;;) {
      try {
        return await this.#join(resources, steps)
      } catch (thrown) {
        const error = asStartDelay(thrown)
        if (!error) throw thrown
        this.#requireRunning()
        const found = await this.#deps.resumption?.load()
        this.#requireRunning()
        if (typeof found === 'object') return this.#resume(found, error, resources, steps)
        await this.#wait({ error, blocker: found, isCatchingUp: false }, steps)
      }
    }
  }

  /**
   * The order matters. Events before the registration are part of the load, and writers after it wait for
   * this node.
   */
  async #join(resources: CleanupStack, steps: StartSteps): Promise<Address> {
    const { cluster, pull, resumption } = this.#deps
    await steps.prepare?.()
    const resumed = await resumption?.loadWithDatastore()
    if (resumed) return this.#joinWithCopy(resumed, resources, steps)
    await this.#checkBeforeRegistering()
    this.#requireRunning()
    const bound = await cluster.registration.start(resources)
    await this.#load(steps)
    resources.use('pull', pull).start()
    return bound
  }

  /**
   * A registration invalidates the previous run's receipt, without which the node cannot start from its copy.
   * If it hangs, as without a synchronous standby, or if the load after it fails, the node has neither
   * Postgres nor its copy. Also, only the receipt records which changes the node had confirmed.
   */
  async #checkBeforeRegistering(): Promise<void> {
    const { resumption, registry, requireLoadable, lostChanges } = this.#deps
    const receipt = await resumption?.receipts.previous()
    if (!receipt) return
    await registry.requireWritable()
    await requireLoadable()
    if (!receipt.isEmpty) await lostChanges?.checkReceipt(receipt.stamp)
  }

  /** The follower repeats a failed load by itself. */
  async #load({ onLoadStalled }: StartSteps): Promise<void> {
    const { follower, clock } = this.#deps
    let isLoaded = false
    const loading = follower.start().then(() => {
      isLoaded = true
    })
    while (!isLoaded) {
      const { failure } = follower
      if (asStartDelay(failure)) await onLoadStalled?.(failure)
      await waitAtMost(clock, retryMs, loading)
    }
  }

  async #joinWithCopy(
    { life, stamp }: Resumed,
    resources: CleanupStack,
    steps: StartSteps,
  ): Promise<Address> {
    const { cluster, registry, follower, pull, events, clock, resumption } = this.#deps
    // A registration that hangs may commit later, and would end the registration that the node resumes
    // meanwhile.
    await registry.requireWritable()
    this.#requireRunning()
    const bound = await cluster.registration.start(resources, life)
    events.onReload(stamp)
    let isCurrent = false
    const catchingUp = this.#catchUp(stamp).then(() => {
      isCurrent = true
    })
    for (;;) {
      await waitAtMost(clock, retryMs, catchingUp)
      this.#requireRunning()
      const error = isCurrent ? await this.#checkTables() : asStartDelay(follower.failure)
      const blocker = resumption?.blocker
      if (!error && isCurrent) break
      if (error && !blocker) {
        pull.markUnreachable(error)
        this.#beginFromCopy(error)
        void this.#runSkippedSteps(resources, steps, () => catchingUp)
        break
      }
      if (isCurrent) await this.#wait({ error, blocker, isCatchingUp: false }, steps)
      else if (error) await steps.onLoadStalled?.(error, blocker)
    }
    this.#requireRunning()
    // An earlier heartbeat could give a new lease to a copy whose history differs from the datastore's.
    resources.use('pull', pull).start()
    return bound
  }

  /** Returns the error that delays the start; undefined once the preloaded tables match Postgres. */
  async #checkTables(): Promise<unknown> {
    return this.#deps.resumption
      ?.checkTables()
      .catch((thrown) => asStartDelay(thrown) ?? Promise.reject(thrown))
  }

  /**
   * Resolves once the node has applied its registration, or stops. The follower reloads if the log lacks
   * `stamp`.
   */
  async #catchUp(stamp: Stamp): Promise<void> {
    const { cluster, follower, resumption } = this.#deps
    await follower.resume(stamp, cluster.registration.savedRegistration?.life)
    // The log ends before the receipt's position, so it has lost changes.
    if (resumption?.catchUpTarget) await this.#reload().catch(() => undefined)
  }

  async #resume(
    { life, stamp, seekSponsor }: Resumed,
    error: unknown,
    resources: CleanupStack,
    steps: StartSteps,
  ): Promise<Address> {
    const { cluster, follower, pull, events } = this.#deps
    pull.markUnreachable(error)
    events.onReload(stamp)
    const caughtUp = this.#followControlPlane(follower.resume(stamp))
    // `cluster.registration.resume` may throw before this is awaited.
    caughtUp.catch(() => undefined)
    const bound = await cluster.registration.resume(
      resources,
      seekSponsor ? await caughtUp.then(seekSponsor) : life,
    )
    resources.use('pull', pull).start()
    await caughtUp
    void this.#runSkippedSteps(resources, steps, () => this.#registerAgain())
    for (let blocker = this.#findBlocker(); blocker; blocker = this.#findBlocker())
      await this.#wait({ error, blocker, isCatchingUp: true }, steps)
    if (this.#phase === 'serving') return bound
    this.#beginFromCopy(error)
    return bound
  }

  /**
   * Resolves once a data plane has all that its control plane can give it. Only Postgres can report where the
   * log ends, so in an outage the follower goes on until a read fails.
   */
  async #followControlPlane(atEndOfLog: Promise<void>): Promise<void> {
    const { follower, clock, isDataPlane } = this.#deps
    let isAtEnd = !isDataPlane
    const ended = atEndOfLog.then(() => {
      isAtEnd = true
    })
    while (!isAtEnd && follower.failure === undefined) await waitAtMost(clock, catchUpPollMs, ended)
    this.#requireRunning()
  }

  #beginFromCopy(error: unknown): void {
    const { follower, clock, logger } = this.#deps
    this.#phase = 'serving'
    this.#resumedAtMs = clock.monotonic()
    logger.warn('started from the local copy', { position: follower.applied().position, error })
  }

  #findBlocker(): string | undefined {
    const { excluded } = this.#deps.cluster.registration
    if (excluded) return excluded.reason
    if (this.#phase === 'catching-up') return this.#deps.resumption?.blocker
    return this.#phase === 'reloading'
      ? 'the node is loading from the database, which has just become available'
      : undefined
  }

  /**
   * Completes a start from the copy once Postgres is back. Never rejects.
   * @param rejoin  runs after the check of the schema
   */
  async #runSkippedSteps(
    resources: CleanupStack,
    steps: StartSteps,
    rejoin: () => Promise<void>,
  ): Promise<void> {
    const { checkSchema, onReturned, onOutdated } = steps
    // The skipped steps end before the node leaves.
    resources.defer('skipped steps', () => this.#stopping.abort())
    try {
      if (checkSchema) await this.#repeat(checkSchema)
      await rejoin()
      this.#requireRunning()
      this.#resumedAtMs = undefined
      this.#deps.logger.info('the start from the local copy is completed')
      onReturned?.()
    } catch (error) {
      if (!this.#stopping.signal.aborted) onOutdated?.(error)
    }
  }

  async #registerAgain(): Promise<void> {
    const { cluster, pull } = this.#deps
    const registered = cluster.registration.registerAgain()
    pull.readNow()
    await registered
    if (this.#phase !== 'catching-up') return
    // Postgres may have lost the changes for which the node waits.
    this.#phase = 'reloading'
    await this.#reload()
    this.#phase = 'serving'
  }

  /** @throws {StartInterrupted} */
  #reload(): Promise<void> {
    const { follower } = this.#deps
    follower.reset('start')
    return this.#repeat(() => follower.waitForPosition(0, retryMs))
  }

  /**
   * Repeats a step until it succeeds. The node goes on meanwhile, as it would if it had never stopped.
   * @throws {DatastoreTooNew} {StartInterrupted}
   */
  async #repeat(step: () => Promise<void>): Promise<void> {
    let logged: string | undefined
    for (;;) {
      await this.#pause()
      try {
        return await step()
      } catch (error) {
        const code = codeOf(error)
        if (code === 'datastore-too-new') throw error
        if (outageCodes.has(code) || code === 'not-reached' || logged === describeError(error)) continue
        logged = describeError(error)
        this.#deps.logger.error('the start from the local copy cannot be completed', { error })
      }
    }
  }

  async #wait(delay: Delay, { onWaiting }: StartSteps): Promise<void> {
    if (!onWaiting) throw delay.error
    await onWaiting(delay)
    await this.#pause()
  }

  async #pause(): Promise<void> {
    await this.#deps.clock.sleep(retryMs, this.#stopping.signal)
    this.#requireRunning()
  }

  #requireRunning(): void {
    if (this.#stopping.signal.aborted) throw new StartInterrupted()
  }
}
