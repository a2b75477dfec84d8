// The control plane's side of the links: accepts data planes, answers their calls, and lets the mesh reach
// them.
import type { Duplex } from 'node:stream'
import { z } from 'zod'
import { type Clock, type Timer, waitAtMost } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import { LogThrottle } from '../base/logs/log-throttle.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Address } from '../base/net/address.ts'
import { RpcBusy, RpcClosed, RpcProtocol } from '../base/rpc/errors.ts'
import type { RpcConnection } from '../base/rpc/rpc.ts'
import type { Position } from '../base/stamp.ts'
import type { DataPlaneLinks } from '../cluster/relay/data-plane-links.ts'
import type { StreamLayer } from '../cluster/transport/mesh-transport.ts'
import type { NodePermits } from '../limits/concurrency/node-permits.ts'
import { writes } from './calls.ts'
import type { CarrierCalls } from './carrier-calls.ts'
import { encodeFailure } from './failure.ts'
import {
  hello,
  introduction,
  linkMethods,
  linkVersion,
  openLink,
  requireShallow,
  type welcome,
} from './link.ts'
import { OpenParcels } from './open-parcels.ts'
import { Parcel } from './parcel.ts'
import { type CarriedPermits, carryPermits } from './permits.ts'

/** The listener for links accepts only data planes of this cluster. */
export interface LinkListener extends Pick<StreamLayer, 'markAuthenticated' | 'stop'> {
  /** Returns the bound address. */
  listen(handlers: { readonly onStream: (stream: Duplex, from: string) => void }): Promise<Address>
}

export interface CarrierDeps {
  readonly streams: LinkListener
  readonly permits: Pick<NodePermits, 'connect'>
  readonly calls: Pick<CarrierCalls, 'answer'>
  readonly links: DataPlaneLinks
  /** Returns the name of this node. */
  readonly self: () => string
  /** See `welcome`. */
  readonly run?: string
  readonly applied: () => Position
  readonly isUnreachable: () => boolean
  readonly clock: Clock
  readonly logger: Logger
}

/** The claims for so many names of the greatest length fit into one frame of the mesh. */
export const linksMax = 3000
/** A larger result travels as a parcel. */
const inlineCharactersMax = 32 << 10
/** A push usually arrives within this time. An earlier notice would make each data plane read the log. */
const noticeDelayMs = 100
/** Each notice makes every link read the log. This bounds those reads to 500 a second. */
const noticeMsPerLink = 2
/** Time for the data planes to find other carriers, before this one stops. */
const moveLimitMs = 3000

interface Session {
  readonly link: RpcConnection
  /** The address of the data plane. */
  readonly from: string
  isWelcome: boolean
  /** Takes back the claim that this node carries the data plane. Undefined before its introduction. */
  release?: () => void
  /** Undefined before its first claim. */
  permits?: CarriedPermits
}

export class Carrier {
  readonly #deps: CarrierDeps
  readonly #sessions = new Set<Session>()
  readonly #parcels: OpenParcels
  readonly #throttle: LogThrottle
  /** Data planes that have shared a read also share the parcel of its result. */
  readonly #packed = new WeakMap<object, Parcel>()
  #notice: Timer | undefined
  #isStopping = false

  constructor(deps: CarrierDeps) {
    this.#deps = deps
    this.#parcels = new OpenParcels(deps.clock)
    this.#throttle = new LogThrottle(deps.clock)
  }

  /** Must follow the start of the agent. Returns the bound address. */
  start(): Promise<Address> {
    return this.#deps.streams.listen({ onStream: (stream, from) => this.#accept(stream, from) })
  }

  /** Asks the data planes for new links, which they open before they close the present ones. */
  relink(): void {
    this.#notifyAll(linkMethods.move, null)
  }

