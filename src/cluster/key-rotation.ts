// Replaces the cluster key that is kept in the datastore. No message between nodes carries a key: each node
// reads it from the datastore. All nodes take each step before the next begins, so they stay connected:
//
//   read        The node dials with the new key, and still accepts the previous one.
//   reconnect   It replaces the connections that were made with the previous key.
//   drop        It rejects the previous key, and closes what is left of these connections.
//
// A node that misses the steps finds the key with its next heartbeat, and drops the previous one after
// `graceMs`.
import { z } from 'zod'
import type { Clock, Timer } from '../base/clock.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Random } from '../base/random.ts'
import type { KeyHolders, NodeReply } from '../reports/node-reports.ts'
import type { ClusterQuery, QueryHandlers } from './cluster-query.ts'
import { KeyReplaced } from './errors.ts'
import type { Credentials, HeartbeatResult, Registry } from './membership/registry.ts'
import { generateKey, parseKeys } from './transport/keys.ts'
import type { Transport } from './transport/transport.ts'

export interface KeyRotationDeps {
  readonly registry: Pick<Registry, 'credentials' | 'replaceSecret'>
  readonly transport: Pick<Transport, 'rekey' | 'renewConnections'>
  readonly queryAll: ClusterQuery['queryAll']
  /** See `Roster.mayRespond`. */
  readonly mayRespond: (name: string) => boolean
  /** The credentials have changed, and must be saved. */
  readonly onChanged: () => void
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Wire format: entries may only be added. */
const methods = { read: 'key.read', reconnect: 'key.reconnect', drop: 'key.drop' }
/** The id of a key is public, see `ClusterKey`. */
const stepParams = z.object({ keyId: z.string() })

/** Time for which the previous key is accepted at most. Each node writes a heartbeat within 10 s. */
const graceMs = 12_000
/** Time for each step after the first. It fits a hundred handshakes between continents. */
const stepLimitMs = 10_000
const repeatIntervalMs = 250

export class KeyRotation {
  /** Handles the steps of a rotation that any node has started, by method name. */
  readonly answers: QueryHandlers = {
    [methods.read]: (params) => this.#read(params),
    [methods.reconnect]: () => this.#deps.transport.renewConnections(),
    [methods.drop]: (params) => {
      this.#requireKey(params)
      this.#dropPreviousKey()
    },
  }
  readonly #deps: KeyRotationDeps
  /** Secrets that were replaced. They are never used again, even if a restore brings one back. */
  readonly #retired = new Set<string>()
  #credentials: Credentials | undefined
  /** Runs while the previous key is accepted. */
  #grace: Timer | undefined

  constructor(deps: KeyRotationDeps) {
    this.#deps = deps
  }

  /** Undefined before the start. */
  get credentials(): Credentials | undefined {
    return this.#credentials
  }

  start(credentials: Credentials): void {
    this.#credentials = credentials
    this.#dropPreviousKey()
  }

  stop(): void {
    this.#grace?.cancel()
  }

  /**
   * Gives the cluster a new key.
   * @throws the errors of `Registry`, and {KeyReplaced} if another rotation runs at the same time
   */
  async rotate(): Promise<KeyHolders> {
    const { registry, random } = this.#deps
    const secret = generateKey(random)
    const previous = await registry.credentials(secret)
    const stored = await registry.replaceSecret(previous.secret, secret)
    if (stored.secret !== secret) throw new KeyReplaced()
    this.#adopt(stored)
    const params = { keyId: idOf(secret) }
    const read = await this.#repeat(methods.read, params, graceMs)
    const hasRead = (name: string) => isSuccess(read.get(name))
    await this.#repeat(methods.reconnect, params, stepLimitMs, hasRead)
    // From here on, only a node with the new key can reply. So a reply proves that the node has it.
    this.#dropPreviousKey()
    const reached = await this.#repeat('ping', undefined, stepLimitMs)
    const dropped = await this.#repeat(methods.drop, params, stepLimitMs, hasRead)
    this.#requireKey(params)
    const names = [...reached.keys()].sort()
    const confirmed = names.filter((name) => isSuccess((hasRead(name) ? dropped : reached).get(name)))
    return { confirmed, lagging: names.filter((name) => !confirmed.includes(name)) }
  }

