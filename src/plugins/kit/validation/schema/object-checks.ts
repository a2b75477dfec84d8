// Keywords that go through the properties of an object. ajv's versions put the client's names into errors,
// skip `__proto__`, and do not count their work.
import { isObject, type Json, type JsonObject } from '../../../../base/json.ts'
import { type Check, type Compile, nestedViolation, quote, violation } from './check.ts'
import { ifPresent } from './combined-checks.ts'
import { childPointer } from './json-pointer.ts'
import type { SchemaNode } from './schema-node.ts'
import type { StepBudget } from './step-budget.ts'

/** @param named  the entries of `properties` that ajv does not check */
export function objectChecks(node: SchemaNode, named: [string, SchemaNode][], compile: Compile) {
  const { dependencies, dependentRequired = dependencies } = node.keywords
  const dependent = Object.entries(dependentRequired ?? {}).filter(([, names]) => Array.isArray(names))
  return [
    propertyCount(node),
    ...dependent.map(([name, names]) => ifPresent(name, requiredWith(name, names as string[]))),
    ...named.map(([name, schema]) => ifPresent(name, namedProperty(name, compile(schema)))),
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

function namedProperty(name: string, check: Check): Check {
  const path = childPointer('', name)
  return (value, steps) => {
    const found = check((value as JsonObject)[name] as Json, steps)
    return found && nestedViolation(path, found)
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

  return eachProperty((name, member, steps, evaluated) => {
    let covered = declared.has(name)
    for (const { matches, check } of patterns) {
      if (!matches(name, steps)) continue
      covered = true
      const found = check(member, steps)
      if (found) return nestedViolation('/*', found)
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
