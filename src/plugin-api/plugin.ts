// A plugin is a value: name, priority, configuration fields, entities and phases. It imports nothing of the node, which
// lists it in plugins.ts or loads it from `custom_plugins`. proxy/pipeline/plugin-chains.ts calls the phases with their configuration.
import type { Migration } from 'kysely/migration'
import type { Period, PerPeriod } from '../base/calendar.ts'
import type { Clock } from '../base/clock.ts'
import type { Json, JsonObject, Row } from '../base/json.ts'
import type { WriteLines } from '../base/line-buffer.ts'
import type { Logger } from '../base/logger.ts'
import type { Random } from '../base/random.ts'
import type { SharedCache } from '../base/shared-cache.ts'
import type { View } from '../catalog/catalog.ts'
import type { RecordFaults } from '../model/fault.ts'
import type { Entity, Shape, Fields as ShapeFields } from '../model/schema.ts'
import type { StreamRole } from '../model/stream-plugins.ts'
import type { ValuesOf } from '../model/values.ts'
import type { Table, TableFields } from '../tables/define.ts'
import type { ConfigOf } from './config-type.ts'

export interface Plugin {
  /** Lower-case letters, digits and `-`, e.g. `key-auth`. */
  readonly name: string
  /** Plugins with a higher priority run earlier, in every phase (docs/plugins.md lists the shipped ones). */
  readonly priority: number
  /** Allows configurations for single consumers; false for plugins that run before the consumer is known. */
  readonly perConsumer: boolean
  readonly config: TableFields
  /** The credential by which `access` finds the consumer, e.g. `key`. `troop explain --consumer` then stands in for it. */
  readonly authenticates?: string
  /** True if `access`, called with `tools.explain`, changes nothing but the request. `troop explain` then calls it. */
  readonly foresees?: boolean
  /** True if `log` only adds to the record for other plugins. Without these, no record is made. */
  readonly addsToRecord?: boolean
  /**
   * The plugin's part in the connections of routes for `tcp`, `tls` and `tls_passthrough`: it `guards` them in `preread`, `logs`
   * them, or `skips` them because it refuses nothing. Without this member it may be a guard that can't run there, so a
   * configuration on such a route or on its service closes the route.
   */
  readonly streams?: StreamRole
  /**
   * With this member, TLS clients are asked for a certificate if they name a server of a route that has the plugin. It returns the
   * ids of the `ca_certificates` to name to them. The handshake accepts any certificate or its absence: `access` has to verify it.
   */
  readonly asksForCertificate?: (config: JsonObject) => readonly string[]
  /** Validates the merged configuration as a whole; returns the error. */
  readonly checkConfig?: (config: JsonObject) => string | undefined
  /** Says why a valid configuration for APIs will not do what its author means. A `schema` has `warn` for that. */
  readonly warnOfConfig?: (config: JsonObject) => string | undefined
  /**
   * Says why this node can't run a stored configuration, such as one of an older version. Requests that it applies to then get
   * 503, and `troop status` names the row. Values of vaults are filled in; a missing one is null.
   */
  readonly checkStored?: (config: JsonObject) => string | undefined
  /** True if Troop has made the plugin of a folder with Lua. Its name may then have capitals and `_`, as in Kong. */
  readonly isLua?: boolean
  /** True if `rewrite` must run before the route is chosen, as the code of Lua expects. The request then has no route in that phase. */
  readonly rewritesFirst?: (config: JsonObject) => boolean
  /** Returns the configuration that the phases get, for a plugin that needs parts of its row in all of them. */
  readonly configOfRow?: (config: JsonObject, row: Row) => JsonObject
  /** A valid configuration, if the defaults alone are not one. */
  readonly example?: JsonObject
  /**
   * How configurations for routes and services are checked: the field `config`, and what differs from other plugins in
   * `consumer`, `protocols` … (plugin-type.ts). Default: made from the members above.
   */
  readonly schema?: Shape
  /** Checks the files that a valid configuration for routes and services names, on the node that takes the write. */
  readonly checkFiles?: (config: JsonObject) => Promise<RecordFaults | undefined>
  readonly entities: readonly Table[]
  /**
   * The entities that a shipped plugin adds to Kong 3's model, in the language of `schema` and in the order that references
   * need. Those of `entities` that have `credentialFields` join them.
   */
  readonly gatewayEntities?: readonly Entity[]
  /** Run after the core's migrations, under the plugin's name. Each entity's table gets the trigger `log_changes`. */
  readonly migrations: Readonly<Record<string, Migration>>
  /** Served as long as the plugin is loaded, with or without configurations. Of two that match, the earlier one wins. */
  readonly adminRoutes?: readonly AdminRoute[]
  /** What the Admin routes can ask all nodes with `askAll`, by the name of the question. */
  readonly answers?: Readonly<Record<string, Answer>>
  /** What the plugin counts with `host.series`. `GET /metrics` shows these, and no others. */
  readonly metrics?: readonly SeriesMetric[]
  /**
   * Runs in the main thread of every node while the plugin has an enabled configuration for all routes. A change of that
   * configuration aborts `tools.signal` and calls it again. It gets the same host as the Admin routes.
   */
  readonly backgroundJob?: (host: AdminHost, tools: JobTools) => Promise<void>
  /** Called once per worker thread; `stop` releases the resources that it opens. */
  readonly open: (host: PluginHost) => Phases
}

