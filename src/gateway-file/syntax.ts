// The syntax tree of a YAML document. The library's own nodes take as long to create as plain-yaml.ts takes to parse.
import { isAlias, isMap, isScalar, isSeq } from 'yaml'

interface Placed {
  readonly offset: number
  readonly anchor?: string | undefined
}

export interface ScalarNode extends Placed {
  readonly kind: 'scalar'
  readonly text: string
  /** Without quotes or a tag, so that it can stand for a number, a boolean or null. */
  readonly isPlain: boolean
}

export interface ListNode extends Placed {
  readonly kind: 'list'
  readonly items: readonly SyntaxNode[]
}

export interface MapNode extends Placed {
  readonly kind: 'map'
  readonly pairs: readonly Pair[]
}

export interface AliasNode extends Placed {
  readonly kind: 'alias'
  readonly name: string
}

export type SyntaxNode = ScalarNode | ListNode | MapNode | AliasNode

export type Pair = readonly [key: SyntaxNode, value: SyntaxNode]

export function scalarAt(offset: number, text: string, isPlain: boolean): ScalarNode {
  return { kind: 'scalar', offset, text, isPlain }
}

/** Converts a node of the library. A missing one is an empty scalar, as in `? key` without a value. */
export function fromLibrary(node: unknown): SyntaxNode {
  if (!isAlias(node) && !isMap(node) && !isSeq(node) && !isScalar(node)) return scalarAt(0, '', true)
  const offset = node.range?.[0] ?? 0
  if (isAlias(node)) return { kind: 'alias', offset, name: node.source }
  const { anchor } = node
  if (isSeq(node)) return { kind: 'list', offset, anchor, items: node.items.map(fromLibrary) }
  if (isScalar(node))
    return { ...scalarAt(offset, String(node.value), node.type === 'PLAIN' && !node.tag), anchor }
  const pairs = node.items.map(({ key, value }): Pair => [fromLibrary(key), fromLibrary(value)])
  return { kind: 'map', offset, anchor, pairs }
}
