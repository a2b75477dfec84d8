// A response that shows the request as it arrived, and what it matched.
import { hostname } from 'node:os'
import { parseQuery } from '../../../base/http/query.ts'
import { type Json, tryParseExact } from '../../../base/json.ts'
import { loggedSubject } from '../../../model/logged-row.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'

export async function describeRequest(
  request: PluginRequest,
  status: number,
  message: string | undefined,
  nodeId: string | undefined,
): Promise<PluginAnswer> {
  const { incoming, route, service } = request
  const { method, target, encrypted, localPort } = incoming
  const headers = incoming.headers.toObject()
  const [path, query] = target.split(/\?(.*)/s)
  const text = (await request.readBody()).toString()
  return {
    status,
    body: {
      message,
      kong: { node_id: nodeId, hostname: hostname(), worker_pid: process.pid },
      request: {
        scheme: encrypted ? 'https' : 'http',
        host: headers.host?.replace(/:\d+$/, ''),
        port: localPort,
        method,
        path,
        query: parseQuery(query),
        headers,
        body: parseBody(text, headers['content-type']),
        raw_body: text,
        uri_captures: captureGroups(request.captures),
      },
      ...(route && { matched_route: loggedSubject(route) }),
      ...(service && { matched_service: loggedSubject(service) }),
    },
  }
}

/** Groups with a name also have a number. */
function captureGroups(captures: PluginRequest['captures'] = {}) {
  const groups = Object.entries(captures)
  return {
    named: Object.fromEntries(groups.filter(([name]) => Number.isNaN(Number(name)))),
    unnamed: groups.filter(([name]) => Number(name) > 0).map(([, text]) => text),
  }
}

/** Returns undefined for other types than forms and JSON. */
function parseBody(text: string, type: string | undefined): Json | undefined {
  if (type?.startsWith('application/x-www-form-urlencoded')) return parseQuery(text)
  return tryParseExact(text)
}
