// The table of all APIs, which Kong 0.8 caches for its router.
import type { NodeCache } from '../../admin/server/routes/cache.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import { api } from '../entities/api.ts'
import { toReply } from './row-reply.ts'

const allApisKey = 'ALL_APIS_BY_DIC'

export interface ApiCache extends NodeCache {
  /**
   * Returns the router's APIs; undefined after `purge`, or `drop` of their key, until the next request is
   * routed.
   */
  apis(): readonly Row[] | undefined
}

/** Shows the table under its key. */
export function withApiTable(cache: ApiCache): NodeCache {
  return {
    read: (key) => (key === allApisKey ? allApis(cache.apis()) : cache.read(key)),
    drop: (key) => cache.drop(key),
    purge: () => cache.purge(),
  }
}

/** Builds the table of 0.8: exact hosts by name, paths by length, wildcard hosts with their Lua pattern. */
function allApis(rows: readonly Row[] | undefined): JsonObject | undefined {
  if (rows === undefined) return undefined
  const all = rows.map((row) => toReply(api, row))
  const hosts = all.filter(({ request_host }) => typeof request_host === 'string')
  const isWildcard = ({ request_host }: JsonObject) => String(request_host).includes('*')
  const paths = all.filter(({ request_path }) => typeof request_path === 'string')
  const length = ({ request_path }: JsonObject) => String(request_path).length
  return {
    by_dns: Object.fromEntries(hosts.filter((row) => !isWildcard(row)).map((row) => [row.request_host, row])),
    request_path_arr: paths
      .sort((one, other) => length(other) - length(one))
      .map((row) => ({
        request_path: row.request_path as string,
        strip_request_path_pattern: escapeLua(String(row.request_path)),
        api: row,
      })),
    wildcard_dns_arr: hosts
      .filter(isWildcard)
      .map((row) => ({ pattern: `^${escapeLua(String(row.request_host)).replace('%*', '.+')}$`, api: row })),
  }
}

function escapeLua(text: string): string {
  return text.replace(/[().%+\-*?[\]^$]/g, '%$&')
}
