// `ngx.req` and `ngx.resp`: nginx's own names for much of `kong.request`, `kong.service.request` and
// `kong.response`.
import { LuaFault } from '../runtime/errors.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { LuaTable, stringArgument } from '../runtime/values.ts'
import {
  beforeUpstream,
  during,
  type PdkContext,
  type PdkFunction,
  withBody,
  withRequest,
} from './context.ts'
import { assignField, type Fields, getHeadersSource, tableOfFields } from './fields.ts'
import { requestGetter } from './kong-request.ts'
import { responseFieldsOf } from './kong-response.ts'
import { methods, setMethod, setQuery } from './kong-service.ts'
import { knownBodyOf, warnOfDifference } from './ngx-differences.ts'
import type { RequestState } from './request-state.ts'
import { encodeArguments, readArguments } from './uri-coding.ts'

/** As with arguments, the table has all headers even if there are more than the code's own limit. */
const headersSource = `${getHeadersSource}
local all_headers = M.get_headers
function M.get_headers(most, is_raw)
  if is_raw then host.warn_of_raw() end
  most = tonumber(most) or 0
  if most > 0 and host.count_headers() > most then return all_headers(), 'truncated' end
  return (all_headers())
end`

export const ngxReq: LuaLibrary<PdkContext> = {
  name: 'ngx.req',
  kind: 'global',
  functions: {
    get_method: requestGetter(({ method }) => method),
    set_method: during(beforeUpstream, (state, id) =>
      setMethod(state, methods[Math.log2(Number(id)) - 1] ?? String(id)),
    ),
    http_version: requestGetter(({ incoming }) => Number(incoming.httpVersion)),
    start_time: requestGetter(({ incoming }) => Math.floor(incoming.receivedAt) / 1000),
    set_header: during(withRequest, ({ fields }, name, value) => assignField(fields, name, value)),
    clear_header: during(withRequest, ({ fields }, name) => assignField(fields, name, undefined)),
    // Troop has neither subrequests nor internal redirects.
    is_internal: () => false,
    set_uri_args: (context, query) =>
      setQuery(
        context.stateIn(beforeUpstream),
        query instanceof LuaTable
          ? encodeArguments(query, context.host.memory)
          : stringArgument(query, 1, 'set_uri_args'),
      ),
    read_body: (context) => {
      const state = context.stateIn(withBody)
      return context.phase === 'response' ? undefined : state.readBody().then(() => undefined)
    },
    set_uri: during(beforeUpstream, (state, uri, jumps) => {
      if (jumps) throw new LuaFault('ngx.req.set_uri cannot jump to another location in Troop')
      state.uri = stringArgument(uri, 1, 'set_uri')
    }),
    discard_body: during(beforeUpstream, (state) => {
      if (!state.body && state.request.incoming.body) state.setBody('')
    }),
    get_body_data(context, limit) {
      context.stateIn(withRequest)
      const body = knownBodyOf(context, 'ngx.req.get_body_data')
      return body?.length ? body.subarray(0, Number(limit) || undefined) : undefined
    },
    // A body is never kept in a file.
    get_body_file: () => undefined,
    set_body_data: during(beforeUpstream, (state, body) =>
      state.setBody(stringArgument(body, 1, 'set_body_data')),
    ),
    get_post_args(context, limit) {
      context.stateIn(withRequest)
      const body = knownBodyOf(context, 'ngx.req.get_post_args')
      if (!body) throw new LuaFault('no request body found; maybe you should turn on lua_need_request_body?')
      return readArguments(body.toString('latin1'), limit, context.host.memory)
    },
  },
  internals: {
    ...headerInternals('ngx.req', ({ fields }) => fields),
    uri_args: during(withRequest, ({ request }, limit) => readArguments(request.query, limit)),
  },
  source: `${headersSource}
function M.get_uri_args(most, given)
  local arguments, truncated = host.uri_args(most)
  if given then
    for name in pairs(given) do given[name] = nil end
    for name, value in pairs(arguments) do given[name] = value end
  end
  if truncated then return given or arguments, truncated end
  return given or arguments
end`,
  names: ['get_headers', 'get_uri_args'],
}

export const ngxResp: LuaLibrary<PdkContext> = {
  name: 'ngx.resp',
  kind: 'global',
  internals: headerInternals('ngx.resp', responseFieldsOf),
  source: headersSource,
  names: ['get_headers'],
}

function headerInternals(
  table: string,
  fieldsOf: (state: RequestState) => Fields,
): Record<string, PdkFunction> {
  return {
    headers: during(withRequest, (state) => tableOfFields(fieldsOf(state))),
    count_headers: during(withRequest, (state) => {
      const fields = fieldsOf(state)
      return fields.names().flatMap((name) => fields.all(name)).length
    }),
    warn_of_raw: (context) =>
      warnOfDifference(
        context,
        `${table}.get_headers gives the names in lower case, also with the argument raw`,
      ),
  }
}
