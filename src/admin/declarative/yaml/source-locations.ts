// Records where each member of a map or list was written, so errors can report a line after the syntax tree
// is freed.
import { isObject, type Json, setMember } from '../../../base/json.ts'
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

/** A plain JSON value. A map or a list also has its members, with their source locations. */
export interface Content {
  readonly value: Json
  readonly members?: Members
}

/** A value with its location in a file. */
export interface Member extends Content {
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

export type Members = ReadonlyMap<string | number, Member>

const noMembers: Members = new Map()

export function mapOf(members: Members): Required<Content> {
  const map: Record<string, Json> = {}
  members.forEach(({ value }, name) => {
    setMember(map, String(name), value)
  })
  return { value: map, members }
}

export function listOf(items: readonly Member[]): Required<Content> {
  const members = new Map<number, Member>()
  for (const item of items) members.set(members.size, item)
  return { value: items.map(({ value }) => value), members }
}

export function membersOf(container: Content | undefined): Members {
  return container?.members ?? noMembers
}

/** Adds the members of the map `base` that the map `own` lacks, also in nested maps if `isDeep`. */
export function merge(own: Content, base: Content, isDeep = false): Required<Content> {
  const members = new Map(membersOf(own))
  for (const [name, member] of membersOf(base)) {
    const present = members.get(name)
    if (!present) members.set(name, member)
    else if (isDeep && isObject(present.value) && isObject(member.value))
      members.set(name, { ...present, ...merge(present, member, true) })
  }
  return mapOf(members)
}

/** Returns the member at `path`, or its deepest ancestor if the path does not exist. */
export function findMember(container: Content, path: readonly (string | number)[]): Member | undefined {
  const [name, ...rest] = path
  const member = name === undefined ? undefined : membersOf(container).get(name)
  return member && (findMember(member, rest) ?? member)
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
  const [own, others] = [membersOf(one), membersOf(other)]
  return own.size === others.size && [...own].every(([name, member]) => isSame(member, others.get(name)))
}

export function locationOf({ file, offset }: Pick<Member, 'file' | 'offset'>): SourceLocation {
  return { file: file.name, ...file.lines.find(offset) }
}
