// JSON Schema keywords for arrays: `prefixItems`, `contains` and `unevaluatedItems`.
import { type Check, type Evaluated, nestedViolation, violation } from './check.ts'
import type { Compile, SchemaNode } from './schema-node.ts'

export function arrayChecks(node: SchemaNode, compile: Compile) {
  return [tuple(node, compile), contains(node, compile)]
}

/** Before 2020-12, `prefixItems` and `items` were spelled `items` and `additionalItems`. */
export function isTuple({ keywords, document }: SchemaNode): boolean {
  return document.draft < 2020 ? Array.isArray(keywords.items) : keywords.prefixItems !== undefined
}

export function unevaluatedItems(node: SchemaNode, compile: Compile): Check | undefined {
  const schema = node.child('unevaluatedItems')
  if (!schema) return undefined
  const check = compile(schema)
  return eachItem((index, evaluated) => (evaluated?.has(index) ? undefined : check))
}

function tuple(node: SchemaNode, compile: Compile): Check | undefined {
  if (!isTuple(node)) return undefined
  const isOld = node.document.draft < 2020
  const leading = node.children(isOld ? 'items' : 'prefixItems').map(compile)
  const restSchema = node.child(isOld ? 'additionalItems' : 'items')
  const rest = restSchema && compile(restSchema)
  return eachItem((index) => leading[index] ?? rest)
}

function contains(node: SchemaNode, compile: Compile): Check | undefined {
  const schema = node.child('contains')
  if (!schema) return undefined
  const check = compile(schema)
  const { minContains: min = 1, maxContains: max = Infinity } = node.keywords
  const tooFew = violation('contains', `must have ${min} or more items that match "contains"`)
  const tooMany = violation('maxContains', `must have ${max} or fewer items that match "contains"`)
  const evaluatesItems = node.document.draft >= 2020
  const { unchecked } = node.document

  return (value, steps, evaluated) => {
    if (!Array.isArray(value)) return undefined
    let [certain, possible] = [0, 0]
    for (let index = 0; index < value.length; index++) {
      if ((unchecked.pass ? possible : certain) >= min && max === Infinity && !evaluated) break
      steps.spend(evaluated ? 1 : 1 / 4)
      const outcome = unchecked.outcomeOf(check, value[index], steps)
      if (outcome === 'fails') continue
      possible++
      if (outcome === 'matches') certain++
      if (evaluatesItems && (unchecked.pass || outcome === 'matches')) evaluated?.add(index)
    }
    const [highest, lowest] = unchecked.pass ? [possible, certain] : [certain, possible]
    if (highest < min) return tooFew
    return Math.max(lowest, min) > max ? tooMany : undefined
  }
}

function eachItem(checkAt: (index: number, evaluated?: Evaluated) => Check | undefined): Check {
  return (value, steps, evaluated) => {
    if (!Array.isArray(value)) return undefined
    steps.spend(evaluated ? value.length : value.length / 8)
    for (let index = 0; index < value.length; index++) {
      const check = checkAt(index, evaluated)
      const found = check?.(value[index], steps)
      if (found) return nestedViolation(`/${index}`, found, '/*')
      if (check) evaluated?.add(index)
    }
    return undefined
  }
}
