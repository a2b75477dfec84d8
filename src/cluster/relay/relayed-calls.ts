// Calls to data planes through their control plane. They travel as notices (one-way messages), since a
// connection of the mesh allows too few calls at a time. One notice lists all receivers of a push, so its
// events are sent once.
import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { RemoteError, RpcBusy, RpcClosed, RpcTimeout } from '../../base/rpc/errors.ts'
import type { PushTarget } from '../delivery/change-pusher.ts'
import type { PeerAddress } from '../membership/member.ts'
import type { Peer } from '../transport/transport.ts'

export type Receiver = Pick<PeerAddress, 'name' | 'life'>

/** Wire format: entries and fields may only be added. */
export const relayMethods = { request: 'relay.request', reply: 'relay.reply' }
const request = z.object({
  method: z.string().max(64),
  params: z.unknown().optional(),
  timeoutMs: z.number(),
  calls: z.array(z.object({ id: z.int(), name: z.string(), life: z.int() })),
})
const reply = z.object({
  id: z.int(),
  result: z.unknown().optional(),
  error: z.object({ code: z.string(), message: z.string() }).optional(),
})
type Request = z.infer<typeof request>

/** This many node names of the greatest length fit into a frame beside the largest push. */
const receiversMax = 1000

interface PendingCall extends PromiseWithResolvers<unknown> {
  readonly timer: Timer
}

/** The calls through one control plane, for as long as the connection to it lasts. */
export class RelayedCalls {
  readonly #controlPlane: Pick<Peer, 'notify'>
  readonly #clock: Clock
  readonly #pending = new Map<number, PendingCall>()
  /** The relay request that collects further receivers until its microtask sends it. */
  #unsent: Request | undefined
  #lastId = 0

  constructor(controlPlane: Pick<Peer, 'notify' | 'closed'>, clock: Clock) {
    this.#controlPlane = controlPlane
    this.#clock = clock
    void controlPlane.closed.then(() => this.#reject(this.#pending.keys(), new RpcClosed()))
  }

  /** @throws as `Peer.call` */
  call({ name, life }: Receiver, method: string, params: unknown, timeoutMs: number): Promise<unknown> {
    const id = ++this.#lastId
    const timer = this.#clock.after(timeoutMs, () => this.#reject([id], new RpcTimeout(method, timeoutMs)))
    const pending = { ...Promise.withResolvers(), timer }
    this.#pending.set(id, pending)
    const unsent = this.#requestFor(method, params)
    unsent.calls.push({ id, name, life })
    unsent.timeoutMs = Math.max(unsent.timeoutMs, timeoutMs)
    return pending.promise
  }

  /** @throws if the message is invalid */
  onReply(message: unknown): void {
    const { id, result, error } = reply.parse(message)
    if (error) this.#reject([id], new RemoteError(error))
    else this.#take(id)?.resolve(result)
  }

  #requestFor(method: string, params: unknown): Request {
    const open = this.#unsent
    if (open?.method === method && open.params === params && open.calls.length < receiversMax) return open
    const next: Request = { method, params, timeoutMs: 0, calls: [] }
    this.#unsent = next
    void Promise.resolve().then(() => this.#send(next))
    return next
  }

  #send(message: Request): void {
    if (this.#unsent === message) this.#unsent = undefined
    try {
      if (!this.#controlPlane.notify(relayMethods.request, message))
        throw new RpcBusy('the control plane is not reading')
    } catch (error) {
      const ids = message.calls.map(({ id }) => id)
      this.#reject(ids, error)
    }
  }

  #reject(ids: Iterable<number>, error: unknown): void {
    for (const id of [...ids]) this.#take(id)?.reject(error)
  }

  #take(id: number): PendingCall | undefined {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    pending?.timer.cancel()
    return pending
  }
}

/**
 * The control plane's side: forwards each call of a request, and returns each result unchanged. So only a
 * data plane can acknowledge for itself.
 * @throws if the message is invalid
 */
export function forwardCalls(
  caller: Pick<Peer, 'notify'>,
  message: unknown,
  linksOf: (receiver: Receiver) => readonly PushTarget[],
): void {
  const { method, params, timeoutMs, calls } = request.parse(message)
  for (const { id, ...receiver } of calls) {
    void callAny(linksOf(receiver), method, params, timeoutMs)
      .then((result) => caller.notify(relayMethods.reply, { id, result }))
      .catch((failure) => {
        // The data plane chooses both strings, and a notice that exceeds a frame would throw.
        const code = (codeOf(failure) ?? 'internal').slice(0, 64)
        const error = { code, message: describeError(failure).slice(0, 1000) }
        caller.notify(relayMethods.reply, { id, error })
      })
  }
}

/** Returns the first result. A data plane replies on one of its links only, so no call runs twice. */
export function callAny(
  routes: readonly Pick<PushTarget, 'call'>[],
  ...call: Parameters<PushTarget['call']>
): Promise<unknown> {
  return Promise.any(routes.map((route) => route.call(...call))).catch(({ errors }: AggregateError) => {
    throw errors.at(-1) ?? new RpcClosed()
  })
}
