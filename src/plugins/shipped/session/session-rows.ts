// Sessions that are stored in the datastore, so that they can be ended there. Their cookies then hold only
// the session id. A session has one row, however often its cookies are replaced, so deleting the row
// invalidates all of them.
//
// A missing row means that the session has ended, unless the ticket (the cookie's content) is marked as
// issued while its row was still pending.

import { waitAtMost } from '../../../base/clock.ts'
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { hasExpired, tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import type { PluginHost } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import { sessionEntity } from '../../kit/auth/session-entity.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import type { Caller, Ticket } from './ticket.ts'
import { retryLimitMs, retryWrite } from './write-retry.ts'

export interface Session {
  readonly caller: Caller
  /** The last renewal of each cookie, by its name. */
  readonly replaced: Readonly<Record<string, Replacement>>
  /** In seconds since 1970; may be infinite. */
  readonly endsAt: number
}

/** Times are in seconds since 1970. */
export interface Replacement {
  /** Tickets with this `renewedAt` or earlier have been replaced. */
  readonly upTo: number
  /**
   * Those tickets are still accepted until then, for requests that were sent at the same time as the renewal.
   */
  readonly until: number
}

/** The row of a new session. */
export interface Insertion {
  state: 'pending' | 'stored' | 'failed'
  /** Resolves when the request has waited long enough for the row. Never rejects. */
  readonly waited: Promise<void>
}

const sessions = tableOf(sessionEntity)
const bySessionId = lookupBy(sessions, 'session_id')

/**
 * A node can lag behind the node that has stored a row. A request that arrives before the row waits for it,
 * for up to this many seconds after the cookie was issued.
 */
const rowWaitSeconds = 2
const pollIntervalMs = 20

/** A login waits this long for its row, and then gets a pending ticket. */
const loginWaitMs = 1000
/** The row of a pending ticket can still arrive until this many seconds after the login. */
const pendingSeconds = retryLimitMs / 1000 + 30
/** Limits the writes that a thread is retrying, each every few seconds. Further logins get no session. */
const delayedMax = 1000
/**
 * Limits the compare-and-swap attempts of a renewal. Each failed attempt means that another renewal has been
 * stored.
 */
const mergesMax = 10

export class SessionRows {
  readonly #host: PluginHost
  readonly #failures: FailureLog
  /** The writes that have failed once and are still being retried. */
  #delayed = 0
  /** True while rows take longer than a login waits. Logins then do not wait at all. */
  #isSlow = false

  constructor(host: PluginHost) {
    this.#host = host
    this.#failures = new FailureLog(host, 'sessions could not be stored', (sessions) => ({ sessions }))
  }

  /** Returns undefined for a session that has ended. */
  read(ticket: Ticket, catalog: View): Session | undefined | Promise<Session | undefined> {
    return andThen(this.#find(ticket, catalog), (found) => found ?? this.#waitFor(ticket, catalog))
  }

  /** True if the ticket's row, which `read` has not found, may still arrive. */
  mayStillArrive({ isPending = false, madeAt }: Ticket): boolean {
    return isPending && this.#host.clock.now() < (madeAt + pendingSeconds) * 1000
  }

  insert(id: string, session: Session): Insertion {
    const { writer, clock } = this.#host
    if (this.#delayed >= delayedMax) {
      this.#failures.add(1)
      return { state: 'failed', waited: Promise.resolve() }
    }
    const write = () => writer.insert(sessions, { session_id: id, ...columnsOf(session) })
    const lateAt = clock.monotonic() + loginWaitMs
    const ended = this.#store(write).then((isStored) => {
      insertion.state = isStored ? 'stored' : 'failed'
      if (clock.monotonic() < lateAt) this.#isSlow = false
    })
    const waited = this.#isSlow
      ? Promise.resolve()
      : waitAtMost(clock, loginWaitMs, ended).then(() => {
          if (insertion.state === 'pending') this.#isSlow = true
        })
    const insertion: Insertion = { state: 'pending', waited }
    return insertion
  }

  /** Does nothing to a session that has ended meanwhile, and undoes no later renewal. */
  update(id: string, session: Session): void {
    const { writer } = this.#host
    void this.#store(async () => {
      for (let attempt = 0; attempt < mergesMax; attempt++) {
        const row = await writer.read(sessions, { session_id: id })
        if (!row) return
        const where = { session_id: id, data: String(row.data) }
        if (await writer.update(sessions, where, columnsOf(merged(sessionOf(row), session)))) return
      }
    })
  }

  async remove(id: string): Promise<void> {
    await this.#host.writer.remove(sessions, { session_id: id })
  }

  #find({ id }: Ticket, catalog: View): Session | undefined | Promise<Session | undefined> {
    return andThen(catalog.one(sessions, bySessionId, id), (row) =>
      row && !hasExpired(row, this.#host.clock.now()) ? sessionOf(row) : undefined,
    )
  }

  #waitFor(ticket: Ticket, catalog: View): undefined | Promise<Session | undefined> {
    const { clock } = this.#host
    if (clock.now() >= (ticket.renewedAt + rowWaitSeconds) * 1000) return undefined
    return clock
      .sleep(pollIntervalMs)
      .then(() => this.#find(ticket, catalog))
      .then((found) => found ?? this.#waitFor(ticket, catalog))
  }

  /** Resolves with false if the write was abandoned. */
  async #store(write: () => Promise<unknown>): Promise<boolean> {
    let isDelayed = false
    const onDelayed = (error: unknown) => {
      if (this.#delayed >= delayedMax) throw error
      isDelayed = true
      this.#delayed++
    }
    try {
      await retryWrite(this.#host, write, onDelayed)
      return true
    } catch (error) {
      this.#failures.add(1, error)
      return false
    } finally {
      if (isDelayed) this.#delayed--
    }
  }
}

/** Takes the later renewal of each cookie, and the later end. */
function merged(stored: Session, renewed: Session): Session {
  const replaced = { ...stored.replaced }
  for (const [name, replacement] of Object.entries(renewed.replaced))
    if (replacement.upTo > (replaced[name]?.upTo ?? -Infinity)) replaced[name] = replacement
  return { caller: stored.caller, replaced, endsAt: Math.max(stored.endsAt, renewed.endsAt) }
}

/** The caller's members are at the top level of `data`, as in the rows stored by 0.2.0. */
function columnsOf({ caller, replaced, endsAt }: Session): Row {
  const expires = Number.isFinite(endsAt) ? endsAt : null
  return { data: JSON.stringify({ ...caller, replaced }), expires, expires_at: expires && expires * 1000 }
}

function sessionOf({ data, expires_at }: Row): Session {
  const { replaced = {}, ...caller } = JSON.parse(String(data))
  return { caller, replaced, endsAt: expires_at ? Math.ceil(Number(expires_at) / 1000) : Infinity }
}
