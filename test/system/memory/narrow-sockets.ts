// Gives loopback sockets the segments and buffers of a real network. With loopback's segments of 64 kB, the
// kernel takes megabytes for each connection, so a node would never have to wait for a slow peer.
import { connect, type Server, type Socket } from 'node:net'
import koffi from 'koffi'

const libc = koffi.load('libc.so.6')
const getpeername = libc.func('int getpeername(int, void *, int *)')
const setsockopt = libc.func('int setsockopt(int, int, int, const int *, int)')

/** With `default`, peers leave their buffers to the kernel, which lets each grow to megabytes. */
export type Buffers = 'narrow' | 'default'

/** Level, name and value, as in socket(7) and tcp(7). The kernel doubles the buffer sizes. */
const options = {
  SO_SNDBUF: [1, 7, 65_536],
  SO_RCVBUF: [1, 8, 65_536],
  TCP_MAXSEG: [6, 2, 1460],
}

/** Connections that the server accepts inherit its options. */
export function narrow(socket: Socket | Server): void {
  const { fd } = Reflect.get(socket, '_handle')
  for (const [option, [level, name, value]] of Object.entries(options))
    if (setsockopt(fd, level, name, [value], 4) !== 0) throw new Error(`cannot set ${option}`)
}

/** A socket exists before it connects only if it is bound. Many addresses provide enough ports. */
export function connectWith(buffers: Buffers, port: number): Socket {
  const localAddress = `127.0.1.${1 + Math.floor(Math.random() * 250)}`
  const socket = connect({ host: '127.0.0.1', port, localAddress, noDelay: true })
  return buffers === 'narrow' ? socket.once('connectionAttempt', () => narrow(socket)) : socket
}

/** True if the kernel no longer has the socket's connection. */
export function wasReset(socket: Socket): boolean {
  const fd = socket.connecting ? undefined : Reflect.get(socket, '_handle')?.fd
  return fd !== undefined && getpeername(fd, Buffer.alloc(128), [128]) !== 0
}
