import type { PluginRequest } from '../../api/request.ts'
import { pathAndQuery } from '../../kit/request-target.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type HostValue, LuaTable, type LuaValue } from '../runtime/values.ts'
import { toBytes } from '../strings.ts'
import { text } from './arguments.ts'
import { isParsedType, parseBody } from './bodies.ts'
import {
  forwarded,
  forwardedSchemeOf,
  headerOf,
  hostOf,
  nameIn,
  pathOf,
  rawPathOf,
  schemeOf,
} from './client-request.ts'
import { during, type PdkContext, type PdkFunction, withBody, withRequest } from './context.ts'
import { getHeadersSource, tableOfFields } from './fields.ts'
import { warnOfDifference } from './ngx-differences.ts'
import { decodeArguments } from './uri-coding.ts'

/** Creates a PDK function without arguments that reports a fact about the request, in all of its phases. */
export function requestGetter(read: (request: PluginRequest) => HostValue): PdkFunction {
  return (context) => read(context.stateIn(withRequest).request)
}

export const kongRequest: LuaLibrary<PdkContext> = {
  name: 'kong.request',
  kind: 'global',
  functions: {
    get_scheme: requestGetter(schemeOf),
    get_host: requestGetter(hostOf),
    get_port: requestGetter(({ incoming }) => incoming.localPort),
    get_forwarded_scheme: requestGetter(forwardedSchemeOf),
    get_forwarded_host: requestGetter((request) => nameIn(forwarded(request, 'host') ?? hostOf(request))),
    get_forwarded_port(context) {
      const { request } = context.stateIn(withRequest)
      const { localPort } = request.incoming
      return forwardedPortOf(request) ?? context.host.publicPorts?.get(localPort) ?? localPort
    },
    get_forwarded_path: requestGetter((request) => forwarded(request, 'path') ?? pathOf(request)),
    get_forwarded_prefix: requestGetter((request) => forwarded(request, 'prefix') ?? request.prefix),
    get_http_version: requestGetter(({ incoming }) => Number(incoming.httpVersion)),
    get_method: requestGetter(({ method }) => method),
    get_path: requestGetter(pathOf),
    get_raw_path: requestGetter(rawPathOf),
    get_path_with_query: requestGetter(({ incoming }) => pathAndQuery(incoming.target)),
    get_raw_query: requestGetter(({ query }) => query ?? ''),
    get_query: requestGetter(({ query }) => decodeArguments(query)),
    get_query_arg: during(withRequest, ({ request }, name) => {
      const value = decodeArguments(request.query).get(text(name, 'query argument name'))
      return Array.isArray(value) ? value[0] : value
    }),
    get_header: during(withRequest, headerOf),
    get_raw_body: (context, bytesMax) => withRequestBody(context, bytesMax, (body) => body),
    get_body: parsedBodyOf,
    get_start_time: requestGetter(({ incoming }) => Math.floor(incoming.receivedAt)),
    get_uri_captures: requestGetter(capturesOf),
  },
  internals: { headers: during(withRequest, ({ fields }) => tableOfFields(fields)) },
  source: getHeadersSource,
  names: ['get_headers'],
}

function parsedBodyOf(
  context: PdkContext,
  givenType: LuaValue,
  _argumentsMax: LuaValue,
  bytesMax: LuaValue,
): HostResult | Promise<HostResult> {
  const state = context.stateIn(withBody)
  const contentType = typeof givenType === 'string' ? givenType : state.fields.all('content-type')[0]
  const length = Number(state.request.headers.get('content-length') ?? 0)
  if (isParsedType(contentType) || length <= context.thread.options.heldBytesMax)
    return withRequestBody(context, bytesMax, (body) => parseBody(body, contentType, context.host.memory))
  // A large upload of another type streams through, unless the code later requests its bytes.
  state.isBodySkipped = true
  return parseBody(Buffer.alloc(0), contentType, undefined)
}

/**
 * @param bytesMax  is ignored. Kong returns nil for a larger body, so a client could pad its body to bypass a
 *   security plugin
 */
function withRequestBody(
  context: PdkContext,
  bytesMax: LuaValue,
  convert: (body: Buffer) => HostResult,
): HostResult | Promise<HostResult> {
  const state = context.stateIn(withBody)
  const use = (body: Buffer) => {
    if (Number(bytesMax) > 0 && body.length > Number(bytesMax))
      warnOfDifference(context, 'kong.request.get_body and get_raw_body ignore max_allowed_file_size')
    return convert(body)
  }
  if (context.phase !== 'response') return state.readBody().then(use)
  if (state.body) return use(state.body)
  return results(undefined, 'the request body is incomplete, or larger than proxy.held_body_max')
}

function forwardedPortOf(request: PluginRequest): number | undefined {
  const candidates = [forwarded(request, 'port'), /:(\d+)$/.exec(forwarded(request, 'host') ?? '')?.[1]]
  return candidates.map(Number).find((port) => Number.isInteger(port) && port >= 1 && port <= 65_535)
}

function capturesOf({ captures = {} }: PluginRequest): HostValue {
  const [unnamed, named] = [new LuaTable(), new LuaTable()]
  unnamed.markedAsArray = true
  for (const [key, value] of Object.entries(captures)) {
    if (/^\d+$/.test(key)) unnamed.set(Number(key), toBytes(value))
    else named.set(key, toBytes(value))
  }
  return { unnamed, named }
}
