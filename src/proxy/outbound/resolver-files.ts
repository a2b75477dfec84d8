// Parses the system's hosts file, and the search rules of resolv.conf. `Resolver` itself reads the name
// servers from there.
import type { LookupAddress } from 'node:dns'
import { isIP } from 'node:net'

/** Addresses by lower-case name: IPv4 first, else in the order of the file (hosts(5)). */
export type Hosts = ReadonlyMap<string, readonly LookupAddress[]>

export interface SearchRules {
  readonly domains: readonly string[]
  /** A name with at least this many dots is tried unchanged first. */
  readonly ndots: number
}

export function parseHosts(text: string): Hosts {
  const hosts = new Map<string, LookupAddress[]>()
  for (const [address = '', ...names] of words(text)) {
    const family = isIP(address)
    if (family === 0) continue
    for (const name of names) {
      const lower = name.toLowerCase()
      const all = [...(hosts.get(lower) ?? []), { address, family }]
      hosts.set(
        lower,
        all.sort((a, b) => a.family - b.family),
      )
    }
  }
  return hosts
}

/** The last `search` or `domain` line applies (resolv.conf(5)). */
export function parseSearch(text: string): SearchRules {
  let domains: string[] = []
  let ndots = 1
  for (const [keyword, ...rest] of words(text)) {
    if (keyword === 'search' || keyword === 'domain') domains = rest.map((domain) => domain.toLowerCase())
    const options = keyword === 'options' ? rest.map((option) => /^ndots:(\d+)$/.exec(option)?.[1]) : []
    for (const given of options) if (given !== undefined) ndots = Math.min(15, Number(given))
  }
  return {
    domains: domains.map((domain) => domain.replace(/\.$/, '')).filter((domain) => domain !== ''),
    ndots,
  }
}

/** Returns the names to look up, in order. A name that ends in a dot is fully qualified. */
export function searchCandidates(name: string, { domains, ndots }: SearchRules): string[] {
  if (name.endsWith('.')) return [name.slice(0, -1)]
  const completed = domains.map((domain) => `${name}.${domain}`)
  return name.split('.').length > ndots ? [name, ...completed] : [...completed, name]
}

/** Returns the words of each line, without comments. */
function words(text: string): string[][] {
  return text
    .split('\n')
    .map((line) => line.replace(/[#;].*/, '').trim())
    .filter((line) => line !== '')
    .map((line) => line.split(/\s+/))
}
