// `anyOf` and `oneOf`.
import { isObject, type Json } from '../../../../base/json.ts'
import { attempt, type Check, nestedViolation, quote, type SchemaViolation, violation } from './check.ts'
import {
  type Discriminator,
  declaredProperty,
  foldName,
  readDiscriminator,
  tagOf,
  type UnionKeyword,
} from './discriminator.ts'
import { StepsExceeded } from './errors.ts'
import { childPointer } from './json-pointer.ts'
import type { Compile, SchemaNode } from './schema-node.ts'
import { type UncheckedKeywords, unproven } from './unchecked-keywords.ts'
import { typeViolation } from './value-types.ts'

export function unionCheck(node: SchemaNode, keyword: UnionKeyword, compile: Compile): Check | undefined {
  if (!node.keywords[keyword]) return undefined
  const branches = node.children(keyword).map(compile)
  const discriminator = readDiscriminator(node, keyword)
  const { unchecked } = node.document
  const union = (among: readonly Check[]) =>
    keyword === 'anyOf' || among.length === 1 ? anyBranch(keyword, among) : oneBranch(among, unchecked)
  if (discriminator) return oncePerValue(selectBranch(keyword, branches, discriminator, union))
  const check = withRecursionAdvice(keyword, union(branches))
  return declaredProperty(node) === undefined ? check : oncePerValue(check)
}

/** A shorter value of a discriminator is part of almost any name. */
const similarCharsMin = 3

const noMatch = {
  anyOf: violation('anyOf', 'must match one of the schemas in anyOf'),
  oneOf: violation('oneOf', 'must match one of the schemas in oneOf'),
}
const severalMatches = violation('oneOf', 'must match only one of the schemas in oneOf')

function anyBranch(keyword: UnionKeyword, branches: readonly Check[]): Check {
  return (value, steps, evaluated) => {
    const misses: SchemaViolation[] = []
    for (const branch of branches) {
      const found = attempt(branch, value, steps, evaluated)
      if (!found && !evaluated) return undefined
      if (!found) continue
      steps.spend(1 + found.location.length / 64)
      misses.push(found)
    }
    return misses.length < branches.length ? undefined : (likelyCause(misses) ?? noMatch[keyword])
  }
}

/** A branch that matches only if its unchecked keywords pass does not count as a second match. */
function oneBranch(branches: readonly Check[], unchecked: UncheckedKeywords): Check {
  return (value, steps, evaluated) => {
    const misses: SchemaViolation[] = []
    const unconfirmed: Check[] = []
    let certain = 0
    for (const branch of branches) {
      const { uses, pass } = unchecked
      const found = unchecked.assuming(true, branch, value, steps, pass ? evaluated : undefined)
      if (found) {
        steps.spend(1 + found.location.length / 64)
        misses.push(found)
      } else if (unchecked.uses !== uses || (evaluated && !pass)) unconfirmed.push(branch)
      else if (++certain > 1) return severalMatches
    }
    const matches = certain + unconfirmed.length
    if (matches === 0) return likelyCause(misses) ?? noMatch.oneOf
    if (!unchecked.pass) return matches > 1 ? unproven : unconfirmed[0]?.(value, steps, evaluated)
    if (matches === 1) return undefined
    for (const branch of unconfirmed)
      if (!unchecked.assuming(false, branch, value, steps) && ++certain > 1) return severalMatches
    return undefined
  }
}

/**
 * Returns the violation of the only branch that the client can have meant. It did not mean one that has
 * another type, or another constant in a direct property.
 */
function likelyCause(misses: readonly SchemaViolation[]): SchemaViolation | undefined {
  const ofSameType = misses.filter(({ types }) => types === undefined)
  if (ofSameType.length === 0) return typeViolation(misses.reduce((all, { types = 0 }) => all | types, 0))
  const candidates = ofSameType.length > 1 ? ofSameType.filter((miss) => !isOtherConstant(miss)) : ofSameType
  return candidates.length === 1 ? candidates[0] : undefined
}

function isOtherConstant({ keyword, location }: SchemaViolation): boolean {
  return (keyword === 'const' || keyword === 'enum') && location.lastIndexOf('/') <= 0
}

function selectBranch(
  keyword: UnionKeyword,
  branches: readonly Check[],
  discriminator: Discriminator,
  union: (among: readonly Check[]) => Check,
): Check {
  const { property, ambiguous, isComplete, unmapped } = discriminator
  const missing = violation('discriminator', `must have the property ${quote(property)}`)
  const unknown = nestedViolation(
    childPointer('', property),
    violation('discriminator', 'must be one of the allowed values'),
  )
  const tryAll = union(branches)
  const tryAny = anyBranch(keyword, branches)
  const selected = new Map<string | undefined, Check>()
  for (const [tag, indexes] of discriminator.branches) {
    const candidates = indexes.map((index) => branches[index] as Check)
    const check = ambiguous.has(tag) ? anyBranch(keyword, candidates) : union(candidates)
    selected.set(tag, candidates.length > 0 ? check : tryAll)
  }
  /** `card` suggests `CardPayment`, but may stand for another branch, so it only excuses a second match. */
  const byResemblance = (tag: string) => {
    const resembles = (name: string) => name.includes(tag) || tag.endsWith(name)
    const isSimilar = tag.length >= similarCharsMin && unmapped.keys().some(resembles)
    return branches[unmapped.get(tag) ?? -1] ?? (isSimilar ? tryAny : tryAll)
  }
  return (value, steps, evaluated) => {
    if (!isObject(value)) return tryAll(value, steps, evaluated)
    const isPresent = Object.hasOwn(value, property)
    const tag = isPresent ? tagOf(value[property]) : undefined
    steps.spend(1 + (tag?.length ?? 0) / 256)
    const check = selected.get(tag)
    if (check) return check(value, steps, evaluated)
    const unselected = isPresent ? unknown : missing
    if (isComplete) return unselected
    steps.spend((1 + (tag?.length ?? 0) / 8) * (1 + unmapped.size / 4))
    const found = byResemblance(foldName(tag ?? ''))(value, steps, evaluated)
    return found === severalMatches ? unselected : found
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