/** The services of a worker thread. */
export interface PluginHost {
  readonly logger: Logger
  readonly clock: Clock
  readonly random: Random
  readonly counters: Counters
  readonly writer: Writer
  /** The tables of the `gatewayEntities` of all plugins that run beside this one. */
  readonly tables?: readonly Table[]
  /** Counts for the plugin's `metrics`; undefined where nobody asks for them. */
  readonly series?: SeriesWriter
  /** Responses that proxy-cache stores, for all threads of the node. Default: it has memory of its own. */
  readonly responseCache?: SharedCache
  /** As `GET /` of the Admin API shows it; undefined outside of a node. */
  readonly nodeId?: () => string
  /** The certificates of `proxy.upstream_certificate_authority`, in PEM. */
  readonly authorities?: string | undefined
  /** For calls to issuers; undefined without the setting `outgoing_proxy`. */
  readonly outgoingProxy?: OutgoingProxyOptions | undefined
  /** Returns the row of `ca_certificates` with this id, from memory. It is the same object until the row changes. */
  readonly caCertificate?: (id: string) => Row | null
  /** The setting `proxy.log_receiver_verify`. */
  readonly verifiesLogReceivers?: boolean
  /** The setting `proxy.trace_sampling_rate`. */
  readonly traceSamplingRate?: number
  /** Appends lines to a file or a standard stream, by the one writer of the node; undefined outside of a node. */
  readonly writeLines?: WriteLines
  /** True if an upstream of Kong 3's model has this name; undefined outside of a node. */
  readonly hasUpstream?: (name: string) => boolean
  /** The port that clients use, by the port of a listener, from the setting `proxy.port_maps`. */
  readonly publicPorts?: ReadonlyMap<number, number>
  /** The same object for all plugins of a thread, until the next reload. Default: the defaults of the settings. */
  readonly lua?: LuaOptions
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
  readonly bounds: { readonly instructions: number; readonly memoryBytes: number; readonly cpuMs: number }
  /** Bounds a response's body that Lua collects. */
  readonly heldBytesMax: number
  /** See base/shared-dictionary.ts. */
  readonly sharedMemory: SharedArrayBuffer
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
  /** Labels with few values. Once a node has 10,000 series, further ones have `other` in all labels but these. */
  readonly keptLabels?: readonly string[]
  /** Upper bounds of the buckets of a histogram; a metric without them is a counter. */
  readonly bounds?: readonly number[]
}

/**
 * Writes rows of the plugin's own entities, without validation. This node applies the change at once.
 *
 * All methods throw `write-failed` if a write failed or its outcome is unknown, with the code of the cause as `reason`.
 * An uncaught one in `access` becomes a 503.
 */
