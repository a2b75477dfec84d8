// The keywords that make up most of every schema: types, limits, `format`, `required`, `properties` and
// `items`.
import type { Json, JsonObject } from '../../../../base/json.ts'
import { isTuple } from './array-checks.ts'
import {
  type Check,
  type Evaluated,
  nestedViolation,
  quote,
  type SchemaViolation,
  violation,
} from './check.ts'
import { childPointer } from './json-pointer.ts'
import type { Keywords } from './keywords.ts'
import { type Property, rejectOtherSpelling, type SpellingsCheck, spellingsCheck } from './other-spellings.ts'
import type { Compile, SchemaDocument, SchemaNode } from './schema-node.ts'
import type { StepBudget } from './step-budget.ts'
import { allowedTypes, typeBits, typesOf, typeViolation } from './value-types.ts'

type CheckOf<T> = (value: T, steps: StepBudget, evaluated?: Evaluated) => SchemaViolation | undefined

const lookupsPerStep = 10
const charsPerStep = 20

/** See https://spec.openapis.org/registry/format/ */
const numericFormat = /^(?:u?int\d*|float|double|decimal\d*)$/

/** Documents repeat schemas such as `{ "type": "string" }` thousands of times, so they share a check. */
const typeOnlyChecks = new Map<number, Check>()

/**
 * @param required  the names in `required` that are not read-only
 * @param rest  runs after these keywords have passed
 */
export function basicCheck(
  node: SchemaNode,
  required: readonly string[],
  compile: Compile,
  rest: Check | undefined,
): Check {
  const types = allowedTypes(node.keywords)
  const checks = [
    stringCheck(node),
    numberCheck(node, types),
    arrayCheck(node, compile),
    objectCheck(node, required, compile),
    rest,
  ] as const
  if (checks.some(Boolean)) return byType(types, ...checks)
  const shared = typeOnlyChecks.get(types) ?? byType(types)
  typeOnlyChecks.set(types, shared)
  return shared
}

function byType(
  types: number,
  forString?: CheckOf<string>,
  forNumber?: CheckOf<number>,
  forArray?: CheckOf<readonly Json[]>,
  forObject?: CheckOf<JsonObject>,
  rest?: Check,
): Check {
  return (value, steps, evaluated) => {
    steps.spend(1 / 2)
    const actual = typesOf(value)
    if ((actual & types) === 0) return typeViolation(types)
    let found: SchemaViolation | undefined
    if (typeof value === 'string') found = forString?.(value, steps)
    else if (typeof value === 'number') found = forNumber?.(value, steps)
    else if (actual === typeBits.array) found = forArray?.(value as Json[], steps, evaluated)
    else if (actual === typeBits.object) found = forObject?.(value as JsonObject, steps, evaluated)
    return found ?? rest?.(value, steps, evaluated)
  }
}

function stringCheck({ keywords, document }: SchemaNode): CheckOf<string> | undefined {
  const checkLength = countCheck('Length', 'character', keywords.minLength, keywords.maxLength)
  const hasFormat = (keywords.format ?? keywords.contentEncoding ?? keywords.contentMediaType) !== undefined
  const format = hasFormat ? document.unchecked : undefined
  if (!checkLength && !format) return undefined
  return (text, steps) => checkLength?.(codePointCount(text, steps)) ?? format?.apply()
}

function codePointCount(text: string, steps: StepBudget): number {
  steps.spend(text.length / charsPerStep)
  let count = 0
  for (let at = 0; at < text.length; at += (text.codePointAt(at) as number) > 0xffff ? 2 : 1) count++
  return count
}

function numberCheck({ keywords, document }: SchemaNode, types: number): CheckOf<number> | undefined {
  if ((types & (typeBits.integer | typeBits.number)) === 0) return undefined
  const limits = numberLimits(keywords)
  const isForNumbers = (types & typeBits.string) === 0 || numericFormat.test(String(keywords.format))
  const format = keywords.format !== undefined && isForNumbers ? document.unchecked : undefined
  if (limits.length === 0 && !format) return undefined
  return (number) => {
    for (const { limit, isUpper, isExclusive, exceeded } of limits)
      if (number === limit ? isExclusive : number > limit === isUpper) return exceeded
    return format?.apply()
  }
}

