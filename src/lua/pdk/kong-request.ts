import type { PluginRequest } from '../../plugin-api/plugin.ts'
import { pathAndQuery } from '../../plugin-kit/request-target.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type HostValue, toBytes } from '../runtime/values.ts'
import { text } from './arguments.ts'
import { parseBody } from './bodies.ts'
import {
  forwarded,
  forwardedSchemeOf,
  hostOf,
  nameIn,
  pathOf,
  rawPathOf,
  schemeOf,
} from './client-request.ts'
import { during, type PdkContext, type PdkFunction, withBody, withRequest } from './context.ts'
import { firstOf, getHeadersSource, tableOfFields } from './fields.ts'
import type { RequestState } from './request-state.ts'
import { decodeArguments } from './uri-coding.ts'

/** Makes a function without arguments that reports a fact about the request, in all of its phases. */
export function ofRequest(read: (request: PluginRequest) => HostValue): PdkFunction {
  return (context) => read(context.stateIn(withRequest).request)
}

export const kongRequest: LuaLibrary<PdkContext> = {
  name: 'kong.request',
  kind: 'global',
  functions: {
    get_scheme: ofRequest(schemeOf),
    get_host: ofRequest(hostOf),
    get_port: ofRequest(({ incoming }) => incoming.localPort),
    get_forwarded_scheme: ofRequest(forwardedSchemeOf),
    get_forwarded_host: ofRequest((request) => nameIn(forwarded(request, 'host') ?? hostOf(request))),
    get_forwarded_port: ofRequest(forwardedPortOf),
    get_forwarded_path: ofRequest((request) => forwarded(request, 'path') ?? pathOf(request)),
    get_forwarded_prefix: ofRequest((request) => forwarded(request, 'prefix') ?? request.prefix),
    get_http_version: ofRequest(({ incoming }) => Number(incoming.httpVersion)),
    get_method: ofRequest(({ method }) => method),
    get_path: ofRequest(pathOf),
    get_raw_path: ofRequest(rawPathOf),
    get_path_with_query: ofRequest(({ incoming }) => pathAndQuery(incoming.target)),
    get_raw_query: ofRequest(({ query }) => query ?? ''),
    get_query: ofRequest(({ query }) => decodeArguments(query)),
    get_query_arg: during(withRequest, ({ request }, name) => {
      const value = decodeArguments(request.query).get(text(name, 'query argument name'))
      return Array.isArray(value) ? value[0] : value
    }),
    get_header: (context, name) => firstOf(context.stateIn(withRequest).fields, name),
    get_raw_body: (context) => withRequestBody(context, (body) => body),
    get_body: (context, type) =>
      withRequestBody(context, (body, { fields }) =>
        parseBody(body, typeof type === 'string' ? type : fields.all('content-type')[0]),
      ),
    get_start_time: ofRequest(({ incoming }) => Math.floor(incoming.receivedAt)),
    get_uri_captures: ofRequest(capturesOf),
  },
  internals: { headers: during(withRequest, ({ fields }) => tableOfFields(fields)) },
  source: getHeadersSource,
  names: ['get_headers'],
}

function withRequestBody(
  context: PdkContext,
  use: (body: Buffer, state: RequestState) => HostResult,
): HostResult | Promise<HostResult> {
  const state = context.stateIn(withBody)
  if (context.phase !== 'response') return state.readBody().then((body) => use(body, state))
  if (state.body) return use(state.body, state)
  return results(undefined, 'the request body is incomplete, or larger than proxy.held_body_max')
}

function forwardedPortOf(request: PluginRequest): number {
  const claims = [forwarded(request, 'port'), /:(\d+)$/.exec(forwarded(request, 'host') ?? '')?.[1]]
  const ports = claims.map(Number).filter((port) => Number.isInteger(port) && port >= 1 && port <= 65_535)
  return ports[0] ?? request.incoming.localPort
}

function capturesOf({ captures = {} }: PluginRequest): HostValue {
  const [unnamed, named] = [new Map<number, string>(), new Map<string, string>()]
  for (const [key, value] of Object.entries(captures)) {
    if (/^\d+$/.test(key)) unnamed.set(Number(key), toBytes(value))
    else named.set(key, toBytes(value))
  }
  return { unnamed, named }
}
