// RPC over any byte stream. Both sides can send requests.
import type { Duplex } from 'node:stream'
import { z } from 'zod'
import type { Clock, Timer } from '../clock.ts'
import { codeOf, describeError } from '../errors.ts'
import { RemoteError, RpcBusy, RpcClosed, RpcProtocol, RpcTimeout } from './errors.ts'
import { SendQueue } from './send-queue.ts'
import { encodeFrame, FrameDecoder } from './wire.ts'

/**
 * Handles a request and returns the result. If it throws, only the error's code, message and hint are sent.
 * @param params  JSON that is not validated yet
 */
export type RpcHandler = (method: string, params: unknown) => unknown

/**
 * Handles a notice, which is a one-way message without a result. An error closes the connection, since there
 * is no other way to report it.
 */
export type NoticeHandler = (method: string, params: unknown) => void

export interface RpcOptions {
  readonly clock: Clock
  readonly handle: RpcHandler
  /** By default, a notice closes the connection. */
  readonly receive?: NoticeHandler
  /**
   * Methods with small requests and notices that are sent ahead of all queued messages. Other messages stay
   * in order. Small results are also sent ahead.
   */
  readonly urgent?: ReadonlySet<string>
  /** Maximum frame size in both directions. The default is large enough for any listing of a node's state. */
  readonly frameBytesMax?: number
  /**
   * Maximum size of the replies that this side sends, if the other side accepts larger ones. Default
   * `frameBytesMax`.
   */
  readonly replyBytesMax?: number
  /** Limit of concurrent calls in each direction. */
  readonly inFlightMax?: number
  /** Limit of queued bytes; urgent messages are counted separately. */
  readonly unsentBytesMax?: number
}

const defaults = {
  frameBytesMax: 1 << 20,
  inFlightMax: 64,
  unsentBytesMax: 8 << 20,
  urgent: new Set<string>(),
  receive: (method: string) => {
    throw new RpcProtocol(`unexpected notice "${method}"`)
  },
}

/** One TLS record. Results up to this size overtake other messages. */
const urgentReplyBytesMax = 16 << 10

/**
 * Wire format: fields may be added, but must keep their meaning. A message with a method and without an id is
 * a notice.
 */
const id = z.int().nonnegative()
const call = z.compile(
  z.object({ id: id.optional(), method: z.string().max(64), params: z.unknown().optional() }),
)
const failure = z.object({
  id,
  error: z.object({ code: z.string(), message: z.string(), hint: z.string().optional() }),
})
const result = z.object({ id, result: z.unknown() })

/** Selects one schema by field names, which is faster and gives clearer errors than a union. */
function schemaOf(received: unknown) {
  if (typeof received !== 'object' || received === null) return call
  return 'method' in received ? call : 'error' in received ? failure : result
}

interface PendingCall {
  readonly resolve: (result: unknown) => void
  readonly reject: (error: Error) => void
  readonly timer: Timer
}

/** One side of a connection. It owns the stream: each is closed with the other. */
export class RpcConnection {
  /** Resolves when the stream is closed, with the error unless `stop` was called. */
  readonly closed: Promise<Error | undefined>

  readonly #stream: Duplex
  readonly #options: Required<RpcOptions>
  readonly #sendQueue: SendQueue
  readonly #pending = new Map<number, PendingCall>()
  #nextId = 0
  #handling = 0
  #stopping = false
  #reason: Error | undefined

