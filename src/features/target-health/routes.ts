// The health of an upstream's targets as this node sees it, and manual health overrides, which apply on all
// nodes.

import { isIP } from 'node:net'
import { z } from 'zod'
import { EntityReader } from '../../admin/kong3/entity-reader.ts'
import { queryOf } from '../../admin/kong3/listing.ts'
import { notFoundResponse, rejectWith } from '../../admin/kong3/rejections.ts'
import {
  type AdminOperation,
  jsonResponse,
  pathParameter,
  queryParameter,
} from '../../admin/server/admin-operation.ts'
import { setDeliveryHeaders, type WriteDelivery } from '../../admin/server/delivery.ts'
import { AdminError } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import { canonicalHost, formatAddress, parseAddress } from '../../base/net/address.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { formatTarget } from '../../model/entities/targets.ts'
import type { ModelContext } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { anyObject, listOf, text } from '../../reports/member-types.ts'

export interface AddressHealth {
  readonly ip: string
  readonly port: number
  readonly weight: number
  readonly health: string
}

export interface TargetHealth {
  /** As stored. */
  readonly target: Row
  readonly health: string
  readonly host: string
  readonly port: number
  /** Type of the DNS record; undefined without an address. */
  readonly dns?: string | undefined
  readonly addresses: readonly AddressHealth[]
}

export interface UpstreamHealth {
  /** False if no request would be served. */
  readonly isServing: boolean
  readonly isChecked: boolean
  readonly targets: readonly TargetHealth[]
}

export interface NodeHealth {
  readonly nodeId: string
  readonly found: UpstreamHealth
}

export interface TargetHealthSource {
  /** @param upstream  the upstream's id */
  health(upstream: string): UpstreamHealth | undefined
  /** Set on a node without a proxy. Resolves to undefined if no proxy node responds. */
  readonly healthElsewhere?: ((upstream: string) => Promise<NodeHealth | undefined>) | undefined
  /**
   * Overrides a target's health on all nodes, and returns which nodes have applied it.
   * @param mark.address  `ip:port`; without it, all addresses of the target
   */
  mark(mark: {
    readonly upstream: string
    readonly target: string
    readonly address?: string
    readonly isHealthy: boolean
  }): Promise<WriteDelivery>
}

export interface UpstreamHealthOptions extends ModelContext {
  readonly store: Store
  readonly nodeId: string
  readonly targetHealth: TargetHealthSource
}

/** With `balancer_health`, the report has the second form. */
const healthReport = z
  .object({ data: listOf(anyObject), next: z.null(), node_id: text })
  .or(z.object({ data: anyObject }))

const healthStates = ['healthy', 'unhealthy'] as const

