// Stops reading from a socket at once. `pause` lets a stream read on until its buffer is full, and has no
// effect on the sockets that node:http and node:tls read themselves.
import type { Socket } from 'node:net'

interface Handle {
  readonly reading?: boolean
  /** The TCP handle below a TLS handle. */
  readonly _parent?: Handle
  readStop?(): void
  readStart?(): void
}

/** Holds TCP handles, since a TLS socket and the socket that carries it are suspended together. */
const suspended = new WeakSet<Handle>()

/** Leaves the stream's state alone, so its owner can still pause and resume it. */
export function suspendReads(socket: Socket): void {
  const handle = handleOf(socket)
  if (!handle?.reading) return
  handle.readStop?.()
  suspended.add(handle._parent ?? handle)
}

/** Reads nothing if the socket's owner has paused it meanwhile. */
export function continueReads(socket: Socket): void {
  const handle = handleOf(socket)
  if (handle) suspended.delete(handle._parent ?? handle)
  if (handle?.reading) handle.readStart?.()
}

export function isSuspended(socket: object): boolean {
  const handle = handleOf(socket)
  return handle !== undefined && suspended.has(handle._parent ?? handle)
}

function handleOf(socket: object): Handle | undefined {
  return (socket as { readonly _handle?: Handle | null })._handle ?? undefined
}
