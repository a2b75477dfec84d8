// Sessions that the datastore keeps, so that they can be ended there. Cookies then have no more than their
// id. A session has one row, however often its cookies are replaced, so deleting the row ends them all.

import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import type { PluginHost } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import { hasExpired } from '../../kit/auth/authenticator.ts'
import { sessionEntity } from '../../kit/auth/session-entity.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import type { Caller, Ticket } from './ticket.ts'

export interface Session {
  readonly caller: Caller
  /** The last renewal of each cookie, by its name. */
  readonly replaced: Readonly<Record<string, Replacement>>
  /** In seconds since 1970; may be infinite. */
  readonly endsAt: number
}

/** Times are in seconds since 1970. */
export interface Replacement {
  /** Tickets with this `renewedAt` or an earlier one have a successor. */
  readonly upTo: number
  /** They pass until then, for requests that were sent at the same time as the renewal. */
  readonly until: number
}

const sessions = tableOf(sessionEntity)
const bySessionId = lookupBy(sessions, 'session_id')

/**
 * The response with a new cookie does not wait for its row. A request that is faster than the row waits for
 * it, up to this time in seconds after the cookie was made.
 */
const rowWaitSeconds = 2
const lookAgainMs = 20

export class SessionRows {
  readonly #host: PluginHost
  readonly #failures: FailureLog

  constructor(host: PluginHost) {
    this.#host = host
    this.#failures = new FailureLog(host, 'sessions could not be stored', (sessions) => ({ sessions }))
  }

  /** Returns undefined for a session that has ended. */
  read(ticket: Ticket, catalog: View): Session | undefined | Promise<Session | undefined> {
    return andThen(this.#find(ticket, catalog), (found) => found ?? this.#waitFor(ticket, catalog))
  }

  insert(id: string, session: Session): void {
    this.#inBackground(this.#host.writer.insert(sessions, { session_id: id, ...columnsOf(session) }))
  }

  /** Does nothing to a session that has ended meanwhile. */
  update(id: string, session: Session): void {
    this.#inBackground(this.#host.writer.update(sessions, { session_id: id }, columnsOf(session)))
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
      .sleep(lookAgainMs)
      .then(() => this.#find(ticket, catalog))
      .then((found) => found ?? this.#waitFor(ticket, catalog))
  }

  #inBackground(write: Promise<unknown>): void {
    write.catch((error) => this.#failures.add(1, error))
  }
}

/** Nodes of 0.2.0 read `data` as the caller, so its members stand at the top. */
function columnsOf({ caller, replaced, endsAt }: Session): Row {
  const expires = Number.isFinite(endsAt) ? endsAt : null
  return { data: JSON.stringify({ ...caller, replaced }), expires, expires_at: expires && expires * 1000 }
}

function sessionOf({ data, expires_at }: Row): Session {
  const { replaced = {}, ...caller } = JSON.parse(String(data))
  return { caller, replaced, endsAt: expires_at ? Math.ceil(Number(expires_at) / 1000) : Infinity }
}
