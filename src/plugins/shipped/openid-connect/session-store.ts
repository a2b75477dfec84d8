// Keeps sessions in the rows of the entity `sessions`. The id of a row and the key of its content both follow
// from the secret in the cookie, so the database alone gives neither a session nor a token.

import { hash } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import type { PluginHost } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import { hasExpired } from '../../kit/auth/authenticator.ts'
import { claimText } from '../../kit/auth/claims.ts'
import { sealJson, unsealJson } from '../../kit/auth/sealed-json.ts'
import { sessionEntity } from '../../kit/auth/session-entity.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import type { Grant } from '../../kit/openid/issuer-client.ts'
import { clientIdOf } from '../../kit/openid/issuer-settings.ts'
import type { Settings } from './settings.ts'

/** How a sign-in began. Sessions that a node of 0.3.0 has made lack these members. */
export interface Origin {
  /** The path and query that the browser had asked for. */
  readonly target?: string
  readonly wishes?: readonly string[] | undefined
  readonly state?: string
  /**
   * The secrets of the sessions that the browser had before, newest first. Its cookie holds only one secret.
   */
  readonly earlier?: readonly string[]
}

/** Times are milliseconds since 1970, unless they say otherwise. */
export interface OpenidSession extends Origin {
  readonly grant: Grant
  readonly signedInAt: number
  readonly grantedAt: number
  /** The `iat` of the first ID token, in seconds by the issuer's clock. */
  readonly issuedAt: number
  /** The ids of the rows by which the issuer can end this session. */
  readonly logoutIds: readonly string[]
  /** Until then, one worker of the cluster has the right to use the refresh token. */
  readonly leasedUntil?: number | undefined
  /** When a refresh last found the issuer away. */
  readonly failedAt?: number | undefined
}

/** A session with the row that it was read from. */
export interface Stored {
  readonly secret: string
  readonly id: string
  readonly key: Buffer
  readonly row: Row
  readonly session: OpenidSession
}

