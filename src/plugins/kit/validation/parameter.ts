// Checks one parameter. A value has no type on the wire, so it is valid if it fits the schema as a string, a
// number, a boolean or a list. See https://spec.openapis.org/oas/v3.1.1#style-examples
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { decodeValue, type Location, type ParameterName, type ParameterValues } from './parameter-values.ts'
import { resolveReference } from './schema/json-pointer.ts'
import type { Validate } from './schema/schema-compiler.ts'
import { StepBudget } from './schema/step-budget.ts'
import { checkJson } from './strict-json.ts'
import type { Validation } from './validation.ts'
import { checkValue, type Subject, type Violation } from './violation.ts'

/** The members of an OpenAPI parameter object, which request-validator has too. */
export interface ParameterDefinition extends ParameterName {
  readonly required?: Json | undefined
  readonly style?: Json | undefined
  readonly explode?: Json | undefined
  readonly allowEmptyValue?: Json | undefined
}

export interface ParameterSchema {
  readonly validate: Validate
  /** True if the value is JSON text, as with `content` in OpenAPI. */
  readonly isJson?: boolean
}

const comma = /,/
const delimiters: Readonly<Record<string, RegExp>> = { spaceDelimited: /%20|\+/, pipeDelimited: /\||%7C/i }
/** An exponent must follow a single digit, because `parseInt` reads `5000e-3` as 5000. */
const numberPattern = /^-?(?:\d+(?:\.\d+)?|[1-9](?:\.\d+)?e[+-]?\d+)$/i

/** A list whose items need different interpretations is a tuple. Trying them takes quadratic time. */
const mixedItemsMax = 16

export class Parameter {
  readonly #definition: ParameterDefinition
  readonly #subject: Subject
  readonly #schema: ParameterSchema | undefined
  /** Undefined if a list is sent by repeating the parameter. */
  readonly #delimiter: RegExp | undefined
  /**
   * A schema without a type, such as a lone `pattern`, accepts every interpretation of the value that it does
   * not constrain.
   */
  readonly #hasType: boolean

  constructor(definition: ParameterDefinition, schema: ParameterSchema | undefined) {
    this.#definition = definition
    this.#subject = subjectOf(definition)
    this.#schema = schema
    this.#delimiter = delimiterOf(definition)
    this.#hasType = !schema || !!checkValue(this.#subject, schema.validate, {}, new StepBudget(10_000))
  }

  get location(): Location {
    return this.#definition.in
  }

