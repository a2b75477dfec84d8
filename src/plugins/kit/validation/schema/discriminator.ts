// OpenAPI's discriminator: https://spec.openapis.org/oas/v3.1.1#discriminator-object
import { isObject, type Json, type JsonObject, memberAt } from '../../../../base/json.ts'
import { memoize } from '../../../../base/memoize.ts'
import { UnsupportedSchema } from './errors.ts'
import type { SchemaNode } from './schema-node.ts'
import { allowedTypes, typeBits } from './value-types.ts'

export type UnionKeyword = 'anyOf' | 'oneOf'

export interface Discriminator {
  readonly property: string
  /**
   * For each value of the property, the indexes of the branches that it selects. Usually there is one.
   * Without any, the union is a plain one.
   */
  readonly branches: ReadonlyMap<string, readonly number[]>
  /** The values that stand for one of their branches, although the document does not say which. */
  readonly ambiguous: ReadonlySet<string>
  /** A key of `mapping` that is not in `branches` stands for a subclass that the union leaves out. */
  readonly mapping: JsonObject
  /**
   * True if other values are invalid. That is unknown if a branch is inline, or if the discriminator is
   * inherited: springdoc writes no mapping for the names that Jackson gives to subclasses.
   */
  readonly isComplete: boolean
  /** The branches for which the document declares no value, by their folded names. */
  readonly unmapped: ReadonlyMap<string, number>
}

/** A branch that allows an object. */
interface Branch {
  readonly index: number
  /** The target of its `$ref`. An inline branch has none, and so no name. */
  readonly target: SchemaNode | undefined
  readonly name: string | undefined
  /** The schemas that it consists of, with its nearest parent first. */
  readonly parts: readonly SchemaNode[]
}

type Selection = Map<string, readonly Branch[]>

export function declaredProperty({ source, document }: SchemaNode): string | undefined {
  const property = document.isOpenApi ? memberAt(source, ['discriminator', 'propertyName']) : undefined
  return typeof property === 'string' ? property : undefined
}

/** Finds the discriminator beside a union, or else in the common parent of its branches. */
export function readDiscriminator(union: SchemaNode, keyword: UnionKeyword): Discriminator | undefined {
  if (!union.document.isOpenApi) return undefined
  const branches = union.children(keyword).flatMap(objectBranch)
  const owner = declaredProperty(union) === undefined ? commonParent(union, branches) : union
  if (!owner) return undefined
  const property = declaredProperty(owner) as string
  const written = memberAt(owner.source, ['discriminator', 'mapping'])
  const mapping = isObject(written) ? written : {}
  const { selected, ambiguous, unmapped } = select(branches, property, byMapping(mapping, union, branches))

  // A subclass that is not a branch may still be part of a nested union, or stand for an unmapped branch.
  const hasNestedUnion = branches.some(({ parts }) => parts.some((part) => part !== owner && isUnion(part)))
  if (owner !== union && !hasNestedUnion && unmapped.size === 0)
    for (const [tag, { length }] of selected) if (length === 0) selected.delete(tag)
  const selectable = new Set([...selected.values()].flat())
  const isMappingBroken = selected.values().some(({ length }) => length === 0)
  if (ambiguous.size > 0 || isMappingBroken || selectable.size < branches.length) reportUnused(union)
  if (selectable.size === 0) return undefined
  return {
    property,
    branches: new Map([...selected].map(([tag, all]) => [tag, all.map(({ index }) => index)])),
    ambiguous,
    mapping,
    isComplete: owner === union && branches.every(({ target }) => target),
    unmapped: new Map([...byFoldedName([...unmapped])].map(([name, { index }]) => [name, index])),
  }
}

/** A mapping takes precedence over the values that the branches declare, and those over their names. */
function select(branches: readonly Branch[], property: string, mapped: Selection) {
  const tags = new Map(branches.map((branch) => [branch, declaredTags(branch, property)]))
  const declared = byDeclaredValue(tags)
  for (const [tag, all] of mapped)
    if (all.length > 0 || declared.get(tag)?.length !== 1) declared.set(tag, all)
  const byName = branches.flatMap((branch) => (branch.name ? [[branch.name, [branch]] as const] : []))
  const selected: Selection = new Map([...byName, ...declared])
  const unmapped = new Set(branches).difference(new Set(declared.values().flatMap(onlyBranch)))
  const isOpen = (branch: Branch) => unmapped.has(branch) && Number(tags.get(branch)?.size) > 1
  const shared = [...declared].filter(([tag, all]) => !mapped.has(tag) && all.length > 1 && all.some(isOpen))
  return { selected, unmapped, ambiguous: new Set(shared.map(([tag]) => tag)) }
}

/** Warns of a discriminator that has no union, unless subclasses inherit it. */
export function checkDiscriminatorUse(node: SchemaNode): void {
  const target = node.target()
  if (target && isLoneParent(target) && !/\/(?:allOf|anyOf|oneOf)\/\d+$/.test(node.pointer))
    reportUnused(target)
  const isInline = !/^#\/components\/schemas\/[^/]*$/.test(node.pointer)
  if (isLoneParent(node) && isInline && !node.keywords.properties) reportUnused(node)
}

/** Mappings have strings as keys, also where the property is a number or a boolean. */
export function tagOf(value: Json | undefined): string | undefined {
  return value === undefined || typeof value === 'object' ? undefined : String(value)
}

/** Services often spell the class `CreditCard` as `credit_card` or `CREDIT_CARD`. */
export function foldName(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, '')
}

function isLoneParent(node: SchemaNode): boolean {
  return declaredProperty(node) !== undefined && !isUnion(node)
}

