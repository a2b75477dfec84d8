// The Admin APIs of a node: Kong 3.9's for services and routes, and Kong 0.8's for APIs.

import { createGatewayAdmin, type GatewayAdminOptions } from '../../admin/kong3/admin.ts'
import { AdminServer, type AdminSetup } from '../../admin/listeners/admin-server.ts'
import { findExposed } from '../../admin/server/access-control.ts'
import type { CleanupStack } from '../../base/cleanup-stack.ts'
import { codeOf } from '../../base/errors.ts'
import {
  type Address,
  formatAddress,
  isLoopback,
  isWildcardHost,
  parseAddress,
  reachableAddress,
} from '../../base/net/address.ts'
import { type Listener, nameListeners } from '../../base/net/listener.ts'
import { createKong08Admin, type Kong08AdminOptions } from '../../kong08/admin/admin.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import { adminSettings, listenerSettings, listenersOf } from '../../settings/listeners.ts'
import { configurationFields, gatewayPluginOptions } from '../host/admin-plugins.ts'
import { tlsPolicyOf } from '../host/network-options.ts'
import { nodeIdOf } from '../host/node-id.ts'
import { routePlugins } from '../host/plugins.ts'
import { isOptional } from '../host/ports.ts'

/** Options of both Admin APIs. */
export interface AdminApisOptions
  extends Omit<Kong08AdminOptions, 'streams' | 'listens'>,
    Omit<GatewayAdminOptions, keyof Kong08AdminOptions | 'nodeId' | 'redaction'> {
  readonly config: Config
  readonly accessLog?: AdminSetup['accessLog']
  /** This node's name in the cluster. */
  readonly name: string
  /** For HTTPS; undefined without it. */
  readonly pair: KeyPair | undefined
}

interface StartOptions {
  readonly resources: CleanupStack
  readonly onListening: (setting: string, address: Address) => void
  /** Prints a line. */
  readonly report: (line: string) => void
}

const apis = [listenerSettings.kong08Admin, listenerSettings.admin] as const

type Api = (typeof apis)[number]

/** The configured listeners of both APIs. */
export function adminListeners(config: Config): Listener[] {
  return listenersOf(config, adminSettings)
}

export class AdminApis {
  readonly #servers: (readonly [api: Api, server: AdminServer])[] = []

  async start(options: AdminApisOptions, { resources, onListening, report }: StartOptions): Promise<void> {
    const { config, pair } = options
    for (const api of apis) {
      const listeners = nameListeners(listenersOf(config, api), api)
      if (listeners.length === 0) continue
      if (findExposed({ ...options, listens: listenersOf(config, api) }))
        report('Without admin_api_token, the Admin API serves only health and metrics to other machines')
      const server = new AdminServer(setupOf(api, options), pair)
      resources.use(api[0], server)
      this.#servers.push([api, server])
      for (const [name, listener] of listeners) {
        try {
          onListening(name, await server.start(listener))
        } catch (error) {
          if (!isOptional(config, name) || codeOf(error) !== 'EADDRINUSE') throw error
          report(`${formatAddress(listener)} is in use: no Admin API for services and routes (admin_listen)`)
        }
      }
    }
  }

  /** @throws {TroopError} `plugin-broken` if the path of a plugin's route is taken */
  check(options: AdminApisOptions): void {
    for (const [api, server] of this.#servers) server.check(setupOf(api, options))
  }

  reload(options: AdminApisOptions): void {
    for (const [api, server] of this.#servers) server.reload(setupOf(api, options), options.pair)
  }
}

function setupOf(api: Api, all: AdminApisOptions): AdminSetup {
  const { config, plugins, name } = all
  const listens = listenersOf(config, api)
  const isLocalOnly = api.some((setting) => config.fromKong.includes(setting))
  const createApp: AdminSetup['createApp'] = (streams) =>
    api[0] === 'admin_api_listen'
      ? createKong08Admin({
          ...all,
          listens,
          streams,
          otherConfigurations: [configurationFields(routePlugins(plugins))],
        })
      : createGatewayAdmin({
          ...all,
          ...gatewayPluginOptions(plugins),
          listens,
          isLocalOnly,
          streams,
          nodeId: nodeIdOf(name),
        })
  return { ...all, tlsPolicy: tlsPolicyOf(config), trustedIps: config.trusted_ips, createApp }
}

/**
 * Returns the URL at which people on other machines reach the Admin UI, HTTPS if possible. A loopback address
 * counts only if the whole cluster is on one machine.
 * @param listeners   bound addresses by setting
 * @param advertised  this node's address in the cluster
 */
export function adminUiUrl(listeners: Readonly<Record<string, string>>, advertised: string): string | null {
  const advertisedHost = parseAddress(advertised)?.host ?? ''
  for (const [scheme, setting] of [
    ['https', 'admin_ssl_listen'],
    ['http', 'admin_listen'],
  ] as const) {
    const named = Object.entries(listeners).filter(([name]) => name.startsWith(setting))
    const address = named
      .flatMap(([, text]) => parseAddress(text) ?? [])
      .map((bound) => reachableAddress(bound, advertisedHost))
      .find(({ host }) => !isWildcardHost(host) && (!isLoopback(host) || isLoopback(advertisedHost)))
    if (address) return `${scheme}://${formatAddress(address)}`
  }
  return null
}
