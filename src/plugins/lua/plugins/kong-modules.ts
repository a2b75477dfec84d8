// The modules of Kong that only plugins use.
import { kongVersion } from '../../../base/os/version.ts'
import { protocols } from '../../../model/fields.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { typedefs } from './typedefs.ts'

const [major, minor, patch] = kongVersion.split('.').map(Number)

const meta: LuaLibrary<unknown> = {
  name: 'kong.meta',
  kind: 'module',
  constants: {
    _NAME: 'kong',
    _SERVER_TOKENS: `kong/${kongVersion}`,
    _VERSION: kongVersion,
    _VERSION_TABLE: { major, minor, patch },
    version: kongVersion,
  },
}

const deprecation: LuaLibrary<unknown> = {
  name: 'kong.deprecation',
  kind: 'module',
  names: ['raise'],
  source: `local M = ...
M.raise = kong.log.deprecation
setmetatable(M, { __call = function(_, ...) M.raise(...) end })`,
}

const constants: LuaLibrary<unknown> = {
  name: 'kong.constants',
  kind: 'module',
  constants: {
    HEADERS: {
      ADMIN_LATENCY: 'X-Kong-Admin-Latency',
      ANONYMOUS: 'X-Anonymous-Consumer',
      AUTHENTICATED_GROUPS: 'X-Authenticated-Groups',
      CONSUMER_CUSTOM_ID: 'X-Consumer-Custom-ID',
      CONSUMER_GROUPS: 'X-Consumer-Groups',
      CONSUMER_ID: 'X-Consumer-ID',
      CONSUMER_USERNAME: 'X-Consumer-Username',
      CREDENTIAL_IDENTIFIER: 'X-Credential-Identifier',
      FORWARDED_HOST: 'X-Forwarded-Host',
      FORWARDED_PATH: 'X-Forwarded-Path',
      FORWARDED_PREFIX: 'X-Forwarded-Prefix',
      HOST_OVERRIDE: 'X-Host-Override',
      PROXY_LATENCY: 'X-Kong-Proxy-Latency',
      RATELIMIT_LIMIT: 'X-RateLimit-Limit',
      RATELIMIT_REMAINING: 'X-RateLimit-Remaining',
      REQUEST_ID: 'X-Kong-Request-Id',
      RESPONSE_LATENCY: 'X-Kong-Response-Latency',
      SERVER: 'Server',
      UPSTREAM_LATENCY: 'X-Kong-Upstream-Latency',
      UPSTREAM_STATUS: 'X-Kong-Upstream-Status',
      VIA: 'Via',
    },
    PROTOCOLS: protocols,
    RATELIMIT: { PERIODS: ['second', 'minute', 'hour', 'day', 'month', 'year'] },
  },
}

/**
 * Copies of Kong's rate-limiting call this. Troop sends no reports, like a Kong with `anonymous_reports` off
 * (kong/reports.lua).
 */
const reports: LuaLibrary<unknown> = {
  name: 'kong.reports',
  kind: 'module',
  functions: { retrieve_redis_version: () => undefined },
}

const queueSchema: LuaLibrary<unknown> = {
  name: 'kong.tools.queue_schema',
  kind: 'module',
  names: ['fields', 'type'],
  source: 'return require("kong.db.schema.typedefs").queue',
}

/** As in Kong (kong/plugins/acl/groups.lua), the result is both a list and a set. */
const aclGroups: LuaLibrary<unknown> = {
  name: 'kong.plugins.acl.groups',
  kind: 'module',
  forPlugins: true,
  replaceable: true,
  names: ['get_consumer_groups'],
  source: `local M = ...
function M.get_consumer_groups(id)
  local groups = {}
  for acl in kong.db.acls:each_for_consumer({ id = id }) do
    groups[#groups + 1], groups[acl.group] = acl.group, acl.group
  end
  return groups
end`,
}

export const kongModules: readonly LuaLibrary<unknown>[] = [
  typedefs,
  meta,
  { name: '_KONG', kind: 'global', constants: { _NAME: 'kong', _VERSION: kongVersion } },
  deprecation,
  constants,
  reports,
  queueSchema,
  aclGroups,
]