export interface Writer {
  /** Reads the row that matches `where` from Postgres, past the caches. */
  read(entity: Table, where: Where): Promise<Row | null>
  /**
   * Updates the row that matches `where`, without waiting for other nodes.
   *
   * @returns  false if no row matches
   */
  update(entity: Table, where: Where, values: Row): Promise<boolean>
  /**
   * Inserts a row. For a logged entity it resolves once all nodes have the row, as Admin API writes do; nodes that are
   * unreachable within `cluster.ack_timeout` get it later.
   *
   * @returns  the row with the defaults of its table
   */
  insert(entity: Table, values: Row): Promise<Row>
  /**
   * Replaces the row of `from` that matches `where` by one of `to`, atomically: one caller in the cluster wins. Expired
   * rows (`Table.expires`) don't match. The new row takes `values`, and shared columns of the old one except `id` and
   * `created_at`. It waits for other nodes like `insert`.
   *
   * @returns  the new row, or null if no row matches
   */
  exchange(from: Table, where: Where, to: Table, values: Row): Promise<Row | null>
  /** Deletes the row that matches `where`, and waits for other nodes like `insert`. Returns false if no row matches. */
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
   * Counts a request in the current window of every period, or in none if a limit is reached. Never throws; a promise
   * rejects with {CountersAway} if counting failed or its outcome is unknown.
   */
  take(ask: Ask): Tally | Promise<Tally>
  /** Returns the counts of the current windows. Errors are those of `take`. */
  read(ask: Ask): PerPeriod<number> | Promise<PerPeriod<number>>
  /** Counts `times` requests regardless of limits, in the background. Failures lose the count. */
  add(ask: Ask, times: number): void
}

/** Requests allowed per window; a missing period has no limit. */
export type Limits = Readonly<Partial<Record<Period, number>>>

/** A request to count. Requests with the same table, `api` and identifier share a counter. */
export interface Ask {
  /** Table of the cluster-wide counters, from `counterTable`. */
  readonly table: string
  /** ID of the API, or of what else the limit is for. */
  readonly api: string
  /** Subject of the limit, e.g. a consumer ID or an address. */
  readonly identifier: string
  readonly limits: Limits
  /** Decides by the counts cached on this node, and counts afterwards. */
  readonly ahead?: boolean
}

export interface Tally {
  /** False if a limit is reached. */
  readonly counted: boolean
  /** Counts of the current windows, including this request if `counted`. */
  readonly used: PerPeriod<number>
}

/** The request that plugins see and change. */
export interface PluginRequest {
  readonly incoming: {
    readonly method: string
    readonly target: string
    /** e.g. `1.1` */
    readonly httpVersion: string
    /** As received, including `Expect` and hop-by-hop headers. */
    readonly headers: Pick<PluginHeaders, 'get' | 'all' | 'has' | 'toObject'>
    /** Null without a body, which `readBody` reads. */
    readonly body: object | null
    readonly encrypted: boolean
    readonly remoteAddress: string
    readonly localPort: number
    /** When the head was complete, in milliseconds since 1970. */
    readonly receivedAt: number
    /** The same object for all requests on one connection. */
    readonly connection?: object
  }
  readonly clientAddress: string
  /** As in `X-Kong-Request-Id`. Undefined for a request that an API has matched. */
  readonly id?: string | undefined
  /** For a route, what an API with its host, path and upstream would be. */
  readonly api: Row
  /** Null for a request that an API has matched. */
  readonly route: Row | null
  /** Null also for a route without service. */
  readonly service: Row | null
  /** What the groups of the route's regular expression matched, by number from 1 and by name. */
  readonly captures: Readonly<Record<string, string>> | undefined
  /** The client's path as routes are compared with it: decoded, and without `..` and `//`. Undefined for an API. */
  readonly matchedPath?: string | undefined
  /** The beginning of the path that the route has cut off. */
  readonly prefix?: string | undefined
  /** The client's headers as they go upstream, except `Host`: the upstream gets `host`. */
  readonly headers: PluginHeaders
  /** Sent upstream; `incoming.method` is the client's. */
  method: string
  host: string
  /** Sent upstream as is, one character per byte. `path` starts with `/`; `query` has no `?`. */
  path: string
  query: string | undefined
  /** Values that replace fields of the service for this request, such as `host` and `port`. APIs ignore them. */
  serviceChanges?: Row | undefined
  /** Change the request's log record before the first plugin gets it. */
  recordEdits?: readonly ((record: LogRecord) => void)[] | undefined
  /** Set by a tracing plugin. The access log, the log record and the node's log lines about the request then have its id. */
  trace?: RequestTrace | undefined
  /** Run when the request has ended, after `log`. They must not throw. */
  cleanups?: readonly (() => void)[] | undefined
  /** Limit of the body; plugins may only lower it. */
  bodyLimit: BodyLimit | undefined
  consumer: Row | null
  credential: Row | null
  /** Tells apart callers that share a credential, as the users of an application do: each can get other responses. */
  callerToken?: string | undefined
  /** The token that the plugin jwt has accepted. */
  verifiedJwt?: string | undefined
  /** Groups of the caller that an authentication plugin has got from elsewhere, for `acl` on routes. */
  authenticatedGroups: readonly string[] | null
  /**
   * Buffers the body, which otherwise streams through. Returns it with the changes of earlier plugins; empty without a
   * body. It still goes upstream.
   * @param bytesMax  default and upper bound: the setting `proxy.held_body_max`
   * @throws {Refusal} for a larger body: 413, or the answer of `bodyLimit`; don't catch it
   */
  readBody(bytesMax?: number): Promise<Buffer>
  /** Like `readBody`, but returns the body as the client sent it, for checking a signature. */
  readIncomingBody(bytesMax?: number): Promise<Buffer>
  /** Replaces the body. Sets `Content-Length` and drops trailers. */
  setBody(body: Uint8Array): void
  /**
   * Transforms the body as it streams through; it goes upstream in chunks, without trailers. Not called without a body.
   * An error in `pipe` aborts the request, with a 500 if no response has begun.
   */
  pipeBody(pipe: BodyPipe): void
  /** Shows the upstream's response to `observer`, as it was before plugins change it. */
  observeResponse(observer: ResponseObserver): void
}

