// `anyOf` and `oneOf`. ajv's versions keep the errors of all branches, which takes quadratic time.
import { isObject, type Json } from '../../../../base/json.ts'
import {
  attempt,
  type Check,
  type Compile,
  nestedViolation,
  quote,
  type SchemaViolation,
  violation,
} from './check.ts'
import { type Discriminator, readDiscriminator, tagOf, type UnionKeyword } from './discriminator.ts'
import { StepsExceeded } from './errors.ts'
import { childPointer } from './json-pointer.ts'
import type { SchemaNode } from './schema-node.ts'

export function unionCheck(node: SchemaNode, keyword: UnionKeyword, compile: Compile): Check | undefined {
  if (!node.keywords[keyword]) return undefined
  const branches = node.children(keyword).map(compile)
  const discriminator = readDiscriminator(node, keyword)
  if (discriminator) return oncePerValue(selectBranch(keyword, branches, discriminator))
  return withRecursionAdvice(keyword, tryBranches(keyword, branches))
}

function tryBranches(keyword: UnionKeyword, branches: readonly Check[]): Check {
  const noMatch = violation(keyword, `must match one of the schemas in ${keyword}`)
  const severalMatches = violation(keyword, 'must match only one of the schemas in oneOf')
  return (value, steps, evaluated) => {
    let matches = 0
    const nearMisses: SchemaViolation[] = []
    for (const branch of branches) {
      const found = attempt(branch, value, steps, evaluated)
      if (found) {
        steps.spend(1 + found.location.length / 64)
        if (branches.length === 1 || !isOtherKind(found)) nearMisses.push(found)
        continue
      }
      matches++
      if (keyword === 'anyOf' && !evaluated) return undefined
      if (keyword === 'oneOf' && matches > 1) return severalMatches
    }
    if (matches > 0) return undefined
    return nearMisses.length === 1 ? nearMisses[0] : noMatch
  }
}

/** The client did not mean a branch that has another type, or another constant in a direct property. */
function isOtherKind({ keyword, location }: SchemaViolation): boolean {
  if (keyword === 'type') return location === ''
  return (keyword === 'const' || keyword === 'enum') && location.lastIndexOf('/') <= 0
}

function selectBranch(
  keyword: UnionKeyword,
  branches: readonly Check[],
  discriminator: Discriminator,
): Check {
  const { property } = discriminator
  const missing = violation('discriminator', `must have the property ${quote(property)}`)
  const unknown = nestedViolation(
    childPointer('', property),
    violation('discriminator', 'must be one of the allowed values'),
  )
  const tryAll = tryBranches(keyword, branches)
  const selected = new Map<string | undefined, Check>()
  for (const [tag, indexes] of discriminator.branches) {
    const candidates = indexes.map((index) => branches[index] as Check)
    selected.set(tag, tryBranches(keyword, candidates))
  }
  return (value, steps, evaluated) => {
    if (!isObject(value)) return tryAll(value, steps, evaluated)
    if (!Object.hasOwn(value, property)) return missing
    const tag = tagOf(value[property])
    steps.spend(1 + (tag?.length ?? 0) / 256)
    const check = selected.get(tag)
    return check ? check(value, steps, evaluated) : unknown
  }
}

/** A selected branch often includes its parent through `allOf`. The parent must not select again. */
function oncePerValue(check: Check): Check {
  let current: Json | undefined
  return (value, steps, evaluated) => {
    if (value === current) return undefined
    const outer = current
    current = value
    try {
      return check(value, steps, evaluated)
    } finally {
      current = outer
    }
  }
}

/** A union that is reached from its own branches can take time exponential in the depth of the value. */
function withRecursionAdvice(keyword: UnionKeyword, check: Check): Check {
  let depth = 0
  return (value, steps, evaluated) => {
    depth++
    try {
      return check(value, steps, evaluated)
    } catch (error) {
      if (depth === 1 || !(error instanceof StepsExceeded) || error.advice) throw error
      throw new StepsExceeded(`a recursive ${keyword} needs a discriminator`)
    } finally {
      depth--
    }
  }
}
