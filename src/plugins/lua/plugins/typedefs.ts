// The module `kong.db.schema.typedefs`: the predefined fields for plugin schemas.
import { isIP } from 'node:net'
import type { JsonObject } from '../../../base/json.ts'
import * as formats from '../../../model/checks/formats.ts'
import { faultMessage } from '../../../model/errors.ts'
import { Fault } from '../../../model/fault.ts'
import { httpProtocols, protocols } from '../../../model/fields.ts'
import type { Field, Format } from '../../../model/schema.ts'
import { queueFields } from '../../kit/logging/queue-fields.ts'
import { LuaSyntaxError } from '../runtime/errors.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { checkSyntax } from '../runtime/runtime.ts'
import { fromData, stringArgument } from '../runtime/values.ts'
import { toBytes, toText } from '../strings.ts'

const validators = {
  certificate: formats.certificate,
  cookieName: formats.cookieName,
  headerName: formats.headerName,
  host: formats.host,
  hostWithOptionalPort: formats.hostWithOptionalPort,
  ip: (value) => (isIP(value) ? undefined : new Fault('plugin', `not an ip address: ${value}`)),
  ipRange: formats.ipRange,
  luaCode: validateLua,
  name: formats.name,
  path: formats.path,
  privateKey: formats.privateKey,
  routePath: formats.routePath,
  serverName: (value) => formats.host(value) ?? formats.serverName(value),
  tag: formats.tag,
  url: validateUrl,
  wildcardHost: formats.wildcardHost,
  wildcardServerName: formats.serverName,
} satisfies Record<string, Format>

/** The module turns the name of the validator into a function. */
function validated(custom_validator: keyof typeof validators): JsonObject {
  return { type: 'string', custom_validator }
}

function forbiddenReference(reference: string): JsonObject {
  return { type: 'foreign', reference, eq: null }
}

const httpMethod = { type: 'string', match: '^%u+$' }
const protocol = { type: 'string', one_of: protocols }
const protocolSet = { type: 'set', required: true, default: httpProtocols }
const routePath = {
  ...validated('routePath'),
  match_any: { patterns: ['^/', '^~/'], err: 'should start with: / (fixed path) or ~/ (regex path)' },
  match_none: [{ pattern: '//', err: 'must not have empty segments' }],
}
const tag = { ...validated('tag'), required: true }
const queueMembers = Object.entries<Field>(queueFields.queue.fields).map(
  ([name, { check: _, ...field }]) => ({ [name]: field }),
)

const definitions: Readonly<Record<string, object>> = {
  auto_timestamp_ms: { type: 'number', timestamp: true, auto: true },
  auto_timestamp_s: { type: 'integer', timestamp: true, auto: true },
  certificate: validated('certificate'),
  cookie_name: validated('cookieName'),
  header_name: validated('headerName'),
  headers: {
    type: 'map',
    keys: validated('headerName'),
    values: { type: 'array', elements: { type: 'string' } },
  },
  host: validated('host'),
  host_with_optional_port: validated('hostWithOptionalPort'),
  hosts: { type: 'array', elements: validated('wildcardHost') },
  http_method: httpMethod,
  ip: validated('ip'),
  ip_or_cidr: validated('ipRange'),
  key: validated('privateKey'),
  lua_code: { type: 'map', keys: { type: 'string', len_min: 1 }, values: validated('luaCode') },
  methods: { type: 'set', elements: httpMethod },
  name: { ...validated('name'), match: '^[%w._~-]+$' },
  no_consumer: forbiddenReference('consumers'),
  no_route: forbiddenReference('routes'),
  no_service: forbiddenReference('services'),
  path: {
    ...validated('path'),
    starts_with: '/',
    match_none: [{ pattern: '//', err: 'must not have empty segments' }],
  },
  port: { type: 'integer', between: [0, 65_535] },
  protocol,
  protocols: { ...protocolSet, elements: protocol },
  protocols_http: { ...protocolSet, elements: { type: 'string', one_of: httpProtocols } },
  queue: { type: 'record', fields: queueMembers },
  router_path: routePath,
  router_paths: { type: 'array', elements: routePath },
  sni: validated('serverName'),
  tag,
  tags: { type: 'set', elements: tag },
  timeout: { type: 'integer', between: [0, 2 ** 31 - 2] },
  ttl: { type: 'number', between: [0, 1e8] },
  url: validated('url'),
  utf8_name: validated('name'),
  uuid: { type: 'string', uuid: true, auto: true },
  wildcard_host: validated('wildcardServerName'),
}

export const typedefs: LuaLibrary<unknown> = {
  name: 'kong.db.schema.typedefs',
  kind: 'module',
  constants: Object.fromEntries(
    Object.entries(definitions).map(([name, field]) => [name, fromData(field, null)]),
  ),
  internals: {
    validate(_, name, value) {
      const format: Format = validators[name as keyof typeof validators]
      const error = format(toText(stringArgument(value, 1, 'custom_validator')))
      return error ? results(undefined, toBytes(faultMessage(error))) : true
    },
  },
  source: `
local M, host = ...

-- Calling a definition gives a copy with further attributes.
local Definition = {}
function Definition.__call(definition, attributes)
  local field = {}
  for name, value in pairs(definition) do field[name] = value end
  for name, value in pairs(attributes or {}) do field[name] = value end
  return setmetatable(field, Definition)
end

local function bind_validators(field)
  local name = field.custom_validator
  if name then field.custom_validator = function(value) return host.validate(name, value) end end
  if field.elements then bind_validators(field.elements) end
  if field.keys then bind_validators(field.keys) end
  if field.values then bind_validators(field.values) end
end

for _, definition in pairs(M) do
  bind_validators(definition)
  setmetatable(definition, Definition)
end

setmetatable(M, {
  __index = function(_, name) error("typedefs." .. tostring(name) .. " does not exist in Troop", 2) end,
})`,
}

function validateLua(source: string): Fault | undefined {
  try {
    checkSyntax(source, 'code')
    return undefined
  } catch (error) {
    if (!(error instanceof LuaSyntaxError)) throw error
    return new Fault('plugin', `Error parsing function: ${error.message}`)
  }
}

/** Kong requires only a scheme and a host, so a URL may have placeholders. */
function validateUrl(value: string): Fault | undefined {
  const [, scheme, host] = /^(?:([a-z\d][a-z\d+.-]*):)?(?:\/\/([^/?#]+))?/i.exec(value) ?? []
  if (host === undefined) return new Fault('plugin', 'missing host in url')
  return scheme === undefined ? new Fault('plugin', 'missing scheme in url') : undefined
}
