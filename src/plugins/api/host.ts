// The services that a worker thread offers to the plugins that it runs.
import type { Period, PerPeriod } from '../../base/calendar.ts'
import type { Clock } from '../../base/clock.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import type { WriteLines } from '../../base/logs/line-buffer.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Random } from '../../base/random.ts'
import type { SharedCache } from '../../base/threads/shared-cache.ts'
import type { Fields as ShapeFields } from '../../model/schema.ts'
import type { Table } from '../../model/tables/define.ts'

/** The services of a worker thread. */
export interface PluginHost {
  readonly logger: Logger
  readonly clock: Clock
  readonly random: Random
  readonly counters: Counters
  readonly writer: Writer
  /** @deprecated Only the plugin session needs it. */
  readonly tables?: readonly Table[]
  /** Counts for the plugin's `metrics`; undefined if the gateway collects no metrics. */
  readonly series?: SeriesWriter
  /** @deprecated It belongs to the plugin proxy-cache. */
  readonly responseCache?: SharedCache
  /** As `GET /` of the Admin API shows it; undefined outside of a node. */
  readonly nodeId?: () => string
  /** The certificates of `proxy.upstream_certificate_authority`, in PEM. */
  readonly authorities?: string | undefined
  /** For calls that leave the network, with `HttpClient`. Undefined without the setting `outgoing_proxy`. */
  readonly outgoingProxy?: OutgoingProxyOptions | undefined
  /**
   * Returns the row of `ca_certificates` with this id, from memory. It is the same object until the row
   * changes.
   */
  readonly caCertificate?: (id: string) => Row | null
  /** @deprecated It is a setting of the shipped logging plugins. */
  readonly verifiesLogReceivers?: boolean
  /** @deprecated It is a setting of the shipped tracing plugins. */
  readonly traceSamplingRate?: number
  /** @deprecated Only the plugin file-log needs it. */
  readonly writeLines?: WriteLines
  /** @deprecated Only Lua needs it. */
  readonly hasUpstream?: (name: string) => boolean
  /** @deprecated Only Lua needs it. */
  readonly lua?: LuaOptions | undefined
}

/** The settings `outgoing_proxy` and `outgoing_proxy_exceptions`. */
export interface OutgoingProxyOptions {
  /** With `http:`. It can hold a password. */
  readonly url: string
  /** Addresses, CIDR ranges, and domains in lower case. */
  readonly exceptions: readonly string[]
}

/** The settings `lua.*`, and the memory that the Lua of all threads shares. */
export interface LuaOptions {
  /** False if Lua in configurations must not run. */
  readonly isEnabled: boolean
  /** The modules with access to the network that Lua in configurations may require. `*` stands for all. */
  readonly modules: readonly string[]
  /** The initial values of further variables in `ngx.var`, by their names in lower case. */
  readonly variables?: ReadonlyMap<string, string>
  readonly bounds: { readonly instructions: number; readonly memoryBytes: number; readonly cpuMs: number }
  /** Bounds a response's body that Lua collects. */
  readonly heldBytesMax: number
  /** See base/threads/shared-dictionary.ts. */
  readonly sharedMemory: SharedArrayBuffer
  /** By name, the bytes of `sharedMemory` that are reserved for a dictionary of `ngx.shared`. */
  readonly sharedSizes?: ReadonlyMap<string, number>
  /** This thread's number from 0, and the number of workers. Default: the only worker. */
  readonly worker?: { readonly id: number; readonly count: number }
}

export interface SeriesWriter {
  /**
   * Adds to a counter, or observes a value in a histogram.
   * @param labels  values in the order of the metric's labels
   */
  add(metric: SeriesMetric, labels: readonly string[], value: number): void
}

/** A metric of `GET /metrics`. */
export interface SeriesMetric {
  readonly name: string
  readonly help: string
  readonly labels: readonly string[]
  /**
   * Labels with few values. Once a node has 10,000 series, further ones have `other` in all labels but these.
   */
  readonly keptLabels?: readonly string[]
  /** Ascending upper bounds of the buckets of a histogram; a metric without them is a counter. */
  readonly bounds?: readonly number[]
}

