// What a node is asked about itself: /health and /ready here, / and /status by each Admin API.
import type { JsonObject } from '../../../base/json.ts'
import type { CopyState } from '../../../reports/copy-state.ts'
import {
  type AdminOperation,
  booleanSchema,
  count,
  jsonResponse,
  nullable,
  objectOf,
  text,
} from '../admin-operation.ts'
import { send } from '../reply.ts'

/** Connections of the proxy listeners, and requests since the start, with the names of 0.8. */
export interface ServerCounters {
  readonly connections_active: number
  readonly connections_reading: number
  readonly connections_writing: number
  readonly connections_waiting: number
  readonly connections_accepted: number
  readonly connections_handled: number
  readonly total_requests: number
}

export interface Information {
  /** Troop's version, e.g. `0.1.0`. */
  readonly version: string
  readonly hostname: string
  /** Effective configuration with masked secrets. */
  readonly configuration: JsonObject
  readonly status: () => ServerCounters
  /**
   * Given only if the node presents itself as a Kong without a database (kong/api/routes/health.lua). Returns
   * 32 hexadecimal digits.
   */
  readonly configurationHash?: (() => string) | undefined
  /** Counts the registered nodes that have not left. */
  readonly countNodes: () => Promise<number>
  readonly health: () => Health
}

export interface Health {
  /** True if the node serves traffic. It can do so from its cache while the datastore is unreachable. */
  readonly ready: boolean
  /** Reason if not ready. */
  readonly reason?: string
  /**
   * Stored rows that the node can't run; absent if there are none. The node stays ready, or one row would
   * take all nodes out.
   */
  readonly closed_rows?: number
  readonly missing_plugins?: readonly string[]
  /** `hanging` counts threads that could not be terminated; they keep their connections. */
  readonly workers: { readonly running: number; readonly wanted: number; readonly hanging: number }
  /** `condition` says why the node cannot use a server that answers, e.g. `incomplete` or `read-only`. */
  readonly datastore: { readonly reachable: boolean; readonly condition?: string }
  /** Applied position; null before the first load. */
  readonly position: number | null
  /**
   * Time in ms since the node last confirmed that it misses no change; null if it has not since it loaded.
   */
  readonly freshness?: number | null
  readonly copy?: CopyState['state']
  /** Present while the node runs from its local copy. It stays ready. */
  readonly degraded?: true
}

/** The second one is Kong's (kong/status/ready.lua). */
export const readyPaths = ['/ready', '/status/ready']

/** /health: the process responds. /ready: load balancers may send traffic. */
export function probeRoutes({ health }: Pick<Information, 'health'>): readonly AdminOperation[] {
  const why = {
    reason: { ...text, description: 'why it is not ready' },
    closed_rows: { ...count, description: 'stored rows that it cannot run; `/cluster/problems` names them' },
    missing_plugins: { type: 'array', items: text, description: 'configured plugins that it does not have' },
    degraded: { ...booleanSchema, description: 'it has started from its local copy, without the datastore' },
  }
  const certainty = {
    freshness: { ...nullable('integer'), description: 'ms since it was certain to miss nothing' },
    copy: { ...text, description: 'its local copy: `off`, `filling`, `complete` or `failed`' },
  }
  const state = {
    ready: booleanSchema,
    workers: objectOf({ running: count, wanted: count }),
    datastore: objectOf({ reachable: booleanSchema }),
    position: { type: ['integer', 'null'], minimum: 0, description: 'what is applied of the log' },
  }
  const ready = objectOf({ ready: booleanSchema }, why)
  return [
    {
      method: 'get',
      path: '/health',
      summary: 'Whether the process answers, and what it is like',
      right: 'none',
      isOpen: true,
      responses: { 200: jsonResponse('It does', objectOf(state, { ...why, ...certainty })) },
      handle: (ctx) => send(ctx, 200, { ...health() }),
    },
    ...readyPaths.map(
      (path): AdminOperation => ({
        method: 'get',
        path,
        summary: 'Whether traffic may be sent to this node',
        right: 'none',
        isOpen: true,
        responses: { 200: jsonResponse('It may', ready), 503: jsonResponse('It may not', ready) },
        handle(ctx) {
          const { workers, datastore, position, freshness, copy, ...readiness } = health()
          send(ctx, readiness.ready ? 200 : 503, readiness)
        },
      }),
    ),
  ]
}