function isUnion({ keywords }: SchemaNode): boolean {
  return (keywords.oneOf ?? keywords.anyOf) !== undefined
}

function reportUnused({ document, pointer }: SchemaNode): void {
  document.uncheckedParts.add(`discriminator of ${pointer}`)
}

/** Like `included('allOf')`, but reads each parent only once, however many branches and unions share it. */
function partsOf(schema: SchemaNode): SchemaNode[] {
  const parts = new Set([schema])
  for (const part of parts) for (const inner of directParts(part)) parts.add(inner)
  return [...parts]
}

const directParts = memoize((node: SchemaNode) => [node.target() ?? node, ...node.children('allOf')])

function objectBranch(schema: SchemaNode, index: number): Branch[] {
  const parts = partsOf(schema)
  if (parts.some(({ keywords }) => (allowedTypes(keywords) & typeBits.object) === 0)) return []
  const target = schema.target()
  return [{ index, target, name: target?.pointer.replace(/.*\//s, ''), parts }]
}

function onlyBranch(all: readonly Branch[]): readonly Branch[] {
  return all.length === 1 ? all : []
}

function commonParent(union: SchemaNode, branches: readonly Branch[]): SchemaNode | undefined {
  const [first] = branches
  if (branches.length === 1 && first?.target && isLoneParent(first.target)) reportUnused(first.target)
  if (branches.length < 2) return undefined
  const parents = branches.map(({ parts }) => parts.filter((part) => declaredProperty(part) !== undefined))
  const common = parents[0]?.find((parent) => parents.every((all) => all.includes(parent)))
  if (!common && parents.filter((all) => all.some(isLoneParent)).length > 1) reportUnused(union)
  return common
}

function byFoldedName(branches: readonly Branch[]): Map<string, Branch> {
  const groups = Map.groupBy(branches, ({ name }) => name && foldName(name))
  return new Map(
    groups.entries().flatMap(([name, all]) => (name ? onlyBranch(all).map((one) => [name, one]) : [])),
  )
}

/**
 * Many documents have no mapping, and give the property an `enum` or `const` instead. An `enum` in the parent
 * allows each value in every branch, so the names decide.
 */
function byDeclaredValue(tags: ReadonlyMap<Branch, ReadonlySet<string>>): Selection {
  const branches = [...tags.keys()]
  const folded = byFoldedName(branches)
  const byName = new Map(branches.map((branch) => [branch.name, branch]))
  const keys = new Map([...new Set(tags.values())].map((all) => [all, JSON.stringify([...all].sort())]))
  const selection: Selection = new Map()
  for (const group of Map.groupBy(tags, ([, all]) => keys.get(all)).values()) {
    const members = group.map(([branch]) => branch)
    const allowed = group[0]?.[1] ?? new Set<string>()
    for (const tag of allowed) {
      const named = [byName.get(tag), folded.get(foldName(tag))].find((one) => one && tags.get(one)?.has(tag))
      const own = named && tags.get(named)
      const isInherited = allowed.size > 1 && (own === allowed || own?.isSubsetOf(allowed))
      const chosen = isInherited ? members.filter((branch) => branch === named) : members
      selection.set(tag, [...(selection.get(tag) ?? []), ...chosen])
    }
  }
  return selection
}

function declaredTags({ parts }: Branch, property: string): ReadonlySet<string> {
  const [first = new Set<string>(), ...others] = parts.flatMap((part) => {
    const known = tagsByProperty(part)
    if (!known.has(property)) known.set(property, ownTags(part, property))
    return known.get(property) ?? []
  })
  return others.reduce((common, tags) => common.intersection(tags), first)
}

const tagsByProperty = memoize((_part: SchemaNode) => new Map<string, Set<string>[]>())

function ownTags(part: SchemaNode, property: string): Set<string>[] {
  return (part.child('properties', property)?.included('allOf') ?? [])
    .filter(({ keywords }) => keywords.enum || keywords.const !== undefined)
    .map(({ keywords }) => new Set((keywords.enum ?? [keywords.const]).flatMap((one) => tagOf(one) ?? [])))
}

/** A target that is not a branch selects the nearest one that it inherits from, or those that include it. */
function byMapping(mapping: JsonObject, union: SchemaNode, branches: readonly Branch[]): Selection {
  const byTarget = new Map<Json | undefined, Branch>()
  for (const branch of branches) byTarget.set(branch.target?.pointer, branch).set(branch.name, branch)
  const byPart = Map.groupBy(
    branches.flatMap((branch) => branch.parts.map((part) => ({ part, branch }))),
    ({ part }) => part,
  )
  const relatives = memoize((target: SchemaNode) => {
    const [parent] = partsOf(target).flatMap(({ pointer }) => byTarget.get(pointer) ?? [])
    if (!parent) return byPart.get(target)?.map(({ branch }) => branch) ?? []
    if (parent.target !== target) union.document.uncheckedParts.add(`subclass ${target.pointer}`)
    return [parent]
  })
  const branchesOf = (to: Json): readonly Branch[] => {
    const named = byTarget.get(to)
    if (named || typeof to !== 'string') return named ? [named] : []
    try {
      return relatives(
        union.document.resolve(to.startsWith('#') ? to : `#/components/schemas/${to}`, union.pointer),
      )
    } catch (error) {
      // No request is checked against a target that is not a branch, so it may be remote or broken.
      if (!(error instanceof UnsupportedSchema)) throw error
      reportUnused(union)
      return branches
    }
  }
  return new Map(Object.entries(mapping).map(([tag, to]) => [tag, branchesOf(to)]))
}
