// The syntax tree of a YAML document. The library's node classes are not used, because creating them takes as
// long as the whole parse in plain-yaml.ts.

interface BaseNode {
  readonly offset: number
  readonly anchor?: string | undefined
  /** For example `!!str` or `!ENV`. */
  readonly tag?: string | undefined
}

export interface ScalarNode extends BaseNode {
  readonly kind: 'scalar'
  readonly text: string
  /**
   * Whether the scalar can be a number, a boolean or null: it has neither quotes nor a tag, or has one of
   * `typeTags`.
   */
  readonly isPlain: boolean
}

export interface ListNode extends BaseNode {
  readonly kind: 'list'
  readonly items: readonly SyntaxNode[]
}

export interface MapNode extends BaseNode {
  readonly kind: 'map'
  readonly pairs: readonly Pair[]
}

export interface AliasNode extends BaseNode {
  readonly kind: 'alias'
  readonly name: string
}

export type SyntaxNode = ScalarNode | ListNode | MapNode | AliasNode

export interface Pair {
  readonly key: SyntaxNode
  readonly value: SyntaxNode
}

export function scalarAt(offset: number, text: string, isPlain: boolean): ScalarNode {
  return { kind: 'scalar', offset, text, isPlain }
}

/** A scalar with one of these tags is read as if it had no quotes. */
export const typeTags: readonly string[] = ['!!int', '!!float', '!!bool', '!!null', '!!merge']

const knownTags = [...typeTags, '!', '!!str', '!!binary', '!!timestamp', '!!map', '!!seq']

/** An unknown tag, as in `!ENV NAME`, expects processing that Troop does not do. */
export function isUnknownTag(tag: string | undefined): boolean {
  return tag !== undefined && !knownTags.includes(tag)
}