  /** Credentials change by a rotation, or if the datastore is restored or separated from its original. */
  onHeartbeat({ credentials, state }: Pick<HeartbeatResult, 'credentials' | 'state'>): void {
    if (credentials === null) return
    const { id, secret } = credentials
    const isOtherKey = id === this.#credentials?.id && secret !== this.#credentials.secret
    // A restore may bring back a retired key, which a node that started after the rotation has never seen.
    // That node recognizes the restore by the loss of its registration, and retires the key that it finds.
    if (isOtherKey && (state === 'gone' || state === 'taken')) this.#retired.add(secret)
    this.#follow(credentials).catch((error) => {
      this.#deps.logger.warn('cluster key of the datastore not used, the former key stays', { error })
    })
  }

  /**
   * Repeats the query while a reply is missing from a node that may still respond. A call can be lost when
   * its connection is replaced.
   */
  async #repeat(
    method: string,
    params: unknown,
    limitMs: number,
    isAwaited = (_name: string) => true,
  ): Promise<ReadonlyMap<string, NodeReply>> {
    const { queryAll, mayRespond, clock } = this.#deps
    const endMs = clock.monotonic() + limitMs
    const succeeded = new Map<string, NodeReply>()
    for (;;) {
      const latest = await queryAll(method, params, { limitMs: endMs - clock.monotonic() })
      for (const [name, reply] of latest) if (isSuccess(reply)) succeeded.set(name, reply)
      const isMissing = (name: string) => !succeeded.has(name) && isAwaited(name) && mayRespond(name)
      const isOver = clock.monotonic() + repeatIntervalMs >= endMs
      if (isOver || ![...latest.keys()].some(isMissing)) return new Map([...latest, ...succeeded])
      await clock.sleep(repeatIntervalMs)
    }
  }

  async #read(params: unknown): Promise<void> {
    const { registry, random } = this.#deps
    if (!this.#hasKey(params)) this.#adopt(await registry.credentials(generateKey(random)))
    this.#requireKey(params)
  }

  #hasKey(params: unknown): boolean {
    return (
      this.#credentials !== undefined && idOf(this.#credentials.secret) === stepParams.parse(params).keyId
    )
  }

  #requireKey(params: unknown): void {
    if (!this.#hasKey(params)) throw new KeyReplaced()
  }

  #adopt(credentials: Credentials): void {
    const { transport, onChanged, clock, logger } = this.#deps
    const previous = this.#credentials
    if (this.#retired.has(credentials.secret)) return
    if (credentials.id !== previous?.id) {
      this.start(credentials)
      logger.warn('cluster id or secret changed in the datastore: reconnecting')
    } else if (credentials.secret !== previous.secret) {
      transport.rekey(credentials, previous.secret)
      this.#credentials = credentials
      this.#retired.add(previous.secret)
      this.#grace?.cancel()
      this.#grace = clock.after(graceMs, () => this.#dropPreviousKey())
      logger.info('cluster key replaced')
    } else return
    onChanged()
  }

  #dropPreviousKey(): void {
    this.#grace?.cancel()
    if (this.#credentials) this.#deps.transport.rekey(this.#credentials)
  }

  /**
   * Adopts the credentials found in the datastore. If their key is retired, it stores a new random key, and
   * not this node's own, which other nodes may have retired.
   */
  async #follow(found: Credentials): Promise<void> {
    if (!this.#retired.has(found.secret)) return this.#adopt(found)
    const { registry, random, logger } = this.#deps
    const secret = generateKey(random)
    const stored = await registry.replaceSecret(found.secret, secret)
    if (stored.secret === secret)
      logger.warn('cluster key may have come back with a restore: stored a new one')
    this.#adopt(stored)
  }
}

function idOf(secret: string): string {
  return parseKeys([secret])[0].id
}

function isSuccess(reply: NodeReply | undefined): boolean {
  return reply !== undefined && !('error' in reply)
}
