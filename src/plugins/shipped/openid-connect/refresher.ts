// Renews the tokens of sessions. An issuer that rotates refresh tokens ends the session if a token is used
// twice, so one worker of the cluster takes a lease in the session's row, and the others wait for its result.
import type { PluginHost } from '../../api/host.ts'
import { Refusal } from '../../api/plugin.ts'
import { GrantRefused, IssuerAway } from '../../kit/openid/errors.ts'
import { IssuerClient } from '../../kit/openid/issuer-client.ts'
import type { Issuers } from '../../kit/openid/issuers.ts'
import type { OpenidSession, SessionStore, StoredSession } from './session-store.ts'
import type { Settings } from './settings.ts'

/**
 * A refresh begins in the background this long before the access token expires, or a quarter of its lifetime
 * before, if that is shorter.
 */
const earlyMaxMs = 30_000
/** The pause after a refresh that found the issuer unreachable. */
const retryMs = 10_000
/** For this long after such a failure, requests do not wait for the next try. */
const unreachableMs = 60_000
/** A refresh calls the issuer for its discovery document, the tokens, its keys and the user info. */
const callsMax = 4
/** The document and the keys are usually cached, so a refresh is overdue after the time for two calls. */
const typicalCalls = 2
const pollIntervalMs = 50
/** The pause before a failed write of a refresh's result is retried. */
const writeRetryIntervalMs = 250
/** Such a write is retried for this long. That outlasts a failover, and bounds the tokens in memory. */
const writeRetryLimitMs = 300_000
/** Requests wait this long for an overdue result, which allows for a retried write. */
const graceMs = 1000

type Write = () => Promise<StoredSession | undefined>

export class Refresher {
  readonly #host: PluginHost
  readonly #store: SessionStore
  readonly #issuers: Issuers
  readonly #runningRefreshes = new Map<string, Promise<StoredSession | undefined>>()
  /** The results of refreshes that are not stored yet, by session id. */
  readonly #unsaved = new Map<string, Write>()

  constructor(host: PluginHost, store: SessionStore, issuers: Issuers) {
    this.#host = host
    this.#store = store
    this.#issuers = issuers
  }

  /**
   * Returns the session with valid tokens, or with its old tokens while the issuer is unreachable; undefined
   * if it has ended. Rejects with 503 if the lease's holder is overdue, since the issuer may have rejected
   * the refresh.
   */
  current(
    stored: StoredSession,
    settings: Settings,
  ): StoredSession | undefined | Promise<StoredSession | undefined> {
    const { session } = stored
    const now = this.#host.clock.now()
    const isValid = now < expiryOf(session)
    if (!session.grant.refreshToken) return isValid ? stored : undefined
    if (!isDue(session, now)) return stored
    if (!isValid && now >= (session.failedAt ?? -Infinity) + unreachableMs)
      return this.#refreshOnce(stored, settings)
    if (!isLeased(session, now)) this.#store.inBackground(this.#refreshOnce(stored, settings))
    return stored
  }

  #refreshOnce(stored: StoredSession, settings: Settings): Promise<StoredSession | undefined> {
    const { id } = stored
    const running =
      this.#runningRefreshes.get(id) ??
      this.#renew(stored, settings).finally(() => this.#runningRefreshes.delete(id))
    this.#runningRefreshes.set(id, running)
    return running
  }

  async #renew(known: StoredSession, settings: Settings): Promise<StoredSession | undefined> {
    const { clock } = this.#host
    const leaseMs = callsMax * settings.timeout + retryMs
    const startedAt = clock.now()
    for (;;) {
      const stored = await this.#store.read(known)
      const now = clock.now()
      if (!stored || !isDue(stored.session, now)) return stored
      const { grantedAt, leasedUntil = 0 } = stored.session
      // Tokens whose write was delayed can have expired before this request arrived.
      if (grantedAt !== known.session.grantedAt && expiryOf(stored.session) >= startedAt) return stored
      const unsaved = this.#unsaved.get(stored.id)
      if (unsaved) await unsaved()
      else if (!isLeased(stored.session, now)) {
        const leased = await this.#store.replace(stored, { ...stored.session, leasedUntil: now + leaseMs })
        if (leased) return this.#save(leased.id, await this.#refresh(leased, settings))
      } else {
        // The holder may have died. Its lease must still run out, since it may also just be slow.
        const overdueAt = leasedUntil - leaseMs + typicalCalls * settings.timeout
        if (now >= Math.max(overdueAt, startedAt) + graceMs)
          throw new Refusal(503, 'The session could not be renewed')
      }
      await clock.sleep(pollIntervalMs)
    }
  }

  /** Returns the write that stores the result and releases the lease. */
  async #refresh(leased: StoredSession, settings: Settings): Promise<Write> {
    const { clock, logger } = this.#host
    const replace = (changes: Partial<OpenidSession>) => () =>
      this.#store.replace(leased, { ...leased.session, leasedUntil: undefined, ...changes })
    try {
      const grant = await new IssuerClient(this.#issuers, settings).refresh(leased.session.grant)
      return replace({ grant, grantedAt: clock.now(), failedAt: undefined })
    } catch (error) {
      if (error instanceof IssuerAway) return replace({ failedAt: clock.now() })
      if (!(error instanceof GrantRefused)) throw error
      logger.info('a session has ended, since its tokens could not be renewed', { reason: error.message })
      return () => this.#store.remove(leased).then(() => undefined)
    }
  }

  /**
   * Runs the write, and retries it in the background if it fails. A retry never overwrites another worker's
   * tokens.
   */
  async #save(
    id: string,
    write: Write,
    until = this.#host.clock.now() + writeRetryLimitMs,
  ): ReturnType<Write> {
    const { clock } = this.#host
    this.#unsaved.set(id, write)
    try {
      const stored = await write()
      this.#unsaved.delete(id)
      return stored
    } catch (error) {
      if (clock.now() >= until) this.#unsaved.delete(id)
      else clock.after(writeRetryIntervalMs, () => this.#store.inBackground(this.#save(id, write, until)))
      throw error
    }
  }
}

function expiryOf({ grantedAt, grant }: OpenidSession): number {
  return grantedAt + grant.lifeSeconds * 1000
}

function isDue(session: OpenidSession, now: number): boolean {
  const earlyMs = Math.min(earlyMaxMs, (session.grant.lifeSeconds * 1000) / 4)
  return now >= expiryOf(session) - earlyMs && now >= (session.failedAt ?? -Infinity) + retryMs
}

function isLeased({ leasedUntil = 0 }: OpenidSession, now: number): boolean {
  return now < leasedUntil
}
