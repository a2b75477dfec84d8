// Converts the value constraints of Kong's schema language to Troop's model.
import type { Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { Constraints, PatternRule } from '../../../model/schema.ts'
import { LuaError } from '../runtime/errors.ts'
import type { SchemaFunction, SchemaValue } from './schema-value.ts'

/**
 * Returns the attributes of the model that correspond to one Kong attribute.
 * @param owner  the table that has the attribute
 */
export type AttributeReader<Attributes> = (value: SchemaValue, owner: SchemaValue) => Partial<Attributes>

export type AttributeReaders<Attributes> = Readonly<Record<string, AttributeReader<Attributes>>>

/** Reads attributes that have the same name and value in the model. */
export function sameNameReaders(
  names: string,
  read: (value: SchemaValue) => unknown,
): AttributeReaders<object> {
  return Object.fromEntries(names.split(' ').map((name) => [name, (value) => ({ [name]: read(value) })]))
}

/**
 * @throws {TypeError} for an attribute without a reader: leaving it out might accept values that Kong rejects
 */
export function readAttributes<Attributes>(
  owner: SchemaValue,
  readers: AttributeReaders<Attributes>,
): Partial<Attributes> {
  const parts = owner.entries().map(([name, value]) => {
    const read = Object.hasOwn(readers, name) ? readers[name] : undefined
    if (!read) throw value.error('is not supported')
    return read(value, owner)
  })
  return Object.assign({}, ...parts)
}

export const constraintReaders: AttributeReaders<Constraints> = {
  ...sameNameReaders('required timestamp uuid is_regex', (value) => value.boolean()),
  ...sameNameReaders('gt len_eq len_min len_max', (value) => value.number()),
  ...sameNameReaders('eq ne contains', (value) => value.json()),
  ...sameNameReaders('one_of not_one_of', (value) => value.list().map((element) => element.json())),
  ...sameNameReaders('between', boundsOf),
  ...sameNameReaders('starts_with', (value) => value.string()),
  ...sameNameReaders('mutually_exclusive_subsets', (value) => value.list().map((subset) => subset.strings())),
  ...sameNameReaders('match', patternOf),
  ...sameNameReaders('match_all', (value) => value.list().map(ruleOf)),
  match_none: (_, owner) => forbiddenPatterns(owner),
  not_match: (_, owner) => forbiddenPatterns(owner),
  match_any: (value) => ({
    match_any: { patterns: value.at('patterns').list().map(patternOf), ...customErrorOf(value.at('err')) },
  }),
  err: customErrorOf,
}

/**
 * Returns `{ fault }` with the custom error message that the plugin's schema declares, if there is one.
 * @param detail  replaces `%s`
 */
export function customErrorOf(message: SchemaValue, detail: unknown = '%s'): { fault?: Fault } {
  return message.isSet ? { fault: new Fault('plugin', message.string().replace('%s', String(detail))) } : {}
}

/** Calls a function that returns true, or nil and a reason. If the function throws, the value is rejected. */
export function runValidator(
  validate: SchemaFunction,
  value: Json,
  defaultMessage: string,
): Fault | undefined {
  try {
    const [isValid, reason] = validate(value)
    if (isValid !== undefined && isValid !== false) return undefined
    return new Fault('plugin', typeof reason === 'string' ? reason : defaultMessage)
  } catch (error) {
    if (!(error instanceof LuaError)) throw error
    return new Fault('plugin', `the schema failed: ${error.message}`)
  }
}

function boundsOf(value: SchemaValue): number[] {
  const bounds = value.list().map((bound) => bound.number())
  if (bounds.length !== 2) throw value.error('must have two numbers')
  return bounds
}

function forbiddenPatterns(owner: SchemaValue): Constraints {
  const single = owner.at('not_match')
  const rules = owner.at('match_none').list().map(ruleOf)
  return { match_none: single.isSet ? [{ pattern: patternOf(single) }, ...rules] : rules }
}

function ruleOf(rule: SchemaValue): PatternRule {
  return { pattern: patternOf(rule.at('pattern')), ...customErrorOf(rule.at('err')) }
}

function patternOf(value: SchemaValue): LuaPattern {
  const source = value.string()
  try {
    return new LuaPattern(source)
  } catch {
    throw value.error(`has the pattern ${source}, which only a custom_validator can check`)
  }
}
