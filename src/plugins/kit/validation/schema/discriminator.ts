// OpenAPI's discriminator: https://spec.openapis.org/oas/v3.1.1#discriminator-object
import { isObject, type Json, memberAt } from '../../../../base/json.ts'
import type { SchemaNode } from './schema-node.ts'

export type UnionKeyword = 'anyOf' | 'oneOf'

export interface Discriminator {
  readonly property: string
  /** For each value of the property, the indexes of the branches that it selects. Usually there is one. */
  readonly branches: ReadonlyMap<string, readonly number[]>
}

/** An inline branch has no name, so a discriminator cannot select it, and the union stays a plain one. */
export function hasDiscriminator(node: SchemaNode, keyword: UnionKeyword): boolean {
  const branches = node.keywords[keyword]
  if (!branches || !node.document.isOpenApi) return false
  const property = memberAt(node.source, ['discriminator', 'propertyName'])
  return typeof property === 'string' && branches.every((branch) => memberAt(branch, ['$ref']) !== undefined)
}

export function readDiscriminator(node: SchemaNode, keyword: UnionKeyword): Discriminator | undefined {
  if (!hasDiscriminator(node, keyword)) return undefined
  const property = memberAt(node.source, ['discriminator', 'propertyName']) as string
  const targets = node.children(keyword).map((branch) => branch.target() as SchemaNode)
  const byName = targets.map((target, index): [string, number[]] => [nameOf(target), [index]])
  // Later entries win.
  const branches = new Map([...byName, ...byDeclaredValue(targets, property), ...byMapping(node, targets)])
  return { property, branches }
}

/** Mappings have strings as keys, also where the property is a number or a boolean. */
export function tagOf(value: Json | undefined): string | undefined {
  return value === undefined || typeof value === 'object' ? undefined : String(value)
}

function nameOf({ pointer }: SchemaNode): string {
  return pointer.slice(pointer.lastIndexOf('/') + 1)
}

/** Many documents have no mapping, and give the property an `enum` or `const` in each branch instead. */
function byDeclaredValue(targets: readonly SchemaNode[], property: string): Map<string, number[]> {
  const branches = new Map<string, number[]>()
  for (const [index, target] of targets.entries()) {
    const tags = target
      .included('allOf')
      .flatMap((part) => part.child('properties', property)?.included('allOf') ?? [])
      .flatMap(({ keywords }) => keywords.enum ?? [keywords.const ?? null])
      .map(tagOf)
    for (const tag of new Set(tags)) {
      if (tag !== undefined) branches.set(tag, [...(branches.get(tag) ?? []), index])
    }
  }
  return branches
}

/** An entry whose target is not one of the branches cannot select, so it leaves all of them to be tried. */
function byMapping(node: SchemaNode, targets: readonly SchemaNode[]): [string, number[]][] {
  const mapping = memberAt(node.source, ['discriminator', 'mapping'])
  const all = [...targets.keys()]
  const indexes = new Map<Json, number[]>()
  for (const [index, target] of targets.entries())
    indexes.set(target.pointer, [index]).set(nameOf(target), [index])
  return Object.entries(isObject(mapping) ? mapping : {}).map(([tag, to]) => [tag, indexes.get(to) ?? all])
}
