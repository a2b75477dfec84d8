// The fields of Kong's plugin that Troop does not store. Dumps list all of them, so they are accepted and
// dropped unless they turn a feature on.
import { isObject, type Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import type { Alias } from '../../../model/schema.ts'

type Aliases = Readonly<Record<string, Alias>>

export const kongFields: Aliases = {
  ...withoutEffect(['dictionary_name', 'lock_dictionary_name', 'consumer_groups']),
  ...unsupported(['enforce_consumer_groups'], 'this field: add the plugin to each consumer group instead'),
  ...unsupported(
    ['throttling'],
    'throttling.enabled: it rejects requests over the limit immediately',
    'enabled',
  ),
  ...unsupported(['counter_key'], 'this field: use identifier or compound_identifier'),
}

export const kongRedisFields: Aliases = {
  ...withoutEffect(['connect_timeout', 'send_timeout', 'keepalive_backlog', 'keepalive_pool_size']),
  ...withoutEffect(['cluster_max_redirections', 'connection_is_proxied', 'redis_proxy_type']),
  ...withoutEffect(['sentinel_username', 'sentinel_password']),
  ...unsupported(
    ['sentinel_master', 'sentinel_role', 'sentinel_nodes', 'sentinel_addresses'],
    'Redis Sentinel: use redis.host, or the cluster strategy',
  ),
  ...unsupported(
    ['cluster_nodes', 'cluster_addresses'],
    'Redis Cluster: use redis.host, or the cluster strategy',
  ),
  ...unsupported(
    ['cloud_authentication'],
    'this field: use redis.username and redis.password',
    'auth_provider',
  ),
  read_timeout: { type: 'integer', replace: (timeout) => (timeout === null ? {} : { timeout }) },
}

function withoutEffect(names: readonly string[]): Aliases {
  return Object.fromEntries(names.map((name) => [name, { type: 'string', replace: () => ({}) }]))
}

/** @param member  if the field is a record, the member that turns the feature on */
function unsupported(names: readonly string[], feature: string, member?: string): Aliases {
  const error = new Fault('plugin', `Troop does not support ${feature}`)
  const isUsed = (value: Json) => isOn(member && isObject(value) ? value[member] : value)
  return Object.fromEntries(
    names.map((name): [string, Alias] => [
      name,
      { type: 'string', fault: error, replace: (value) => (isUsed(value) ? { [name]: value } : {}) },
    ]),
  )
}

/** A form sends `false` as a string. */
function isOn(value: Json | undefined): boolean {
  return Array.isArray(value) ? value.length > 0 : Boolean(value) && value !== 'false'
}
