// The connections of resty.redis. All requests with equal settings share one, so Lua never holds a socket
// that it could forget to close.
import type { Redis } from 'ioredis'
import type { Timer } from '../../../base/clock.ts'
import { UnresponsiveAddresses } from '../../../base/net/unresponsive-addresses.ts'
import { isReplyError, openClient, replyInTime } from '../../kit/limits/redis-client.ts'
import type { RedisSettings } from '../../kit/limits/redis-fields.ts'
import type { HostValue } from '../runtime/values.ts'
import type { ModuleHost } from './module-context.ts'
import { describeSocketError } from './socket-errors.ts'

/** A connection that is not used for this long is closed: the settings may have changed. */
const idleMs = 60_000

/** `isReply` is true if the server has replied with the error. */
export type RedisOutcome =
  | { readonly replies: HostValue[] }
  | { readonly error: string; readonly isReply: boolean }

interface RedisSession {
  readonly client: Promise<Redis>
  idleTimer?: Timer
}

export class RedisSessions {
  readonly #host: ModuleHost
  readonly #unresponsive: UnresponsiveAddresses
  readonly #sessions = new Map<string, RedisSession>()

  constructor(host: ModuleHost) {
    this.#host = host
    this.#unresponsive = new UnresponsiveAddresses(host.clock, host.lookup)
  }

  /**
   * Sends the commands in one piece, so that the commands of other requests cannot come between them. Never
   * rejects.
   */
  async run(settings: RedisSettings, commands: readonly (readonly string[])[]): Promise<RedisOutcome> {
    try {
      const client = await this.#clientFor(settings)
      const replies = Promise.all(commands.map((command) => send(client, command)))
      return { replies: await replyInTime(replies, client, settings, this.#host.clock) }
    } catch (error) {
      const reason = describeSocketError(error)
      return { error: reason.startsWith('Socket timeout') ? 'timeout' : reason, isReply: isReplyError(error) }
    }
  }

  #clientFor(settings: RedisSettings): Promise<Redis> {
    const key = JSON.stringify(settings)
    const session = this.#sessions.get(key) ?? this.#open(key, settings)
    session.idleTimer?.cancel()
    session.idleTimer = this.#host.clock.after(idleMs, () => {
      this.#forget(key, session)
      session.client.then((client) => client.quit()).catch(() => undefined)
    })
    return session.client
  }

  #open(key: string, settings: RedisSettings): RedisSession {
    const forget = () => this.#forget(key, session)
    const session: RedisSession = {
      client: openClient(settings, this.#host, this.#unresponsive.dial(), forget),
    }
    session.client.then((client) => client.once('end', forget).stream.unref(), forget)
    this.#sessions.set(key, session)
    return session
  }

  #forget(key: string, session: RedisSession): void {
    session.idleTimer?.cancel()
    if (this.#sessions.get(key) === session) this.#sessions.delete(key)
  }
}

async function send(client: Redis, [name = '', ...args]: readonly string[]): Promise<HostValue> {
  try {
    // ioredis changes the replies of some commands, but only if their names are in lower case.
    return replyOf(
      await client.callBuffer(name.toUpperCase(), ...args.map((arg) => Buffer.from(arg, 'latin1'))),
    )
  } catch (error) {
    if (isReplyError(error)) return replyOf(error)
    throw error
  }
}

/** An error is `{ false, message }`, as in a pipeline of lua-resty-redis. */
function replyOf(reply: unknown): HostValue {
  if (reply instanceof Error) return [false, reply.message]
  return Array.isArray(reply) ? reply.map(replyOf) : (reply as HostValue)
}
