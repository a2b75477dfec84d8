// In OpenAPI, a request need not have a `readOnly` property, even if it is `required`. The two keywords are
// often in different schemas that apply to the same object, so the names are passed down while compiling.
import { memoize } from '../../../../base/memoize.ts'
import type { SchemaNode } from './schema-node.ts'

/** Returns `inherited` plus the `readOnly` property names of a JSON Schema and its `allOf` parts. */
export function readOnlyNames(node: SchemaNode, inherited: readonly string[]): readonly string[] {
  if (!node.document.isOpenApi) return inherited
  return [...new Set([...inherited, ...node.included('allOf').flatMap(declaredReadOnly)])]
}

/** Returns the required properties that are read-only neither in `readOnly` nor in a branch of the schema. */
export function requiredNames(node: SchemaNode, readOnly: readonly string[]): readonly string[] {
  const { required = [] } = node.keywords
  if (!node.document.isOpenApi || required.length === 0) return required
  const exempt = new Set([...readOnly, ...withBranches(node).flatMap(declaredReadOnly)])
  return required.filter((name) => !exempt.has(name))
}

/** Returns the names that change the meaning of `target`. Without any, all references share one check. */
export function namesAffecting(target: SchemaNode, readOnly: readonly string[]): string[] {
  return readOnly.filter((name) => requiredAnywhere(target).has(name)).sort()
}

const requiredAnywhere = memoize((node: SchemaNode) => {
  const readOnlyHere = new Set(readOnlyNames(node, []))
  const required = withBranches(node).flatMap(({ keywords }) => keywords.required ?? [])
  return new Set(required).difference(readOnlyHere)
})

const declaredReadOnly = memoize((node: SchemaNode) =>
  node
    .entries('properties')
    .filter(([, property]) => property.included('allOf').some(({ source }) => source.readOnly === true))
    .map(([name]) => name),
)

function withBranches(node: SchemaNode): SchemaNode[] {
  return node.included('allOf', 'anyOf', 'oneOf')
}