export function upstreamHealthRoutes(options: UpstreamHealthOptions): readonly AdminOperation[] {
  const { store, model, targetHealth } = options
  const reader = new EntityReader(store, options)
  const [upstreams, targets] = ['upstreams', 'targets'].map((name) => model.entities.get(name)) as [
    Entity,
    Entity,
  ]
  const findUpstream = async (key = ''): Promise<Row> =>
    (await reader.find({ entity: upstreams }, key)) ?? rejectWith(notFoundResponse)

  const healthRoute: AdminOperation = {
    method: 'get',
    path: '/upstreams/:upstreams/health',
    summary: "Returns the health of an upstream's targets, as seen by this node",
    right: 'read',
    parameters: [
      pathParameter('upstreams', 'name or id'),
      queryParameter('balancer_health', 'set to 1 for the health of the upstream as a whole', text),
    ],
    responses: {
      200: jsonResponse('All targets', healthReport),
      404: 'The upstream was not found',
      503: 'This node does not run a proxy, and no proxy node responded',
    },
    async handle(ctx) {
      const { id } = await findUpstream(ctx.params.upstreams)
      const { nodeId, found } = await readHealth(options, id as string)
      if (queryOf(ctx).balancer_health === '1') {
        const balancer_health = found.isServing ? 'HEALTHY' : 'UNHEALTHY'
        const health = found.isChecked ? balancer_health : 'HEALTHCHECKS_OFF'
        const details = describeBalancer(found)
        send(ctx, 200, { data: { balancer_health, health, id: id as string, details } })
        return
      }
      const shown = reader.showAll(
        targets,
        found.targets.map(({ target }) => target),
        [],
      )
      const data = found.targets.map((target, i) => ({ ...shown[i], ...describeHealth(target) }))
      send(ctx, 200, { data, next: null, node_id: nodeId })
    },
  }

  /** @param address  the path segment that selects one address of a target with several */
  const markRoute = (
    healthState: (typeof healthStates)[number],
    address: '' | '/:address',
  ): AdminOperation => ({
    method: 'put',
    storesNothing: true,
    path: `/upstreams/:upstreams/targets/:targets${address}/${healthState}`,
    summary: `Marks a target as ${healthState} on all nodes, until a probe or request changes its health`,
    parameters: [
      pathParameter('upstreams', 'name or id'),
      pathParameter('targets', 'address or id'),
      ...(address
        ? [pathParameter('address', 'ip:port, or name:port for all addresses with that port')]
        : []),
    ],
    responses: {
      204: { description: 'The target was marked', headers: ['X-Troop-Applied', 'X-Troop-Lagging'] },
      404: 'The target was not found',
    },
    async handle(ctx) {
      const { id } = await findUpstream(ctx.params.upstreams)
      const parent = { field: 'upstream', id: id as string }
      const target = await reader.find({ entity: targets, parent }, ctx.params.targets ?? '')
      const text = (target ?? rejectWith(notFoundResponse)).target as string
      const marked = ctx.params.address && parseMarkedAddress(ctx.params.address, text)
      const delivery = await targetHealth.mark({
        upstream: id as string,
        target: text,
        ...(marked && { address: marked }),
        isHealthy: healthState === 'healthy',
      })
      setDeliveryHeaders(ctx, delivery)
      ctx.status = 204
    },
  })
  return [
    healthRoute,
    ...healthStates.flatMap((healthState) => [
      markRoute(healthState, ''),
      markRoute(healthState, '/:address'),
    ]),
  ]
}

async function readHealth({ nodeId, targetHealth }: UpstreamHealthOptions, id: string): Promise<NodeHealth> {
  if (!targetHealth.healthElsewhere)
    return { nodeId, found: targetHealth.health(id) ?? { isServing: false, isChecked: false, targets: [] } }
  const view = await targetHealth.healthElsewhere(id)
  if (view) return view
  throw new AdminError(
    503,
    'This control plane does not check targets, and no node that serves traffic responded',
  )
}

/**
 * Formats an IP address the way DNS results have it. Returns undefined for the target itself: all its
 * addresses are meant.
 */
function parseMarkedAddress(given: string, target: string): string | undefined {
  const text = formatTarget(given)
  if (text.toLowerCase() === target.toLowerCase()) return undefined
  const address = parseAddress(text)
  if (address && isIP(address.host) !== 0)
    return formatAddress({ ...address, host: canonicalHost(address.host) })
  return text
}

function describeHealth(target: TargetHealth): JsonObject {
  const addresses = target.addresses.map((address) => ({ ...address }))
  return { health: target.health, data: { ...describeHost(target), addresses } }
}

/** Kong's own view of the balancer, which has other names for the same values. */
function describeBalancer({ isServing, targets }: UpstreamHealth): JsonObject {
  const hosts = targets.map((target) => {
    const addresses = target.addresses.map(({ health, ...address }) => ({
      ...address,
      healthy: health !== 'UNHEALTHY',
    }))
    return { ...describeHost(target), addresses }
  })
  const weight = weightsOf(targets.flatMap(({ addresses }) => addresses))
  return { healthy: isServing, weight, hosts }
}

function describeHost({ host, port, dns, addresses, target }: TargetHealth): JsonObject {
  return { host, port, dns: dns ?? null, nodeWeight: target.weight ?? null, weight: weightsOf(addresses) }
}

function weightsOf(addresses: readonly AddressHealth[]): JsonObject {
  const sum = (subset: readonly AddressHealth[]) => subset.reduce((sum, { weight }) => sum + weight, 0)
  const total = sum(addresses)
  const unavailable = sum(addresses.filter(({ health }) => health === 'UNHEALTHY'))
  return { total, available: total - unavailable, unavailable }
}
