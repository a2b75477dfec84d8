// After the handshake, a control plane sends one line: empty if it admits the data plane, else the reason why
// not. Frames follow only after an empty line. TLS 1.3 has no way to send a client such a reason.
import type { TLSSocket } from 'node:tls'
import { RpcProtocol } from '../../base/rpc/errors.ts'

/** The name of the protocol in ALPN (RFC 7301). It distinguishes Troop from Kong at either end. */
export const linkProtocol = 'troop-link'

const lineEnd = 0x0a
const greetingBytesMax = 1024

export function greetingOf(rejection: string | undefined): string {
  return `${rejection ?? ''}\n`
}

/** Calls `onLine` once, with the socket paused. A line that is too long destroys the socket. */
export function readGreeting(socket: TLSSocket, onLine: (rejection: string | undefined) => void): void {
  let received = Buffer.alloc(0)
  socket.on('data', function take(chunk: Buffer) {
    received = Buffer.concat([received, chunk])
    const end = received.subarray(0, greetingBytesMax).indexOf(lineEnd)
    if (end < 0) {
      if (received.length >= greetingBytesMax) socket.destroy(new RpcProtocol('expected a greeting'))
      return
    }
    socket.off('data', take).pause()
    socket.unshift(received.subarray(end + 1))
    onLine(received.toString('utf8', 0, end) || undefined)
  })
}
