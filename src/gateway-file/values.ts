// Reads the text of a file, YAML or JSON, into values with their places. The YAML library's own conversion loses places,
// and refuses harmless files: those with a key or an anchor that is used often.
import { Composer, type CST, isScalar, LineCounter, Parser } from 'yaml'
import { isObject, type Json, type JsonObject } from '../base/json.ts'
import { decodeText } from '../base/text.ts'
import { FileInvalid, NotFilled } from './errors.ts'
import type { Placeholders } from './placeholders.ts'
import { listOf, type Member, mapOf, merge, placeOf, type TextFile } from './places.ts'
import { parsePlainYaml } from './plain-yaml.ts'
import type { Report } from './report.ts'
import {
  fromLibrary,
  type ListNode,
  type MapNode,
  type ScalarNode,
  type SyntaxNode,
  scalarAt,
} from './syntax.ts'
import { parsePlain } from './texts.ts'

export interface InputFile {
  /** As messages call it. */
  readonly name: string
  readonly bytes: Uint8Array
}

/** Reading them takes 3 s, and blocks the thread. */
export const entitiesMax = 20_000
/** More than so many entities with all fields have. */
const bytesMax = 16 * 2 ** 20
/** Aliases of aliases can stand for any number of values. */
const valuesMax = 4_000_000
/** More than any entity needs. The library computes for seconds and fails at some thousand. */
const levelsMax = 100

/**
 * @param report  gets the faults that do not keep the rest from being read
 * @throws {FileInvalid}
 */
export function readValues({ name, bytes }: InputFile, placeholders: Placeholders, report: Report): Member {
  if (bytes.length > bytesMax) throw new FileInvalid(`${name} is larger than 16 MB`, { file: name })
  const text = decodeText(bytes)
  if (text === undefined) throw new FileInvalid(`${name} is neither UTF-8 nor UTF-16`, { file: name })
  const file: TextFile = { name, lines: new LineCounter() }
  const [root = scalarAt(0, '', true), second] = parse(placeholders.mark(text.replace(/\r\n?/g, '\n')), file)
  if (second) report.add({ file, offset: second.offset }, 'a second document begins here, and one is read')
  return new ValueReader(file, placeholders, report).read(root)
}

const quoteStars = 'put a text that begins with * in quotes'

