// Keeps a data plane linked to one carrier. It prefers one that reaches Postgres, or else has changes that
// the node lacks, and opens the next link before it closes the last.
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
import { CarrierLink } from './carrier-link.ts'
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
  /** Called with the present link at once, and after each change. */
  onLink(link: Pick<RpcConnection, 'notify'> | undefined): void
  receive(method: string, params: unknown): void
}

const retry: BackoffOptions = { initialMs: 100, maxMs: 5000 }
/**
 * The limit of a dial begins with some round trips between continents, and doubles with each search that
 * fails. Otherwise a control plane with a long queue of handshakes would only ever reach abandoned ones.
 */
const dialLimit = { initialMs: 3000, maxMs: 12_000 }
/** A change that the present carrier has not passed on after this time is not merely on its way. */
const overdueMs = 1000

export class Uplink {
  /** Returns true if the node lacks this position, and is not about to get it. */
  isStuckBefore: ((position: Position) => boolean) | undefined
  /** Called when a link leads to another carrier than the last one, or to a new run of it. */
  onOtherCarrier: (() => void) | undefined
  readonly #deps: UplinkDeps
  readonly #stopping = new AbortController()
  readonly #firstSearch = Promise.withResolvers<void>()
  /** The present link, and former ones that finish their calls. */
  readonly #links = new Set<CarrierLink>()
  #link: CarrierLink | undefined
  #carrierRun: string | undefined
  /** Why the node looks for another carrier although it has one. */
  #complaint: 'no-datastore' | 'outdated' | undefined
  /** Why the last dial to each address failed, since the last link was opened. */
  readonly #failures = new Map<Address, unknown>()
  /** Why the last link closed. */
  #loss: unknown
  #follower: LinkFollower | undefined
  /** Aborted when the node needs a carrier more than before. */
  #pause = new AbortController()
  #self: z.infer<typeof introduction> | undefined
  #handle: RpcHandler | undefined
  #onPosition: ((position: number) => void) | undefined

  constructor(deps: UplinkDeps) {
    this.#deps = deps
  }

  /** The name of the carrier; undefined without one. */
  get carrier(): string | undefined {
    return this.#link?.carrier.name
  }

  /** Why the node has no link, with a cause for each address; undefined if it has one. */
  get failure(): DatastoreAway | undefined {
    if (this.#link) return undefined
    const causes = this.#deps.addresses.flatMap((address) => this.#failures.get(address) ?? [])
    const hint = causes.find((cause) => cause instanceof LinkFailed)?.hint
    const text = (causes.length > 0 ? causes : [this.#loss ?? 'the node is connecting'])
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
   * Returns the present link. At the start, it waits until each address has been tried.
   * @throws {DatastoreAway}
   */
  async link(): Promise<CarrierLink> {
    await this.#firstSearch.promise
    if (!this.#link) throw this.failure
    return this.#link
  }

  /** Records whether the carrier of `link` could reach Postgres when it answered a call. */
  onAnswered(link: CarrierLink, hasDatastore: boolean): void {
    if (link !== this.#link || this.#complaint === 'outdated') return
    if (hasDatastore) this.#complaint = undefined
    else if (!this.#complaint) this.#complain('no-datastore')
  }

  /** Lets the mesh call this node under its registration, through this carrier and all later ones. */
  introduce(self: z.infer<typeof introduction>, handle: RpcHandler): void {
    this.#self = self
    this.#handle = handle
    this.#link?.connection.notify(linkMethods.introduce, self)
  }

  /** Takes the introduction back, so that writes stop waiting for this node. */
  withdraw(): void {
    this.#self = undefined
    this.#link?.connection.notify(linkMethods.withdraw, null)
  }

  follow(follower: LinkFollower): void {
    this.#follower = follower
    follower.onLink(this.#link?.connection)
  }

  /** Opens a new link, and then closes the present one. */
  relink(): void {
    this.#complain('outdated')
  }

  /** One subscription outlasts all links, since each carrier begins by telling its position. */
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
      if (!this.#isContent) await this.#search(Math.min(dialLimit.initialMs * 2 ** attempt, dialLimit.maxMs))
      this.#firstSearch.resolve()
      if (this.#isContent) await whenAborted(signal)
      else await clock.sleep(backoffMs(attempt, retry, random), signal)
      if (!signal.aborted) continue
      attempt = -1
      // All data planes of a carrier lose it at the same moment.
      await clock.sleep(backoffMs(0, retry, random), this.#stopping.signal)
    }
  }

  get #isContent(): boolean {
    return this.#stopping.signal.aborted || (this.#link !== undefined && this.#complaint === undefined)
  }

  /** Tries each address once. It begins with a random one, which spreads the data planes. */
  async #search(dialLimitMs: number): Promise<void> {
    const { addresses, random } = this.#deps
    const first = Math.floor(random.fraction() * addresses.length)
    for (const address of [...addresses.slice(first), ...addresses.slice(0, first)]) {
      if (this.#isContent) return
      try {
        await this.#tryCarrier(address, dialLimitMs)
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

  async #tryCarrier(address: Address, dialLimitMs: number): Promise<void> {
    const { streams, clock } = this.#deps
    let link: CarrierLink | undefined
    const isPresent = () => link !== undefined && link === this.#link
    link = await CarrierLink.dial(streams, address, dialLimitMs, {
      clock,
      // A call can arrive on two links during a move, and must not run twice.
      handle: (method, params) => {
        if (!isPresent() || !this.#handle) throw new RpcClosed()
        return this.#handle(method, params)
      },
      receive: (method, params) => isPresent() && this.#receive(method, params),
    })
    const isBetter = !this.#link || this.#complaint === 'outdated' || link.carrier.hasDatastore
    if ((isBetter || (await this.#isAhead(link))) && !this.#isContent) this.#adopt(link)
    else void link.connection.stop()
  }

  async #isAhead({ carrier: { run, position = 0 } }: CarrierLink): Promise<boolean> {
    const isFurther = run !== this.#carrierRun && position > (this.#link?.carrier.position ?? 0)
    if (!isFurther || !this.isStuckBefore?.(position)) return false
    await this.#deps.clock.sleep(overdueMs, this.#stopping.signal)
    return this.isStuckBefore(position)
  }

  #adopt(link: CarrierLink): void {
    const { logger } = this.#deps
    void this.#link?.retire(this.#stopping.signal)
    this.#link = link
    this.#links.add(link)
    if (link.carrier.run !== this.#carrierRun) this.onOtherCarrier?.()
    this.#carrierRun = link.carrier.run
    this.#complaint = link.carrier.hasDatastore ? undefined : 'no-datastore'
    if (this.#self) link.connection.notify(linkMethods.introduce, this.#self)
    this.#failures.clear()
    this.#follower?.onLink(link.connection)
    logger.info('linked to a control plane', { carrier: link.carrier.name })
    void link.connection.closed.then((error) => {
      this.#links.delete(link)
      if (link !== this.#link) return
      this.#link = undefined
      this.#loss = error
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

  #complain(complaint: 'no-datastore' | 'outdated'): void {
    this.#complaint = complaint
    this.#pause.abort()
  }
}

function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
