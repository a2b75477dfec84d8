// Renews the tokens of sessions. An issuer that rotates refresh tokens ends the session if a token is used
// twice, so one worker of the cluster takes a lease in the session's row, and the others wait for its result.
import type { PluginHost } from '../../api/host.ts'
import { GrantRefused, IssuerAway } from '../../kit/openid/errors.ts'
import { IssuerClient } from '../../kit/openid/issuer-client.ts'
import type { Issuers } from '../../kit/openid/issuers.ts'
import type { OpenidSession, SessionStore, Stored } from './session-store.ts'
import type { Settings } from './settings.ts'

/**
 * A refresh begins in the background this long before the access token expires, or a quarter of its life
 * before.
 */
const earlyMaxMs = 30_000
/** The pause after a refresh that found the issuer away. */
const retryMs = 10_000
/** For this long after such a failure, requests do not wait for the next try. */
const awayMs = 60_000
/** A refresh calls the issuer for its document, the tokens, its keys and the user info. */
const callsMax = 4
const lookAgainMs = 50

export class Refresher {
  readonly #host: PluginHost
  readonly #store: SessionStore
  readonly #issuers: Issuers
  readonly #flights = new Map<string, Promise<Stored | undefined>>()

  constructor(host: PluginHost, store: SessionStore, issuers: Issuers) {
    this.#host = host
    this.#store = store
    this.#issuers = issuers
  }

  /**
   * Returns the session with valid tokens, or with its old ones while the issuer is away; undefined if it has
   * ended.
   */
  current(stored: Stored, settings: Settings): Stored | undefined | Promise<Stored | undefined> {
    const { session } = stored
    const now = this.#host.clock.now()
    const isValid = now < expiryOf(session)
    if (!session.grant.refreshToken) return isValid ? stored : undefined
    if (!isDue(session, now)) return stored
    if (!isValid && now >= (session.failedAt ?? -Infinity) + awayMs) return this.#flight(stored, settings)
    if (!isLeased(session, now)) this.#store.inBackground(this.#flight(stored, settings))
    return stored
  }

  #flight(stored: Stored, settings: Settings): Promise<Stored | undefined> {
    const { id } = stored
    const flight =
      this.#flights.get(id) ?? this.#renew(stored, settings).finally(() => this.#flights.delete(id))
    this.#flights.set(id, flight)
    return flight
  }

  async #renew(known: Stored, settings: Settings): Promise<Stored | undefined> {
    const { clock } = this.#host
    for (;;) {
      const stored = await this.#store.read(known)
      const now = clock.now()
      if (!stored || stored.session.grantedAt !== known.session.grantedAt || !isDue(stored.session, now))
        return stored
      const lease = { ...stored.session, leasedUntil: now + callsMax * settings.timeout + retryMs }
      const leased = !isLeased(stored.session, now) && (await this.#store.replace(stored, lease))
      if (leased) return this.#refresh(leased, settings)
      await clock.sleep(lookAgainMs)
    }
  }

  async #refresh(leased: Stored, settings: Settings): Promise<Stored | undefined> {
    const { clock, logger } = this.#host
    const session = { ...leased.session, leasedUntil: undefined, failedAt: undefined }
    try {
      const grant = await new IssuerClient(this.#issuers, settings).refresh(session.grant)
      return await this.#store.replace(leased, { ...session, grant, grantedAt: clock.now() })
    } catch (error) {
      if (error instanceof IssuerAway)
        return this.#store.replace(leased, { ...session, failedAt: clock.now() })
      if (!(error instanceof GrantRefused)) throw error
      logger.info('a session has ended, since its tokens could not be renewed', { reason: error.message })
      await this.#store.remove(leased)
      return undefined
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
