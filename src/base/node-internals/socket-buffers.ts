// Bounds the kernel's buffers for a TCP socket. Node has such calls only for UDP, and does not expose a
// socket's file descriptor. The numbers are those of Linux: see socket(7) and tcp(7).
import type { Socket } from 'node:net'
import { loadLibc } from '../libc.ts'

/** Undocumented members of a socket. */
interface SocketInternals {
  readonly _handle: { readonly fd?: number } | null
}

/** Each option is its level and its name. */
const receiveBuffer = [1, 8] as const
const bufferLocks = [1, 72] as const
const unsentBytesMax = [6, 25] as const

/** The kernel doubles this size for its own bookkeeping. */
export function narrowBuffers(socket: Socket, bytes: number): void {
  setOption(socket, receiveBuffer, bytes)
  setOption(socket, unsentBytesMax, bytes)
}

/** Lets the kernel size the buffers again. Before Linux 5.14, the receive buffer stays narrow. */
export function widenBuffers(socket: Socket): void {
  setOption(socket, bufferLocks, 0)
  setOption(socket, unsentBytesMax, 0)
}

function setOption(socket: Socket, [level, name]: readonly [number, number], value: number): void {
  const fd = (socket as unknown as SocketInternals)._handle?.fd ?? -1
  if (fd >= 0) loadLibc()?.setSocketOption(fd, level, name, [value], 4)
}
