// The connection between a data plane and its control plane, as both ends see it.
import type { Duplex } from 'node:stream'
import { z } from 'zod'
import type { Clock, Timer } from '../base/clock.ts'
import { RpcProtocol } from '../base/rpc/errors.ts'
import { type NoticeHandler, RpcConnection, type RpcHandler } from '../base/rpc/rpc.ts'
import { frameBytesMax } from '../cluster/transport/transport.ts'
import { nodeName } from './calls.ts'

/** Wire format: entries and fields may only be added. calls.ts has the calls to the datastore. */
export const linkMethods = {
  /** The first call of a data plane. */
  hello: 'link.hello',
  /** A notice from the data plane: calls to this name and generation should be sent over this link. */
  introduce: 'link.introduce',
  /** A notice from the data plane: it withdraws its introduction. */
  withdraw: 'link.withdraw',
  /** A call for the next part of a chunked reply. */
  part: 'link.part',
  /** A notice from the control plane: it has applied this position. */
  position: 'link.position',
  /** Tells a data plane to reconnect: the control plane is about to stop, or has a new certificate. */
  move: 'link.move',
  ping: 'link.ping',
  /** The data plane requests and releases limit-conn permits, and gets the decisions; see permits.ts. */
  permitOrders: 'permits.orders',
  permitReplies: 'permits.replies',
}

/** Must be raised if a message changes its meaning. Additions need no new version. */
export const linkVersion = 1

export const hello = z.object({ version: z.int() })
export const welcome = z.object({
  name: z.string().max(255),
  hasDatastore: z.boolean(),
  /** Unique for each run of each control plane. */
  run: z.string().max(64).optional(),
  /** The log position that the control plane has applied. */
  position: z.int(),
})
/** `life` is the generation of the data plane's registration. */
export const introduction = z.object({ name: nodeName, life: z.int().nonnegative() })

/** Two pings may be lost. NAT gateways and load balancers keep a connection with this much traffic. */
const pingIntervalMs = 3000
export const silenceLimitMs = 10_000

/** Limit of concurrent calls in each direction. */
export const callsMax = 128
/**
 * The send queue holds `callsMax` replies and one part of each open chunked reply. A full queue closes the
 * link.
 */
export const unsentBytesMax = 12 << 20

/** Far above any row or report, and far below the depth at which `JSON.stringify` overflows the stack. */
export const depthMax = 200

export interface LinkOptions {
  readonly clock: Clock
  readonly handle: RpcHandler
  readonly receive: NoticeHandler
}

/** Returns a connection that closes itself if the other side is silent for too long. */
export function openLink(stream: Duplex, { clock, handle, receive }: LinkOptions): RpcConnection {
  const link = new RpcConnection(stream, {
    clock,
    frameBytesMax,
    inFlightMax: callsMax,
    unsentBytesMax,
    urgent: new Set([linkMethods.ping]),
    handle,
    receive: (method, params) => method === linkMethods.ping || receive(method, params),
  })
  let heardAtMs = clock.monotonic()
  // Any byte counts, since one large frame can take long on a slow link.
  stream.on('data', () => {
    heardAtMs = clock.monotonic()
  })
  let timer: Timer
  const check = () => {
    const leftMs = heardAtMs + silenceLimitMs - clock.monotonic()
    if (leftMs < 1) return void stream.destroy(new Error(`nothing was received for ${silenceLimitMs} ms`))
    link.notify(linkMethods.ping, null)
    timer = clock.after(Math.min(pingIntervalMs, leftMs), check)
  }
  timer = clock.after(pingIntervalMs, check)
  void link.closed.then(() => timer.cancel())
  return link
}

/**
 * Returns a value from a data plane if it is shallow enough for other nodes and threads to pass on.
 * `JSON.parse` accepts any depth.
 * @throws {RpcProtocol}
 */
export function requireShallow(value: unknown, depthLeft = depthMax): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (depthLeft === 0) throw new RpcProtocol(`expected JSON with at most ${depthMax} levels`)
  for (const member of Object.values(value)) requireShallow(member, depthLeft - 1)
  return value
}