  check(source: ParameterValues, validation: Validation): Violation | undefined {
    const { in: location, name, required, allowEmptyValue } = this.#definition
    if (this.#schema && source.hasLookalike(location, name))
      return this.#violation('must be spelled exactly as declared')
    const values = source.all(location, name)
    if (values.length === 0)
      return required === true && !source.isHiddenCredential(location, name)
        ? this.#violation('is required')
        : undefined
    if (!this.#schema || (allowEmptyValue === true && values.join() === '')) return undefined
    const decoded = this.#decode(values)
    if (!decoded) return this.#violation('must be valid UTF-8')
    const { validate, isJson } = this.#schema
    if (isJson && decoded.length > 1) return this.#violation(notRepeated)
    if (isJson) return checkJson(this.#subject, validate, decoded[0] as string, validation)
    const check = (candidate: Json) => checkValue(this.#subject, validate, candidate, validation.steps)
    const scalars = decoded.flatMap(scalarsOf)
    if (!this.#hasType) return scalars.values().map(check).find(Boolean) ?? this.#checkList(values, check)
    if (decoded.length > 1) {
      const violation = this.#checkList(values, check)
      return violation && isWrongType(violation) ? this.#violation(notRepeated) : violation
    }
    const asScalar = scalars.map(check).reduce(closerOf)
    return asScalar && closerOf(asScalar, this.#checkList(values, check))
  }

  /**
   * `URLSearchParams`, Go and Python encode every comma. So `%2C` is the delimiter if the item that contains
   * it cannot be meant, as with `1%2C2` in a list of integers.
   */
  #checkList(values: readonly string[], check: Check): Violation | undefined {
    const violation = checkItems(this.#itemsOf(values), check)
    const text = values.join('&')
    const isEncoded = this.#delimiter === comma && !text.includes(',') && /%2c/i.test(text)
    if (!isEncoded || (violation?.keyword !== 'type' && violation?.keyword !== 'enum')) return violation
    return checkItems(this.#itemsOf(values.map((value) => value.replace(/%2c/gi, ','))), check)
  }

  #itemsOf(values: readonly string[]): string[] {
    const delimiter = this.#delimiter
    const split = (value: string) => (!delimiter ? [value] : value === '' ? [] : value.split(delimiter))
    // Delimiters are ASCII, so the items of a valid value are valid too.
    return this.#decode(values.flatMap(split)) as string[]
  }

  #decode(values: readonly string[]): string[] | undefined {
    const decoded = values.map((value) => decodeValue(this.#definition.in, value))
    return decoded.every((text) => text !== undefined) ? decoded : undefined
  }

  #violation(rule: string): Violation {
    return { subject: this.#subject, rule }
  }
}

const notRepeated = 'must not be repeated'

export function subjectOf({ in: part, name }: ParameterName): Subject {
  return {
    part,
    label: part === 'header' || part === 'cookie' ? `${part} ${name}` : `${part} parameter ${name}`,
  }
}

/**
 * False for object parameters and for the `deepObject`, `label` and `matrix` styles, which are not parsed.
 * @param document  the root for the references in `schema`, which must have been compiled
 */
export function isCheckable(
  { style }: ParameterDefinition,
  schema: Json | undefined,
  document: Json,
): boolean {
  const hasOwnSyntax = style === 'deepObject' || style === 'label' || style === 'matrix'
  return !hasOwnSyntax && objectSchemasIn(schema, document).length === 0
}

/** Returns the parts of a parameter's schema that describe an object, which may be a list item. */
export function objectSchemasIn(schema: Json | undefined, document: Json): JsonObject[] {
  const parts = new Set([schema].filter(isObject))
  for (const { $ref, allOf, anyOf, oneOf, items } of parts) {
    const target = typeof $ref === 'string' && $ref.startsWith('#') && resolveReference(document, $ref, '#')
    for (const part of [target, allOf, anyOf, oneOf, items].flat().filter(isObject)) parts.add(part)
  }
  return [...parts].filter(({ type, properties }) => (type ? [type].flat().includes('object') : properties))
}

function delimiterOf({ in: location, style, explode }: ParameterDefinition): RegExp | undefined {
  if (location === 'path') return comma
  if (location === 'header') return /[ \t]*,[ \t]*/
  const isExploded = explode ?? (style ?? 'form') === 'form'
  return isExploded ? undefined : (delimiters[String(style)] ?? comma)
}

function scalarsOf(text: string): Json[] {
  const typed = typedValueOf(text)
  return typed === text ? [text] : [text, typed]
}

function typedValueOf(text: string): Json {
  // Python's requests and .NET send `True` and `False`.
  if (text === 'true' || text === 'True') return true
  if (text === 'false' || text === 'False') return false
  return numberPattern.test(text) && Number.isFinite(Number(text)) ? Number(text) : text
}

type Check = (candidate: Json) => Violation | undefined

function checkItems(items: readonly string[], check: Check): Violation | undefined {
  const [asStrings, asTyped] = [check(items), check(items.map(typedValueOf))]
  // A schema that accepts objects as items declares no type for them, so both interpretations must pass.
  const isUntyped = !asStrings !== !asTyped && !check(items.map((_, index) => ({ index })))
  if (isUntyped) return asStrings ?? asTyped
  const violation = closerOf(asStrings, asTyped)
  return violation && items.length <= mixedItemsMax && fitsAsTuple(items, check) ? undefined : violation
}

/** Converts only the items that the schema rejects as strings, as for `prefixItems`. */
function fitsAsTuple(items: readonly string[], check: Check): boolean {
  const tuple: Json[] = [...items]
  for (let violation = check(tuple); violation; violation = check(tuple)) {
    const index = Number(violation.location?.slice(1) || -1)
    const item = tuple[index]
    if (typeof item !== 'string' || typedValueOf(item) === item) return false
    tuple[index] = typedValueOf(item)
  }
  const fitsWith = (index: number, item: Json) => !check(tuple.with(index, item))
  return items.every(
    (item, index) => !fitsWith(index, {}) || scalarsOf(item).every((one) => fitsWith(index, one)),
  )
}

/**
 * Returns undefined if either interpretation is valid. Otherwise it prefers the one that has the right type.
 */
function closerOf(first: Violation | undefined, second: Violation | undefined): Violation | undefined {
  return first && second && (rankOf(second) > rankOf(first) ? second : first)
}

function rankOf(violation: Violation): number {
  if (violation.isTooComplex) return 3
  return isWrongType(violation) ? 0 : violation.keyword === 'type' ? 1 : 2
}

function isWrongType({ keyword, location }: Violation): boolean {
  return keyword === 'type' && location === ''
}
