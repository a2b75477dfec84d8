// Opens one connection to a Redis server.
import { connect, isIP } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import type { Redis, RedisOptions } from 'ioredis'
import type { Clock } from '../../../base/clock.ts'
import { watchCertificate } from '../../../base/net/rejected-certificates.ts'
import type { Dial } from '../../../base/net/unresponsive-addresses.ts'
import { once } from '../../../base/packages.ts'
import type { PluginHost } from '../../api/host.ts'
import { trustedContext } from '../http/trusted-context.ts'
import { defaultTimeoutMs, type RedisSettings } from './redis-fields.ts'

type Trust = Pick<PluginHost, 'authorities'>
type Host = Pick<PluginHost, 'authorities' | 'clock'>

/** The library takes 20 MB per thread, which only users of Redis should pay. */
export const loadLibrary = once(() => import('ioredis'))

/**
 * Resolves once the server has accepted the login and the database. The client does not connect again by
 * itself.
 * @param onError  gets the error that ends the connection
 * @throws {Error} with the reason of the system or of the server
 */
export async function openClient(
  settings: RedisSettings,
  host: Host,
  { lookup, onSilent }: Dial,
  onError: (error: Error) => void,
): Promise<Redis> {
  const { AbstractConnector, Redis } = await loadLibrary()
  const options = optionsOf(settings, host)
  const address = { host: options.host, port: options.port, lookup }
  // The connector of ioredis takes no lookup.
  class Connector extends AbstractConnector {
    constructor() {
      super(options.connectTimeout)
    }
    async connect() {
      this.stream = options.tls
        ? watchCertificate(connectTls({ ...address, ...options.tls }), address, {
            serverName: 'config.redis.server_name',
          })
        : connect(address)
      return this.stream.once('error', (error) => {
        this.firstError = error
      })
    }
  }
  const client = new Redis({ ...fixedOptions, ...options, Connector })
  const ready = new Promise<Redis>((resolve, reject) => {
    // Any reply shows that the server works; its port may be open even if it hangs. twemproxy closes the
    // connection on most other commands without a key.
    const onReply = (error?: unknown) => isReplyError(error) && resolve(client)
    client.once('ready', () => client.ping().then(() => resolve(client), onReply))
    client.once('end', () => reject(new Error('the server closed the connection')))
    // ioredis reports a database that does not exist as an error, and would then go on with database 0.
    client.on('error', (error) => {
      if (/timeout|ETIMEDOUT/.test(error.message)) onSilent()
      reject(error)
      onError(error)
      client.disconnect()
    })
  })
  // The login has a time limit of its own, after that of the connection.
  client.once('connect', () => replyInTime(ready, client, settings, host.clock).catch(() => undefined))
  return ready
}

/**
 * Closes the connection if the reply is late. The timeout of ioredis restarts with each byte, so a server
 * that trickles bytes would defeat it.
 */
export async function replyInTime<T>(
  reply: Promise<T>,
  client: Redis,
  settings: RedisSettings,
  clock: Clock,
): Promise<T> {
  const limitMs = timeoutOf(settings)
  const timer = clock.after(limitMs, () =>
    client.stream.destroy(new Error(`Socket timeout. No complete reply within ${limitMs} ms`)),
  )
  try {
    return await reply
  } finally {
    timer.cancel()
  }
}

/**
 * As in Kong (kong/plugins/rate-limiting/policies/init.lua passes it to nginx), 0 means the default.
 * ioredis would wait for 0 ms.
 */
export function timeoutOf({ timeout }: RedisSettings): number {
  return timeout || defaultTimeoutMs
}

/** True if the server has sent the error as its reply to a command. */
export function isReplyError(error: unknown): boolean {
  return error instanceof Error && error.name === 'ReplyError'
}

const fixedOptions = {
  // Version 3 needs Redis 6.
  protocol: 2,
  disableClientInfo: true,
  enableReadyCheck: false,
  // Unanswered commands may have run, and would count twice if they were resent.
  autoResendUnfulfilledCommands: false,
  retryStrategy: null,
} as const satisfies RedisOptions

function optionsOf(settings: RedisSettings, trust: Trust) {
  const { host, port, username, password, database, ssl } = settings
  const timeoutMs = timeoutOf(settings)
  return {
    host: String(host),
    port: Number(port),
    db: database ?? 0,
    connectTimeout: timeoutMs,
    ...(password && { password, ...(username && { username }) }),
    ...(ssl && { tls: tlsOf(settings, trust) }),
  }
}

/** Hosted servers share an address, and find the database by the name in the handshake. */
function tlsOf({ host, ssl_verify, server_name }: RedisSettings, trust: Trust): ConnectionOptions {
  const servername = server_name ?? (isIP(String(host)) === 0 ? host : null)
  return {
    ...(servername && { servername }),
    ...(ssl_verify ? { secureContext: trustedContext(trust) } : { rejectUnauthorized: false }),
  }
}
