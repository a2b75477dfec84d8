// Keeps a data plane linked to one control plane. It prefers one that reaches Postgres, or else has changes
// that the node lacks, and opens the next link before it closes the last.
import { z } from 'zod'
import { type BackoffOptions, backoffMs } from '../base/backoff.ts'
import type { Clock } from '../base/clock.ts'
import { describeError } from '../base/errors.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Address } from '../base/net/address.ts'
import type { Random } from '../base/random.ts'
import { RpcClosed } from '../base/rpc/errors.ts'
import type { RpcConnection, RpcHandler } from '../base/rpc/rpc.ts'
import type { Position } from '../base/stamp.ts'
import type { StreamLayer } from '../cluster/transport/mesh-transport.ts'
import { DatastoreAway } from '../datastore/postgres/errors.ts'
import type { Subscribe } from '../event-log/notification-listener.ts'
import { ControlPlaneLink } from './control-plane-link.ts'
import { LinkFailed } from './errors.ts'
import { type introduction, linkMethods } from './link.ts'

export interface UplinkDeps {
  /** Streams whose other end is a control plane of this cluster. Each dial resolves the host again. */
  readonly streams: Pick<StreamLayer, 'connect'>
  /** One address may lead to several control planes. */
  readonly addresses: readonly Address[]
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** A part of the node that sends and receives notices of its own. */
export interface LinkFollower {
  /** Called with the current link at once, and after each change. */
  onLink(link: Pick<RpcConnection, 'notify'> | undefined): void
  receive(method: string, params: unknown): void
}

const retry: BackoffOptions = { initialMs: 100, maxMs: 5000 }
/**
 * The timeout of a dial starts at a few intercontinental round trips, and doubles with each failed search.
 * Otherwise a control plane with a long handshake queue would only ever get to connections that were already
 * abandoned.
 */
const dialLimit = { initialMs: 3000, maxMs: 12_000 }
/**
 * A change that the current control plane has not passed on after this time is missing, and not merely in
 * transit.
 */
const overdueMs = 1000

export class Uplink {
  /** Returns true if the node lacks this position, and is not about to get it. */
  isStuckBefore: ((position: Position) => boolean) | undefined
  /** Called when a link leads to a different control plane than the last one, or to a new run of it. */
  onControlPlaneChanged: (() => void) | undefined
  readonly #deps: UplinkDeps
  readonly #stopping = new AbortController()
  readonly #firstSearch = Promise.withResolvers<void>()
  /** The current link, and previous ones that are finishing their calls. */
  readonly #links = new Set<ControlPlaneLink>()
  #link: ControlPlaneLink | undefined
  #controlPlaneRun: string | undefined
  /** Why the node looks for another control plane although it has one. */
  #switchReason: 'no-datastore' | 'outdated' | undefined
  /** Why the last dial to each address failed, since the last link was opened. */
  readonly #failures = new Map<Address, unknown>()
  /** Why the last link closed. */
  #closeReason: unknown
  #follower: LinkFollower | undefined
  /**
   * Aborted when the node loses its link or gets a reason to switch, which ends the pause between searches.
   */
  #pause = new AbortController()
  #self: z.infer<typeof introduction> | undefined
  #handle: RpcHandler | undefined
  #onPosition: ((position: number) => void) | undefined

  constructor(deps: UplinkDeps) {
    this.#deps = deps
  }

  /** The name of the control plane; undefined without one. */
  get carrier(): string | undefined {
    return this.#link?.controlPlane.name
  }

