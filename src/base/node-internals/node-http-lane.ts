// Gives connections to node:http, and replaces its parser after an error. HttpInbound decides when.
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { type Accept, takeNodeListener } from './server-listeners.ts'

type Listener = (...args: unknown[]) => void

/** The events to which node:http listens for as long as it has a connection. */
const events = ['data', 'end', 'close', 'drain', 'error', 'timeout', 'pause', 'resume'] as const

export class NodeHttpLane {
  readonly #accept: Accept
  /** The listeners that node:http has added to each socket. */
  readonly #added = new WeakMap<Socket, (readonly [event: string, listener: Listener])[]>()

  /** @param connected  the event by which the server would take every connection itself */
  constructor(server: Server, connected: 'connection' | 'secureConnection') {
    this.#accept = takeNodeListener(server, connected)
  }

  add(socket: Socket): void {
    const others = new Set(listenersOf(socket).map(([, listener]) => listener))
    this.#accept(socket)
    this.#added.set(
      socket,
      listenersOf(socket).filter(([, listener]) => !others.has(listener)),
    )
  }

  /** Lets a new parser read `bytes`, and then the rest of the connection. No request may be open on it. */
  restart(socket: Socket, bytes: Buffer): void {
    for (const [event, listener] of this.#added.get(socket) ?? []) {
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

function listenersOf(socket: Socket): (readonly [event: string, listener: Listener])[] {
  return events.flatMap((event) =>
    socket.listeners(event).map((listener) => [event, listener as Listener] as const),
  )
}