/** What people did not mean to write, where the library's message does not say it. */
const causes: readonly (readonly [RegExp, string])[] = [
  [/^Tabs are/, 'indent with blanks, not with tabs'],
  [/^Alias /, quoteStars],
  [/^Invalid escape/, 'put the text in single quotes, which need no escapes'],
  [/^```/m, 'take out the lines that begin with ```'],
  [/^\s*\/\//m, 'a comment begins with #'],
  [/[:-]\u00a0/, 'the file has no-break spaces: replace them by blanks'],
  [/^Implicit keys[\s\S]*^ *(?:- )?[a-z_]+:[^\s/]/m, 'put a blank after each colon'],
]

/** @returns  the documents with content */
function parse(text: string, file: TextFile): SyntaxNode[] {
  const fail = (offset: number, message: string, hint?: string): never => {
    throw new FileInvalid(message, placeOf({ file, offset }), hint)
  }
  // Many more are refused before they are parsed. Maps in lists can be something else than entities.
  const maps = text.match(/^ *- [^:\n]+:(?: |$)|[[,]\s*\{/gm) ?? []
  if (maps.length > 3 * entitiesMax)
    throw new FileInvalid(`${file.name} has more than ${entitiesMax} entities`, { file: file.name })
  const plain = parsePlainYaml(text)
  if (plain) {
    file.lines.addNewLine(0)
    for (const { index } of text.matchAll(/\n/g)) file.lines.addNewLine(index + 1)
    return [plain]
  }
  const tokens = [...new Parser(file.lines.addNewLine).parse(text)]
  if (tokens.some(isTooDeep)) fail(0, `maps and lists are nested more than ${levelsMax} levels deep`)
  const options = { schema: 'failsafe', uniqueKeys: false, merge: false } as const
  const documents = [...new Composer(options).compose(tokens)]
  for (const { errors } of documents) {
    const [error] = errors
    if (error) {
      const [, hint] = causes.find(([pattern]) => pattern.test(`${error.message}\n${text}`)) ?? []
      fail(error.pos[0], `this is not YAML: ${error.message}`, hint)
    }
  }
  return documents
    .map(({ contents }) => contents)
    .filter((root) => root !== null)
    .filter((root) => !isScalar(root) || root.source)
    .map(fromLibrary)
}

/** Level by level, since the stack may not suffice. */
function isTooDeep(token: CST.Token): boolean {
  let level = [token]
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > levelsMax) return true
    level = level.flatMap(innerTokens)
  }
  return false
}

function innerTokens(token: CST.Token): CST.Token[] {
  if (token.type === 'document') return token.value ? [token.value] : []
  if (!('items' in token)) return []
  return token.items.flatMap(({ key, value }) => [key, value].filter((inner) => !!inner))
}

class ValueReader {
  readonly #file: TextFile
  readonly #placeholders: Placeholders
  readonly #report: Report
  /** With the number of values that each stands for. */
  readonly #anchors = new Map<string, { readonly member: Member; readonly size: number }>()
  #size = 0

  constructor(file: TextFile, placeholders: Placeholders, report: Report) {
    this.#file = file
    this.#placeholders = placeholders
    this.#report = report
  }

  /** @param offset  of the key, for values of a map */
  read(node: SyntaxNode, offset = node.offset): Member {
    const file = this.#file
    if (node.kind === 'alias') {
      const anchor = this.#anchors.get(node.name)
      const text = `*${node.name}`
      if (!anchor) this.#refuse(offset, `${text} has no anchor before it`, quoteStars)
      this.#count(anchor?.size ?? 1, offset)
      return { value: text, ...anchor?.member, file, offset }
    }
    const before = this.#size
    this.#count(1, offset)
    const member =
      node.kind === 'scalar'
        ? this.#readScalar(node, offset)
        : { value: this.#readCollection(node), file, offset }
    if (node.anchor) this.#anchors.set(node.anchor, { member, size: this.#size - before })
    return member
  }

  #readCollection(node: ListNode | MapNode): Json {
    return node.kind === 'map' ? this.#readMap(node) : listOf(node.items.map((item) => this.read(item)))
  }

  #readMap({ pairs }: MapNode): JsonObject {
    const members = new Map<string, Member>()
    const merged: JsonObject[] = []
    for (const [key, value] of pairs) {
      const { offset } = key
      const member = this.read(value, offset)
      if (key.kind !== 'scalar')
        this.#refuse(offset, 'a key must be a text', 'put a value that begins with { in quotes')
      else if (key.text === '<<' && key.isPlain) merged.push(...[member.value].flat().filter(isObject))
      else {
        const name = this.#fill(key)
        const earlier = members.get(name)
        if (earlier)
          this.#refuse(offset, `${name} is already in line ${placeOf(earlier).line}`, 'join the two')
        members.set(name, member)
      }
    }
    // Own values win, then those of the first map.
    return merged.reduce((own, base) => merge(own, base), mapOf(members))
  }

  #readScalar(node: ScalarNode, offset: number): Member {
    const file = this.#file
    const text = this.#fill(node)
    const value = node.isPlain ? parsePlain(text) : text
    if (/^\$(?:[A-Z_]\w*|\{[A-Z_]\w*\})$/.test(node.text))
      this.#report.addFault(new NotFilled(text, placeOf({ file, offset: node.offset })))
    const written = typeof value === 'string' ? undefined : text
    return { value, file, offset, written, isFilled: text !== node.text }
  }

  #fill({ text: marked, offset }: ScalarNode): string {
    const text = this.#placeholders.fill(marked, (...reason) => this.#refuse(offset, ...reason))
    // Postgres refuses them.
    if (text.includes('\0') || !text.isWellFormed())
      this.#refuse(offset, 'the text has a character that cannot be stored: NUL or half a surrogate pair')
    return text
  }

  #count(values: number, offset: number): void {
    this.#size += values
    if (this.#size > valuesMax)
      throw new FileInvalid(
        `more than ${valuesMax} values, aliases included`,
        placeOf({ file: this.#file, offset }),
      )
  }

  #refuse(offset: number, message: string, hint?: string): void {
    this.#report.add({ file: this.#file, offset }, message, hint)
  }
}
