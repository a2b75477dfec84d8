// A response that shows the request as it arrived, and what it matched.
import { hostname } from 'node:os'
import { parseQuery } from '../../../base/http/query.ts'
import type { Json } from '../../../base/json.ts'
import { tryParseExact } from '../../../base/parsing/exact-json.ts'
import { exactJsonCost } from '../../../base/parsing/json-body.ts'
import { rewriteCost } from '../../../base/parsing/json-cost.ts'
import { reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { formCost, quotingCost } from '../../../base/parsing/text-cost.ts'
import { loggedSubject } from '../../../model/logged-row.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { parseMemoryOf } from '../../api/shipped.ts'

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
  const type = headers['content-type']
  using _reservation = reserveToParse(parseMemoryOf(request), text, () => echoCost(text, type))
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
        body: parseBody(text, type),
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
  return isForm(type) ? parseQuery(text) : tryParseExact(text)
}

/** The response has the body twice: as its values, and as a string. */
function echoCost(text: string, type: string | undefined): number {
  const valuesBytes = isForm(type)
    ? formCost(text) + quotingCost(text)
    : exactJsonCost(text) + rewriteCost(text)
  return valuesBytes + quotingCost(text)
}

function isForm(type = ''): boolean {
  return type.startsWith('application/x-www-form-urlencoded')
}
