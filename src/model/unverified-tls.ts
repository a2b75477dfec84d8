// Finds the fields that make Troop use TLS without verifying the server. Files and databases from Kong 3.9
// have them although nobody chose them, since they were its defaults.
import { isObject, type JsonObject, memberAt } from '../base/json.ts'

/** LDAPS, and the global catalog of Active Directory over TLS. */
export const ldapTlsPorts: ReadonlySet<number> = new Set([636, 3269])

/** Returns the remedy if a row accepts any certificate. */
export function describeUnverifiedTls(entity: string, row: JsonObject): string | undefined {
  const field = row.enabled === false ? undefined : findUnverifiedField(entity, row)
  return field && `${field} is off, so anyone on the network path can pose as the server; turn it on`
}

function findUnverifiedField(entity: string, row: JsonObject): string | undefined {
  if (entity === 'services') return row.tls_verify === false ? 'tls_verify' : undefined
  if (entity === 'plugins' && isObject(row.config)) return findInConfig(row.config)
  const { type, https_verify_certificate } = Object(memberAt(row, ['healthchecks', 'active']))
  const isUnverified = https_verify_certificate === false && (type === 'https' || type === 'grpcs')
  return isUnverified ? 'healthchecks.active.https_verify_certificate' : undefined
}

/** Plugins share these field names. A field that is null is off. */
function findInConfig(config: JsonObject): string | undefined {
  const { redis, policy, strategy, ldaps, start_tls, ldap_port } = config
  const isOff = (name: string) => name in config && (!config[name] || config[name] === 'no')
  if ((policy ?? strategy) === 'redis' && isObject(redis) && redis.ssl && !redis.ssl_verify)
    return 'config.redis.ssl_verify'
  if (isOff('verify_ldap_host') && (ldaps || start_tls || ldapTlsPorts.has(Number(ldap_port))))
    return 'config.verify_ldap_host'
  if (isOff('https_verify') && config.https !== false) return 'config.https_verify'
  return isOff('ssl_verify') ? 'config.ssl_verify' : undefined
}
