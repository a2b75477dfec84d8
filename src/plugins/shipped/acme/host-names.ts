// Decides which names get certificates. Only the configuration counts: no client can trigger an order with a
// TLS handshake.
import type { RouteRow, Unchecked } from '../../../model/entity-rows.ts'

export interface Domains {
  readonly domains?: readonly string[] | null
  readonly allow_any_domain?: boolean | null
}

/**
 * True for a lowercase name that HTTP-01 can validate: not an IP address, not a wildcard, and at least two
 * labels.
 */
export function isOrderable(name: string): boolean {
  return name.length <= 253 && /^(?:[a-z\d][a-z\d-]{0,62}\.)+[a-z][a-z\d-]{0,62}$/.test(name)
}

export function isAllowed({ domains, allow_any_domain }: Domains, name: string): boolean {
  if (!isOrderable(name)) return false
  return allow_any_domain === true || (domains ?? []).some((entry) => covers(entry.toLowerCase(), name))
}

function covers(entry: string, name: string): boolean {
  if (entry.startsWith('*.')) return name.endsWith(entry.slice(1))
  return entry.endsWith('.*') ? name.startsWith(entry.slice(0, -1)) : entry === name
}

/** Returns the entries with `*`, and `allow_any_domain`, if they cover none of `names`. */
export function unmatchedWildcards(
  { domains, allow_any_domain }: Domains,
  names: readonly string[],
): string[] {
  const isUnmatched = (entry: string) =>
    entry.includes('*') && !names.some((name) => covers(entry.toLowerCase(), name))
  const unmatched = new Set((domains ?? []).filter(isUnmatched))
  return allow_any_domain && names.length === 0 ? [...unmatched, 'allow_any_domain'] : [...unmatched]
}

export const wildcardRemedy =
  "Troop does not order wildcard certificates, so list each name in domains or in a route's hosts, or request it with POST /acme"

export interface NameSources {
  readonly routes: () => readonly Unchecked<RouteRow>[]
  /** Names that already have a certificate from the plugin, or that were requested through the Admin API. */
  readonly known: readonly string[]
  /** The server names of the operator's own certificates, in lower case. */
  readonly own: ReadonlySet<string>
}

export function wantedNames(config: Domains, { routes, known, own }: NameSources): ReadonlySet<string> {
  const listed = (config.domains ?? []).map((entry) => entry.toLowerCase())
  const hasWildcard = config.allow_any_domain || listed.some((entry) => entry.includes('*'))
  const routed = (hasWildcard ? routes() : [])
    .flatMap(namesOf)
    .filter((name) => !own.has(name.replace(/^[^.]*/, '*')) && !own.has(name.replace(/[^.]*$/, '*')))
  return new Set([...listed, ...routed, ...known].filter((name) => !own.has(name) && isAllowed(config, name)))
}

function namesOf({ hosts, snis, protocols }: Unchecked<RouteRow>): readonly string[] {
  // With TLS passthrough, the service presents the certificate.
  if (Array.isArray(protocols) && protocols.includes('tls_passthrough')) return []
  return [hosts ?? [], snis ?? []].flat().map((host) => String(host).toLowerCase().replace(/:\d+$/, ''))
}