  /** Why the node has no link, with a cause for each address; undefined if it has one. */
  get failure(): DatastoreAway | undefined {
    if (this.#link) return undefined
    const causes = this.#deps.addresses.flatMap((address) => this.#failures.get(address) ?? [])
    const hint = causes.find((cause) => cause instanceof LinkFailed)?.hint
    const text = (causes.length > 0 ? causes : [this.#closeReason ?? 'the node is connecting'])
      .map(describeError)
      .join('; ')
    return new DatastoreAway(undefined, `the node has no link to a control plane: ${text}`, hint)
  }

  start(): void {
    void this.#run()
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#pause.abort()
    this.#firstSearch.resolve()
    await Promise.all([...this.#links].map(({ connection }) => connection.stop()))
  }

  /**
   * Returns the current link. At startup, it waits until each address has been tried.
   * @throws {DatastoreAway}
   */
  async link(): Promise<ControlPlaneLink> {
    await this.#firstSearch.promise
    if (!this.#link) throw this.failure
    return this.#link
  }

  /** Records whether the control plane of `link` could reach Postgres when it replied to a call. */
  onAnswered(link: ControlPlaneLink, hasDatastore: boolean): void {
    if (link !== this.#link || this.#switchReason === 'outdated') return
    if (hasDatastore) this.#switchReason = undefined
    else if (!this.#switchReason) this.#requestSwitch('no-datastore')
  }

  /** Lets the mesh call this node under its registration, through this control plane and all later ones. */
  introduce(self: z.infer<typeof introduction>, handle: RpcHandler): void {
    this.#self = self
    this.#handle = handle
    this.#link?.connection.notify(linkMethods.introduce, self)
  }

  /** Withdraws the introduction, so that writes stop waiting for this node. */
  withdraw(): void {
    this.#self = undefined
    this.#link?.connection.notify(linkMethods.withdraw, null)
  }

  follow(follower: LinkFollower): void {
    this.#follower = follower
    follower.onLink(this.#link?.connection)
  }

  /** Opens a new link, and then closes the current one. */
  relink(): void {
    this.#requestSwitch('outdated')
  }

  /** One subscription outlasts all links, since each control plane begins by sending its log position. */
  readonly subscribe: Subscribe = (onPayload) => {
    this.#onPosition = onPayload
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    const close = async () => {
      this.#onPosition = undefined
      end()
    }
    return { listening: Promise.resolve(), ended, close }
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#deps
    for (let attempt = 0; !this.#stopping.signal.aborted; attempt++) {
      this.#pause = new AbortController()
      const { signal } = this.#pause
      if (!this.#needsNoSearch)
        await this.#search(Math.min(dialLimit.initialMs * 2 ** attempt, dialLimit.maxMs))
      this.#firstSearch.resolve()
      if (this.#needsNoSearch) await whenAborted(signal)
      else await clock.sleep(backoffMs(attempt, retry, random), signal)
      if (!signal.aborted) continue
      attempt = -1
      // Adds jitter, since all data planes of a control plane lose it at the same moment.
      await clock.sleep(backoffMs(0, retry, random), this.#stopping.signal)
    }
  }

  get #needsNoSearch(): boolean {
    return this.#stopping.signal.aborted || (this.#link !== undefined && this.#switchReason === undefined)
  }

  /** Tries each address once. It begins with a random one, which spreads the data planes. */
  async #search(dialLimitMs: number): Promise<void> {
    const { addresses, random } = this.#deps
    const first = Math.floor(random.fraction() * addresses.length)
    for (const address of [...addresses.slice(first), ...addresses.slice(0, first)]) {
      if (this.#needsNoSearch) return
      try {
        await this.#tryControlPlane(address, dialLimitMs)
      } catch (error) {
        this.#onFailed(address, error)
      }
    }
  }

  #onFailed(address: Address, error: unknown): void {
    const reason = describeError(error)
    const isNew = reason !== describeError(this.#failures.get(address)) && !this.#stopping.signal.aborted
    this.#failures.set(address, error)
    const hint = error instanceof LinkFailed ? error.hint : undefined
    if (isNew) this.#deps.logger.warn('control plane not connected', { reason, hint })
  }

  async #tryControlPlane(address: Address, dialLimitMs: number): Promise<void> {
    const { streams, clock } = this.#deps
    let link: ControlPlaneLink | undefined
    const isCurrent = () => link !== undefined && link === this.#link
    link = await ControlPlaneLink.dial(streams, address, dialLimitMs, {
      clock,
      // A call can arrive on two links during a move, and must not run twice.
      handle: (method, params) => {
        if (!isCurrent() || !this.#handle) throw new RpcClosed()
        return this.#handle(method, params)
      },
      receive: (method, params) => isCurrent() && this.#receive(method, params),
    })
    const isBetter = !this.#link || this.#switchReason === 'outdated' || link.controlPlane.hasDatastore
    if ((isBetter || (await this.#isAhead(link))) && !this.#needsNoSearch) this.#adopt(link)
    else void link.connection.stop()
  }

  async #isAhead({ controlPlane: { run, position } }: ControlPlaneLink): Promise<boolean> {
    const isFurther = run !== this.#controlPlaneRun && position > (this.#link?.controlPlane.position ?? 0)
    if (!isFurther || !this.isStuckBefore?.(position)) return false
    await this.#deps.clock.sleep(overdueMs, this.#stopping.signal)
    return this.isStuckBefore(position)
  }

  #adopt(link: ControlPlaneLink): void {
    const { logger } = this.#deps
    void this.#link?.retire(this.#stopping.signal)
    this.#link = link
    this.#links.add(link)
    if (link.controlPlane.run !== this.#controlPlaneRun) this.onControlPlaneChanged?.()
    this.#controlPlaneRun = link.controlPlane.run
    this.#switchReason = link.controlPlane.hasDatastore ? undefined : 'no-datastore'
    if (this.#self) link.connection.notify(linkMethods.introduce, this.#self)
    this.#failures.clear()
    this.#follower?.onLink(link.connection)
    logger.info('linked to a control plane', { carrier: link.controlPlane.name })
    void link.connection.closed.then((error) => {
      this.#links.delete(link)
      if (link !== this.#link) return
      this.#link = undefined
      this.#closeReason = error
      this.#follower?.onLink(undefined)
      this.#pause.abort()
      if (!this.#stopping.signal.aborted) logger.warn('link to the control plane lost', { error })
    })
  }

  #receive(method: string, params: unknown): void {
    if (method === linkMethods.position) this.#onPosition?.(z.int().parse(params))
    else if (method === linkMethods.move) this.relink()
    else this.#follower?.receive(method, params)
  }

  #requestSwitch(reason: 'no-datastore' | 'outdated'): void {
    this.#switchReason = reason
    this.#pause.abort()
  }
}

function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
