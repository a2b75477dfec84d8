// Recognizes a request to end its session.
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { JsonMembers } from '../../kit/editing/json-members.ts'
import { bodyReader } from '../../kit/editing/named-values.ts'
import { queryValues } from '../../kit/query.ts'
import type { SessionConfig } from './session-fields.ts'

/** A larger body is an upload, which streams through unread. */
const bodyBytesMax = 1024 * 1024

export function isLogout(request: PluginRequest, config: SessionConfig): boolean | Promise<boolean> {
  const { logout_methods, logout_query_arg, logout_post_arg, read_body_for_logout } = config
  if (!logout_methods?.some((method) => method === request.incoming.method)) return false
  if (logout_query_arg && queryValues(request.query, logout_query_arg).length > 0) return true
  return read_body_for_logout && logout_post_arg ? isInBody(request, logout_post_arg) : false
}

async function isInBody(request: PluginRequest, name: string): Promise<boolean> {
  const read = bodyReader(request)
  if (!read) return false
  const body = await request.readBody(bodyBytesMax).catch((error) => {
    if (error instanceof Refusal) return undefined
    throw error
  })
  if (!body) return false
  return read(body, (values) => {
    if (!values?.has(name)) return false
    return !(values instanceof JsonMembers) || !['false', 'null'].includes(values.sourceOf(name) ?? '')
  })
}
