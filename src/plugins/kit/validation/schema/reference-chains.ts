// Rejects references that would recurse forever, or deeply, without descending into the value.
import { declaredProperty } from './discriminator.ts'
import { UnsupportedSchema } from './errors.ts'
import type { SchemaNode } from './schema-node.ts'

/** Each schema in a chain takes a few stack frames, at every level of the value. */
const chainLengthMax = 128

const chainLengths = new WeakMap<SchemaNode, number>()

/** @throws {UnsupportedSchema} */
export function checkReferenceChains(node: SchemaNode): void {
  longestChain(node, [])
}

function longestChain(node: SchemaNode, trail: readonly SchemaNode[]): number {
  if (trail.includes(node)) {
    throw new UnsupportedSchema(
      node.pointer,
      'refers to itself without descending into a property or an item',
    )
  }
  const known = chainLengths.get(node)
  if (trail.length + (known ?? 1) > chainLengthMax) {
    throw new UnsupportedSchema(node.pointer, `is part of a chain of more than ${chainLengthMax} schemas`)
  }
  if (known !== undefined) return known

  let length = 1
  for (const next of appliedToSameValue(node))
    length = Math.max(length, 1 + longestChain(next, [...trail, node]))
  chainLengths.set(node, length)
  return length
}

/** The branches of a discriminator may include their parent, since `unionCheck` ends that cycle. */
function appliedToSameValue(node: SchemaNode): SchemaNode[] {
  const unions = declaredProperty(node) === undefined ? (['anyOf', 'oneOf'] as const) : []
  const lists = (['allOf', 'dependencies', 'dependentSchemas'] as const).flatMap((name) =>
    node.children(name),
  )
  const condition = node.child('if')
  const conditional = condition ? [condition, node.child('then'), node.child('else')] : []
  const branches = unions.flatMap((keyword) => node.children(keyword))
  return [node.target(), node.child('not'), ...conditional, ...lists, ...branches].filter((next) => !!next)
}