/**
 * Writes rows of the plugin's own entities, without validation. This node applies the change at once.
 *
 * All methods throw `write-failed` if a write failed or its outcome is unknown, with the code of the cause as
 * `reason`. An uncaught one in `access` becomes a 503.
 */
export interface Writer {
  /** Reads the row that matches `where` from Postgres, bypassing the caches. */
  read(entity: Table, where: Where): Promise<Row | null>
  /**
   * Updates the row that matches `where`. Only with `waits` does it wait for other nodes like `insert`.
   *
   * @returns  false if no row matches
   */
  update(entity: Table, where: Where, values: Row, options?: { readonly waits: boolean }): Promise<boolean>
  /**
   * Inserts a row. For a logged entity it resolves once all nodes have the row, as Admin API writes do; nodes
   * that are unreachable within `cluster.ack_timeout` get it later.
   *
   * @returns  the row with the defaults of its table
   */
  insert(entity: Table, values: Row): Promise<Row>
  /**
   * Replaces the row of `from` that matches `where` by one of `to`, atomically: one caller in the cluster
   * wins. Expired rows (`Table.expires`) don't match. The new row takes `values`, and shared columns of the
   * old one except `id` and `created_at`. It waits for other nodes like `insert`.
   *
   * @returns  the new row, or null if no row matches
   */
  exchange(from: Table, where: Where, to: Table, values: Row): Promise<Row | null>
  /**
   * Deletes the row that matches `where`, and waits for other nodes like `insert`. Returns false if no row
   * matches.
   */
  remove(entity: Table, where: Where): Promise<boolean>
}

/** Column values that identify at most one row; null matches an unset column. */
export type Where = Readonly<Record<string, string | null>>

/** Counts requests in calendar windows (base/calendar.ts). */
export interface Counters {
  /** Shared by the threads of this node, in memory. Synchronous; a restart resets it. */
  readonly local: Counting
  /** Shared by all nodes, in Postgres. */
  readonly cluster: Counting
}

export interface Counting {
  /**
   * Counts a request in the current window of every period, or in none if a limit is reached. Never throws; a
   * promise rejects with {CountersAway} if counting failed or its outcome is unknown.
   */
  take(ask: Ask): Tally | Promise<Tally>
  /** Returns the counts of the current windows. It fails in the same way as `take`. */
  read(ask: Ask): PerPeriod<number> | Promise<PerPeriod<number>>
  /**
   * Counts `times` requests regardless of limits, in the background. A negative number gives requests back.
   * @param at  when the requests were made, in ms since 1970. They count in the windows of that time.
   *   Default: now.
   */
  add(ask: Ask, times: number, at?: number): void
}

/** Requests allowed per window; a missing period has no limit. */
export type Limits = Readonly<Partial<Record<Period, number>>>

/** A request to count. Requests with the same table, `api` and identifier share a counter. */
export interface Ask {
  /** Table of the cluster-wide counters, from `counterTable`. */
  readonly table: string
  /** The id of the API or other entity that the limit applies to. */
  readonly api: string
  /** Subject of the limit, e.g. a consumer ID or an address. */
  readonly identifier: string
  readonly limits: Limits
  /** The whole number of units that `take` counts: all of them, or none if they do not fit. Default: 1. */
  readonly cost?: number
  /** Decides by the counts cached on this node, and counts afterwards. */
  readonly ahead?: boolean
  /**
   * True if the request is rejected when `take` fails, so that it must not count. False if it passes, so that
   * it must be counted later. Default: it counts only if its call has reached the store.
   */
  readonly failsClosed?: boolean
}

export interface Tally {
  /** False if a limit is reached. */
  readonly counted: boolean
  /** Counts of the current windows, including this request if `counted`. */
  readonly used: PerPeriod<number>
}

export interface VaultValues {
  /**
   * Returns `record` with values in place of the references in its `referenceable` fields, and null for a
   * missing value.
   * @param owner  its `name` and `id` are logged if a value is missing
   */
  fill(record: JsonObject, fields: ShapeFields, owner: Row): JsonObject
}
