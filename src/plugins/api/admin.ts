// The routes that a plugin adds to the Admin API, and the services of the node's main thread that they can
// use.
import type { Clock } from '../../base/clock.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { SharedCache } from '../../base/threads/shared-cache.ts'
import type { Writer } from './host.ts'

/**
 * A route of the Admin API for services and routes. Its handler runs in the node's main thread, which shares
 * no variables with the workers that run the phases.
 */
export interface AdminRoute {
  readonly method: 'get' | 'post' | 'put' | 'patch' | 'delete'
  /** Parameters have a colon, as in `/badges/:code/revocation`. The first segment cannot be a parameter. */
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
  /** The query parameters. A repeated name has its first value. */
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

/** The services of the node's main thread. A plugin gets the same object for as long as the node runs. */
export interface AdminHost {
  /** The name of this node in the cluster. */
  readonly nodeName: string
  readonly logger: Logger
  readonly clock: Clock
  /**
   * Throws the datastore's own errors. Uncaught, they get the statuses that they have in other routes, such
   * as 409 and 503.
   */
  readonly writer: Writer
  /** @deprecated It belongs to the plugin proxy-cache. */
  readonly responseCache: SharedCache
  /**
   * Calls one of this plugin's `answers` on all nodes, this one included, and waits for them as long as
   * `cluster.ack_timeout`, at least a second. The call is not retried for a node that misses it.
   */
  askAll(question: string, params?: JsonObject): Promise<NodeAnswers>
}

export interface NodeAnswers {
  /** Each node's reply, by node name. */
  readonly answers: Readonly<Record<string, Json>>
  /**
   * The names of nodes that can't be reached, lack the plugin or the handler, or whose handler has thrown.
   */
  readonly unanswered: readonly string[]
}

/**
 * Handles an `askAll` query. The calling node can run another version of the plugin. Undefined arrives as
 * null.
 */
export type Answer = (params: JsonObject, host: AdminHost) => Json | undefined | Promise<Json | undefined>
