// Executes commands on a loopback port for clients that know the token.
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Address } from '../../base/net/address.ts'
import { listen } from '../../base/os/port.ts'
import { RpcConnection } from '../../base/rpc/rpc.ts'
import { type ControlCommand, type ControlMethods, controlCommands, hello, replyBytesMax } from './control.ts'
import { ControlRefused, ControlUnknown } from './errors.ts'
import { sameToken } from './token.ts'

export interface ControlServerOptions {
  /** With port 0, the system chooses one; see `ControlServer.address`. */
  readonly listen: Address
  readonly token: string
  readonly methods: ControlMethods
  /** Throws while the node is starting and accepts only `status`, `stop` and `quit`. */
  readonly requireStarted: () => void
  readonly logger: Logger
  readonly clock: Clock
}

export interface ControlServer {
  /** Bound address. */
  readonly address: Address
  /** Sends pending replies, then closes all connections. */
  stop(): Promise<void>
}

const commands = new Map<string, ControlCommand>(Object.entries(controlCommands))

/** More connections are closed at once: a user and their scripts need few. */
const connectionsMax = 32
/** Time to authenticate. */
const helloTimeoutMs = 5000

/** @throws the system's error if the address can't be bound, e.g. `EADDRINUSE` */
export async function createControlServer(options: ControlServerOptions): Promise<ControlServer> {
  const connections = new Set<RpcConnection>()
  const server = createServer((socket) => {
    const connection = serve(socket, options)
    connections.add(connection)
    void connection.closed.then((error) => {
      connections.delete(connection)
      if (error) options.logger.debug('control connection lost', { error })
    })
  })
  server.maxConnections = connectionsMax
  const address = await listen(server, { ...options.listen, exclusive: true }, options.logger)
  return {
    address,
    async stop() {
      const closed = once(server.close(), 'close')
      await Promise.all([...connections].map((connection) => connection.stop()))
      await closed
    },
  }
}

/** The first call must be `hello` with the token. */
function serve(socket: Socket, options: ControlServerOptions): RpcConnection {
  const { token, methods, requireStarted, logger, clock } = options
  let isAuthenticated = false
  const connection = new RpcConnection(socket.setNoDelay(true), {
    clock,
    // Enough for any command, and a limit for unauthenticated clients.
    frameBytesMax: 64 << 10,
    replyBytesMax: replyBytesMax,
    handle: (method, params) => {
      if (!isAuthenticated) {
        isAuthenticated = isValidHello(method, params, token)
        if (isAuthenticated) return {}
        logger.warn('control connection refused: wrong token')
        // Closes after the reply was sent.
        queueMicrotask(() => void connection.stop())
        throw new ControlRefused('the control token is wrong')
      }
      const command = commands.get(method)
      if (!command) throw new ControlUnknown(method)
      if (!command.isAllowedDuringStartup) requireStarted()
      return methods[method as keyof ControlMethods](command.params?.parse(params) as never)
    },
  })
  const timer = clock.after(helloTimeoutMs, () => {
    if (!isAuthenticated) void connection.stop()
  })
  void connection.closed.then(() => timer.cancel())
  return connection
}

function isValidHello(method: string, params: unknown, token: string): boolean {
  const parsed = hello.safeParse(params)
  return method === 'hello' && parsed.success && sameToken(parsed.data.token, token)
}
