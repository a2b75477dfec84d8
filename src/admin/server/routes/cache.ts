// /cache: shows and deletes cached entries of this node.

import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { type AdminOperation, jsonResponse, pathParameter } from '../admin-operation.ts'
import { notFound } from '../errors.ts'
import { send } from '../reply.ts'

/** Keys have the format of Kong 0.8 (docs/reference/admin-api.md). */
export interface NodeCache {
  /** Returns a row or a list of rows; undefined for a missing or negative entry. */
  read(key: string): Json | undefined | Promise<Json | undefined>
  /** Deletes `key`. Resolves when no thread of this node serves the entry any more. */
  drop(key: string): void | Promise<void>
  purge(): void | Promise<void>
}

export function cacheRoutes(cache: NodeCache): readonly AdminOperation[] {
  const key = pathParameter('key', 'e.g. `consumers:<id>` or `ALL_APIS_BY_DIC`')
  return [
    {
      method: 'delete',
      path: '/cache',
      summary: "Clears this node's in-memory cache",
      responses: { 204: { description: 'The cache was cleared' } },
      async handle(ctx) {
        await cache.purge()
        ctx.status = 204
      },
    },
    {
      method: 'get',
      path: '/cache/:key',
      summary: "Retrieves an entry from this node's cache",
      parameters: [key],
      responses: {
        200: jsonResponse('An entity, a list of entities, or the table of all APIs', {
          type: ['object', 'array'],
        }),
        404: 'The key is not cached, or is cached as missing',
      },
      async handle(ctx) {
        const value = await cache.read(ctx.params.key as string)
        if (value == null) throw notFound()
        // Like Kong 0.8, wraps a number or string in an object.
        send(ctx, 200, typeof value === 'object' ? withoutNulls(value) : { message: value })
      },
    },
    {
      method: 'delete',
      path: '/cache/:key',
      summary: "Removes an entry from this node's cache",
      parameters: [key],
      responses: { 204: { description: 'The entry is no longer cached' } },
      async handle(ctx) {
        await cache.drop(ctx.params.key as string)
        ctx.status = 204
      },
    },
  ]
}

/** All responses omit unset attributes. */
function withoutNulls(value: JsonObject | readonly Json[]): JsonObject | readonly Json[] {
  if (Array.isArray(value))
    return value.map((each) => (isObject(each) ? withoutNulls(each) : each)) as readonly Json[]
  return Object.fromEntries(Object.entries(value).filter(([, each]) => each !== null))
}