/** In draft 4, `exclusiveMinimum: true` modifies `minimum`. Later, it is a limit of its own. */
function numberLimits({ minimum, maximum, exclusiveMinimum, exclusiveMaximum }: Keywords) {
  const all = [
    ['maximum', 'at most', exclusiveMaximum === true ? undefined : maximum],
    ['minimum', 'at least', exclusiveMinimum === true ? undefined : minimum],
    ['exclusiveMaximum', 'less than', exclusiveMaximum === true ? maximum : exclusiveMaximum],
    ['exclusiveMinimum', 'greater than', exclusiveMinimum === true ? minimum : exclusiveMinimum],
  ] as const
  return all.flatMap(([keyword, relation, limit]) => {
    if (typeof limit !== 'number') return []
    const exceeded = violation(keyword, `must be ${relation} ${limit}`)
    return { limit, isUpper: keyword.endsWith('aximum'), isExclusive: keyword.startsWith('excl'), exceeded }
  })
}

function arrayCheck(node: SchemaNode, compile: Compile): CheckOf<readonly Json[]> | undefined {
  const { minItems = 0, maxItems = Infinity } = node.keywords
  const { minLength = 0, maxLength = Infinity } = node.document.options.arrayLengthCompat ? node.keywords : {}
  const checkCount = countCheck('Items', 'item', Math.max(minItems, minLength), Math.min(maxItems, maxLength))
  const schema = isTuple(node) ? undefined : node.child('items')
  const checkItem = schema && compile(schema)
  if (!checkCount && !checkItem) return undefined
  return (items, steps, evaluated) => {
    const wrongCount = checkCount?.(items.length)
    if (wrongCount || !checkItem) return wrongCount
    if (evaluated) steps.spend(items.length / 2)
    for (let index = 0; index < items.length; index++) {
      const found = checkItem(items[index] as Json, steps)
      if (found) return fromMember(`/${index}`, found, steps, '/*')
      evaluated?.add(index)
    }
    return undefined
  }
}

function objectCheck(node: SchemaNode, required: readonly string[], compile: Compile) {
  const properties = node.entries('properties').map(([name, schema]) => ({ name, check: compile(schema) }))
  const declared = node.keywords.required ?? []
  if (properties.length + declared.length === 0) return undefined
  const readOnly =
    declared.length > required.length ? [...new Set(declared).difference(new Set(required))] : []
  const isClosed = node.child('additionalProperties')?.isFalse && !node.keywords.patternProperties
  const checkOthers =
    isClosed || properties.length === 0 ? undefined : spellingsCheck(properties, node.document.unchecked)
  return propertiesCheck(properties, required, readOnly, node.document, checkOthers)
}

/** Reading an absent property is ten times slower than `hasOwn` if a client sends many different shapes. */
function propertiesCheck(
  properties: readonly Property[],
  required: readonly string[],
  readOnly: readonly string[],
  document: SchemaDocument,
  checkOthers: SpellingsCheck | undefined,
): CheckOf<JsonObject> {
  const cost = (properties.length + 3 * required.length + readOnly.length) / lookupsPerStep
  return (object, steps, evaluated) => {
    steps.spend(cost)
    for (const name of required) {
      if (Object.hasOwn(object, name)) continue
      rejectOtherSpelling(object, name, document, steps)
      return missingProperty(name, steps)
    }
    let declaredCount = 0
    for (const { name, check } of properties) {
      if (!Object.hasOwn(object, name)) continue
      const found = check(object[name] as Json, steps)
      if (found) {
        rejectOtherSpelling(object, name, document, steps)
        return fromMember(childPointer('', name), found, steps)
      }
      evaluated?.add(name)
      declaredCount++
    }
    checkOthers?.(object, declaredCount, steps)
    for (const name of readOnly) if (!Object.hasOwn(object, name)) return document.unchecked.apply()
    return undefined
  }
}

function missingProperty(name: string, steps: StepBudget): SchemaViolation {
  steps.spend(4)
  return violation('required', `must have the property ${quote(name)}`)
}

function fromMember(path: string, found: SchemaViolation, steps: StepBudget, generalPath = path) {
  steps.spend(2 + path.length / 8)
  return nestedViolation(path, found, generalPath)
}

function countCheck(keyword: 'Items' | 'Length', noun: string, min = 0, max = Infinity) {
  if (min === 0 && max === Infinity) return undefined
  const tooFew = violation(`min${keyword}`, `must have at least ${min} ${noun}${min === 1 ? '' : 's'}`)
  const tooMany = violation(`max${keyword}`, `must have at most ${max} ${noun}${max === 1 ? '' : 's'}`)
  return (count: number) => (count > max ? tooMany : count < min ? tooFew : undefined)
}
