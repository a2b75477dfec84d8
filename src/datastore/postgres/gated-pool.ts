// A pool whose connections begin each transaction by passing the gate (gate.ts), which checks that the
// datastore is intact and belongs to this cluster.
import type { PostgresPool } from 'kysely'
import { systemClock } from '../../base/clock.ts'
import type { Connection } from './connection.ts'
import type { ConnectionPool } from './connection-pool.ts'
import { guardOf, type Scope } from './fingerprint.ts'
import type { Gate } from './gate.ts'
import { inspect, type NeededMigrations } from './inspection.ts'
import { prepared } from './prepared-statements.ts'
import type { Purpose } from './session-pool.ts'
import { beginOf, type Statement } from './statement.ts'
import { createKysely } from './tables.ts'
import { TransactionScope } from './transaction-scope.ts'

/**
 * The interval between counts of the triggers. It bounds how late a node without writes notices a missing
 * trigger.
 */
const countIntervalMs = 1000

export class GatedPool implements PostgresPool {
  /** Required by kysely's type, but unused. */
  readonly options = {}
  readonly #pool: ConnectionPool
  readonly #gate: Gate
  readonly #needed: () => NeededMigrations
  #nextCountMs = 0

  /** @param needed  called for each inspection, since a reload can bring plugins */
  constructor(pool: ConnectionPool, gate: Gate, needed: () => NeededMigrations) {
    this.#pool = pool
    this.#gate = gate
    this.#needed = needed
  }

  connect(): Promise<Connection> {
    return this.connectFor('read')
  }

  async connectFor(purpose: Purpose): Promise<Connection> {
    return this.#gated(await this.#pool.connectFor(purpose))
  }

  end(): Promise<void> {
    return this.#pool.end()
  }

  #gated(connection: Connection): Connection {
    // The inspection uses the same connection, since the pool may have no other.
    const ungated = () => createKysely(new TransactionScope({ query: connection.queryUngated }))
    connection.passGate = (first, send) =>
      this.#gate.pass({
        inspect: () => inspect(ungated(), this.#needed()),
        send: (fingerprint) => send(prepared(guardOf(fingerprint, this.#scopeOf(first)))),
      })
    return connection
  }

  /**
   * Logged writes come in transactions. Other statements need no triggers, and only count them periodically
   * so that a missing trigger is noticed.
   */
  #scopeOf(first: Statement): Scope {
    const nowMs = systemClock.monotonic()
    if (!beginOf(first) && nowMs < this.#nextCountMs) return 'tables'
    this.#nextCountMs = nowMs + countIntervalMs
    return beginOf(first) ? 'transaction' : 'triggers'
  }
}
