// Estimates the memory for parsing JSON, in one pass that allocates nothing for the values. See DESIGN.md.

import { endOfString, hasOptionalEscape, isBeforeColon } from '../json-strings.ts'
import { mixBits } from '../mix-bits.ts'
import { systemRandom } from '../random.ts'
import { stringBytesOf } from './text-cost.ts'

export interface JsonCounts {
  /** All values at any depth, including the kinds that are counted below. Names are not values. */
  values: number
  /** Objects and arrays. */
  containers: number
  objects: number
  strings: number
  /** Numbers that may not be small integers, which V8 stores without an allocation. */
  doubles: number
  /** The members of all objects. */
  members: number
  /** The members of the outermost object. */
  outerMembers: number
  /** The strings in arrays that are members of the outermost object. */
  outerListStrings: number
  /** The memory for the names of members: hidden classes, hash tables and sparse elements. */
  nameBytes: number
  /** True if `withPlainNames` has to copy the text. */
  hasEscapedName: boolean
}

/** Peak resident bytes for each item in `JSON.parse`, including the parser's own stacks. */
const bytesPer = {
  element: 18,
  member: 10,
  container: 84,
  string: 52,
  double: 30,
  hashedName: 150,
  indexName: 320,
}

/** The cost of `JSON.parse`, without `text` itself. */
export function jsonCost(text: string, counts = countJson(text)): number {
  return (
    (counts.hasEscapedName ? 3 : 1) * writtenBytesOf(text) +
    (counts.values - counts.members) * bytesPer.element +
    counts.members * bytesPer.member +
    counts.containers * bytesPer.container +
    counts.strings * bytesPer.string +
    counts.doubles * bytesPer.double +
    counts.nameBytes
  )
}

/** The cost of `JSON.stringify` for the value of `text`, and of two copies of the result as bytes. */
export function rewriteCost(text: string, counts = countJson(text)): number {
  // Writing turns `1e20` into 21 digits.
  return 2 * writtenBytesOf(text) + 2 * text.length + counts.doubles * 80
}

/** The size of `text` once it is written again. That resolves `\u20ac`, which makes the whole string wide. */
export function writtenBytesOf(text: string): number {
  return text.includes('\\u') ? 2 * text.length : stringBytesOf(text)
}

/** Accepts any text. The counts cover at least the part that a parser reads before its first error. */
export function countJson(text: string): JsonCounts {
  const counts = {
    values: 0,
    containers: 0,
    objects: 0,
    strings: 0,
    doubles: 0,
    members: 0,
    outerMembers: 0,
    outerListStrings: 0,
    nameBytes: 0,
    hasEscapedName: false,
  }
  const hasEscapes = hasOptionalEscape(text)
  const shapes = new Shapes()
  let isInOuterList = false
  for (let at = 0; at < text.length; at++) {
    const start = at
    const character = text[at] as string
    if (character === '"') {
      at = endOfString(text, at)
      if (isBeforeColon(text, at + 1)) {
        counts.members++
        if (shapes.depth === 1) counts.outerMembers++
        counts.nameBytes += shapes.addName(text, start + 1, at)
        counts.hasEscapedName ||= hasEscapes && hasOptionalEscape(text.slice(start, at))
        continue
      }
      counts.strings++
      if (shapes.depth === 2 && isInOuterList) counts.outerListStrings++
    } else if (character === '{' || character === '[') {
      counts.containers++
      if (character === '{') counts.objects++
      shapes.open()
      if (shapes.depth === 2) isInOuterList = character === '['
    } else if (character === '}' || character === ']') {
      counts.nameBytes += shapes.close()
      continue
    } else if (isInScalar(character)) {
      while (isInScalar(text[at + 1])) at++
      if (isDouble(text, start, at + 1)) {
        counts.doubles++
        shapes.addDouble()
      }
    } else continue
    counts.values++
  }
  return counts
}

function isInScalar(character = ' '): boolean {
  return character > ' ' && !',:"{}[]'.includes(character)
}

function isDouble(text: string, start: number, end: number): boolean {
  if ((text[start] as string) > '9') return false
  for (let at = start + 1; at < end; at++) if (text[at] === '.' || (text[at] as string) > '9') return true
  return end - start > 9 || text.startsWith('-0', start)
}

/** From this number of members, `JSON.parse` builds a hash table instead of using a hidden class. */
const hashedMembersMin = 128
/** V8 links at most 1,536 classes to one parent, and gives each further object a class of its own. */
const sharedShapesMax = 1000
/** Deeper objects are estimated as if their shape were always new. */
const followedDepthMax = 1024

/**
 * Follows the shapes of objects. Objects share a hidden class if they have the same names in the same order,
 * with doubles in the same positions. So a list of records costs little, while one of distinct shapes costs
 * up to a hundred times its size.
 * @see https://v8.dev/docs/hidden-classes
 */
class Shapes {
  depth = 0
  /** A client that knew the seed could make distinct shapes collide. */
  readonly #seed = Math.floor(systemRandom.fraction() * 2 ** 31)
  /** For each open container, by depth. */
  readonly #hashes: number[] = []
  readonly #sizes: number[] = []
  readonly #known = new Set<number>()

  open(): void {
    if (++this.depth > followedDepthMax) return
    this.#hashes[this.depth] = this.#seed
    this.#sizes[this.depth] = 0
  }

  /** Returns the bytes for the name that are certain before its object ends. */
  addName(text: string, start: number, end: number): number {
    if (this.depth > followedDepthMax) return classBytesPerMember(hashedMembersMin)
    for (let at = start; at <= end; at++) this.#mix(text.charCodeAt(at))
    const size = (this.#sizes[this.depth] ?? 0) + 1
    this.#sizes[this.depth] = size
    // A name such as "34" is an array index, even if it is written with escapes.
    const indexBytes = /[\d\\]/.test(text[start] as string) ? bytesPer.indexName : 0
    if (size < hashedMembersMin) return indexBytes
    return Math.max(indexBytes, bytesPer.hashedName * (size === hashedMembersMin ? size : 1))
  }

  addDouble(): void {
    if (this.depth <= followedDepthMax) this.#mix(-1)
  }

  /** Returns the bytes for the hidden classes of the container that ends. */
  close(): number {
    const size = this.#sizes[this.depth] ?? 0
    const hash = this.#hashes[this.depth] ?? 0
    this.depth = Math.max(0, this.depth - 1)
    if (size === 0 || size >= hashedMembersMin) return 0
    if (this.#known.size < sharedShapesMax) {
      if (this.#known.has(hash)) return 0
      this.#known.add(hash)
    }
    return size * classBytesPerMember(size)
  }

  #mix(code: number): void {
    this.#hashes[this.depth] = mixBits((this.#hashes[this.depth] ?? 0) ^ code)
  }
}

/** Each member adds a class, and copies the descriptors of the members before it from time to time. */
function classBytesPerMember(size: number): number {
  return 160 + 8 * size
}
