// The responses that the plugin proxy-cache stores: read from this node, dropped on all nodes.
import { nameNodes, type WriteDelivery } from '../../server/delivery.ts'
import { send } from '../../server/reply.ts'
import { count, jsonResponse, objectOf, pathParameter, type Route, text } from '../../server/route.ts'
import { nothingFound, refuse } from '../refusal.ts'

export interface StoredResponse {
  /** Id of the plugin that has stored it. */
  readonly plugin: string
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer
  readonly storedAtMs: number
  readonly ttlSeconds: number
}

export interface Purge extends WriteDelivery {
  /** False if no node had it. */
  readonly isFound: boolean
}

export interface ResponseCache {
  read(key: string): StoredResponse | undefined
  /** Drops one response on all nodes, without `key` all. */
  purge(key?: string): Promise<Purge>
}

const dropped = {
  204: { description: 'All nodes have dropped it', headers: ['X-Troop-Applied', 'X-Troop-Lagging'] },
} as const

export function responseCacheRoutes(cache: ResponseCache): readonly Route[] {
  const key = pathParameter('key', 'as in `X-Cache-Key`')
  const plugin = pathParameter('plugin', 'id of the plugin')
  const find = (params: Readonly<Record<string, string>>): StoredResponse | undefined => {
    const found = cache.read(params.key as string)
    return found && (params.plugin ?? found.plugin) === found.plugin ? found : undefined
  }
  const entryRoutes = (path: string, parameters: NonNullable<Route['parameters']>): readonly Route[] => [
    {
      method: 'get',
      path,
      summary: 'A response that the plugin proxy-cache stores on this node',
      parameters,
      responses: {
        200: jsonResponse('The response', objectOf({ status: count, headers: {}, body: text, ttl: count })),
        404: 'This node does not have it',
      },
      async handle(ctx) {
        const found = find(ctx.params)
        if (!found) refuse(nothingFound)
        const { status, headers, body, storedAtMs, ttlSeconds } = found
        send(ctx, 200, {
          status,
          headers,
          body: body.toString(),
          body_len: body.length,
          req_body: '',
          timestamp: Math.floor(storedAtMs / 1000),
          ttl: ttlSeconds,
          version: 1,
        })
      },
    },
    {
      method: 'delete',
      path,
      summary: 'Drops a stored response on all nodes',
      parameters,
      responses: { ...dropped, 404: 'No node has it' },
      async handle(ctx) {
        const purge = await cache.purge(ctx.params.key)
        if (!purge.isFound) refuse(nothingFound)
        nameNodes(ctx, purge)
        ctx.status = 204
      },
    },
  ]
  return [
    {
      method: 'delete',
      path: '/proxy-cache',
      summary: 'Drops all stored responses on all nodes',
      responses: dropped,
      async handle(ctx) {
        nameNodes(ctx, await cache.purge())
        ctx.status = 204
      },
    },
    ...entryRoutes('/proxy-cache/:key', [key]),
    ...entryRoutes('/proxy-cache/:plugin/caches/:key', [plugin, key]),
  ]
}
