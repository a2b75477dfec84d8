// Keywords that apply other schemas to the same value.
import { isObject } from '../../../../base/json.ts'
import { attempt, type Check, type Compile, sequence, violation } from './check.ts'
import type { SchemaNode } from './schema-node.ts'
import { unionCheck } from './union-check.ts'

/**
 * @param compileTest  compiles `not` and `if`, whose schemas are only conditions and require nothing
 *   themselves
 */
export function combinedChecks(node: SchemaNode, compile: Compile, compileTest: Compile) {
  const dependent = [...node.entries('dependencies'), ...node.entries('dependentSchemas')]
  return [
    node.keywords.allOf && sequence(node.children('allOf').map(compile)),
    unionCheck(node, 'anyOf', compile),
    unionCheck(node, 'oneOf', compile),
    negation(node, compileTest),
    conditional(node, compile, compileTest),
    ...dependent.map(([name, schema]) => ifPresent(name, compile(schema))),
  ]
}

export function ifPresent(name: string, check: Check): Check {
  return (value, steps, evaluated) =>
    isObject(value) && Object.hasOwn(value, name) ? check(value, steps, evaluated) : undefined
}

function negation(node: SchemaNode, compileTest: Compile): Check | undefined {
  const schema = node.child('not')
  if (!schema) return undefined
  const check = compileTest(schema)
  const matched = violation('not', 'must not match the schema in "not"')
  return (value, steps) => (check(value, steps) ? undefined : matched)
}

function conditional(node: SchemaNode, compile: Compile, compileTest: Compile): Check | undefined {
  const schema = node.child('if')
  if (!schema) return undefined
  const condition = compileTest(schema)
  const [ifValid, ifInvalid] = [node.child('then'), node.child('else')].map((next) => next && compile(next))
  return (value, steps, evaluated) => {
    const check = attempt(condition, value, steps, evaluated) ? ifInvalid : ifValid
    return check?.(value, steps, evaluated)
  }
}
