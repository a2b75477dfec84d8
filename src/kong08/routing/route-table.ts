// Indexes of APIs by host and path, updated API by API. A lookup takes a step for each label of the host and
// each segment of the path, however many APIs there are.

import type { Row } from '../../base/json.ts'
import { normalizeHostName } from '../../base/net/host-name.ts'
import { addRow, byAge, removeRow, SegmentTrie } from './segment-trie.ts'

export class RouteTable {
  readonly #rows = new Map<string, Row>()
  readonly #hosts = new Map<string, Row[]>()
  /** Stores `*.example.org` under the labels org, example. */
  readonly #suffixes = new SegmentTrie()
  /** Stores `example.*` under the label example. */
  readonly #prefixes = new SegmentTrie()
  readonly #paths = new SegmentTrie()

  get size(): number {
    return this.#rows.size
  }

  get(id: string): Row | undefined {
    return this.#rows.get(id)
  }

  /** Replaces the row with the same id. */
  set(row: Row): void {
    const id = String(row.id)
    this.remove(id)
    this.#rows.set(id, row)
    this.#index(row)
  }

  remove(id: string): void {
    const current = this.#rows.get(id)
    if (!current) return
    this.#rows.delete(id)
    this.#unindex(current)
  }

  /** @param host  as `normalizeHostName` returns it */
  exact(host: string): Row | undefined {
    return this.#hosts.get(host)?.[0]
  }

  /** Returns the matching wildcard with the longest literal part; among equals, the oldest. */
  wildcard(host: string): Row | undefined {
    if (this.#prefixes.isEmpty && this.#suffixes.isEmpty) return undefined
    const labels = host.split('.')
    const last = labels.length - 1
    // The star matches at least one character, so some text must remain for it.
    const right = this.#prefixes.longest(labels, labels[last] === '' ? last - 1 : last)
    const left = this.#suffixes.longest(labels.toReversed(), labels[0] === '' ? last - 1 : last)
    if (!left || !right) return left ?? right
    const byLiteral = String(right.request_host).length - String(left.request_host).length
    return (byLiteral || byAge(left, right)) > 0 ? right : left
  }

  /** Returns the API with the longest request_path that is a prefix of `path`. */
  path(path: string): Row | undefined {
    return path.startsWith('/') ? this.#paths.longestOfPath(path) : undefined
  }

  #index(row: Row): void {
    const { host, path } = keysOf(row)
    if (host?.kind === 'exact') {
      const rows = this.#hosts.get(host.name)
      if (rows) addRow(rows, row)
      else this.#hosts.set(host.name, [row])
    } else if (host) this.#trieOf(host).insert(host.labels, row)
    if (path) this.#paths.insert(path, row)
  }

  #unindex(row: Row): void {
    const { host, path } = keysOf(row)
    if (host?.kind === 'exact') {
      const rows = this.#hosts.get(host.name) ?? []
      removeRow(rows, row)
      if (rows.length === 0) this.#hosts.delete(host.name)
    } else if (host) this.#trieOf(host).remove(host.labels, row)
    if (path) this.#paths.remove(path, row)
  }

  #trieOf({ kind }: Wildcard): SegmentTrie {
    return kind === 'suffix' ? this.#suffixes : this.#prefixes
  }
}

type Wildcard = { readonly kind: 'suffix' | 'prefix'; readonly labels: readonly string[] }
type Host = { readonly kind: 'exact'; readonly name: string } | Wildcard

/** Returns the keys of `row` in the indexes. */
function keysOf(row: Row): { host: Host | undefined; path: readonly string[] | undefined } {
  const { request_host, request_path } = row
  return {
    host: typeof request_host === 'string' && request_host !== '' ? hostKey(request_host) : undefined,
    path: typeof request_path === 'string' && request_path !== '' ? segmentsOf(request_path) : undefined,
  }
}

function hostKey(requestHost: string): Host {
  const name = normalizeHostName(requestHost)
  if (name.startsWith('*.')) return { kind: 'suffix', labels: name.slice(2).split('.').reverse() }
  if (name.endsWith('.*')) return { kind: 'prefix', labels: name.slice(0, -2).split('.') }
  return { kind: 'exact', name }
}

/** `/a/b` has the segments a and b; `/` has none, since it is a prefix of every path. */
function segmentsOf(path: string): string[] {
  return path === '/' ? [] : path.slice(1).split('/')
}
