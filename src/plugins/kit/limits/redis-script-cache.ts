// Runs a script by its digest (EVALSHA) once the server is known to have it, which saves 3 kB per request.
import { hash } from 'node:crypto'
import type { Redis } from 'ioredis'
import { describeError } from '../../../base/errors.ts'
import { isReplyError } from './redis-client.ts'

const probeScript = 'return 1'

/** The errors of EVALSHA after Redis has flushed its script cache, or the user's ACL has changed. */
const missingPattern = /^(?:ERR )?NOSCRIPT\b|^NOPERM\b.*evalsha/i

/** The server did not recognize a digest, and has run nothing. The next attempt sends the script's text. */
export class DigestRejected extends Error {}

/** The Lua scripts that one Redis connection has loaded, and whether it may use EVALSHA. */
interface LoadedScripts {
  /** The digests of the scripts that have run, by their text. */
  readonly digests: Map<string, string>
  acceptsDigests: boolean
}

/** One instance serves all connections to one address. */
export class RedisScriptCache {
  readonly #loaded = new WeakMap<Redis, LoadedScripts>()
  /** True once a connection has closed instead of replying to EVALSHA, as a proxy might. */
  #isProbeHarmful = false

  /** @throws {DigestRejected} or the error of the client */
  async run(client: Redis, script: string, keys: readonly string[], argument: string): Promise<unknown> {
    const loaded = this.#loaded.get(client)
    const digest = loaded?.acceptsDigests && loaded.digests.get(script)
    if (digest)
      return client.evalsha(digest, keys.length, ...keys, argument).catch((error) => {
        // Any error may be another server's wording for a missing script, so the text is sent again.
        if (this.#loaded.get(client) === loaded) this.#loaded.delete(client)
        const reply = isReplyError(error) ? describeError(error) : ''
        throw missingPattern.test(reply) ? new DigestRejected(reply) : error
      })
    const reply = await client.eval(script, keys.length, ...keys, argument)
    if (keys[0]) this.#record(client, script, keys[0])
    return reply
  }

  #record(client: Redis, script: string, key: string): void {
    const known = this.#loaded.get(client)
    const loaded = known ?? { digests: new Map(), acceptsDigests: false }
    if (!loaded.digests.has(script)) loaded.digests.set(script, hash('sha1', script))
    if (known) return
    this.#loaded.set(client, loaded)
    if (!this.#isProbeHarmful) void this.#probe(client, key, loaded)
  }

  /**
   * Proxies reject commands in many wordings, which would not show whether a counting script has run.
   * @param key  a key that the user may access, since proxies need one to choose a server
   */
  async #probe(client: Redis, key: string, loaded: LoadedScripts): Promise<void> {
    try {
      await client.eval(probeScript, 1, key)
    } catch {
      return
    }
    try {
      loaded.acceptsDigests = (await client.evalsha(hash('sha1', probeScript), 1, key)) === 1
    } catch (error) {
      this.#isProbeHarmful ||= !isReplyError(error)
    }
  }
}
