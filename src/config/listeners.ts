// The listeners of a node: the defaults that depend on other listeners, and the ports that two settings share.
import { formatAddress } from '../base/address.ts'
import { type Listener, overlap } from '../base/listener.ts'
import type { ConfigIssue } from './errors.ts'
import type { Loaded } from './load.ts'
import type { SettingName, Values } from './settings.ts'

/** The settings of each server, for HTTP and for HTTPS. The first may have entries for both. */
export const listenerSettings = {
  proxy: ['proxy_listen', 'proxy_listen_ssl'],
  kong08Admin: ['admin_api_listen', 'admin_api_ssl_listen'],
  admin: ['admin_listen', 'admin_ssl_listen'],
} as const

export const adminSettings = [...listenerSettings.kong08Admin, ...listenerSettings.admin] as const

/** Returns the listeners of several settings as one list. */
export function listenersOf<Name extends SettingName>(
  values: Readonly<Record<NoInfer<Name>, readonly Listener[] | undefined>>,
  names: readonly Name[],
): Listener[] {
  return names.flatMap((name) => values[name] ?? [])
}

/** Returns the values in which the listeners that are not set have their defaults. */
export function withDefaultListeners({ values, places }: Loaded): Values {
  const { proxy_listen: proxy } = values
  const isComplete = proxy.length === 0 || proxy.some(({ ssl }) => ssl)
  const isReplaced = isComplete && !places.has('proxy_listen_ssl')
  return withAdminListeners(isReplaced ? { ...values, proxy_listen_ssl: [] } : values)
}

/** The Admin API that is not named gives way: to other listeners, or to the other API on its port. */
function withAdminListeners(values: Values): Values {
  const [admin, api] = [8002, 8001].map((port) => ({ host: '127.0.0.1', port })) as [Listener, Listener]
  const { admin_listen: named } = values
  const leavesApi = !named || (named.length > 0 && !named.some((one) => overlap(one, api)))
  const withApi = { ...values, admin_api_listen: values.admin_api_listen ?? (leavesApi ? [api] : undefined) }
  const isTaken = openListeners(withApi).some(([, other]) => overlap(admin, other))
  return { ...withApi, admin_listen: named ?? (isTaken ? undefined : [admin]) }
}

/** Only one of two listeners on the same port could start. */
export function sharedPorts(values: Values): ConfigIssue[] {
  const open = openListeners(values)
  return open.flatMap(([property, listener], i) =>
    open
      .slice(0, i)
      .filter(([, earlier]) => overlap(listener, earlier))
      .map(([earlier]) => ({
        property,
        reason: earlier === property ? 'has this port twice' : `is the same port as ${earlier}`,
        value: formatAddress(listener),
        remedy: 'give each listener a port of its own',
      })),
  )
}

/** Warns of listeners whose PROXY headers would all be ignored. */
export function untrustedBalancers(values: Values): ConfigIssue[] {
  if (values.trusted_ips.length > 0) return []
  return openListeners(values)
    .filter(([, { proxyProtocol }]) => proxyProtocol)
    .map(([property, listener]) => ({
      property,
      reason: `${formatAddress(listener)} has proxy_protocol, but trusted_ips is empty, so every client gets the address of the load balancer`,
      remedy: 'put the addresses of the load balancers into trusted_ips',
    }))
}

function openListeners(values: Values): (readonly [SettingName, Listener])[] {
  const names = [
    ...Object.values(listenerSettings).flat(),
    'status_listen',
    'cluster_listen',
    'cluster_listen_rpc',
  ] as const
  return names.flatMap((name) => [values[name] ?? []].flat().map((listener) => [name, listener] as const))
}
