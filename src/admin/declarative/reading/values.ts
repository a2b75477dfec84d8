// Reads a YAML or JSON file into values with their source locations. The YAML library's own conversion is not
// used: it loses the locations, and rejects harmless files that use a key or an anchor many times.

import { isObject } from '../../../base/json.ts'
import { decodeText } from '../../../base/text-decoding.ts'
import { FileInvalid, NotFilled, ValueDoubtful } from '../errors.ts'
import { parseLibraryYaml, quoteAsteriskHint } from '../yaml/library-yaml.ts'
import { LineIndex } from '../yaml/line-index.ts'
import { hasMoreListedMaps } from '../yaml/listed-maps.ts'
import { parsePlainYaml } from '../yaml/plain-yaml.ts'
import {
  type Content,
  isSame,
  listOf,
  locationOf,
  type Member,
  mapOf,
  membersOf,
  merge,
  type TextFile,
} from '../yaml/source-locations.ts'
import {
  isUnknownTag,
  type ListNode,
  type MapNode,
  type ScalarNode,
  type SyntaxNode,
  scalarAt,
} from '../yaml/syntax.ts'
import type { Placeholders } from './placeholders.ts'
import type { Report } from './report.ts'
import { parsePlain } from './scalar-types.ts'

export interface InputFile {
  /** The name that messages use for the file. */
  readonly name: string
  readonly bytes: Uint8Array
}

export interface FileLimits {
  readonly entitiesMax: number
  readonly bytesMax: number
  readonly valuesMax: number
}

/** The limits for files that a running node reads. */
export const nodeLimits: FileLimits = {
  // Reading this many entities blocks the thread for 3 s.
  entitiesMax: 20_000,
  // This size holds `entitiesMax` entities with all their fields.
  bytesMax: 16 * 2 ** 20,
  // Nested aliases let a small file expand to any number of values.
  valuesMax: 4_000_000,
}

export const importHint = 'use "troop config import" to load a larger file into a new database'

/** The limits for an import, which runs in its own process and must accept any number of entities. */
export const importLimits: FileLimits = {
  entitiesMax: Number.POSITIVE_INFINITY,
  bytesMax: 256 * 2 ** 20,
  valuesMax: 64_000_000,
}

/**
 * Bounds the text that aliases expand to. A plan holds all of it in one string, which V8 limits to 512 MB.
 */
const charactersMax = 256 * 2 ** 20

/**
 * The fields of oas-validation, request-validator and ai-prompt-template that hold a document in another
 * language, where `$ref` or `${{ price }}` has its own meaning.
 */
const documentKeys: ReadonlySet<string> = new Set(['api_spec', 'body_schema', 'schema', 'template'])

/**
 * @param report  receives the errors after which reading can continue
 * @throws {FileInvalid} if the file cannot be decoded or parsed, or exceeds a limit
 */
export function readValues(
  { name, bytes }: InputFile,
  placeholders: Placeholders,
  report: Report,
  limits = nodeLimits,
): Member {
  if (bytes.length > limits.bytesMax)
    throw new FileInvalid(
      `${name} is larger than ${limits.bytesMax / 2 ** 20} MB`,
      { file: name },
      limits === nodeLimits ? importHint : undefined,
    )
  const text = decodeText(bytes)
  if (text === undefined) throw new FileInvalid(`${name} is neither UTF-8 nor UTF-16`, { file: name })
  const marked = placeholders.mark(text.replace(/\r\n?/g, '\n'))
  const file: TextFile = { name, lines: new LineIndex(marked) }
  const [root = scalarAt(0, '', true), second] = parse(marked, file, limits)
  if (second)
    report.add(
      { file, offset: second.offset },
      'a second document starts here, but only one per file is supported',
    )
  return new ValueReader(file, placeholders, report, limits).read(root)
}

/** Returns the root of each document that is not empty. */
function parse(text: string, file: TextFile, { entitiesMax }: FileLimits): SyntaxNode[] {
  // This rejects a huge file before the costly parse. Not every map in a list is an entity, hence the factor.
  const mapsMax = 3 * entitiesMax
  if (hasMoreListedMaps(text, mapsMax))
    throw new FileInvalid(
      `${file.name} has more than ${mapsMax} maps in lists, too many for the limit of ${entitiesMax} entities`,
      { file: file.name },
      importHint,
    )
  const plain = parsePlainYaml(text)
  return plain ? [plain] : parseLibraryYaml(text, file)
}

/** The value of an anchor, with the size that each of its aliases adds to the file. */
interface Anchored {
  readonly member: Member
  readonly values: number
  readonly characters: number
}

class ValueReader {
  readonly #file: TextFile
  readonly #placeholders: Placeholders
  readonly #report: Report
  readonly #limits: FileLimits
  readonly #anchors = new Map<string, Anchored>()
  /** The size read so far. Both counters count an anchor again for each of its aliases. */
  #values = 0
  #characters = 0

  constructor(file: TextFile, placeholders: Placeholders, report: Report, limits: FileLimits) {
    this.#limits = limits
    this.#file = file
    this.#placeholders = placeholders
    this.#report = report
  }

