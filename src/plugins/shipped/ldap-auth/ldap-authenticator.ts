// Checks credentials against LDAP servers, and caches accepted ones for `cache_ttl`.
import { createHash } from 'node:crypto'
import QuickLRU from 'quick-lru'
import { ageMs, type ClockReading, readClocks } from '../../../base/clock.ts'
import type { JsonObject, Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { formatAddress } from '../../../base/net/address.ts'
import { ldapTlsPorts } from '../../../model/unverified-tls.ts'
import { abortSignalOf } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { decodePair, type Pair, withoutLineFeed } from '../../kit/auth/credentials.ts'
import { KeyedDigest } from '../../kit/auth/keyed-digest.ts'
import { ClientLeft, SharedCall } from '../../kit/client-wait.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { trustedContext } from '../../kit/http/trusted-context.ts'
import { boundedMs, connectionTimes } from '../../kit/logging/record-queues.ts'
import { Directory } from './directory.ts'
import type { LdapEndpoint } from './directory-connection.ts'
import { buildDn } from './distinguished-name.ts'

/** Cached credentials per thread, about 600 bytes each. The cache can hold twice as many. */
const cachedMax = 10_000

interface Verified {
  readonly since: ClockReading
  readonly credential: Row
}

export class LdapAuthenticator {
  readonly #host: NodeHost
  readonly #directories = new Map<string, Directory>()
  /** By keyed digests of settings and header value, so that memory holds no password. */
  readonly #verified = new QuickLRU<string, Verified>({ maxSize: cachedMax })
  /** Returns a prefix of fixed length for digests, which depends on all settings that affect a login. */
  readonly #scopeOf = memoize((config: JsonObject) => {
    const { base_dn, attribute, header_type } = config
    return this.#digest.of(JSON.stringify([endpointOf(config), base_dn, attribute, header_type ?? null]))
  })
  readonly #pending = new Map<string, SharedCall<Row | null>>()
  /** The configurations for which an invalid DN has already been logged. */
  readonly #reported = new WeakSet<JsonObject>()
  readonly #digest: KeyedDigest
  readonly #failures: FailureLog

  constructor(host: NodeHost) {
    this.#host = host
    this.#digest = new KeyedDigest(host.random)
    const logMessage = 'requests refused: directory cannot check credentials'
    this.#failures = new FailureLog(host, logMessage, (requests) => ({ requests }))
  }

  /**
   * Returns the credential that the header proves, or null. Only accepted ones are cached, for `cache_ttl`.
   * @throws {Refusal} 503 if the directory neither accepts nor rejects the credentials, or if too many
   *   requests wait
   */
  find(config: JsonObject, header: string, request: PluginRequest): Row | null | Promise<Row | null> {
    const cacheKey = this.#digest.of(`${this.#scopeOf(config)}${header}`)
    const known = this.#verified.get(cacheKey)
    if (known && ageMs(this.#host.clock, known.since) < Number(config.cache_ttl) * 1000) {
      return known.credential
    }
    const pair = parsePair(header, config)
    if (!pair) return null
    const running = this.#pending.get(cacheKey)
    const call = running && !running.isAbandoned ? running : this.#start(cacheKey, config, pair)
    return call.join(abortSignalOf(request))
  }

  stop(): void {
    for (const directory of this.#directories.values()) directory.stop()
    this.#failures.log()
  }

  #start(cacheKey: string, config: JsonObject, pair: Pair): SharedCall<Row | null> {
    const call: SharedCall<Row | null> = new SharedCall((signal) =>
      this.#checkWithDirectory(cacheKey, config, pair, signal).finally(() => {
        if (this.#pending.get(cacheKey) === call) this.#pending.delete(cacheKey)
      }),
    )
    this.#pending.set(cacheKey, call)
    return call
  }

  async #checkWithDirectory(
    cacheKey: string,
    config: JsonObject,
    { username, password }: Pair,
    signal: AbortSignal,
  ): Promise<Row | null> {
    const { clock, calls } = this.#host
    const endpoint = endpointOf(config)
    const dn = buildDn(String(config.base_dn), String(config.attribute), username)
    const directory = this.#directoryAt(endpoint, config)
    if (directory.isQueueFull) throw unavailable('Too many passwords are being checked')
    // Read before the request, so that the entry never outlives `cache_ttl`.
    const since = readClocks(clock)
    const check = () =>
      directory
        .isRight(dn, password, () => this.#reportInvalidName(config), signal)
        .catch((error: Error) => {
          if (signal.aborted && error.cause === signal.reason) throw new ClientLeft()
          this.#failures.add(1, error)
          throw unavailable('Credentials cannot be checked, because the directory does not answer')
        })
    if (!(await calls.run(formatAddress(endpoint), check))) return null
    const credential = { id: idOf(endpoint, dn), username }
    if (Number(config.cache_ttl) > 0) this.#verified.set(cacheKey, { since, credential })
    return credential
  }

  #directoryAt(endpoint: LdapEndpoint, config: JsonObject): Directory {
    const { keepaliveMs } = connectionTimes(config)
    const key = JSON.stringify([endpoint, keepaliveMs])
    const known = this.#directories.get(key)
    if (known) return known
    // Directories of old configurations have closed their idle connections by now.
    for (const [key, directory] of this.#directories) if (directory.isUnused) this.#directories.delete(key)
    const { clock, lookup } = this.#host
    const directory = new Directory({
      ...endpoint,
      keepaliveMs,
      clock,
      lookup,
      context: () => trustedContext(this.#host),
    })
    this.#directories.set(key, directory)
    return directory
  }

  /** Logged once per configuration, since the name sent by a client can be the cause, too. */
  #reportInvalidName(config: JsonObject): void {
    if (this.#reported.has(config)) return
    this.#reported.add(config)
    const { base_dn, attribute } = config
    this.#host.logger.warn('directory rejects the syntax of a user entry', { base_dn, attribute })
  }
}

function parsePair(value: string, config: JsonObject): Pair | undefined {
  const [, scheme, encoded = ''] = /^\s*([^\s]+)\s+([A-Za-z0-9+/]+=*)\s*$/.exec(value) ?? []
  if (scheme?.toLowerCase() !== String(config.header_type ?? 'ldap').toLowerCase()) return undefined
  const pair = decodePair(encoded)
  return pair && { ...pair, password: withoutLineFeed(pair.password) }
}

export function endpointOf(config: JsonObject): LdapEndpoint {
  const port = Number(config.ldap_port)
  const isTls = ldapTlsPorts.has(port) || config.ldaps === true
  return {
    host: String(config.ldap_host),
    port,
    encryption: isTls ? 'tls' : config.start_tls === true ? 'starttls' : 'none',
    verify: config.verify_ldap_host === true,
    timeoutMs: boundedMs(config.timeout),
  }
}

/**
 * Returns the same ID on all nodes, and for spellings that most servers treat as equal, so that limits can't
 * be evaded by spelling.
 */
function idOf({ host, port }: LdapEndpoint, dn: string): string {
  const normalized = dn
    .normalize('NFKC')
    .toLowerCase()
    .replaceAll(/(?:\s|\\20)+/g, ' ')
    .replaceAll(/ ?([=,]) ?/g, '$1')
  return createHash('sha256')
    .update(JSON.stringify([host, port, normalized]))
    .digest('hex')
    .slice(0, 32)
}

function unavailable(message: string): Refusal {
  return new Refusal(503, message, { 'Retry-After': '1' })
}
