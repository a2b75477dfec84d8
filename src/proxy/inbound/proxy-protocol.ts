// Makes a server read the header of the PROXY protocol before anything else. The client address that a
// trusted load balancer sends becomes the peer of the socket, so the rest of the gateway treats the
// connection as if that client had opened it.
import type { Server, Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Address } from '../../base/net/address.ts'
import { takeConnectionListeners } from '../../base/node-internals/server-listeners.ts'
import { ReplacedPeers } from '../../base/node-internals/socket-peer.ts'
import { putBack } from '../../base/node-internals/unread-bytes.ts'
import type { ConnectionLimit } from './connection-limit.ts'
import { SocketOccupant } from './connection-slot.ts'
import { type ProxyHeader, parseProxyHeader } from './proxy-header.ts'

export interface ProxyProtocolOptions {
  /** True for the address of a trusted load balancer. */
  readonly isTrusted: (peer: string) => boolean
  /** The peer to use if the PROXY header has no client address, or is not trusted. Default: the real peer. */
  readonly unknownClient?: Address
  /** The timeout for receiving the complete header. */
  readonly timeoutMs: number
  /** A connection holds a slot in this limit until its header is complete. Default: no limit. */
  readonly connectionLimit?: ConnectionLimit
  readonly clock: Clock
  readonly logger: Logger
}

const problems = {
  invalid: {
    message: 'a connection does not begin with a valid PROXY header',
    remedy: 'let the load balancer send it, or remove proxy_protocol from the listener',
  },
  slow: { message: 'a PROXY header did not arrive in time' },
  untrusted: {
    message: 'the PROXY header of a peer that is not trusted was ignored',
    remedy: 'if the peer is a load balancer, add it to trusted_ips',
  },
} as const

export class ProxyProtocol {
  readonly #options: ProxyProtocolOptions
  readonly #logThrottle: LogThrottle
  /** Connections with an incomplete PROXY header. */
  readonly #waiting = new Set<Socket>()
  /** Connections that no longer report the load balancer as their peer. */
  readonly #replacedPeers = new ReplacedPeers()

  /**
   * @param server  must already have all its `connection` listeners, which then get each socket after its
   *   header
   */
  constructor(server: Server, options: ProxyProtocolOptions) {
    this.#options = options
    this.#logThrottle = new LogThrottle(options.clock)
    const accept = takeConnectionListeners(server)
    server.on('connection', async (socket) => {
      const header = await this.#readHeader(socket)
      // A health check resets its connection right after the header, and the socket has no address then.
      if (!header || socket.remoteAddress === undefined) return void socket.destroy()
      const client = this.#clientOf(socket, header) ?? options.unknownClient
      if (client) this.#replacedPeers.replace(socket, client)
      accept(socket)
    })
  }

  /** False if the peer of a socket is still the load balancer, or the socket is closed. */
  hasClientAddress(socket: object | undefined): boolean {
    return this.#replacedPeers.has(socket)
  }

  /** Closes the connections that have no header yet, since the server would wait for them. */
  stop(): void {
    for (const socket of this.#waiting) socket.destroy()
  }

  /** The bytes after the header stay in the socket. Without a valid header, the socket is closed. */
  #readHeader(socket: Socket): Promise<ProxyHeader | undefined> {
    const { clock, timeoutMs, connectionLimit } = this.#options
    const { promise, resolve } = Promise.withResolvers<ProxyHeader | undefined>()
    const slot = connectionLimit?.admit(new SocketOccupant(socket))
    let bytes: Buffer = Buffer.alloc(0)
    const timer = clock.after(timeoutMs, () => reject('slow'))
    const reject = (problem: keyof typeof problems) => {
      this.#log(problem, socket)
      onEnd()
    }
    const onEnd = () => {
      socket.destroy()
      finish(undefined)
    }
    const onData = (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk])
      const header = parseProxyHeader(bytes)
      if (header === 'invalid') reject(header)
      if (typeof header === 'string') return
      finish(header)
      putBack(socket, bytes.subarray(header.bytes))
    }
    const finish = (header: ProxyHeader | undefined) => {
      timer.cancel()
      slot?.release()
      this.#waiting.delete(socket)
      socket.off('data', onData).off('end', onEnd).off('close', onEnd)
      resolve(header)
    }
    this.#waiting.add(socket)
    // An error is followed by `close`.
    socket.on('error', () => {})
    socket.on('data', onData).on('end', onEnd).on('close', onEnd)
    return promise
  }

  #clientOf(socket: Socket, { client }: ProxyHeader): Address | undefined {
    if (!client || this.#options.isTrusted(socket.remoteAddress as string)) return client
    this.#log('untrusted', socket)
    return undefined
  }

  #log(problem: keyof typeof problems, { remoteAddress: peer, localPort: port }: Socket): void {
    const { message, ...fields } = problems[problem]
    this.#logThrottle.log(problem, (suppressed) =>
      this.#options.logger.warn(message, { peer, port, ...fields, keptBack: suppressed }),
    )
  }
}
