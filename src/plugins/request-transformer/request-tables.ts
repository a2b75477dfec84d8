// The parts of a request that templates can read.
import type { PluginRequest } from '../../plugin-api/plugin.ts'
import { queryValues } from '../../plugin-kit/query.ts'
import type { Tables } from './lua-expression.ts'

export function requestTables(request: PluginRequest): Tables {
  const { headers, incoming, query, captures } = request
  const header = (name: string) => {
    const values = (name.toLowerCase() === 'host' ? incoming.headers : headers).all(name)
    // Fields are bytes; several of one name are a list (RFC 9110, 5.3).
    return values.length === 0 ? undefined : Buffer.from(values.join(', '), 'latin1').toString()
  }
  return {
    // Lua names have no hyphens, so nginx takes `user_agent` for `user-agent`.
    headers: (name) => header(name) ?? (name.includes('_') ? header(name.replaceAll('_', '-')) : undefined),
    query_params(name) {
      const values = queryValues(query, name)
      // `?flag` is true.
      return values.length === 0 ? undefined : (values[0] ?? true)
    },
    uri_captures: (name) => captures?.[name],
  }
}
