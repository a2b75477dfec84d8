// Parses YAML with the library when plain-yaml.ts gives up, and explains syntax errors.
import type { CST, Scalar } from 'yaml'
import { loadYaml } from '../../../base/packages.ts'
import { FileInvalid } from '../errors.ts'
import { locationOf, type TextFile } from './source-locations.ts'
import { type Pair, type SyntaxNode, scalarAt, typeTags } from './syntax.ts'

/**
 * No entity is nested this deeply. At a few thousand levels, the library computes for seconds and then fails.
 */
const maxDepth = 100

export const quoteAsteriskHint = 'quote strings that start with *'

/**
 * Hints for common mistakes that the library's message does not explain. Each pattern is tested against that
 * message followed by the file's text.
 */
const syntaxHints: readonly (readonly [RegExp, string])[] = [
  [/^Tabs are/, 'indent with spaces, not tabs'],
  [/^Alias /, quoteAsteriskHint],
  [/^Invalid escape/, 'put the string in single quotes, which need no escaping'],
  [/^```/m, 'remove the lines that start with ```'],
  [/^\s*\/\//m, 'comments start with #'],
  [/[:-]\u00a0/, 'the file contains non-breaking spaces: replace them with regular spaces'],
  [/^Implicit keys[\s\S]*^ *(?:- )?[a-z_]+:[^\s/]/m, 'put a space after each colon'],
  // Kong's parser, libyaml, does not require this indentation, so a file that Kong reads can fail here.
  [
    /^Flow \w+ in block collection/,
    'close the bracket, and indent the lines inside it further than their key',
  ],
  [/^Missing closing .quote/, 'close the quotes, and indent the lines inside them further than their key'],
]

/** This error is ignored: Kong's parser accepts `"text"# note`, and the library still parses it correctly. */
const ignoredErrorPattern = /^Comments must be separated/

/**
 * Returns the root of each document that is not empty.
 * @throws {FileInvalid} if the text is not YAML, or is nested too deeply
 */
export function parseLibraryYaml(text: string, file: TextFile): SyntaxNode[] {
  const { Composer, isScalar, Parser } = loadYaml()
  const fail = (offset: number, message: string, hint?: string): never => {
    throw new FileInvalid(message, locationOf({ file, offset }), hint)
  }
  const tokens = [...new Parser().parse(text)]
  if (tokens.some(isTooDeep)) fail(0, `maps and lists are nested more than ${maxDepth} levels deep`)
  const options = { schema: 'failsafe', uniqueKeys: false, merge: false } as const
  const documents = [...new Composer(options).compose(tokens)]
  const error = documents
    .flatMap(({ errors }) => errors)
    .find(({ message }) => !ignoredErrorPattern.test(message))
  if (error) {
    const [, hint] = syntaxHints.find(([pattern]) => pattern.test(`${error.message}\n${text}`)) ?? []
    fail(error.pos[0], `invalid YAML: ${error.message}`, hint)
  }
  return documents
    .map(({ contents }) => contents)
    .filter((root) => root !== null)
    .filter((root) => !isScalar(root) || root.source)
    .map((root) => convert(root, text))
}

/** Walks the tokens level by level, because recursion could overflow the stack. */
function isTooDeep(token: CST.Token): boolean {
  let level = [token]
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > maxDepth) return true
    level = level.flatMap(innerTokens)
  }
  return false
}

function innerTokens(token: CST.Token): CST.Token[] {
  if (token.type === 'document') return token.value ? [token.value] : []
  if (!('items' in token)) return []
  return token.items.flatMap(({ key, value }) => [key, value].filter((inner) => !!inner))
}

/**
 * Converts a node of the library to a `SyntaxNode`. A missing node, such as the value of `? key`, becomes an
 * empty scalar.
 */
function convert(node: unknown, text: string): SyntaxNode {
  const { isAlias, isMap, isScalar, isSeq } = loadYaml()
  if (!isAlias(node) && !isMap(node) && !isSeq(node) && !isScalar(node)) return scalarAt(0, '', true)
  const offset = node.range?.[0] ?? 0
  if (isAlias(node)) return { kind: 'alias', offset, name: node.source }
  const { anchor } = node
  const tag = node.tag?.replace('tag:yaml.org,2002:', '!!')
  if (isSeq(node))
    return { kind: 'list', offset, anchor, tag, items: node.items.map((item) => convert(item, text)) }
  if (isScalar(node)) {
    const isPlain = tag === undefined ? node.type === 'PLAIN' : typeTags.includes(tag)
    return { kind: 'scalar', offset, anchor, tag, text: contentOf(node, tag, text), isPlain }
  }
  const pairs = node.items.map(
    ({ key, value }): Pair => ({ key: convert(key, text), value: convert(value, text) }),
  )
  return { kind: 'map', offset, anchor, tag, pairs }
}

function contentOf(
  { type, value, source = '', range }: Scalar,
  tag: string | undefined,
  text: string,
): string {
  if (tag === '!!binary') return String(value)
  const isBlock = type === 'BLOCK_LITERAL' || type === 'BLOCK_FOLDED'
  // If a block scalar ends a file that has no final newline, the library adds one, which would change the
  // value.
  const lacksLineEnd =
    isBlock && range?.[1] === text.length && text.slice(text.lastIndexOf('\n')).trim() !== ''
  return lacksLineEnd ? source.replace(/\n$/, '') : source
}