export interface RequestTrace {
  /** In hex. */
  readonly id: string
  /** Returns `trace_id` of the log record, such as `{ w3c: '0af7…' }`. */
  idsByFormat(): JsonObject
}

/** Readings of `clock.monotonic()`, which are finer than the whole milliseconds of a log record. */
export interface RequestTimes {
  readonly startedAt: number
  /** Undefined if the request did not go upstream. */
  readonly sentAt: number | undefined
  /** Undefined if the upstream did not respond. */
  readonly headAt: number | undefined
  readonly endedAt: number
}

/** A connection of a route for `tcp`, `tls` or `tls_passthrough`. */
export interface PluginConnection {
  /** With the PROXY protocol, it is the client that the header names. */
  readonly clientAddress: string
  readonly localPort: number
  /** The name that a TLS client asks for. */
  readonly serverName: string | undefined
  readonly route: Row
  readonly service: Row | null
}

/** Its methods must not throw. */
export interface ResponseObserver {
  /** Called before the phase `headers` of plugins. */
  onHead(status: number, headers: PluginHeaders): void
  /** The chunk stays as it is. */
  onData(chunk: Uint8Array): void
  /** Not called for a response that breaks off. @param trailers  names and values in turn */
  onEnd(trailers: readonly string[]): void
  /** Called last for every response, whether it ended or broke off. */
  onClose?(): void
}

/**
 * Applies to bodies of unknown length, too, without buffering: once the limit is exceeded, the upstream request is
 * aborted and the client gets `answer`, or is disconnected if a response has begun.
 */
export interface BodyLimit {
  readonly bytesMax: number
  /** Response to the client. */
  readonly answer: PluginAnswer
}

export interface PluginHeaders {
  get(name: string): string | undefined
  all(name: string): string[]
  has(name: string): boolean
  /** Replaces all fields of that name. @throws {TypeError} for an invalid name or value */
  set(name: string, value: string): void
  /** @throws {TypeError} as `set` */
  append(name: string, value: string): void
  remove(name: string): void
  /** Lower-case names; repeated fields are joined by `, `. The object has no prototype. */
  toObject(): Record<string, string>
}

