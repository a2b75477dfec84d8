// Records the logouts of sessions that only their cookies hold, so that copies of the cookies stop working.
//
// A caller can log in and out without limit, so logouts cannot have a row each. A consumer has up to 256 rows
// in the sessions table, which the first two hex digits of a session's id select. A full row drops its oldest
// session, and from then on rejects all its sessions that are at least as old. So a flood of logouts can end
// other sessions of that consumer early, but never restores one.

import { backoffMs } from '../../../base/backoff.ts'
import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { View } from '../../../catalog/catalog.ts'
import { tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import type { PluginHost } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import { sessionEntity } from '../../kit/auth/session-entity.ts'
import { FailureLog } from '../../kit/failure-log.ts'

/** Times are in seconds since 1970. */
export interface CookieSession {
  readonly id: string
  readonly consumer: string
  readonly loggedInAt: number
}

/** The `data` of a row. */
interface LogoutList {
  /** Sessions with this login time or an earlier one have ended. */
  readonly upTo: number
  /** Ordered by login time. */
  readonly ended: readonly (readonly [shortId: string, loggedInAt: number])[]
}

const sessions = tableOf(sessionEntity)
const bySessionId = lookupBy(sessions, 'session_id')

/** Keeps a row at about 1 kB. A consumer's rows then hold about 8,000 logouts. */
const endedMax = 32
/** Limits the logouts that a thread is retrying, each every few seconds. */
const delayedMax = 1000
/** The attempts that a request waits for. One fails if another logout has just written the same row. */
const attemptsMax = 5
const pauses = { initialMs: 200, maxMs: 5000 }

export class Logouts {
  readonly #host: PluginHost
  readonly #failures: FailureLog
  /** The ids of the sessions whose logout is being retried. */
  readonly #delayed = new Set<string>()

  constructor(host: PluginHost) {
    this.#host = host
    this.#failures = new FailureLog(host, 'logouts could not be stored', (logouts) => ({ logouts }))
  }

  has(session: CookieSession, catalog: View): boolean | Promise<boolean> {
    if (this.#delayed.has(session.id)) return true
    return andThen(
      catalog.one(sessions, bySessionId, rowIdOf(session)),
      (row) => row !== null && includes(listOf(row), session),
    )
  }

  /**
   * Resolves once all nodes have the logout. If Postgres is unavailable, it resolves anyway, and the write is
   * retried in the background.
   * @param endsAt  when the last cookie of the session times out; may be infinite
   */
  async add(session: CookieSession, endsAt: number, catalog: View): Promise<void> {
    const endMs = endsAt * 1000
    if (endMs <= this.#host.clock.now() || this.#delayed.has(session.id)) return
    try {
      const row = await catalog.one(sessions, bySessionId, rowIdOf(session))
      if (!covers(row, session, endMs)) await this.#store(session, endMs)
    } catch (error) {
      this.#failures.add(1, error)
      if (this.#delayed.size < delayedMax && !this.#delayed.has(session.id)) void this.#retry(session, endMs)
    }
  }

  async #retry(session: CookieSession, endMs: number): Promise<void> {
    const { clock, random } = this.#host
    this.#delayed.add(session.id)
    for (let attempt = 0; this.#delayed.has(session.id); attempt++) {
      await new Promise<void>((resolve) => clock.after(backoffMs(attempt, pauses, random), resolve))
      try {
        if (clock.now() < endMs) await this.#store(session, endMs)
        this.#delayed.delete(session.id)
      } catch (error) {
        this.#failures.add(1, error)
      }
    }
  }

  async #store(session: CookieSession, endMs: number): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) if (await this.#write(session, endMs)) return
    throw new Error('other logouts keep changing the row')
  }

  /** Returns false if another logout has written the row meanwhile. */
  async #write(session: CookieSession, endMs: number): Promise<boolean> {
    const { writer } = this.#host
    const where = { session_id: rowIdOf(session) }
    const row = await writer.read(sessions, where)
    if (covers(row, session, endMs)) return true
    const columns = columnsWith(row, session, endMs)
    if (row) return writer.update(sessions, { ...where, data: String(row.data) }, columns, { waits: true })
    try {
      await writer.insert(sessions, { ...where, ...columns })
      return true
    } catch (error) {
      if (await writer.read(sessions, where)) return false
      throw error
    }
  }
}

/** No session has such an id, so no node of any version takes the row for a session. */
function rowIdOf({ consumer, id }: CookieSession): string {
  return `logouts-${consumer}-${id.slice(0, 2)}`
}

function shortIdOf({ id }: CookieSession): string {
  return id.slice(2, 18)
}

const listOf = memoize(({ data }: Row): LogoutList => JSON.parse(String(data)))

function includes({ upTo, ended }: LogoutList, session: CookieSession): boolean {
  const shortId = shortIdOf(session)
  return session.loggedInAt <= upTo || ended.some(([id]) => id === shortId)
}

/** True if the row rejects the session for as long as its cookies last. */
function covers(row: Row | null, session: CookieSession, endMs: number): boolean {
  return row !== null && includes(listOf(row), session) && expiryOf(row) >= endMs
}

function expiryOf({ expires_at }: Row): number {
  return Number(expires_at ?? Infinity)
}

/** The row expires with the last of its sessions. */
function columnsWith(row: Row | null, session: CookieSession, endMs: number): Row {
  const list = row ? listOf(row) : { upTo: 0, ended: [] }
  const expiresAt = Math.max(endMs, row ? expiryOf(row) : 0)
  return {
    data: JSON.stringify(includes(list, session) ? list : listWith(list, session)),
    expires_at: Number.isSafeInteger(expiresAt) ? expiresAt : null,
  }
}

function listWith(list: LogoutList, session: CookieSession): LogoutList {
  const ended = [...list.ended, [shortIdOf(session), session.loggedInAt] as const].sort((a, b) => a[1] - b[1])
  const dropped = ended.length > endedMax ? ended.shift() : undefined
  return { upTo: dropped?.[1] ?? list.upTo, ended }
}
