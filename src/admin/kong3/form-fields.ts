// Nests the fields of a form by their names: `a.b`, `a[1]`, `a[]`, `a[b.c]`, and repeated names.

import type { Json, JsonObject } from '../../base/json.ts'
import { badRequest } from '../server/errors.ts'
import { checkNameParts, type Parameter } from '../server/form.ts'

/** Uses Maps instead of objects, since a field may be called `__proto__`. */
type Tree = Map<string, Tree | Json[]>

/** @throws {AdminError} 400 for a name with more than `levelsMax` parts */
export function nestFields(fields: readonly Parameter[], levelsMax: number): JsonObject {
  const tree: Tree = new Map()
  for (const [name, value] of fields) {
    checkNameParts(name)
    const parts = splitName(name)
    if (parts.length > levelsMax) throw badRequest(`Nested more than ${levelsMax} levels deep`)
    insert(tree, parts, value)
  }
  return toJson(tree) as JsonObject
}

/** `headers[x.a][1]` is `headers`, `x.a`, `1`; `a[]` is `a`, as a repeated name would be. */
function splitName(name: string): string[] {
  const first = /^[^.[]+/.exec(name)?.[0] ?? name
  const rest = [...name.slice(first.length).matchAll(/\.([^.[]+)|\[([^\]]*)\]/g)]
  return [first, ...rest.map(([, dotted, bracketed]) => dotted ?? bracketed ?? '').filter(Boolean)]
}

function insert(tree: Tree, [name = '', ...rest]: readonly string[], value: Json): void {
  const found = tree.get(name)
  if (rest.length === 0) {
    if (Array.isArray(found)) found.push(value)
    else tree.set(name, [value])
    return
  }
  const inner = found instanceof Map ? found : new Map()
  tree.set(name, inner)
  insert(inner, rest, value)
}

/** Keys that count from 1 without a gap become a list. */
function toJson(tree: Tree | Json[]): Json {
  if (Array.isArray(tree)) return tree.length === 1 ? (tree[0] as Json) : tree
  const numbers = [...tree.keys()].map(Number).sort((a, b) => a - b)
  if (tree.size > 0 && numbers.every((number, at) => number === at + 1))
    return numbers.map((number) => toJson(tree.get(String(number)) as Tree))
  return Object.fromEntries([...tree].map(([name, inner]) => [name, toJson(inner)]))
}
