// The tools of a plugin's background job, which runs in the main thread of every node.
import type { JsonObject, Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'
import type { Table } from '../../model/tables/define.ts'
import type { OutgoingProxyOptions, VaultValues, Where } from './host.ts'

/** The tools of a background job. The job runs on all nodes at once, which share its work through rows. */
export interface JobTools {
  /** The row of the configuration, as it is stored. */
  readonly plugin: Row
  /** The configuration, with vault references resolved. */
  readonly config: JsonObject
  /** Aborts when the configuration changes or is deleted, at a reload, and when the node stops. */
  readonly signal: AbortSignal
  readonly random: Random
  readonly vaults: VaultValues
  /** The certificates of `proxy.upstream_certificate_authority`, in PEM. */
  readonly authorities: string | undefined
  /** For calls that leave the network, with `HttpClient`. Undefined without the setting `outgoing_proxy`. */
  readonly outgoingProxy?: OutgoingProxyOptions | undefined
  /**
   * Returns the Postgres server's time, in milliseconds since 1970. Nodes agree on it even if their own
   * clocks differ.
   */
  datastoreTime(): Promise<number>
  /** Returns the rows of a table that the node has in memory, such as routes and certificates. */
  rows(table: Table): readonly Row[]
  /** Reads all rows of a table from Postgres. */
  list(table: Table): Promise<readonly Row[]>
  /**
   * Runs `work` in one transaction, without validation, and waits for the other nodes as an Admin API write
   * does.
   * @param subject  transactions of this plugin with the same subject run one after the other, even on
   *   different nodes
   */
  transact<T>(subject: string, work: (rows: JobRows) => Promise<T>): Promise<Transacted<T>>
  /** Calls `listener` after rows of these tables have changed, until `signal` aborts. It must not throw. */
  watch(tables: readonly Table[], listener: () => void): void
  /** Replaces the failures that `troop status`, the Admin UI and the metrics of this node show. */
  report(failures: readonly JobFailure[]): void
}

/** The rows as a transaction sees them. */
export interface JobRows {
  read(table: Table, where: Where): Promise<Row | null>
  insert(table: Table, row: Row): Promise<Row>
  /** Replaces the matching row by the result of `revise`. Returns null if no row matches. */
  update(table: Table, where: Where, revise: (current: Row) => Row): Promise<Row | null>
  remove(table: Table, where: Where): Promise<Row | null>
}

export interface Transacted<T> {
  readonly value: T
  /** The names of the nodes that lack the change although they seem to run. */
  readonly lagging: readonly string[]
}

export interface JobFailure {
  /** Identifies the work that fails, such as a host. It is a label of a metric. */
  readonly subject: string
  /** The number of consecutive failures. */
  readonly count: number
  /** The error message, which should mention the subject too. */
  readonly reason: string
}
