// Gives connections to node:http, and replaces its parser after an error. HttpInbound decides when.
// An error has only the last read, and no public event tells whether its request began in that read.
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { type Accept, takeNodeListener } from './server-listeners.ts'

type Listener = (...args: unknown[]) => void

/** The events to which node:http listens for as long as it has a connection. */
const events = ['data', 'end', 'close', 'drain', 'error', 'timeout', 'pause', 'resume'] as const

interface Parser extends Record<number, () => void> {
  readonly constructor: { readonly kOnMessageBegin: number }
}

/** A read is named by the number of bytes that the connection has delivered at its end. */
interface Reading {
  /** The listeners that node:http has added to the socket. */
  readonly listeners: readonly (readonly [event: string, listener: Listener])[]
  /** The read in which the newest request began. */
  begunIn: number
  /** The last request was complete after this read. */
  idleAfter: number
}

export class NodeHttpLane {
  readonly #accept: Accept
  readonly #readings = new WeakMap<Socket, Reading>()

  /** @param connected  the event by which the server would take every connection itself */
  constructor(server: Server, connected: 'connection' | 'secureConnection') {
    this.#accept = takeNodeListener(server, connected)
  }

  /** The next bytes of the socket must begin a request. */
  add(socket: Socket): void {
    const others = new Set(listenersOf(socket).map(([, listener]) => listener))
    this.#accept(socket)
    const listeners = listenersOf(socket).filter(([, listener]) => !others.has(listener))
    const reading = { listeners, begunIn: -1, idleAfter: -1 }
    this.#readings.set(socket, reading)
    const { parser } = socket as Socket & { parser: Parser }
    parser[parser.constructor.kOnMessageBegin] = () => {
      reading.begunIn = lastReadOf(socket)
    }
  }

  /** Must be called when a request and its response are complete. */
  onComplete(socket: Socket): void {
    const reading = this.#readings.get(socket)
    if (reading) reading.idleAfter = lastReadOf(socket)
  }

  /**
   * True if the last read begins with the request that the parser is in. Otherwise a new parser could take a
   * header or a body for a request line. No request may be open on the connection.
   */
  beginsRequest(socket: Socket): boolean {
    const reading = this.#readings.get(socket)
    return reading?.begunIn === lastReadOf(socket) && reading.idleAfter < reading.begunIn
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
