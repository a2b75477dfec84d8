// Hands connections to node:http, and replaces its parser after an error; `HttpInbound` decides when. It also
// tracks the reads of each request head, because a parse error carries only the last read, and no public
// event reveals whether the request began in that read.
import { EventEmitter } from 'node:events'
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { type Accept, takeNodeListener } from './server-listeners.ts'

type Listener = (...args: unknown[]) => void

/** The events to which node:http listens for as long as it has a connection. */
const events = ['data', 'end', 'close', 'drain', 'error', 'timeout', 'pause', 'resume'] as const

interface Parser extends Record<number, (result?: unknown) => void> {
  readonly constructor: { readonly kOnMessageBegin: number; readonly kOnExecute: number }
  onIncoming(request: unknown, keepsAlive: boolean): unknown
  /** Returns a copy of the read, during `kOnExecute`. */
  getCurrentBuffer(): Buffer
}

/**
 * The parsing state of one connection. A read is identified by the total number of bytes that the connection
 * has delivered at its end.
 */
interface ParseState {
  /** The listeners that node:http has added to the socket. */
  listeners: readonly (readonly [event: string, listener: Listener])[]
  /** The read in which the newest request began. */
  begunIn: number
  /** The last request was complete after this read. */
  idleAfter: number
  /** The earlier reads of an incomplete head. Undefined between heads, and beyond the size limit. */
  head: Buffer | undefined
}

const noBytes = Buffer.alloc(0)

export class NodeHttpParserPath {
  readonly #accept: Accept
  readonly #headBytesMax: number
  readonly #onHeadKept: () => void
  readonly #states = new WeakMap<Socket, ParseState>()

  /**
   * @param connected   the event by which the server would take every connection itself
   * @param onHeadKept  called after each read that leaves a head incomplete
   */
  constructor(
    server: Server,
    connected: 'connection' | 'secureConnection',
    headBytesMax: number,
    onHeadKept: () => void,
  ) {
    this.#headBytesMax = headBytesMax
    this.#onHeadKept = onHeadKept
    this.#accept = takeNodeListener(server, connected)
  }

  /** The next bytes of the socket must begin a request. */
  add(socket: Socket): void {
    const others = new Set(listenersOf(socket).map(([, listener]) => listener))
    this.#accept(socket)
    const state: ParseState = { listeners: [], begunIn: -1, idleAfter: -1, head: undefined }
    this.#states.set(socket, state)
    this.#followHeads(socket as Socket & { parser: Parser }, state)
    state.listeners = listenersOf(socket).filter(([, listener]) => !others.has(listener))
  }

  /** Keeps the reads of a head until it is complete. A head that arrives in one read is not copied. */
  #followHeads(socket: Socket & { parser: Parser }, state: ParseState): void {
    const { parser } = socket
    const { kOnMessageBegin, kOnExecute } = parser.constructor
    const { onIncoming, [kOnExecute]: onExecute } = parser
    const afterRead = (read?: Buffer) => {
      // An upgrade or a restart has released the parser.
      if (!socket.parser || this.#states.get(socket) !== state) socket.off('data', afterRead)
      else if (state.head) {
        const head = Buffer.concat([state.head, read ?? parser.getCurrentBuffer()])
        state.head = head.length <= this.#headBytesMax ? head : undefined
        this.#onHeadKept()
      }
    }
    parser[kOnMessageBegin] = () => {
      state.begunIn = lastReadOf(socket)
      state.head = noBytes
    }
    parser.onIncoming = (request, keepsAlive) => {
      state.head = undefined
      return onIncoming(request, keepsAlive)
    }
    // The parser reads directly from the socket's handle. Only bytes that were put back with `unshift` reach
    // it as `data` events.
    parser[kOnExecute] = (result) => {
      onExecute?.(result)
      afterRead()
    }
    // The socket's own `on` would make node:http stop reading directly from the handle, which is slower.
    EventEmitter.prototype.on.call(socket, 'data', afterRead)
  }

  /** Must be called when a request and its response are complete. */
  onComplete(socket: Socket): void {
    const state = this.#states.get(socket)
    if (state) state.idleAfter = lastReadOf(socket)
  }

  /**
   * Returns the part of the current head that came before the last read. Returns undefined unless the head
   * began at the start of a read: a new parser could otherwise mistake a header or a body for a request line.
   * No request may be open on the connection.
   */
  earlierReads(socket: Socket): Buffer | undefined {
    const state = this.#states.get(socket)
    return state && state.idleAfter < state.begunIn ? state.head : undefined
  }

  /** Lets a new parser read `bytes`, and then the rest of the connection. No request may be open on it. */
  restart(socket: Socket, bytes: Buffer): void {
    for (const [event, listener] of this.#states.get(socket)?.listeners ?? []) {
      socket.removeListener(event, listener)
      // This releases the old parser.
      if (event === 'close') listener.call(socket)
    }
    this.add(socket)
    socket.unshift(bytes)
  }
}

/**
 * Takes an open connection away from node:http, which releases its parser. All listeners of the socket get a
 * `close` event, and are then removed.
 */
export function detachFromNodeHttp(socket: Socket): void {
  socket.emit('close')
  socket.removeAllListeners()
}

function lastReadOf(socket: Socket): number {
  return socket.bytesRead - socket.readableLength
}

function listenersOf(socket: Socket): (readonly [event: string, listener: Listener])[] {
  return events.flatMap((event) =>
    socket.listeners(event).map((listener) => [event, listener as Listener] as const),
  )
}
