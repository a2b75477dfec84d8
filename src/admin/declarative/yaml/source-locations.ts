// Records where each member of a map or list was written, so errors can name a line after the syntax tree is
// freed.
import { isObject, type Json, type JsonObject, setMember } from '../../../base/json.ts'
import type { LineIndex } from './line-index.ts'

export interface TextFile {
  readonly name: string
  readonly lines: LineIndex
}

export interface SourceLocation {
  readonly file: string
  readonly line: number
  readonly column: number
}

/** A value with its place in a file. */
export interface Member {
  readonly value: Json
  readonly file: TextFile
  readonly offset: number
  /**
   * The source text of a scalar that was not read as a string, such as `1.10` or `on`. String fields use this
   * text.
   */
  readonly written?: string | undefined
  /**
   * Whether part of the value comes from the environment. It may then be a secret, which messages must not
   * quote.
   */
  readonly isFilled?: boolean
  /** See `ScalarNode.isPlain`. */
  readonly isPlain?: boolean
  readonly tag?: string | undefined
}

type Members = ReadonlyMap<string | number, Member>

const noMembers: Members = new Map()

/** The places are kept outside the maps and lists, so that these remain plain JSON values. */
const membersByContainer = new WeakMap<object, Members>()

/** Builds a plain object from `members`, and records their places for `membersOf`. */
export function mapOf(members: Members): JsonObject {
  const map: Record<string, Json> = {}
  for (const [name, { value }] of members) setMember(map, String(name), value)
  membersByContainer.set(map, members)
  return map
}

export function listOf(members: readonly Member[]): readonly Json[] {
  const list = members.map(({ value }) => value)
  membersByContainer.set(list, new Map(members.entries()))
  return list
}

export function membersOf(container: Json): Members {
  return (typeof container === 'object' && container && membersByContainer.get(container)) || noMembers
}

/** Adds the members of `base` that `own` lacks, also in nested maps if `isDeep`. */
export function merge(own: JsonObject, base: JsonObject, isDeep = false): JsonObject {
  const members = new Map(membersOf(own))
  for (const [name, member] of membersOf(base)) {
    const present = members.get(name)
    if (!present) members.set(name, member)
    else if (isDeep && isObject(present.value) && isObject(member.value))
      members.set(name, { ...present, value: merge(present.value, member.value, true) })
  }
  return mapOf(members)
}

/** Returns the member at `path`, or its deepest ancestor if the path does not exist. */
export function findMember(container: Json, path: readonly (string | number)[]): Member | undefined {
  const [name, ...rest] = path
  const member = name === undefined ? undefined : membersOf(container).get(name)
  return member && (findMember(member.value, rest) ?? member)
}

/** Returns a string, number or boolean as it was written, and undefined for any other value. */
export function textOf(member: Member | undefined): string | undefined {
  if (!member || member.value === null) return undefined
  return typeof member.value === 'string' ? member.value : member.written
}

/**
 * Whether two members have the same value and spelling. `1.10` and `1.1` differ, since a string field keeps
 * the spelling.
 */
export function isSame(one: Member, other: Member | undefined): boolean {
  if (!other || one.tag !== other.tag || one.written !== other.written) return false
  if (typeof one.value !== 'object' || one.value === null) return one.value === other.value
  if (typeof other.value !== 'object' || Array.isArray(one.value) !== Array.isArray(other.value)) return false
  const [own, others] = [membersOf(one.value), membersOf(other.value)]
  return own.size === others.size && [...own].every(([name, member]) => isSame(member, others.get(name)))
}

export function placeOf({ file, offset }: Pick<Member, 'file' | 'offset'>): SourceLocation {
  return { file: file.name, ...file.lines.find(offset) }
}
