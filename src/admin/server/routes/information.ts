// A node's information about itself. /health and /ready are defined here; each Admin API defines its own /
// and /status.

import { z } from 'zod'
import type { JsonObject } from '../../../base/json.ts'
import { copyState } from '../../../reports/copy-state.ts'
import { count, countOrNull, flag, text, texts } from '../../../reports/member-types.ts'
import { type AdminOperation, jsonResponse } from '../admin-operation.ts'
import { send } from '../reply.ts'

/** Connections of the proxy listeners, and requests since startup, with Kong 0.8's field names. */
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
  /** Troop's version, e.g. `0.11.0`. */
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

/**
 * Entities that the node cannot run (`closed_rows`) do not make it unready, or a single bad row would take
 * all nodes out of service.
 */
const readyReport = z.object({
  ready: flag.describe('whether the node serves traffic, which does not require the database'),
  reason: text.exactOptional().describe('why the node is not ready'),
  closed_rows: count
    .exactOptional()
    .describe('stored entities that the node cannot run; see `/cluster/problems`'),
  missing_plugins: texts.exactOptional().describe('configured plugins that are missing on the node'),
  degraded: z
    .literal(true)
    .exactOptional()
    .describe('the node is running from its local copy and remains ready'),
})

const healthReport = readyReport.extend({
  workers: z.object({
    running: count,
    wanted: count,
    hanging: count.describe('threads that could not be terminated; they keep their connections'),
  }),
  datastore: z.object({
    reachable: flag,
    condition: text.exactOptional().describe('why a reachable server cannot be used, e.g. `read-only`'),
  }),
  position: countOrNull.describe(
    'the latest change number that the node has applied; null before the first load',
  ),
  freshness: countOrNull
    .exactOptional()
    .describe('milliseconds since the node last confirmed that it is up to date'),
  copy: copyState.shape.state.exactOptional().describe("the state of the node's local copy"),
})
export type Health = z.infer<typeof healthReport>

/** `/status/ready` is Kong's path (kong/status/ready.lua). */
export const readyPaths = ['/ready', '/status/ready']

/** /health: the process responds. /ready: load balancers may send traffic. */
export function probeRoutes({ health }: Pick<Information, 'health'>): readonly AdminOperation[] {
  return [
    {
      method: 'get',
      path: '/health',
      summary: 'Reports whether the process is alive, with details of its health',
      right: 'none',
      isOpen: true,
      responses: { 200: jsonResponse('The process is alive', healthReport) },
      handle: (ctx) => send(ctx, 200, health()),
    },
    ...readyPaths.map(
      (path): AdminOperation => ({
        method: 'get',
        path,
        summary: 'Reports whether this node is ready for traffic',
        right: 'none',
        isOpen: true,
        responses: {
          200: jsonResponse('The node is ready', readyReport),
          503: jsonResponse('The node is not ready', readyReport),
        },
        handle(ctx) {
          const { workers, datastore, position, freshness, copy, ...readiness } = health()
          send(ctx, readiness.ready ? 200 : 503, readiness)
        },
      }),
    ),
  ]
}
