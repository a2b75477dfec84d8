// The settings of a node under the names, and in the forms, that tools for Kong read from `GET /`.

import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import { splitList } from '../../base/list.ts'
import { parseAddress } from '../../base/net/address.ts'

type Listener = { listener: string; ip: string; port: number; ssl: boolean }

/** @param configuration  Troop's settings, without secrets */
export function kongSettings(configuration: JsonObject, database: 'off' | 'postgres'): JsonObject {
  const admin = listenersOf(configuration.admin_listen, configuration.admin_ssl_listen)
  const proxy = listenersOf(configuration.proxy_listen, configuration.proxy_listen_ssl)
  const stream = entriesOf(configuration.stream_listen, [])
  return {
    admin_listen: admin.map(({ listener }) => listener),
    admin_listeners: admin,
    proxy_listen: proxy.map(({ listener }) => listener),
    proxy_listeners: proxy,
    stream_listen: stream.map(({ listener }) => listener),
    stream_listeners: stream,
    // Kong's Ingress Controller uses `database` and `router_flavor` to decide what to send. With `postgres`,
    // it writes to only one node.
    database,
    router_flavor: 'traditional_compatible',
    ...(isObject(configuration.postgres) && postgresSettings(configuration.postgres)),
  }
}

/** Kong has one list for both protocols, in which `ssl` follows an address for HTTPS. */
function listenersOf(plain: Json | undefined, secure: Json | undefined): Listener[] {
  return [...entriesOf(plain, []), ...entriesOf(secure, ['ssl'])]
}

/**
 * Parses a listen setting. Each flag, such as `ssl`, also becomes a boolean field. `off` gives an empty list.
 */
function entriesOf(setting: Json | undefined, implied: readonly string[]): Listener[] {
  return splitList(typeof setting === 'string' ? setting : '').flatMap((entry) => {
    const [text = '', ...written] = entry.split(' ')
    const address = parseAddress(text)
    if (!address) return []
    const flags = [...new Set([...written, ...implied])]
    const listener = [text, ...flags].join(' ')
    const fields = Object.fromEntries(flags.map((flag) => [flag, true]))
    return [{ listener, ip: address.host, port: address.port, ssl: false, ...fields }]
  })
}

function postgresSettings({ host, port, user, database, ssl }: JsonObject): JsonObject {
  return {
    pg_host: host ?? null,
    pg_port: port ?? null,
    pg_user: user ?? null,
    pg_database: database ?? null,
    pg_ssl: isObject(ssl) && ssl.enabled === true,
  }
}