/** The response head before it goes to the client, from the upstream or the gateway. */
export interface PluginResponse {
  status: number
  readonly headers: PluginHeaders
  /** `service`: the upstream has sent it. `error`: the upstream has failed. `exit`: the request did not go upstream. */
  readonly source: 'service' | 'error' | 'exit'
  /** The status before plugins changed it. */
  readonly originalStatus: number
  /** Sends no body and stops reading it from the upstream. */
  dropBody(): void
  /** Like `dropBody`, but sends `body`. Changes of the body by other plugins do not apply to it. */
  replaceBody(body: Uint8Array): void
  /**
   * Buffers the body, passes it to `change` and sends the result. Changes run in plugin order, and not at all without a
   * body.
   *
   * Compressed bodies (gzip, deflate, br, zstd) arrive decompressed and go out uncompressed, unless `change` returns
   * the same buffer. A body that exceeds `proxy.held_body_max` or can't be decompressed becomes a 502, never an
   * unchanged response.
   */
  changeBody(change: BodyChange): void
  /**
   * Transforms the body as it streams through, decompressed. The head is sent first, so an error in `pipe` aborts the
   * response. If another plugin calls `changeBody`, the body is buffered all the same.
   *
   * With `holdsHead`, the head waits for the first chunk or the end of `pipe`, which can change `status` and
   * `headers` until then.
   */
  pipeBody(pipe: BodyPipe, options?: { readonly holdsHead?: boolean }): void
  /**
   * Delays the head of a service's response that has no body (204, 304, or to HEAD) until `act` has ended, which can change the
   * response until then. For a response with a body, `changeBody` does this.
   */
  holdHead(act: () => Promise<unknown>): void
  /** For a plugin that codes the body itself: from now on, the gateway neither decompresses it nor removes `Content-Encoding`. */
  keepCoding(): void
}

/**
 * Usually an async generator from the chunks of a body to the chunks that are sent. The next chunk is read once the
 * last output was taken. Returning early drops the rest of the body.
 */
export type BodyPipe = (body: AsyncIterable<Buffer>) => AsyncIterable<Uint8Array>

export type BodyChange = (body: Buffer) => Uint8Array | Promise<Uint8Array>

export interface PluginAnswer {
  readonly status: number
  /** Bytes and text are sent as they are, an object as JSON with a newline; undefined sends no body. */
  readonly body?: object | string | undefined
  /** In `rewrite` and `access`: the client gets nothing, and its connection or stream is closed. Only logs have the status. */
  readonly isSilent?: boolean
  readonly headers?: Readonly<Record<string, string>>
}

/** Certificate and private key, both in PEM. */
export interface KeyPair {
  /** Names the pair in the log. Default: the subject of the certificate. */
  readonly id?: string
  /** The server's certificate, followed by intermediate ones. */
  readonly certificate: string
  readonly key: string
  /** A certificate with another type of key, for the clients that can use it. */
  readonly alternative?: KeyPair
}

export interface AccessTools {
  /** A consistent view for this request or handshake. Don't catch the error `unknown` of a lookup: it becomes a 503. */
  readonly catalog: View
  /** The plugin's row: `id`, and what it is configured for in `route` and `service`, for APIs in `api_id`. */
  readonly plugin: Row
  /** Undefined for a request that an API has matched: APIs have no vaults. */
  readonly vaults?: VaultValues | undefined
  /**
   * Set if nothing but the answer is wanted: nothing may be sent, written or counted. Takes the reason, e.g. `413 of 900
   * used this minute`. A plugin that cannot tell the outcome of this request adds `unknown`, and returns nothing.
   */
  readonly explain?: (reason: string, outcome?: 'unknown') => void
}

export interface VaultValues {
  /**
   * Returns `record` with values in place of the references in its `referenceable` fields, and null for a missing value.
   * @param owner  its `name` and `id` are logged if a value is missing
   */
  fill(record: JsonObject, fields: ShapeFields, owner: Row): JsonObject
}

/** The record of a completed request (docs/plugins.md). */
export type LogRecord = JsonObject

/**
 * `access` returns nothing to let the request pass, returns an answer, or throws a Refusal; other errors become a 500.
 * It runs again on a fresh request if the configuration changes meanwhile. `headers` and `log` run for every request,
 * even if the gateway or an earlier plugin answered it.
 */
