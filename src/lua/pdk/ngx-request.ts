// `ngx.req` and `ngx.resp`: nginx's own names for much of `kong.request`, `kong.service.request` and `kong.response`.
import { LuaFault } from '../runtime/errors.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { LuaTable, stringArgument } from '../runtime/values.ts'
import { beforeUpstream, during, type PdkContext, withBody, withRequest } from './context.ts'
import { assignField, getHeadersSource, tableOfFields } from './fields.ts'
import { ofRequest } from './kong-request.ts'
import { responseFieldsOf } from './kong-response.ts'
import { methods, setMethod, setQuery } from './kong-service.ts'
import { decodeArguments, encodeArguments } from './uri-coding.ts'

export const ngxReq: LuaLibrary<PdkContext> = {
  name: 'ngx.req',
  kind: 'global',
  functions: {
    get_method: ofRequest(({ method }) => method),
    set_method: during(beforeUpstream, (state, id) =>
      setMethod(state, methods[Math.log2(Number(id)) - 1] ?? String(id)),
    ),
    http_version: ofRequest(({ incoming }) => Number(incoming.httpVersion)),
    start_time: ofRequest(({ incoming }) => Math.floor(incoming.receivedAt) / 1000),
    set_header: during(withRequest, ({ fields }, name, value) => assignField(fields, name, value)),
    clear_header: during(withRequest, ({ fields }, name) => assignField(fields, name, undefined)),
    get_uri_args: ofRequest(({ query }) => decodeArguments(query)),
    set_uri_args: during(beforeUpstream, (state, query) =>
      setQuery(
        state,
        query instanceof LuaTable ? encodeArguments(query) : stringArgument(query, 1, 'set_uri_args'),
      ),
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
    get_body_data: during(withRequest, ({ body }) => (body?.length ? body : undefined)),
    // A body is never kept in a file.
    get_body_file: () => undefined,
    set_body_data: during(beforeUpstream, (state, body) =>
      state.setBody(stringArgument(body, 1, 'set_body_data')),
    ),
    get_post_args: during(withRequest, ({ body }) => {
      if (!body) throw new LuaFault('no request body found; maybe you should turn on lua_need_request_body?')
      return decodeArguments(body.toString('latin1'))
    }),
  },
  internals: { headers: during(withRequest, ({ fields }) => tableOfFields(fields)) },
  source: getHeadersSource,
  names: ['get_headers'],
}

export const ngxResp: LuaLibrary<PdkContext> = {
  name: 'ngx.resp',
  kind: 'global',
  internals: { headers: during(withRequest, (state) => tableOfFields(responseFieldsOf(state))) },
  source: getHeadersSource,
  names: ['get_headers'],
}
