// Stores sessions as rows of the `sessions` entity. A row's id and the key that encrypts its content are both
// derived from the secret in the cookie, so the database alone reveals neither a session nor a token.

import { hash } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { hasExpired, tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import type { PluginHost } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import { claimText } from '../../kit/auth/claims.ts'
import { sealJson, unsealJson } from '../../kit/auth/sealed-json.ts'
import { sessionEntity } from '../../kit/auth/session-entity.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import type { Grant } from '../../kit/openid/issuer-client.ts'
import { clientIdOf } from '../../kit/openid/issuer-settings.ts'
import type { Settings } from './settings.ts'

/** How a sign-in began. Sessions stored by 0.3.0 lack these members. */
export interface SignInOrigin {
  /** The path and query that the browser originally requested. */
  readonly target?: string
  /** Digests of the scopes and options that the sign-in requested. See requested-options.ts. */
  readonly wishes?: readonly string[] | undefined
  readonly state?: string
  /**
   * The secrets of the sessions that the browser had before, newest first. Its cookie holds only one secret.
   */
  readonly earlier?: readonly string[]
}

/** Times are milliseconds since 1970, unless noted otherwise. */
export interface OpenidSession extends SignInOrigin {
  readonly grant: Grant
  readonly signedInAt: number
  readonly grantedAt: number
  /** The `iat` of the first ID token, in seconds by the issuer's clock. */
  readonly issuedAt: number
  /** The ids of the rows that a back-channel logout from the issuer writes to end this session. */
  readonly logoutIds: readonly string[]
  /** Until then, one worker of the cluster has the right to use the refresh token. */
  readonly leasedUntil?: number | undefined
  /** When a refresh last found the issuer unreachable. */
  readonly failedAt?: number | undefined
}

/** A session with the row that it was read from. */
export interface StoredSession {
  readonly secret: string
  readonly id: string
  readonly key: Buffer
  readonly row: Row
  readonly session: OpenidSession
}

export type SessionLookup = StoredSession | undefined | Promise<StoredSession | undefined>

const sessions = tableOf(sessionEntity)
const bySessionId = lookupBy(sessions, 'session_id')

const dayMs = 86_400_000
/**
 * A session that is not used ends after this time at the latest, so the row of a logout can expire a day
 * later.
 */
const idleMaxMs = 30 * dayMs

export class SessionStore {
  readonly #host: PluginHost
  readonly #failures: FailureLog
  readonly #decrypted = new WeakMap<Row, StoredSession>()
  readonly #extending = new Set<string>()

  constructor(host: PluginHost) {
    this.#host = host
    this.#failures = new FailureLog(host, 'sessions could not be stored', (sessions) => ({ sessions }))
  }

  /**
   * A browser has two cookies after a change of the cookie domain. If the older cookie took precedence, no
   * sign-in could replace it.
   */
  findNewest(secrets: readonly string[], settings: Settings, catalog: View): SessionLookup {
    if (secrets.length > 1) return this.#findEach(secrets, settings, catalog).then((found) => found[0])
    return secrets[0] === undefined ? undefined : this.#find(secrets[0], settings, catalog)
  }

  /** Returns all sessions that the cookies refer to, directly or through `earlier`, newest first. */
  async findAll(secrets: readonly string[], settings: Settings, catalog: View): Promise<StoredSession[]> {
    const named = await this.#findEach(secrets, settings, catalog)
    const all = await Promise.all(named.map((stored) => this.withEarlier(stored, settings, catalog)))
    return [...new Map(all.flat().map((stored) => [stored.id, stored])).values()]
  }

  /** Returns the session, and the browser's earlier sessions that have not ended. */
  async withEarlier(stored: StoredSession, settings: Settings, catalog: View): Promise<StoredSession[]> {
    const earlier = (stored.session.earlier ?? []).map((secret) => this.#find(secret, settings, catalog))
    return [stored, ...(await Promise.all(earlier))].filter((one) => one !== undefined)
  }

  /** Resolves with the secret for the cookie once all nodes have the session. */
  async insert(grant: Grant, origin: SignInOrigin, settings: Settings): Promise<string> {
    const { clock, random, writer } = this.#host
    const [secret, now] = [random.hex(32), clock.now()]
    const logoutIds = (['sid', 'sub'] as const).flatMap((claim) =>
      grant.claims[claim] ? logoutIdOf(settings, claim, String(claimText(grant.claims[claim]))) : [],
    )
    const session = {
      ...origin,
      grant,
      signedInAt: now,
      grantedAt: now,
      issuedAt: Number(grant.claims.iat),
      logoutIds,
    }
    const id = idOf(settings, secret)
    const data = sealJson(session, keyOf(settings, secret), id, random)
    await writer.insert(sessions, { session_id: id, data, ...expiry(expiryTimeOf(session, settings, now)) })
    return secret
  }

  /** Reads the session from the database, bypassing the caches. */
  async read(known: StoredSession): Promise<StoredSession | undefined> {
    const row = await this.#host.writer.read(sessions, { session_id: known.id })
    return row ? this.#decrypt(known, row) : undefined
  }

  /** Returns undefined if the session has changed or ended since `stored` was read. */
  async replace(stored: StoredSession, session: OpenidSession): Promise<StoredSession | undefined> {
    const { id, key, row } = stored
    const data = sealJson(session, key, id, this.#host.random)
    const isDone = await this.#host.writer.update(
      sessions,
      { session_id: id, data: String(row.data) },
      { data },
    )
    return isDone ? { ...stored, row: { ...row, data }, session } : undefined
  }

  /**
   * Extends the expiry of a session that is in use. Each write is sent to all nodes, so this writes at most
   * four times per idle timeout.
   */
  extend({ id, row, session }: StoredSession, settings: Settings): void {
    const end = expiryTimeOf(session, settings, this.#host.clock.now())
    const stepMs = end === absoluteExpiryOf(session, settings) ? 0 : idleMsOf(settings) / 4
    if (end - Number(row.expires_at) <= stepMs || this.#extending.has(id)) return
    this.#extending.add(id)
    const write = this.#host.writer.update(sessions, { session_id: id }, expiry(end))
    this.inBackground(write.finally(() => this.#extending.delete(id)))
  }

  /**
   * Resolves once the sessions have ended on all nodes. The first session is deleted last, since a retry
   * finds the others through it.
   */
  async remove(...ended: readonly StoredSession[]): Promise<void> {
    for (const { id } of ended.toReversed()) await this.#host.writer.remove(sessions, { session_id: id })
  }

  /**
   * Ends the sessions with this claim on all nodes. Their ids are unknown, so it writes a row that each of
   * them checks for.
   * @param issuedAt  the `iat` of the logout token; later sign-ins stay valid, so a replayed token does no
   *   harm
   */
  async logOut(settings: Settings, claim: 'sid' | 'sub', value: string, issuedAt: number): Promise<void> {
    const { clock, writer } = this.#host
    const where = { session_id: logoutIdOf(settings, claim, value) }
    const valuesAfter = (earlier: Row | null) => ({
      ...where,
      data: String(Math.max(issuedAt, Number(earlier?.data ?? 0))),
      ...expiry(clock.now() + idleMaxMs + dayMs),
    })
    let earlier = await writer.read(sessions, where)
    if (!earlier) {
      try {
        return void (await writer.insert(sessions, valuesAfter(null)))
      } catch (error) {
        // Another logout may have inserted the row meanwhile.
        earlier = await writer.read(sessions, where)
        if (!earlier) throw error
      }
    }
    // The condition on `data` keeps this write from overwriting a later logout.
    const unchanged = { ...where, data: earlier.data as string | null }
    const values = valuesAfter(earlier)
    if (!(await writer.update(sessions, unchanged, values)))
      return this.logOut(settings, claim, value, issuedAt)
    // Unlike `update`, this waits for all nodes. The `update` comes first, because `exchange` would not find
    // an expired row.
    await writer.exchange(sessions, { ...where, data: values.data }, sessions, values)
  }

  inBackground(write: Promise<unknown>): void {
    write.catch((error) => this.#failures.add(1, error))
  }

  /** Returns the sessions newest first. Browsers send the oldest cookie first, which decides a tie. */
  async #findEach(secrets: readonly string[], settings: Settings, catalog: View): Promise<StoredSession[]> {
    const found = await Promise.all(secrets.toReversed().map((one) => this.#find(one, settings, catalog)))
    return found
      .filter((one) => one !== undefined)
      .sort((a, b) => b.session.signedInAt - a.session.signedInAt)
  }

  /** Returns undefined if the session has ended. */
  #find(secret: string, settings: Settings, catalog: View): SessionLookup {
    const id = idOf(settings, secret)
    return andThen(catalog.one(sessions, bySessionId, id), (row) => {
      const stored =
        row && (this.#decrypted.get(row) ?? this.#decrypt({ secret, id, key: keyOf(settings, secret) }, row))
      if (!stored || this.#hasTimedOut(stored, settings)) return undefined
      return andThen(isLoggedOut(stored.session, catalog), (hasEnded) => (hasEnded ? undefined : stored))
    })
  }

  #decrypt({ secret, id, key }: Omit<StoredSession, 'row' | 'session'>, row: Row): StoredSession | undefined {
    const session = unsealJson<OpenidSession>(String(row.data), key, id)
    if (session) this.#decrypted.set(row, { secret, id, key, row, session })
    return this.#decrypted.get(row)
  }

  #hasTimedOut({ row, session }: StoredSession, settings: Settings): boolean {
    const now = this.#host.clock.now()
    return hasExpired(row, now) || now >= absoluteExpiryOf(session, settings)
  }
}

function isLoggedOut(session: OpenidSession, catalog: View, at = 0): boolean | Promise<boolean> {
  const id = session.logoutIds[at]
  if (id === undefined) return false
  return andThen(
    catalog.one(sessions, bySessionId, id),
    (row) => (row !== null && Number(row.data) >= session.issuedAt) || isLoggedOut(session, catalog, at + 1),
  )
}

/** Issuer and client are part of each digest, so a session is valid only where both are the same. */
function digestOf(settings: Settings, ...parts: readonly (string | null)[]): Buffer {
  return hash('sha256', JSON.stringify([settings.issuer, clientIdOf(settings), ...parts]), 'buffer')
}

/**
 * Routes share a session only if they trust the same sources of claims. Without these endpoints, the id is
 * that of the sessions stored by 0.3.0.
 */
function idOf(settings: Settings, secret: string): string {
  const { session_secret, issuers_allowed, token_endpoint, userinfo_endpoint } = settings
  const endpoints = token_endpoint || userinfo_endpoint ? [token_endpoint, userinfo_endpoint] : []
  const digest = digestOf(settings, 'id', secret, session_secret, ...(issuers_allowed ?? []), ...endpoints)
  return `oidc-${digest.toString('hex')}`
}

function keyOf(settings: Settings, secret: string): Buffer {
  return digestOf(settings, 'key', secret, settings.session_secret)
}

function logoutIdOf(settings: Settings, claim: string, value: string): string {
  return `oidc-logout-${digestOf(settings, claim, value).toString('hex')}`
}

function idleMsOf({ session_idling_timeout: idling, session_rolling_timeout: rolling }: Settings): number {
  return Math.min(idling * 1000 || idleMaxMs, rolling * 1000 || idleMaxMs, idleMaxMs)
}

function absoluteExpiryOf({ signedInAt }: OpenidSession, { session_absolute_timeout }: Settings): number {
  return signedInAt + (session_absolute_timeout * 1000 || Infinity)
}

function expiryTimeOf(session: OpenidSession, settings: Settings, now: number): number {
  return Math.min(now + idleMsOf(settings), absoluteExpiryOf(session, settings))
}

function expiry(endMs: number): Row {
  return { expires: Math.ceil(endMs / 1000), expires_at: endMs }
}
