// A pool whose connections begin each transaction by passing the gate.
import type { PostgresPool } from 'kysely'
import type { Connection } from './connection.ts'
import type { ConnectionPool } from './connection-pool.ts'
import type { Gate } from './gate.ts'
import { inspect, type NeededMigrations } from './inspection.ts'
import { createKysely } from './tables.ts'
import { TransactionScope } from './transaction-scope.ts'

export class GatedPool implements PostgresPool {
  /** Required by kysely's type, but unused. */
  readonly options = {}
  readonly #pool: ConnectionPool
  readonly #gate: Gate
  readonly #needed: () => NeededMigrations

  /** @param needed  called for each inspection, since a reload can bring plugins */
  constructor(pool: ConnectionPool, gate: Gate, needed: () => NeededMigrations) {
    this.#pool = pool
    this.#gate = gate
    this.#needed = needed
  }

  async connect(): Promise<Connection> {
    const connection = await this.#pool.connect()
    // The inspection uses the same connection, since the pool may have no other.
    const ungated = () => createKysely(new TransactionScope({ query: connection.queryUngated }))
    connection.passGate = (send) =>
      this.#gate.pass({ inspect: () => inspect(ungated(), this.#needed()), send })
    return connection
  }

  end(): Promise<void> {
    return this.#pool.end()
  }
}