export type Found = Stored | undefined | Promise<Stored | undefined>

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
  readonly #opened = new WeakMap<Row, Stored>()
  readonly #extending = new Set<string>()

  constructor(host: PluginHost) {
    this.#host = host
    this.#failures = new FailureLog(host, 'sessions could not be stored', (sessions) => ({ sessions }))
  }

  /**
   * A browser has two cookies after a change of their domain. If the older one won, no sign-in could replace
   * it.
   */
  findNewest(secrets: readonly string[], settings: Settings, catalog: View): Found {
    if (secrets.length > 1) return this.#findEach(secrets, settings, catalog).then((found) => found[0])
    return secrets[0] === undefined ? undefined : this.#find(secrets[0], settings, catalog)
  }

  /** Returns all sessions that the cookies lead to, newest first. */
  async findAll(secrets: readonly string[], settings: Settings, catalog: View): Promise<Stored[]> {
    const named = await this.#findEach(secrets, settings, catalog)
    const all = await Promise.all(named.map((stored) => this.withEarlier(stored, settings, catalog)))
    return [...new Map(all.flat().map((stored) => [stored.id, stored])).values()]
  }

  /** Returns the session, and its earlier ones that have not ended. */
  async withEarlier(stored: Stored, settings: Settings, catalog: View): Promise<Stored[]> {
    const earlier = (stored.session.earlier ?? []).map((secret) => this.#find(secret, settings, catalog))
    return [stored, ...(await Promise.all(earlier))].filter((one) => one !== undefined)
  }

  /** Resolves with the secret for the cookie once all nodes have the session. */
  async insert(grant: Grant, origin: Origin, settings: Settings): Promise<string> {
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
    await writer.insert(sessions, { session_id: id, data, ...expiry(endOf(session, settings, now)) })
    return secret
  }

  /** Reads the session past the caches. */
  async read(known: Stored): Promise<Stored | undefined> {
    const row = await this.#host.writer.read(sessions, { session_id: known.id })
    return row ? this.#open(known, row) : undefined
  }

  /** Returns undefined if the session has changed or ended since `stored` was read. */
  async replace(stored: Stored, session: OpenidSession): Promise<Stored | undefined> {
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
   * Moves the end of a session that is in use. Each write reaches all nodes, so it happens four times in a
   * timeout.
   */
  extend({ id, row, session }: Stored, settings: Settings): void {
    const end = endOf(session, settings, this.#host.clock.now())
    const stepMs = end === lastEndOf(session, settings) ? 0 : idleMsOf(settings) / 4
    if (end - Number(row.expires_at) <= stepMs || this.#extending.has(id)) return
    this.#extending.add(id)
    const write = this.#host.writer.update(sessions, { session_id: id }, expiry(end))
    this.inBackground(write.finally(() => this.#extending.delete(id)))
  }

  /**
   * Resolves once the sessions have ended on all nodes. The first goes last, since a further try finds the
   * others by it.
   */
  async remove(...ended: readonly Stored[]): Promise<void> {
    for (const { id } of ended.toReversed()) await this.#host.writer.remove(sessions, { session_id: id })
  }

  /**
   * Ends the sessions with this claim on all nodes. Their ids are unknown, so it writes a row that they all
   * look for.
   * @param issuedAt  the `iat` of the logout token; later sign-ins stay, so a repeated token does no harm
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
    // The condition on `data` keeps this write from replacing that of a later logout.
    const unchanged = { ...where, data: earlier.data as string | null }
    const values = valuesAfter(earlier)
    if (!(await writer.update(sessions, unchanged, values)))
      return this.logOut(settings, claim, value, issuedAt)
    // Unlike `update`, this waits for all nodes. It would not have found an expired row.
    await writer.exchange(sessions, { ...where, data: values.data }, sessions, values)
  }

  inBackground(write: Promise<unknown>): void {
    write.catch((error) => this.#failures.add(1, error))
  }

  /** Returns the sessions newest first. Browsers send the oldest cookie first, which decides a tie. */
  async #findEach(secrets: readonly string[], settings: Settings, catalog: View): Promise<Stored[]> {
    const found = await Promise.all(secrets.toReversed().map((one) => this.#find(one, settings, catalog)))
    return found
      .filter((one) => one !== undefined)
      .sort((a, b) => b.session.signedInAt - a.session.signedInAt)
  }

  /** Returns undefined if the session has ended. */
  #find(secret: string, settings: Settings, catalog: View): Found {
    const id = idOf(settings, secret)
    return andThen(catalog.one(sessions, bySessionId, id), (row) => {
      const stored =
        row && (this.#opened.get(row) ?? this.#open({ secret, id, key: keyOf(settings, secret) }, row))
      if (!stored || this.#hasTimedOut(stored, settings)) return undefined
      return andThen(isLoggedOut(stored.session, catalog), (isOver) => (isOver ? undefined : stored))
    })
  }

  #open({ secret, id, key }: Omit<Stored, 'row' | 'session'>, row: Row): Stored | undefined {
    const session = unsealJson<OpenidSession>(String(row.data), key, id)
    if (session) this.#opened.set(row, { secret, id, key, row, session })
    return this.#opened.get(row)
  }

  #hasTimedOut({ row, session }: Stored, settings: Settings): boolean {
    const now = this.#host.clock.now()
    return hasExpired(row, now) || now >= lastEndOf(session, settings)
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

/** Issuer and client are part of each digest, so a session counts only where both are the same. */
function digestOf(settings: Settings, ...parts: readonly (string | null)[]): Buffer {
  return hash('sha256', JSON.stringify([settings.issuer, clientIdOf(settings), ...parts]), 'buffer')
}

/**
 * Routes share a session only if they trust the same sources of claims. Without these endpoints, the id is
 * that of 0.3.0.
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

function lastEndOf({ signedInAt }: OpenidSession, { session_absolute_timeout }: Settings): number {
  return signedInAt + (session_absolute_timeout * 1000 || Infinity)
}

function endOf(session: OpenidSession, settings: Settings, now: number): number {
  return Math.min(now + idleMsOf(settings), lastEndOf(session, settings))
}

function expiry(endMs: number): Row {
  return { expires: Math.ceil(endMs / 1000), expires_at: endMs }
}
