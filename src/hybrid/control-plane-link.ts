// One link from a data plane to a control plane: opening it, making calls, and closing it.
import type { Duplex } from 'node:stream'
import { z } from 'zod'
import { withTimeout } from '../base/clock.ts'
import { type Address, formatAddress } from '../base/net/address.ts'
import type { RpcConnection } from '../base/rpc/rpc.ts'
import type { StreamLayer } from '../cluster/transport/mesh-transport.ts'
import { ChunkedReplyReader } from './chunked-reply.ts'
import { LinkFailed } from './errors.ts'
import { failure } from './failure.ts'
import { type LinkOptions, linkMethods, linkVersion, openLink, welcome } from './link.ts'

/** Wire format: fields may only be added. */
const reply = z.object({
  result: z.unknown().optional(),
  failure: failure.optional(),
  // The id of a chunked reply, which the data plane then fetches part by part.
  parcel: z.int().optional(),
  hasDatastore: z.boolean(),
})
const replyChunk = z.object({ part: z.string(), isLast: z.boolean() })

export type Reply = Omit<z.infer<typeof reply>, 'parcel'>

const silenceHint = 'check the host and port in cluster_control_plane, and any firewalls in between'
/**
 * Pings detect a dead link, and the control plane's pool limits each statement. This limit only needs to fit
 * the longest scan.
 */
const callLimitMs = 300_000
/**
 * The previous link stays open this long, so that the mesh is notified of the new control plane before it
 * loses the old one.
 */
const overlapMs = 500

export class ControlPlaneLink {
  /** The name of the control plane, and whether it could reach Postgres when the link opened. */
  readonly controlPlane: z.infer<typeof welcome>
  readonly connection: RpcConnection
  readonly #options: LinkOptions
  readonly #running = new Set<Promise<unknown>>()

  private constructor(
    connection: RpcConnection,
    controlPlane: z.infer<typeof welcome>,
    options: LinkOptions,
  ) {
    this.connection = connection
    this.controlPlane = controlPlane
    this.#options = options
  }

  /**
   * @param limitMs  for the connection, its handshake and the hello
   * @throws the errors of `StreamLayer.connect`, or the control plane's reason for a rejection
   */
  static async dial(
    streams: Pick<StreamLayer, 'connect'>,
    address: Address,
    limitMs: number,
    options: LinkOptions,
  ): Promise<ControlPlaneLink> {
    const { promise, resolve, reject } = Promise.withResolvers<ControlPlaneLink>()
    const onOpened = (stream: Duplex) => {
      const connection = openLink(stream, options)
      connection
        .call(linkMethods.hello, { version: linkVersion }, limitMs)
        .then((response) => new ControlPlaneLink(connection, welcome.parse(response), options))
        .then(resolve, reject)
    }
    const attempt = streams.connect(address, { onOpened, onFailed: reject })
    const timeoutError = () =>
      new LinkFailed(formatAddress(address), `did not respond within ${limitMs} ms`, {
        hint: silenceHint,
      })
    return withTimeout(options.clock, limitMs, promise, timeoutError).catch((error) => {
      attempt.abort()
      throw error
    })
  }

  /**
   * @param take  called with each record of a chunked reply but the last, which is the result
   * @throws as `RpcConnection.call`
   */
  async call(method: string, params: unknown, take?: (record: unknown) => void): Promise<Reply> {
    const running = this.#call(method, params, take)
    this.#running.add(running)
    return running.finally(() => this.#running.delete(running))
  }

  /**
   * Closes the link once its calls have completed, so that switching to another control plane leaves no write
   * with an unknown outcome.
   */
  async retire(signal: AbortSignal): Promise<void> {
    await Promise.allSettled([...this.#running, this.#options.clock.sleep(overlapMs, signal)])
    await this.connection.stop()
  }

  async #call(method: string, params: unknown, take?: (record: unknown) => void): Promise<Reply> {
    const { parcel: chunkedReplyId, ...response } = reply.parse(
      await this.connection.call(method, params, callLimitMs),
    )
    if (chunkedReplyId === undefined) return response
    const reader = new ChunkedReplyReader()
    for (;;) {
      const { part, isLast } = replyChunk.parse(
        await this.connection.call(linkMethods.part, chunkedReplyId, callLimitMs),
      )
      const records = reader.push(part)
      const result = isLast ? records.pop() : undefined
      for (const record of records) take?.(record)
      if (isLast) return { ...response, result }
    }
  }
}
