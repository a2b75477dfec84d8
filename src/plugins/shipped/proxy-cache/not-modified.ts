// Responds to a conditional request from a stored response (RFC 9111, 4.3.2).
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { parseDate } from './cache-control.ts'
import type { CachedHead } from './cached-response.ts'

/** A 304 does not describe the body that it lacks (RFC 9110, 15.4.5). */
const bodyHeaders = /^(?:content-(?:type|length|encoding|language|md5|digest)|trailer)$/

/** Returns a 304 if the client has the stored response already. */
export function notModified(request: PluginRequest, stored: CachedHead): PluginAnswer | undefined {
  const isRead = [request.incoming.method, request.method].every((name) => name === 'GET' || name === 'HEAD')
  if (!isRead || stored.status !== 200 || !isHeldByClient(request, stored)) return undefined
  const headers = Object.entries(stored.headers).filter(([name]) => !bodyHeaders.test(name))
  return { status: 304, headers: Object.fromEntries(headers) }
}

/** `If-None-Match` compares weakly, and overrides `If-Modified-Since` (RFC 9110, 13.1.2 and 13.1.3). */
function isHeldByClient({ headers }: PluginRequest, { headers: stored }: CachedHead): boolean {
  if (headers.has('if-none-match')) {
    const tags = headers.all('if-none-match').join()
    const storedTag = stored.etag?.replace(/^W\//, '')
    return tags === '*' || (tags.match(/"[^"]*"/g) ?? []).some((tag) => tag === storedTag)
  }
  const sinceMs = parseDate(headers.get('if-modified-since'))
  return sinceMs !== undefined && (parseDate(stored['last-modified']) ?? Infinity) <= sinceMs
}
