// `anyOf` and `oneOf`.
import { isObject, type Json } from '../../../../base/json.ts'
import {
  attempt,
  type Check,
  type Evaluated,
  nestedViolation,
  quote,
  type SchemaViolation,
  violation,
} from './check.ts'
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
import { rejectOtherSpelling } from './other-spellings.ts'
import type { Compile, SchemaDocument, SchemaNode } from './schema-node.ts'
import { type UncheckedKeywords, unproven } from './unchecked-keywords.ts'
import { typeViolation } from './value-types.ts'

export function unionCheck(node: SchemaNode, keyword: UnionKeyword, compile: Compile): Check | undefined {
  if (!node.keywords[keyword]) return undefined
  const branches = node.children(keyword).map(compile)
  const discriminator = readDiscriminator(node, keyword)
  const { unchecked } = node.document
  const union = (among: readonly Check[]) =>
    keyword === 'anyOf' || among.length === 1 ? anyBranch(keyword, among) : oneBranch(among, unchecked)
  if (discriminator) return oncePerValue(selectBranch(node.document, keyword, branches, discriminator, union))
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
    let matches: { branch: Check; isCertain: boolean; local: Evaluated | undefined }[] = []
    for (const branch of branches) {
      const { uses } = unchecked
      const local: Evaluated | undefined = evaluated && new Set()
      const found = unchecked.assuming(true, branch, value, steps, local)
      if (found) {
        steps.spend(1 + found.location.length / 64)
        misses.push(found)
        continue
      }
      const isCertain = unchecked.uses === uses
      if (isCertain && matches.findLast((other) => other.isCertain)) return severalMatches
      matches.push({ branch, isCertain, local })
    }
    const [first, second] = matches
    if (!first) return likelyCause(misses) ?? noMatch.oneOf
    if (!unchecked.pass && second) return unproven
    if (!unchecked.pass && !first.isCertain) return first.branch(value, steps, evaluated)
    if (second) {
      const certain = matches.filter(
        (one) => one.isCertain || !unchecked.assuming(false, one.branch, value, steps),
      )
      if (certain.length > 1) return severalMatches
      if (certain.length > 0) matches = certain
    }
    if (evaluated) for (const { local = [] } of matches) for (const key of local) evaluated.add(key)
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
  document: SchemaDocument,
  keyword: UnionKeyword,
  branches: readonly Check[],
  discriminator: Discriminator,
  union: (among: readonly Check[]) => Check,
): Check {
  const { property, ambiguous, isComplete, mapping, unmapped } = discriminator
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
    if (candidates.length === 0) selected.set(tag, tryAll)
    else selected.set(tag, ambiguous.has(tag) ? anyBranch(keyword, candidates) : union(candidates))
  }
  const names = [...unmapped.keys()]
  const comparisonSteps = names.length / 4 + names.join('').length / 16
  return (value, steps, evaluated) => {
    if (!isObject(value)) return tryAll(value, steps, evaluated)
    rejectOtherSpelling(value, property, document, steps)
    const isPresent = Object.hasOwn(value, property)
    const tag = isPresent ? tagOf(value[property]) : undefined
    steps.spend(1 / 4 + (tag?.length ?? 0) / 256)
    const check = selected.get(tag)
    if (check) return check(value, steps, evaluated)
    const unselected = isPresent ? unknown : missing
    if (isComplete || (tag !== undefined && Object.hasOwn(mapping, tag))) return unselected
    steps.spend((tag?.length ?? 0) / 8)
    const folded = foldName(tag ?? '')
    const index = unmapped.get(folded)
    const named = index === undefined ? undefined : branches[index]
    const found = (named ?? tryAll)(value, steps, evaluated)
    if (named || found !== severalMatches) return found
    // `card` suggests `CardPayment`, but may stand for another branch, so it only excuses a second match.
    steps.spend(comparisonSteps)
    const resembles = (name: string) => name.includes(folded) || folded.endsWith(name)
    return folded.length >= similarCharsMin && names.some(resembles)
      ? tryAny(value, steps, evaluated)
      : unselected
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
