// OpenAPI's discriminator: https://spec.openapis.org/oas/v3.1.1#discriminator-object
import { isObject, type Json, memberAt } from '../../../../base/json.ts'
import { UnsupportedSchema } from './errors.ts'
import type { SchemaNode } from './schema-node.ts'
import { allowedTypes, typeBits } from './value-types.ts'

export type UnionKeyword = 'anyOf' | 'oneOf'

export interface Discriminator {
  readonly property: string
  /**
   * For each value of the property, the indexes of the branches that it selects. Usually there is one. Without
   * any, the union is a plain one.
   */
  readonly branches: ReadonlyMap<string, readonly number[]>
  /** The values that stand for one of their branches, although the document does not say which. */
  readonly ambiguous: ReadonlySet<string>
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
  const tags = new Map(branches.map((branch) => [branch, declaredTags(branch, property)]))
  const mapped = byMapping(owner, union, branches)
  // Later entries win.
  const declared: Selection = new Map([...byDeclaredValue(tags), ...mapped])
  const byName = branches.flatMap((branch) => (branch.name ? [[branch.name, [branch]] as const] : []))
  const selected: Selection = new Map([...byName, ...declared])
  const unmapped = new Set(branches).difference(new Set(declared.values().flatMap(onlyBranch)))
  const isOpen = (branch: Branch) => unmapped.has(branch) && Number(tags.get(branch)?.size) > 1
  const ambiguous = [...declared].filter(
    ([tag, all]) => !mapped.has(tag) && all.length > 1 && all.some(isOpen),
  )
  const selectable = new Set([...selected.values()].flat())
  const isMappingBroken = owner === union && mapped.values().some(({ length }) => length === 0)
  if (ambiguous.length > 0 || isMappingBroken || selectable.size < branches.length) reportUnused(union)
  if (selectable.size === 0) return undefined
  return {
    property,
    branches: new Map(selected.entries().map(([tag, all]) => [tag, all.map(({ index }) => index)])),
    ambiguous: new Set(ambiguous.map(([tag]) => tag)),
    isComplete: owner === union && branches.every(({ target }) => target),
    unmapped: new Map(
      byFoldedName([...unmapped])
        .entries()
        .map(([name, { index }]) => [name, index]),
    ),
  }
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
  return declaredProperty(node) !== undefined && !node.keywords.oneOf && !node.keywords.anyOf
}

function reportUnused({ document, pointer }: SchemaNode): void {
  document.uncheckedParts.add(`discriminator of ${pointer}`)
}

function objectBranch(schema: SchemaNode, index: number): Branch[] {
  const parts = schema.included('allOf')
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
  const common = parents[0]?.find(({ source }) =>
    parents.every((all) => all.some((one) => one.source === source)),
  )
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
  const allowing = new Map<string, Branch[]>()
  for (const [branch, all] of tags)
    for (const tag of all) {
      if (!allowing.has(tag)) allowing.set(tag, [])
      allowing.get(tag)?.push(branch)
    }
  const folded = byFoldedName([...tags.keys()])
  for (const [tag, all] of allowing) {
    const named = all.find(({ name }) => name === tag) ?? folded.get(foldName(tag))
    if (named && all.includes(named))
      allowing.set(
        tag,
        all.filter((branch) => branch === named || tags.get(branch)?.size === 1),
      )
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

/** A target that is not a branch selects the nearest one that it inherits from, or those that include it. */
function byMapping(owner: SchemaNode, union: SchemaNode, branches: readonly Branch[]): Selection {
  const mapping = memberAt(owner.source, ['discriminator', 'mapping'])
  const byTarget = new Map<Json | undefined, Branch>()
  for (const branch of branches) byTarget.set(branch.target?.pointer, branch).set(branch.name, branch)
  const branchesOf = (to: Json): readonly Branch[] => {
    const named = byTarget.get(to)
    if (named) return [named]
    const parts = typeof to === 'string' ? partsAt(union, to) : []
    const [target] = parts
    const [parent] = parts.flatMap(({ pointer }) => byTarget.get(pointer) ?? [])
    if (!parent) return target ? branches.filter((branch) => branch.parts.includes(target)) : []
    if (parent.target !== target) union.document.uncheckedParts.add(`subclass ${target?.pointer}`)
    return [parent]
  }
  return new Map(Object.entries(isObject(mapping) ? mapping : {}).map(([tag, to]) => [tag, branchesOf(to)]))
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
