// Keywords that apply other schemas to the same value.
import { isObject } from '../../../../base/json.ts'
import { attempt, type Check, sequence, violation } from './check.ts'
import { rejectOtherSpelling } from './other-spellings.ts'
import type { Compile, SchemaNode } from './schema-node.ts'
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
    ...dependent.map(([name, schema]) => ifPresent(node, name, compile(schema))),
  ]
}

export function ifPresent({ document }: SchemaNode, name: string, check: Check): Check {
  return (value, steps, evaluated) => {
    if (!isObject(value)) return undefined
    if (Object.hasOwn(value, name)) return check(value, steps, evaluated)
    rejectOtherSpelling(value, name, document, steps)
    return undefined
  }
}

function negation(node: SchemaNode, compileTest: Compile): Check | undefined {
  const schema = node.child('not')
  if (!schema) return undefined
  const check = compileTest(schema)
  const matched = violation('not', 'must not match the schema in "not"')
  const { unchecked } = node.document
  return (value, steps) => (unchecked.assuming(!unchecked.pass, check, value, steps) ? undefined : matched)
}

function conditional(node: SchemaNode, compile: Compile, compileTest: Compile): Check | undefined {
  const schema = node.child('if')
  if (!schema) return undefined
  const condition = compileTest(schema)
  const [ifValid, ifInvalid] = [node.child('then'), node.child('else')].map((next) => next && compile(next))
  const { unchecked } = node.document
  return (value, steps, evaluated) => {
    const outcome = unchecked.outcomeOf(condition, value, steps, evaluated)
    if (outcome !== 'unknown') return (outcome === 'matches' ? ifValid : ifInvalid)?.(value, steps, evaluated)
    const [first, second] = [ifValid, ifInvalid].map(
      (check) => check && attempt(check, value, steps, unchecked.pass ? evaluated : undefined),
    )
    return unchecked.pass ? second && first : (first ?? second)
  }
}
