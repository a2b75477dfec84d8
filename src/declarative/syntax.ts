// The syntax tree of a YAML document. The library's own nodes take as long to create as plain-yaml.ts takes to parse.

interface Placed {
  readonly offset: number
  readonly anchor?: string | undefined
  /** For example `!!str` or `!ENV`. */
  readonly tag?: string | undefined
}

export interface ScalarNode extends Placed {
  readonly kind: 'scalar'
  readonly text: string
  /** Whether it can stand for a number, a boolean or null: it has neither quotes nor a tag, or one of `typeTags`. */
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

/** These give a scalar the meaning that it has without quotes. */
export const typeTags: readonly string[] = ['!!int', '!!float', '!!bool', '!!null', '!!merge']

const knownTags = [...typeTags, '!', '!!str', '!!binary', '!!timestamp', '!!map', '!!seq']

/** Other tags ask the program that reads the file for something, as `!ENV NAME` does. */
export function isUnknownTag(tag: string | undefined): boolean {
  return tag !== undefined && !knownTags.includes(tag)
}
