// JSON Schema keywords for objects, such as `additionalProperties` and `propertyNames`.
import { isObject, type Json, type JsonObject } from '../../../../base/json.ts'
import { type Check, nestedViolation, quote, violation } from './check.ts'
import { ifPresent } from './combined-checks.ts'
import type { Compile, SchemaNode } from './schema-node.ts'
import type { StepBudget } from './step-budget.ts'
import { unproven } from './unchecked-keywords.ts'

export function objectChecks(node: SchemaNode, compile: Compile) {
  const { dependencies, dependentRequired = dependencies } = node.keywords
  const dependent = Object.entries(dependentRequired ?? {}).filter(([, names]) => Array.isArray(names))
  return [
    propertyCount(node),
    ...dependent.map(([name, names]) => ifPresent(node, name, requiredWith(name, names as string[]))),
    propertyNames(node, compile),
    otherProperties(node, compile),
  ]
}

export function unevaluatedProperties(node: SchemaNode, compile: Compile): Check | undefined {
  const check = remainderCheck(node, 'unevaluatedProperties', compile)
  if (!check) return undefined
  return eachProperty((name, member, steps, evaluated) => {
    if (evaluated?.has(name)) return undefined
    evaluated?.add(name)
    return check(member, steps)
  })
}

/** Lists the names of an object. V8 must sort those of a large one, which takes longer per name. */
export function namesOf(object: JsonObject, steps: StepBudget): string[] {
  const names = Object.keys(object)
  steps.spend(names.length * (names.length > 16 ? 2.5 : 1))
  return names
}

function propertyCount({ keywords }: SchemaNode): Check | undefined {
  const { minProperties: min = 0, maxProperties: max = Infinity } = keywords
  if (min === 0 && max === Infinity) return undefined
  const tooFew = violation(
    'minProperties',
    `must have at least ${min} ${min === 1 ? 'property' : 'properties'}`,
  )
  const tooMany = violation(
    'maxProperties',
    `must have at most ${max} ${max === 1 ? 'property' : 'properties'}`,
  )
  return (value, steps) => {
    if (!isObject(value)) return undefined
    const count = namesOf(value, steps).length
    if (count < min) return tooFew
    return count > max ? tooMany : undefined
  }
}

function requiredWith(trigger: string, names: readonly string[]): Check {
  return (value, steps) => {
    steps.spend(1 + names.length / 4)
    const missing = names.find((name) => !Object.hasOwn(value as JsonObject, name))
    if (missing === undefined) return undefined
    steps.spend(4)
    return violation(
      'dependentRequired',
      `must have the property ${quote(missing)} if it has ${quote(trigger)}`,
    )
  }
}

function propertyNames(node: SchemaNode, compile: Compile): Check | undefined {
  const schema = node.child('propertyNames')
  if (!schema) return undefined
  const check = compile(schema)
  const invalid = nestedViolation(
    '/*',
    violation('propertyNames', 'must have a name that matches propertyNames'),
  )
  return eachProperty((name, _member, steps) => check(name, steps) && invalid)
}

/** Checks `patternProperties` and `additionalProperties`. */
function otherProperties(node: SchemaNode, compile: Compile): Check | undefined {
  const additional = remainderCheck(node, 'additionalProperties', compile)
  const patterns = node.entries('patternProperties').map(([source, schema]) => ({
    matches: node.document.patterns.get(source, schema.pointer),
    check: compile(schema),
  }))
  if (!additional && patterns.length === 0) return undefined
  const declared = new Set(Object.keys(node.keywords.properties ?? {}))
  const { unchecked } = node.document
  const skipped = patterns.filter(({ matches }) => !matches).map(({ check }) => check)

  return eachProperty((name, member, steps, evaluated) => {
    let covered = declared.has(name)
    for (const { matches, check } of patterns) {
      if (!matches?.(name, steps)) continue
      covered = true
      const found = check(member, steps)
      if (found) return nestedViolation('/*', found)
    }
    // The name may or may not match a skipped pattern, so the worse or the better case counts.
    if (skipped.length > 0) {
      if (!unchecked.apply()) covered ||= skipped.some((check) => !check(member, steps))
      else if (skipped.some((check) => check(member, steps))) return unproven
    }
    if (covered || additional) evaluated?.add(name)
    return covered ? undefined : additional?.(member, steps)
  })
}

/** Returns the check for one of the properties that other keywords have left over. */
function remainderCheck(
  node: SchemaNode,
  keyword: 'additionalProperties' | 'unevaluatedProperties',
  compile: Compile,
): Check | undefined {
  const schema = node.child(keyword)
  if (!schema) return undefined
  const forbidden = violation(keyword, 'must not have additional properties')
  if (schema.isFalse) return () => forbidden
  const check = compile(schema)
  return (member, steps) => {
    const found = check(member, steps)
    return found && nestedViolation('/*', found)
  }
}

function eachProperty(check: (name: string, ...rest: Parameters<Check>) => ReturnType<Check>): Check {
  return (value, steps, evaluated) => {
    if (!isObject(value)) return undefined
    for (const name of namesOf(value, steps)) {
      const found = check(name, value[name] as Json, steps, evaluated)
      if (found) return found
    }
    return undefined
  }
}