export interface Phases<Config = JsonObject> {
  /**
   * Like `access`, but before that phase of all plugins, and also for requests without a route. It gets the configuration
   * for all routes, even if the route has its own. It cannot change the route, and does not run for APIs.
   */
  rewrite?(
    request: PluginRequest,
    config: Config,
    tools: AccessTools,
  ): undefined | PluginAnswer | Promise<undefined | PluginAnswer>
  access?(
    request: PluginRequest,
    config: Config,
    tools: AccessTools,
  ): undefined | PluginAnswer | Promise<undefined | PluginAnswer>
  headers?(response: PluginResponse, config: Config, request: PluginRequest): void
  /** The record of a connection comes without `request` and `times`. */
  log?(record: LogRecord, config: Config, request?: PluginRequest, times?: RequestTimes): void | Promise<void>
  /** False if `log` has nothing to do with this configuration or request, which can save the making of the record. */
  logs?(config: Config, request?: PluginRequest): boolean
  /**
   * Chooses the certificate for a TLS client that names the API's host: the first configuration that returns one wins.
   * Return the same object for the same pair, as its TLS context is cached by it. An error ends the handshake.
   */
  certificate?(
    serverName: string,
    config: Config,
    tools: AccessTools,
  ): undefined | KeyPair | Promise<undefined | KeyPair>
  /**
   * Runs for a new connection if the plugin has `streams`, before any TLS handshake. An answer, a Refusal or any other error closes
   * the connection; only the log record gets the status.
   */
  preread?(
    connection: PluginConnection,
    config: Config,
  ): undefined | PluginAnswer | Promise<undefined | PluginAnswer>
  stop?(): void | Promise<void>
}

/**
 * A route of the Admin API for services and routes. Its handler runs in the node's main thread, which shares no variables
 * with the workers that run the phases.
 */
export interface AdminRoute {
  readonly method: 'get' | 'post' | 'put' | 'patch' | 'delete'
  /** Parameters have a colon, as in `/badges/:code/revocation`. The first segment is no parameter. */
  readonly path: string
  /** One line for `/openapi.json`. */
  readonly summary: string
  /** Describes the parameters of the path in `/openapi.json`, by name. */
  readonly parameters?: Readonly<Record<string, string>>
  /** Describes the responses in `/openapi.json`, by status. Default: 200 with a JSON object. */
  readonly responses?: Readonly<Record<number, string | AdminResponse>>
  /** Returns the response, or throws a Refusal. Other errors are logged and become a 500. */
  handle(request: AdminRequest, host: AdminHost): AdminReply | Promise<AdminReply>
}

export interface AdminResponse {
  readonly description: string
  /** The JSON Schema of the body. Default: any object, or no body for 204. */
  readonly schema?: JsonObject
  /** True if the reply has `nodes`. */
  readonly namesNodes?: boolean
}

/** A request that has passed the checks of host, origin and token. */
export interface AdminRequest {
  /** The parameters of the path, decoded. */
  readonly params: Readonly<Record<string, string>>
  /** Has the first value of a repeated name. */
  readonly query: Readonly<Record<string, string | undefined>>
  /** Parsed from JSON or a form, but not validated. It is empty for `get` and `delete`. */
  readonly body: JsonObject
}

export interface AdminReply {
  readonly status: number
  /** Sent as JSON. Undefined sends no body. */
  readonly body?: JsonObject | readonly Json[]
  /** The result of `askAll`, for the headers `X-Troop-Applied` and `X-Troop-Lagging`. */
  readonly nodes?: NodeAnswers
}

/** What a plugin may use of the node's main thread. It gets the same object for as long as the node runs. */
export interface AdminHost {
  /** The name of this node in the cluster. */
  readonly nodeName: string
  readonly logger: Logger
  readonly clock: Clock
  /** Throws the datastore's own errors. Uncaught, they get the statuses that they have in other routes, such as 409 and 503. */
  readonly writer: Writer
  /** The memory that the workers have as `PluginHost.responseCache`. */
  readonly responseCache: SharedCache
  /**
   * Calls one of this plugin's `answers` on all nodes, this one included, and waits up to a second for them. A node that
   * misses the question is not asked again.
   */
  askAll(question: string, params?: JsonObject): Promise<NodeAnswers>
}

export interface NodeAnswers {
  /** By the name of the node. */
  readonly answers: Readonly<Record<string, Json>>
  /** The names of nodes that can't be reached, lack the plugin or the answer, or whose answer has thrown. */
  readonly unanswered: readonly string[]
}

/** Answers `askAll`. The asking node can run another version of the plugin. Undefined arrives as null. */
export type Answer = (params: JsonObject, host: AdminHost) => Json | undefined | Promise<Json | undefined>

