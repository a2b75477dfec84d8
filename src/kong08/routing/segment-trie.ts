// A trie of rows for longest-prefix matching on lists of segments, in one step per segment. It serves path
// prefixes, and host wildcards at either end.
import type { Row } from '../../base/json.ts'

export class SegmentTrie {
  readonly #root = createNode()

  get isEmpty(): boolean {
    return this.#root.children === undefined && this.#root.rows.length === 0
  }

  insert(segments: readonly string[], row: Row): void {
    let node = this.#root
    for (const segment of segments) {
      node.children ??= new Map()
      let child = node.children.get(segment)
      if (!child) {
        child = createNode()
        node.children.set(segment, child)
      }
      node = child
    }
    addRow(node.rows, row)
  }

  /** Removes `row`, the same object that was inserted, and branches that become empty. */
  remove(segments: readonly string[], row: Row): void {
    const nodes = [this.#root]
    for (const segment of segments) {
      const child = nodes.at(-1)?.children?.get(segment)
      if (!child) return
      nodes.push(child)
    }
    removeRow((nodes.at(-1) as Node).rows, row)
    for (let i = segments.length; i > 0; i--) {
      const { rows, children } = nodes[i] as Node
      if (rows.length > 0 || children) return
      const parent = nodes[i - 1] as Node
      parent.children?.delete(segments[i - 1] as string)
      if (parent.children?.size === 0) parent.children = undefined
    }
  }

  /** Returns the row of the longest prefix of `segments` that has one, at most `depthMax` segments long. */
  longest(segments: readonly string[], depthMax = segments.length): Row | undefined {
    let node = this.#root
    let best = node.rows[0]
    for (let depth = 0; depth < depthMax; depth++) {
      const child = node.children?.get(segments[depth] as string)
      if (!child) return best
      node = child
      best = node.rows[0] ?? best
    }
    return best
  }

  /**
   * Returns the row with the longest prefix of `path`, which starts with `/`. The path is split only as far
   * as there are rows.
   */
  longestOfPath(path: string): Row | undefined {
    let node = this.#root
    let best = node.rows[0]
    for (let from = 1; node.children && from <= path.length && path !== '/'; ) {
      const slash = path.indexOf('/', from)
      const to = slash < 0 ? path.length : slash
      const child = node.children.get(path.slice(from, to))
      if (!child) return best
      node = child
      best = node.rows[0] ?? best
      from = to + 1
    }
    return best
  }
}

interface Node {
  /** Undefined in leaves: 100,000 empty maps would take most of the memory. */
  children: Map<string, Node> | undefined
  /** Usually none or one. Two exist only between the events of one transaction. */
  readonly rows: Row[]
}

function createNode(): Node {
  return { children: undefined, rows: [] }
}

/** Adds `row` in order of age: the oldest of several rows with the same key wins. */
export function addRow(rows: Row[], row: Row): void {
  rows.push(row)
  rows.sort(byAge)
}

export function removeRow(rows: Row[], row: Row): void {
  const i = rows.indexOf(row)
  if (i >= 0) rows.splice(i, 1)
}

/** Older rows first. Ids break ties, so that all nodes agree. */
export function byAge(a: Row, b: Row): number {
  return Number(a.created_at) - Number(b.created_at) || (String(a.id) < String(b.id) ? -1 : 1)
}
