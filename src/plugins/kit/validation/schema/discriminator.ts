// OpenAPI's discriminator: https://spec.openapis.org/oas/v3.1.1#discriminator-object
import { isObject, type Json, memberAt } from '../../../../base/json.ts'
import { UnsupportedSchema } from './errors.ts'
import type { SchemaNode } from './schema-node.ts'
import { allowedTypes, typeBits } from './value-types.ts'

export type UnionKeyword = 'anyOf' | 'oneOf'

export interface Discriminator {
  readonly property: string
  /** For each value of the property, the indexes of the branches that it selects. Usually there is one. */
  readonly branches: ReadonlyMap<string, readonly number[]>
  /** The values that are allowed, although the document does not say which branch they stand for. */
  readonly ambiguous: ReadonlySet<string>
  /**
   * Undefined if other values are invalid. That is unknown if a branch is inline, or if the discriminator is
   * inherited: springdoc writes no mapping for the names that Jackson gives to subclasses.
   */
  readonly byFoldedName: ReadonlyMap<string, number> | undefined
}

/** A branch that allows an object. */
interface Branch {
  readonly index: number
  /** The target of its `$ref`. An inline branch has no name. */
  readonly target: SchemaNode | undefined
  /** The schemas that it consists of, with its nearest parent first. */
  readonly parts: readonly SchemaNode[]
}

export function declaredProperty({ source, document }: SchemaNode): string | undefined {
  const property = document.isOpenApi ? memberAt(source, ['discriminator', 'propertyName']) : undefined
  return typeof property === 'string' ? property : undefined
}

/** Finds the discriminator beside a union, or else in the common parent of its branches. */
export function readDiscriminator(node: SchemaNode, keyword: UnionKeyword): Discriminator | undefined {
  if (!node.document.isOpenApi) return undefined
  const schemas = node.children(keyword)
  const branches = schemas
    .map((schema, index) => ({ index, target: schema.target(), parts: schema.included('allOf') }))
    .filter(({ parts }) => parts.every(({ keywords }) => allowedTypes(keywords) & typeBits.object))
  const isOwn = declaredProperty(node) !== undefined
  const property = declaredProperty(node) ?? inheritedProperty(node, branches)
  if (property === undefined) return undefined

  const parts = isOwn ? [node] : [...new Set(branches.flatMap(({ parts }) => parts))]
  const mapping = parts.filter((part) => declaredProperty(part) === property).flatMap(mappingOf)
  const mapped = mapping.map(([tag, to]) => [tag, mappedBranches(node, branches, to)] as const)
  // Later entries win. A parent's mapping also lists subclasses that this union does not allow.
  const selected = new Map<string, readonly Branch[]>([
    ...branches.flatMap((branch) => (branch.target ? [[nameOf(branch.target), [branch]] as const] : [])),
    ...byDeclaredValue(branches, property),
    ...mapped.filter(([, found]) => isOwn || found.length > 0),
  ])
  const isAmbiguous = ({ length }: readonly Branch[]) =>
    length === 0 || (length > 1 && length === branches.length)
  const ambiguous = new Set(selected.entries().flatMap(([tag, found]) => (isAmbiguous(found) ? [tag] : [])))
  const selectable = new Set([...selected.values()].flat())
  if (ambiguous.size > 0 || selectable.size < branches.length) reportUnused(node)
  const isComplete = isOwn && schemas.every(({ keywords }) => keywords.$ref !== undefined)
  return {
    property,
    branches: new Map(selected.entries().map(([tag, found]) => [tag, found.map(({ index }) => index)])),
    ambiguous,
    byFoldedName: isComplete ? undefined : byFoldedName(branches),
  }
}

/** A value that is declared as a parent schema is not checked against the subclass that it selects. */
export function reportLoneDiscriminator(reference: SchemaNode, target: SchemaNode): void {
  if (declaredProperty(target) === undefined || target.keywords.oneOf || target.keywords.anyOf) return
  if (!/\/(?:allOf|anyOf|oneOf)\/\d+$/.test(reference.pointer)) reportUnused(target)
}