/** The tools of a background job. The job runs on all nodes at once, which share its work through rows. */
export interface JobTools {
  /** The row of the configuration, as it is stored. */
  readonly plugin: Row
  /** With the values of vaults. */
  readonly config: JsonObject
  /** Aborts when the configuration changes or goes, at a reload, and when the node stops. */
  readonly signal: AbortSignal
  readonly random: Random
  readonly vaults: VaultValues
  /** The certificates of `proxy.upstream_certificate_authority`, in PEM. */
  readonly authorities: string | undefined
  /** For calls to issuers; undefined without the setting `outgoing_proxy`. */
  readonly outgoingProxy?: OutgoingProxyOptions | undefined
  /** Asks Postgres for its time, in milliseconds since 1970. Nodes agree on it even if their own clocks differ. */
  datastoreTime(): Promise<number>
  /** Returns the rows of a table that the node has in memory, such as routes and certificates. */
  rows(table: Table): readonly Row[]
  /** Reads all rows of a table from Postgres. */
  list(table: Table): Promise<readonly Row[]>
  /**
   * Runs `work` in one transaction, without validation, and waits for the other nodes as an Admin API write does.
   * @param subject  transactions of this plugin with the same subject run one after the other, on whichever nodes
   */
  transact<T>(subject: string, work: (rows: JobRows) => Promise<T>): Promise<Transacted<T>>
  /** Calls `listener` after rows of these tables have changed, until `signal` aborts. It must not throw. */
  watch(tables: readonly Table[], listener: () => void): void
  /** Replaces the failures that `troop status`, the page and the metrics of this node show. */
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
  /** Names the work that fails, such as a host. It is a label of a metric. */
  readonly subject: string
  /** Failures in a row. */
  readonly count: number
  /** Names the subject, too. */
  readonly reason: string
}

/** Thrown by a pipe of a response that cannot read the service's body. The service gets the blame: the status is 502. */
export class InvalidResponse extends Error {}

/** Thrown by `access`, or by the handler of an Admin route, to refuse the request. */
export class Refusal extends Error {
  readonly answer: PluginAnswer
  /** False if `body` was a text: clients of routes get it in the format that they accept. */
  readonly hasBody: boolean

  constructor(status: number, body: object | string, headers: Readonly<Record<string, string>> = {}) {
    super(typeof body === 'string' ? body : JSON.stringify(body))
    this.name = 'Refusal'
    this.hasBody = typeof body !== 'string'
    this.answer = { status, body: typeof body === 'string' ? { message: body } : body, headers }
  }
}

type Optional = 'priority' | 'perConsumer' | 'entities' | 'migrations'
type Definition<Config> = Omit<Plugin, Optional | 'config' | 'checkConfig' | 'schema' | 'open'> &
  Partial<Pick<Plugin, Optional>> & {
    readonly checkConfig?: (config: JsonObject) => string | undefined
  } & ({ readonly open: (host: PluginHost) => Phases<Config> } | { readonly phases: Phases<Config> })

/** The fields of `config`. */
type ConfigFields<Schema> = Schema extends {
  readonly fields: { readonly config: { readonly fields: infer Table extends ShapeFields } }
}
  ? Table
  : never

/**
 * Validates the name and fills in defaults. Pass `phases`, or `open` for a plugin that holds resources. TypeScript
 * infers the type of the configuration if `config` or `schema` stands before them.
 */
export function definePlugin<const Schema extends Shape>(
  definition: Definition<ValuesOf<ConfigFields<Schema>>> & { readonly schema: Schema },
): Plugin
export function definePlugin<const C extends TableFields>(
  definition: Definition<ConfigOf<C>> & { readonly config?: C },
): Plugin
export function definePlugin(definition: Definition<never>): Plugin {
  if (!/^[a-z0-9-]+$/.test(definition.name)) {
    throw new TypeError(
      `plugin ${JSON.stringify(definition.name)}: a name has lower-case letters, digits and - only`,
    )
  }
  // Phases get configurations that were validated against `config`.
  const open = ('open' in definition ? definition.open : () => definition.phases) as Plugin['open']
  const defaults = { priority: 0, perConsumer: true, entities: [], migrations: {}, config: {} }
  return Object.freeze({ ...defaults, ...definition, open })
}

/**
 * Calls `next` with the value, synchronously if possible: a request whose lookups are cached then stays in one tick.
 */
export function andThen<T, U>(value: T | Promise<T>, next: (value: T) => U | Promise<U>): U | Promise<U> {
  return value instanceof Promise ? value.then(next) : next(value)
}
