// /clustering: the data planes, in the formats that Kong's control planes return.

import { z } from 'zod'
import { pageEnd, pageSchema, parseOffset, parseSize } from '../../admin/kong3/listing.ts'
import { type AdminOperation, jsonResponse, queryParameter } from '../../admin/server/admin-operation.ts'
import { badRequest } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { kongVersion } from '../../base/os/version.ts'
import { anyObject, count, text } from '../../reports/member-types.ts'

export interface ListedDataPlane {
  /** The `node_id` of its metrics. */
  readonly id: string
  readonly name: string
  readonly hostname: string
  /** The data plane's own IP address, also behind NAT. */
  readonly address: string
  /** Troop's version. */
  readonly version: string
  /** The last heartbeat, in seconds since 1970. */
  readonly seenAt: number
  /** Seconds until its row expires without a heartbeat. */
  readonly ttl: number
  readonly configHash: string
  readonly isLinked: boolean
  /** True if it lacks a plugin that is in use. Only `refresh` sets it. */
  readonly lacksPlugins?: boolean
  /** Only `refresh` sets the zone. */
  readonly zone?: string | undefined
}

export interface DataPlaneSource {
  /**
   * Returns the data planes that have not left, as of their last heartbeats.
   * @throws {DatastoreAway}
   */
  list(): Promise<readonly ListedDataPlane[]>
  /** Queries these data planes for their current state. */
  refresh(dataPlanes: readonly ListedDataPlane[]): Promise<readonly ListedDataPlane[]>
}

const briefDataPlane = z.object({
  hostname: text,
  ip: text.describe("the data plane's own address, even behind NAT"),
  last_seen: count.describe('Unix time in seconds'),
  config_hash: text.describe("same as `configuration_hash` in the data plane's `/status`"),
})
const dataPlane = briefDataPlane.extend({
  id: text,
  updated_at: count,
  ttl: count.describe(
    'seconds until an unresponsive data plane is removed; 0 if it is sponsored, and only listed while connected',
  ),
  version: text.describe('the Kong version'),
  sync_status: z
    .enum(['normal', 'plugin_set_incompatible', 'unknown'])
    .describe('`unknown` if it is unresponsive; `plugin_set_incompatible` if it lacks a plugin in use'),
  labels: anyObject.describe('contains `zone` if the data plane has one'),
  troop: z.object({ name: text, version: text }),
})
const failures = { 400: 'This node is not a control plane', 503: 'The database is unreachable' }

/** @param source  undefined unless this node is a control plane */
export function clusteringRoutes(source: DataPlaneSource | undefined): readonly AdminOperation[] {
  return [pageRoute(source), statusRoute(source)]
}

function pageRoute(optionalSource: DataPlaneSource | undefined): AdminOperation {
  return {
    method: 'get',
    path: '/clustering/data-planes',
    summary: 'Lists the data planes that have not left the cluster',
    right: 'read',
    parameters: [
      queryParameter('size', 'data planes per page', { type: 'integer', minimum: 1 }),
      queryParameter('offset', 'as returned by the previous page', text),
    ],
    responses: { 200: jsonResponse('A page of results, ordered by id', pageSchema(dataPlane)), ...failures },
    async handle(ctx) {
      const source = requireControlPlane(optionalSource)
      const size = parseSize(ctx)
      const [after = ''] = parseOffset(ctx, (last) => last.length === 1 && typeof last[0] === 'string') ?? []
      const rest = (await source.list())
        .filter(({ id }) => id > String(after))
        .sort((a, b) => (a.id < b.id ? -1 : 1))
      const shown = await source.refresh(rest.slice(0, size))
      const last = rest.length > size ? shown.at(-1) : undefined
      send(ctx, 200, { data: shown.map(describe), ...pageEnd(ctx, last ? [last.id] : null) })
    },
  }
}

function statusRoute(optionalSource: DataPlaneSource | undefined): AdminOperation {
  return {
    method: 'get',
    path: '/clustering/status',
    summary: 'Lists the data planes in the legacy format',
    right: 'read',
    responses: {
      200: jsonResponse('The complete list, keyed by id', z.record(text, briefDataPlane)),
      ...failures,
    },
    async handle(ctx) {
      const source = requireControlPlane(optionalSource)
      const all = await source.refresh(await source.list())
      ctx.set('Deprecation', 'true')
      send(ctx, 200, Object.fromEntries(all.map((listed) => [listed.id, describeBriefly(listed)])))
    },
  }
}

function requireControlPlane(source: DataPlaneSource | undefined): DataPlaneSource {
  if (source) return source
  throw badRequest(
    'this endpoint is only available when Kong is configured to run as Control Plane for the cluster',
  )
}

function describeBriefly({
  hostname,
  address,
  seenAt,
  configHash,
}: ListedDataPlane): z.infer<typeof briefDataPlane> {
  return { hostname, ip: address, last_seen: seenAt, config_hash: configHash }
}

function describe(listed: ListedDataPlane): z.infer<typeof dataPlane> {
  const { id, name, version, seenAt, ttl, isLinked, lacksPlugins, zone } = listed
  const syncStatus = lacksPlugins ? 'plugin_set_incompatible' : 'normal'
  return {
    id,
    ...describeBriefly(listed),
    updated_at: seenAt,
    ttl,
    version: kongVersion,
    sync_status: isLinked ? syncStatus : 'unknown',
    labels: zone ? { zone } : {},
    troop: { name, version },
  }
}
