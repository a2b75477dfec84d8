// The tables that live as long as a request: `kong.ctx.shared`, `kong.ctx.plugin` and `ngx.ctx`.
import type { PluginRequest } from '../../plugin-api/plugin.ts'
import { results } from '../runtime/library.ts'
import { type HostValue, LuaTable, type LuaValue, toBytes, toText } from '../runtime/values.ts'
import { during, type PdkFunction, withRequest } from './context.ts'
import { setCaller, tableOfRow } from './kong-client.ts'

/** The members of `ngx.ctx` and `kong.ctx.shared` that Kong and its plugins set. */
const members: Readonly<Record<string, (request: PluginRequest) => HostValue>> = {
  'ngx.route': ({ route }) => tableOfRow(route),
  'ngx.router_matches': (request) => ({ uri_captures: capturesOf(request) }),
  'ngx.service': ({ service }) => tableOfRow(service),
  'ngx.authenticated_consumer': ({ consumer }) => tableOfRow(consumer),
  'ngx.authenticated_credential': ({ credential }) => tableOfRow(credential),
  'ngx.authenticated_groups': ({ authenticatedGroups }) => authenticatedGroups?.map(toBytes),
  'ngx.authenticated_jwt_token': ({ verifiedJwt }) => verifiedJwt,
  'shared.authenticated_jwt_token': ({ verifiedJwt }) => verifiedJwt,
}

/** Later plugins depend on these, so they change the request. */
const setters: Readonly<Record<string, (request: PluginRequest, value: LuaValue) => void>> = {
  authenticated_consumer: (request, table) => setCaller(request, 'consumer', table),
  authenticated_credential: (request, table) => setCaller(request, 'credential', table),
  authenticated_groups(request, table) {
    request.authenticatedGroups =
      table instanceof LuaTable ? table.list().map((name) => toText(String(name))) : null
  },
}

export const requestTableInternals: Readonly<Record<string, PdkFunction>> = {
  /** Returns the table, and true if it is new. */
  request_table(context, kind) {
    const { runtime, state, owner } = context
    if (!state) return undefined
    const tables = state.tablesIn(runtime)
    const name = kind === 'plugin' ? `plugin ${owner.name}` : String(kind)
    const kept = tables.get(name)
    if (kept) return kept
    const made = runtime.hold({})
    tables.set(name, made)
    return results(made, true)
  },
  get_member: during(withRequest, ({ request }, name) => members[String(name)]?.(request)),
  set_member: during(withRequest, ({ request }, name, value) => setters[String(name)]?.(request, value)),
}

const setOf = (names: readonly string[]) => `{ ${names.map((name) => `['${name}'] = true`).join(', ')} }`

/** Lua that defines the local function `request_table(kind)`, for `ngx`, `shared` and `plugin`. */
export const requestTableSource = `
local known, settable = ${setOf(Object.keys(members))}, ${setOf(Object.keys(setters))}
local function reader(prefix)
  return function(_, name)
    if type(name) == 'string' and known[prefix .. name] then return host.get_member(prefix .. name) end
  end
end
local metatables = {
  shared = { __index = reader('shared.') },
  ngx = {
    __index = reader('ngx.'),
    __newindex = function(members, name, value)
      if settable[name] then host.set_member(name, value) else rawset(members, name, value) end
    end,
  },
}
local function request_table(kind)
  local members, is_new = host.request_table(kind)
  if is_new then setmetatable(members, metatables[kind]) end
  return members
end
`

function capturesOf({ captures = {} }: PluginRequest): HostValue {
  const keyOf = (name: string) => (/^\d+$/.test(name) ? Number(name) : name)
  return new Map(Object.entries(captures).map(([name, value]) => [keyOf(name), toBytes(value)]))
}
