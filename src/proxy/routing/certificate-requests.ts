// Decides by the server name whether a client certificate is requested in a TLS handshake. This only spares
// browsers the certificate dialog on other server names. Plugins check each request, regardless of the server
// name of its connection.
import { isIP } from 'node:net'
import { normalizeHostName } from '../../base/net/host-name.ts'
import type { PluginRow } from '../../model/entity-rows.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { RouteTables } from './plans/route-tables.ts'
import { isNameMatch, type NamePattern, parseNamePattern } from './router/name-pattern.ts'
import { isForRequests, type Route } from './router/route.ts'

/** The server names on which one plugin configuration requests a client certificate. */
interface CertificateDemand {
  readonly names: readonly NamePattern[]
  /** The ids of the CA certificates that are listed in the certificate request. */
  readonly announced: readonly string[]
}

const anyName: NamePattern = { kind: 'ending', text: '', port: undefined }
/** Clients send no server name when they connect to an IP address (RFC 6066, 3). */
const noName: NamePattern = { kind: 'exact', text: '', port: undefined }

export class CertificateRequests {
  readonly #tables: RouteTables
  readonly #plugins: readonly Plugin[]
  #cache: { readonly revision: number; readonly demands: readonly CertificateDemand[] } | undefined

  constructor(tables: RouteTables, plugins: readonly Plugin[]) {
    this.#tables = tables
    this.#plugins = plugins.filter(({ asksForCertificate }) => asksForCertificate)
  }

  get isUsed(): boolean {
    return this.#plugins.some(({ name }) => this.#tables.plugins.hasName(name))
  }

  /**
   * Returns the CA certificates (PEM) to list in the certificate request, or undefined if no client
   * certificate is requested.
   * @param serverName  empty if the client sent no server name
   */
  authoritiesFor(serverName: string): readonly string[] | undefined {
    if (!this.isUsed) return undefined
    const name = normalizeHostName(serverName)
    const demands = this.#demands().filter(({ names }) => names.some((one) => isNameMatch(one, name)))
    if (demands.length === 0) return undefined
    const ids = new Set(demands.flatMap(({ announced }) => announced))
    return [...ids].flatMap((id) => (this.#tables.authority(id)?.cert as string | undefined) ?? [])
  }

  #demands(): readonly CertificateDemand[] {
    const { revision } = this.#tables
    if (this.#cache?.revision !== revision) this.#cache = { revision, demands: this.#findDemands() }
    return this.#cache.demands
  }

  #findDemands(): CertificateDemand[] {
    const { plugins, routes } = this.#tables
    let byService: Map<unknown, Route[]> | undefined
    const namesFor = ({ route, service }: PluginRow): NamePattern[] => {
      if (route != null) return namesOf(routes.get(route))
      if (service == null) return [anyName]
      byService ??= Map.groupBy(routes.all(), (one) => one.service)
      return (byService.get(service) ?? []).flatMap(namesOf)
    }
    return this.#plugins.flatMap(({ name, asksForCertificate }) =>
      plugins
        .named(name)
        .filter(({ enabled }) => enabled !== false)
        .map((row) => ({
          names: namesFor(row),
          announced: asksForCertificate?.(row.config) ?? [],
        })),
    )
  }
}

function namesOf(route: Route | undefined): NamePattern[] {
  if (!route || !isForRequests(route)) return []
  const names = route.snis?.length ? route.snis : route.hosts
  if (!names?.length) return [anyName]
  return names.map(parseNamePattern).map((name) => (isAddress(name.text) ? noName : name))
}

function isAddress(host: string): boolean {
  return host.startsWith('[') || isIP(host) !== 0
}
