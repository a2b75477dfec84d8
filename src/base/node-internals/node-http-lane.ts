// Gives connections to node:http, and replaces its parser after an error. HttpInbound decides when.
// An error has only the last read, and no public event tells whether its request began in that read.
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

/** A read is named by the number of bytes that the connection has delivered at its end. */
interface Reading {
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

export class NodeHttpLane {
  readonly #accept: Accept
  readonly #headBytesMax: number
  readonly #onHeadKept: () => void
  readonly #readings = new WeakMap<Socket, Reading>()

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
    const reading: Reading = { listeners: [], begunIn: -1, idleAfter: -1, head: undefined }
    this.#readings.set(socket, reading)
    this.#followHeads(socket as Socket & { parser: Parser }, reading)
    reading.listeners = listenersOf(socket).filter(([, listener]) => !others.has(listener))
  }

  /** Keeps the reads of a head until it is complete. A head that arrives in one read is not copied. */
  #followHeads(socket: Socket & { parser: Parser }, reading: Reading): void {
    const { parser } = socket
    const { kOnMessageBegin, kOnExecute } = parser.constructor
    const { onIncoming, [kOnExecute]: onExecute } = parser
    const afterRead = (read?: Buffer) => {
      // An upgrade or a restart has released the parser.
      if (!socket.parser || this.#readings.get(socket) !== reading) socket.off('data', afterRead)
      else if (reading.head) {
        const head = Buffer.concat([reading.head, read ?? parser.getCurrentBuffer()])
        reading.head = head.length <= this.#headBytesMax ? head : undefined
        this.#onHeadKept()
      }
    }
    parser[kOnMessageBegin] = () => {
      reading.begunIn = lastReadOf(socket)
      reading.head = noBytes
    }
    parser.onIncoming = (request, keepsAlive) => {
      reading.head = undefined
      return onIncoming(request, keepsAlive)
    }
    // The parser reads from the socket's handle, and gets only bytes that were put back as events.
    parser[kOnExecute] = (result) => {
      onExecute?.(result)
      afterRead()
    }
    // The socket's own `on` would make node:http leave the handle, which is slower.
    EventEmitter.prototype.on.call(socket, 'data', afterRead)
  }

  /** Must be called when a request and its response are complete. */
  onComplete(socket: Socket): void {
    const reading = this.#readings.get(socket)
    if (reading) reading.idleAfter = lastReadOf(socket)
  }

  /**
   * Returns the part of the current head that came before the last read. Returns undefined unless the head
   * began at the start of a read: a new parser could otherwise take a header or a body for a request line. No
   * request may be open on the connection.
   */
  earlierReads(socket: Socket): Buffer | undefined {
    const reading = this.#readings.get(socket)
    return reading && reading.idleAfter < reading.begunIn ? reading.head : undefined
  }

  /** Lets a new parser read `bytes`, and then the rest of the connection. No request may be open on it. */
  restart(socket: Socket, bytes: Buffer): void {
    for (const [event, listener] of this.#readings.get(socket)?.listeners ?? []) {
      socket.removeListener(event, listener)
      // This releases the old parser.
      if (event === 'close') listener.call(socket)
    }
    this.add(socket)
    socket.unshift(bytes)
  }
}

/**
 * Takes an open connection away from node:http, which releases its parser. All listeners of the socket are
 * told that it has closed, and are removed.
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