  constructor(stream: Duplex, options: RpcOptions) {
    this.#stream = stream
    const { frameBytesMax = defaults.frameBytesMax } = options
    this.#options = { replyBytesMax: frameBytesMax, ...defaults, ...options }
    this.#sendQueue = new SendQueue(stream, this.#options.unsentBytesMax)
    const decoder = new FrameDecoder(this.#options.frameBytesMax)
    stream.on('data', (chunk: Buffer) => this.#receive(decoder, chunk))
    stream.on('error', (error) => {
      this.#reason ??= error
    })
    // The other side cannot receive results any more.
    stream.on('end', () => stream.end())
    this.closed = new Promise((resolve) => {
      stream.once('close', () => {
        this.#rejectAll()
        resolve(this.#stopping ? undefined : this.#reason)
      })
    })
  }

  /**
   * Sends a request.
   * @param params  a JSON value; undefined for none
   * @returns the result, which the caller must validate
   * @throws {RemoteError} {RpcTimeout} {RpcBusy} {RpcClosed}
   */
  async call(method: string, params: unknown, timeoutMs: number): Promise<unknown> {
    const { inFlightMax, clock, frameBytesMax } = this.#options
    if (!this.#isOpen()) throw new RpcClosed(this.#reason)
    if (this.#pending.size >= inFlightMax) throw new RpcBusy(`${inFlightMax} calls are in progress`)

    const id = this.#nextId++
    const frame = encodeFrame({ id, method, params }, frameBytesMax)
    return new Promise((resolve, reject) => {
      const timer = clock.after(timeoutMs, () => {
        this.#pending.delete(id)
        reject(new RpcTimeout(method, timeoutMs))
      })
      this.#pending.set(id, { resolve, reject, timer })
      if (this.#sendQueue.send(frame, this.#isUrgent(method))) return
      this.#pending.delete(id)
      timer.cancel()
      reject(new RpcBusy('the peer is not reading'))
    })
  }

  /**
   * Sends a notice, without confirmation. Returns false if the queue is full or the connection is closed.
   * @throws {RpcProtocol} if the message exceeds the frame limit
   */
  notify(method: string, params: unknown): boolean {
    if (!this.#isOpen()) return false
    return this.#sendQueue.send(
      encodeFrame({ method, params }, this.#options.frameBytesMax),
      this.#isUrgent(method),
    )
  }

  /** Rejects pending calls, and closes after the running requests were answered, or after `graceMs`. */
  async stop(graceMs = 1000): Promise<void> {
    this.#stopping = true
    this.#rejectAll()
    const timer = this.#options.clock.after(graceMs, () => this.#stream.destroy())
    // If the stream were destroyed with unread input, the system would reset the connection and lose sent
    // results.
    if (this.#handling === 0) this.#sendQueue.end()
    await this.closed
    timer.cancel()
  }

  #isOpen(): boolean {
    return !this.#stopping && !this.#stream.destroyed && this.#stream.writable
  }

  #isUrgent(method: string): boolean {
    return this.#options.urgent.has(method)
  }

  #receive(decoder: FrameDecoder, chunk: Buffer): void {
    try {
      for (const received of decoder.push(chunk)) this.#accept(received)
    } catch (error) {
      this.#reason ??= error as Error
      this.#stream.destroy()
    }
  }

  #accept(received: unknown): void {
    const parsed = schemaOf(received).safeParse(received)
    if (!parsed.success) throw new RpcProtocol('expected a request or a response', parsed.error)
    const { data } = parsed
    if (!('method' in data)) this.#handleReply(data)
    else if (data.id === undefined) this.#options.receive(data.method, data.params)
    else void this.#handle(data.id, data.method, data.params)
  }

  async #handle(id: number, method: string, params: unknown): Promise<void> {
    const { inFlightMax, handle } = this.#options
    this.#handling++
    try {
      if (this.#handling > inFlightMax) throw new RpcBusy(`${inFlightMax} calls are being handled`)
      const result = await handle(method, params)
      this.#send({ id, result: result ?? null })
    } catch (error) {
      this.#send({ id, error: errorShape(error) })
    } finally {
      this.#handling--
      if (this.#stopping && this.#handling === 0) this.#sendQueue.end()
    }
  }

  #handleReply(reply: {
    id: number
    result?: unknown
    error?: ConstructorParameters<typeof RemoteError>[0]
  }): void {
    const waiting = this.#pending.get(reply.id)
    // The call has timed out.
    if (!waiting) return
    this.#pending.delete(reply.id)
    waiting.timer.cancel()
    if (reply.error) waiting.reject(new RemoteError(reply.error))
    else waiting.resolve(reply.result)
  }

  /** Closes the connection if the other side does not read its results, since they would fill the memory. */
  #send(reply: object): void {
    if (this.#stream.destroyed || !this.#stream.writable) return
    const frame = this.#frame(reply as { id: number }, this.#options.replyBytesMax)
    if (this.#sendQueue.send(frame, frame.length <= urgentReplyBytesMax)) return
    this.#reason ??= new RpcBusy('the peer is not reading')
    this.#stream.destroy()
  }

  #frame(reply: { id: number }, frameBytesMax: number): Buffer {
    try {
      return encodeFrame(reply, frameBytesMax)
    } catch (error) {
      return encodeFrame({ id: reply.id, error: errorShape(error) }, frameBytesMax)
    }
  }

  #rejectAll(): void {
    for (const [id, { reject, timer }] of this.#pending) {
      this.#pending.delete(id)
      timer.cancel()
      reject(new RpcClosed(this.#reason))
    }
  }
}

function errorShape(error: unknown): { code: string; message: string; hint?: string | undefined } {
  const hint = (error as { hint?: string } | undefined)?.hint
  return { code: codeOf(error) ?? 'internal', message: describeError(error), hint }
}