/** Mappings have strings as keys, also where the property is a number or a boolean. */
export function tagOf(value: Json | undefined): string | undefined {
  return value === undefined || typeof value === 'object' ? undefined : String(value)
}

/** Services often spell the class `CreditCard` as `credit_card` or `CREDIT_CARD`. */
export function foldName(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, '')
}

function reportUnused({ document, pointer }: SchemaNode): void {
  document.uncheckedParts.add(`discriminator of ${pointer}`)
}

function inheritedProperty(union: SchemaNode, branches: readonly Branch[]): string | undefined {
  const inherited = branches.map(({ parts }) => parts.flatMap((part) => declaredProperty(part) ?? []))
  const common = inherited[0]?.find((property) => inherited.every((names) => names.includes(property)))
  if (common === undefined && inherited.filter(({ length }) => length > 0).length > 1) reportUnused(union)
  return common
}

function nameOf({ pointer }: SchemaNode): string {
  return pointer.slice(pointer.lastIndexOf('/') + 1)
}

function byFoldedName(branches: readonly Branch[]): Map<string, number> {
  const named = Map.groupBy(branches, ({ target }) => target && foldName(nameOf(target)))
  const indexes = new Map<string, number>()
  for (const [name, [branch, other]] of named) if (name && branch && !other) indexes.set(name, branch.index)
  return indexes
}

/**
 * Many documents have no mapping, and give the property an `enum` or `const` instead. If that stands in the
 * parent, it allows a value in every branch, so the names decide.
 */
function byDeclaredValue(branches: readonly Branch[], property: string): Map<string, Branch[]> {
  const allowing = new Map<string, Branch[]>()
  for (const branch of branches)
    for (const tag of declaredTags(branch, property)) {
      if (!allowing.has(tag)) allowing.set(tag, [])
      allowing.get(tag)?.push(branch)
    }
  const names = new Map(branches.map((branch) => [branch, branch.target && nameOf(branch.target)]))
  const folded = byFoldedName(branches)
  for (const [tag, all] of allowing) {
    const index = folded.get(foldName(tag))
    const named = all.find((branch) => names.get(branch) === tag) ?? all.find((one) => one.index === index)
    if (named) allowing.set(tag, [named])
  }
  return allowing
}

function declaredTags({ parts }: Branch, property: string): ReadonlySet<string> {
  const [first = new Set<string>(), ...others] = parts
    .flatMap((part) => part.child('properties', property)?.included('allOf') ?? [])
    .filter(({ keywords }) => keywords.enum || keywords.const !== undefined)
    .map(({ keywords }) => new Set((keywords.enum ?? [keywords.const]).flatMap((one) => tagOf(one) ?? [])))
  return others.reduce((common, tags) => common.intersection(tags), first)
}

function mappingOf({ source }: SchemaNode): [string, Json][] {
  const mapping = memberAt(source, ['discriminator', 'mapping'])
  return Object.entries(isObject(mapping) ? mapping : {})
}

/** Returns the branch that a mapping refers to, or else the nearest one that its target inherits from. */
function mappedBranches(union: SchemaNode, branches: readonly Branch[], to: Json): Branch[] {
  const named = branches.findLast(({ target }) => target && (to === target.pointer || to === nameOf(target)))
  if (named) return [named]
  const parts = typeof to === 'string' ? partsAt(union, to) : []
  const [branch] = parts.flatMap((part) => branches.find(({ target }) => target === part) ?? [])
  if (branch && branch.target !== parts[0]) union.document.uncheckedParts.add(`subclass ${parts[0]?.pointer}`)
  return branch ? [branch] : []
}

/** No request is checked against a target that is not a branch, so it may be remote or broken. */
function partsAt({ document, pointer }: SchemaNode, nameOrRef: string): SchemaNode[] {
  const ref = nameOrRef.startsWith('#') ? nameOrRef : `#/components/schemas/${nameOrRef}`
  try {
    return document.resolve(ref, pointer).included('allOf')
  } catch (error) {
    if (error instanceof UnsupportedSchema) return []
    throw error
  }
}