  /** @param offset  where errors are reported; for a value in a map, the offset of its key */
  read(node: SyntaxNode, offset = node.offset, isDocument = false): Member {
    const file = this.#file
    if (node.kind === 'alias') {
      const anchor = this.#anchors.get(node.name)
      const text = `*${node.name}`
      if (!anchor) this.#reportError(offset, `${text} does not refer to an earlier anchor`, quoteAsteriskHint)
      this.#count(anchor?.values ?? 1, anchor?.characters ?? 0, offset)
      return { value: text, ...anchor?.member, file, offset }
    }
    const values = this.#values
    const characters = this.#characters
    this.#count(1, node.kind === 'scalar' ? node.text.length : 0, offset)
    const { anchor, tag } = node
    if (isUnknownTag(tag)) this.#warn(offset, `the tag ${tag} is unknown and has no effect`)
    const member =
      node.kind === 'scalar' ? this.#readScalar(node, offset, isDocument) : this.#readCollection(node, offset)
    if (anchor)
      this.#anchors.set(anchor, {
        member,
        values: this.#values - values,
        characters: this.#characters - characters,
      })
    return member
  }

  #readCollection(node: ListNode | MapNode, offset: number): Member {
    const { value, members } =
      node.kind === 'map' ? this.#readMap(node) : listOf(node.items.map((item) => this.read(item)))
    return { value, members, file: this.#file, offset, tag: node.tag }
  }

  #readMap({ pairs }: MapNode): Required<Content> {
    const members = new Map<string, Member>()
    const merged: Member[] = []
    for (const { key, value } of pairs) {
      const { offset } = key
      const member = this.read(value, offset, key.kind === 'scalar' && documentKeys.has(key.text))
      if (key.kind !== 'scalar')
        this.#reportError(offset, 'a key must be a string', 'quote values that start with {')
      else if (key.text === '<<' && key.isPlain) merged.push(...this.#mapsToMerge(member))
      else this.#addMember(members, this.#fill(key, false).text, member)
    }
    // YAML's merge key: the map's own values win, then the values of earlier merged maps.
    return merged.reduce((own, base) => merge(own, base), mapOf(members))
  }

  #mapsToMerge(member: Member): Member[] {
    const all = Array.isArray(member.value) ? [...membersOf(member).values()] : [member]
    const maps = all.filter(({ value }) => isObject(value))
    if (maps.length < all.length)
      this.#warn(member.offset, '<< merges only maps, as in "<<: *name", and ignores other values')
    return maps
  }

  /** Rejects a repeated key, because one value would be lost. If both values are the same, it only warns. */
  #addMember(members: Map<string, Member>, name: string, member: Member): void {
    const earlier = members.get(name)
    members.set(name, member)
    this.#count(0, name.length, member.offset)
    if (!earlier) return
    const message = `${name} is already defined in line ${locationOf(earlier).line}`
    if (isSame(earlier, member)) this.#warn(member.offset, `${message}, with the same value`)
    else this.#reportError(member.offset, message, 'merge the two')
  }

  #readScalar(node: ScalarNode, offset: number, isDocument: boolean): Member {
    const file = this.#file
    const { isPlain, tag } = node
    const { text, isFilled } = this.#fill(node, isDocument)
    const value = isPlain ? parsePlain(text) : text
    if (tag !== '!!str' && /^\$(?:[A-Z_]\w*|\{[A-Z_]\w*\})$/.test(node.text))
      this.#report.addIssue(new NotFilled(text, locationOf({ file, offset: node.offset })))
    const written = typeof value === 'string' ? undefined : text
    return { value, file, offset, written, isFilled, isPlain, tag }
  }

  #fill({ text: marked, offset }: ScalarNode, isDocument: boolean): { text: string; isFilled: boolean } {
    const filled = this.#placeholders.fill(marked, {
      isDocument,
      onError: (...reason) => this.#reportError(offset, ...reason),
      onWarning: (reason) => this.#warn(offset, reason),
    })
    // Postgres cannot store NUL or a lone surrogate.
    if (filled.text.includes('\0') || !filled.text.isWellFormed())
      this.#reportError(
        offset,
        'the string contains a character that cannot be stored: NUL or an unpaired surrogate',
      )
    return filled
  }

  #count(values: number, characters: number, offset: number): void {
    const { bytesMax, valuesMax } = this.#limits
    const wasWithinLimit = this.#characters <= bytesMax
    this.#values += values
    this.#characters += characters
    if (this.#values > valuesMax) this.#fail(offset, `more than ${valuesMax} values, including aliases`)
    if (this.#characters > charactersMax) this.#fail(offset, 'more than 256 MB of text, including aliases')
    if (wasWithinLimit && this.#characters > bytesMax)
      this.#warn(offset, 'more than 16 MB of text, including aliases, which every node must keep in memory')
  }

  #fail(offset: number, message: string): never {
    throw new FileInvalid(message, locationOf({ file: this.#file, offset }))
  }

  #warn(offset: number, message: string): void {
    this.#report.addIssue(new ValueDoubtful(message, locationOf({ file: this.#file, offset })))
  }

  #reportError(offset: number, message: string, hint?: string): void {
    this.#report.add({ file: this.#file, offset }, message, hint)
  }
}