  /** Tells the data planes of a change, or of a full reload. Not all changes are pushed. */
  onApplied(): void {
    const { clock, applied } = this.#deps
    if (this.#sessions.size === 0 || this.#notice) return
    // The notice carries this log position, since the push of a later event may only just have begun.
    const position = applied()
    this.#notice = clock.after(Math.max(noticeDelayMs, this.#sessions.size * noticeMsPerLink), () => {
      this.#notice = undefined
      this.#notifyAll(linkMethods.position, position)
      if (applied() !== position) this.onApplied()
    })
  }

  /** Lets the data planes move first, so that no write names them. */
  async stop(): Promise<void> {
    const { streams, clock } = this.#deps
    this.#isStopping = true
    const stopped = streams.stop()
    this.relink()
    const links = [...this.#sessions].map(({ link }) => link)
    await waitAtMost(
      clock,
      moveLimitMs,
      Promise.all(links.map(({ closed }) => closed)).then(() => {}),
    )
    await Promise.all([stopped, ...links.map((link) => link.stop())])
    this.#notice?.cancel()
  }

  #accept(stream: Duplex, from: string): void {
    const { streams, clock, logger } = this.#deps
    if (this.#isStopping) return void stream.destroy()
    const link = openLink(stream, {
      clock,
      handle: (method, params) => this.#handle(session, method, params),
      receive: (method, params) => this.#receive(session, method, params),
    })
    const session: Session = { link, from, isWelcome: false }
    this.#sessions.add(session)
    void link.closed.then((error) => {
      this.#sessions.delete(session)
      this.#parcels.dropAll(session)
      session.release?.()
      session.permits?.close()
      if (!session.isWelcome) streams.markAuthenticated(from)
      logger.debug('link of a data plane closed', { from, error })
    })
  }

  async #handle(session: Session, method: string, params: unknown): Promise<unknown> {
    if (method === linkMethods.hello) return this.#welcome(session, hello.parse(params).version)
    if (!session.isWelcome) throw new RpcProtocol(`expected a hello first, got "${method}"`)
    if (method === linkMethods.part) return this.#parcels.next(session, z.int().parse(params))
    return { ...(await this.#answer(session, method, params)), hasDatastore: !this.#deps.isUnreachable() }
  }

  async #answer(session: Session, method: string, params: unknown): Promise<object> {
    try {
      const result = await this.#deps.calls.answer(method, requireShallow(params))
      // A parcel can be refused, and a committed write must not look as if it had failed.
      return writes.has(method) ? { result } : this.#wrap(session, result)
    } catch (error) {
      const level = codeOf(error) === undefined ? 'error' : 'debug'
      this.#throttle.log(level, (keptBack) =>
        this.#deps.logger[level]('a call of a data plane failed', {
          from: session.from,
          method,
          error,
          keptBack,
        }),
      )
      return { failure: encodeFailure(error) }
    }
  }

  #welcome(session: Session, version: number): z.infer<typeof welcome> {
    const { streams, self, isUnreachable, run, applied } = this.#deps
    if (version !== linkVersion)
      throw new RpcProtocol(`expected protocol version ${linkVersion}, got ${version}`)
    if (this.#sessions.size > linksMax) throw new RpcBusy(`this node already serves ${linksMax} data planes`)
    streams.markAuthenticated(session.from)
    session.isWelcome = true
    return { name: self(), hasDatastore: !isUnreachable(), run, position: applied() }
  }

  /** An invalid message throws, which closes the link. Notices of newer versions are ignored. */
  #receive(session: Session, method: string, params: unknown): void {
    if (!session.isWelcome) throw new RpcProtocol(`expected a hello first, got "${method}"`)
    if (method === linkMethods.introduce) this.#claim(session, introduction.parse(params))
    else if (method === linkMethods.withdraw) session.release?.()
    else if (method === linkMethods.permitOrders) {
      session.permits ??= carryPermits(this.#deps.permits, session.link)
      session.permits.receive(params)
    }
  }

  #claim(session: Session, { name, life }: z.infer<typeof introduction>): void {
    const { links, applied } = this.#deps
    const releaseFormer = session.release
    session.release = links.add({
      name,
      life,
      call: (...call) => session.link.call(...call).then(requireShallow),
    })
    releaseFormer?.()
    session.link.notify(linkMethods.position, applied())
  }

  #wrap(session: Session, result: unknown): { result: unknown } | { parcel: number } {
    const parcel = result instanceof Parcel ? result : this.#pack(result)
    if (!parcel) return { result }
    if (!this.#sessions.has(session)) throw new RpcClosed()
    return { parcel: this.#parcels.open(session, parcel) }
  }

  /** Returns undefined for a small result. */
  #pack(result: unknown): Parcel | undefined {
    if (typeof result !== 'object' || result === null) return undefined
    if (!this.#packed.has(result)) {
      const json = JSON.stringify(result)
      if (json.length > inlineCharactersMax) this.#packed.set(result, new Parcel().close(json))
    }
    return this.#packed.get(result)
  }

  #notifyAll(method: string, params: unknown): void {
    for (const { link } of this.#sessions) link.notify(method, params)
  }
}
