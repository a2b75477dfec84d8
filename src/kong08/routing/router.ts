// Matches requests to APIs: by host first, by path only if no host matches (docs/reference/kong-0.8.md). It
// is an in-memory projection of the table `apis`, updated row by row.

import type { Row } from '../../base/json.ts'
import { normalizeHostName } from '../../base/net/host-name.ts'
import type { Projection, ProjectionBuilder } from '../../catalog/catalog.ts'
import { headerFlags } from '../../proxy/http/field-names.ts'
import type { Headers } from '../../proxy/http/headers.ts'
import { RouteTable } from './route-table.ts'

export interface FoundApi {
  /** The same object as long as the row is unchanged. */
  readonly api: Row
  /**
   * How the API matched. `host`: the host equals its request_host. `wildcard`: the host matches its wildcard.
   * `path`: the path begins with its request_path.
   */
  readonly by: 'host' | 'wildcard' | 'path'
  /** The host that matched, as sent but without port; undefined for a match by path. */
  readonly host: string | undefined
}

export class Router implements Projection {
  #table = new RouteTable()
  #revision = 0

  /** Incremented with every change of the table, so equal revisions give equal matches. */
  get revision(): number {
    return this.#revision
  }

  get isEmpty(): boolean {
    return this.#table.size === 0
  }

  rebuild(): ProjectionBuilder {
    const table = new RouteTable()
    let isChanged = false
    return {
      add: (row) => {
        const current = this.#table.get(String(row.id))
        const kept = current && isSame(current, row) ? current : row
        isChanged ||= kept !== current
        table.set(kept)
        return kept
      },
      commit: () => {
        if (isChanged || table.size !== this.#table.size) this.#revision++
        this.#table = table
      },
    }
  }

  /** Replaces the row with this id, even if `old` differs from it: the old row can't stay behind. */
  patch(old: Row | null, next: Row | null): void {
    const id = String((next ?? old)?.id)
    const current = this.#table.get(id)
    if (current && next && isSame(current, next)) return
    this.#revision++
    if (next) this.#table.set(next)
    else this.#table.remove(id)
  }

  /**
   * @param hosts  from `hostsOf`, in order of precedence
   * @param path   the raw request target up to the first `?`, never decoded
   */
  match(hosts: readonly string[], path: string): FoundApi | null {
    for (const host of hosts) {
      const match = this.#matchHost(host)
      if (match) return match
    }
    const api = this.#table.path(path)
    return api ? { api, by: 'path', host: undefined } : null
  }

  /** Returns the API for the server name of a TLS client, whose path is not known yet. */
  matchServerName(host: string): Row | undefined {
    return this.#matchHost(host)?.api
  }

  #matchHost(host: string): FoundApi | undefined {
    const name = normalizeHostName(host)
    const exact = this.#table.exact(name)
    if (exact) return { api: exact, by: 'host', host }
    const wild = this.#table.wildcard(name)
    return wild && { api: wild, by: 'wildcard', host }
  }
}

/** Returns the values of `Host`, then those of `X-Host-Override`, each without port and white space. */
export function hostsOf(headers: Headers): string[] {
  const hosts: string[] = []
  for (const flag of [headerFlags.host, headerFlags.hostOverride]) {
    for (const { flags, value } of headers.fields) if ((flags & flag) !== 0) hosts.push(withoutPort(value))
  }
  return hosts
}

export function withoutPort(value: string): string {
  const host = value.trim()
  const end = host.startsWith('[') ? host.indexOf(']') + 1 : host.indexOf(':')
  return (end > 0 ? host.slice(0, end) : end === 0 ? '' : host).trim()
}

function isSame(a: Row, b: Row): boolean {
  const columns = Object.keys(a)
  return columns.length === Object.keys(b).length && columns.every((column) => a[column] === b[column])
}
