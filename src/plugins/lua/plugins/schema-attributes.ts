// The attributes of Kong's schema language that limit a value, as the model has them.
import type { Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { Constraints, PatternRule } from '../../../model/schema.ts'
import { LuaError } from '../runtime/errors.ts'
import type { Declared, DeclaredFunction } from './declared.ts'

/**
 * Returns the attributes of the model that stand for one of Kong's.
 * @param owner  the table that has the attribute
 */
export type AttributeReader<Attributes> = (value: Declared, owner: Declared) => Partial<Attributes>

export type AttributeReaders<Attributes> = Readonly<Record<string, AttributeReader<Attributes>>>

/** Reads attributes that have the same name and value in the model. */
export function alike(names: string, read: (value: Declared) => unknown): AttributeReaders<object> {
  return Object.fromEntries(names.split(' ').map((name) => [name, (value) => ({ [name]: read(value) })]))
}

/**
 * @throws {TypeError} for an attribute without a reader: leaving it out might accept values that Kong refuses
 */
export function readAttributes<Attributes>(
  owner: Declared,
  readers: AttributeReaders<Attributes>,
): Partial<Attributes> {
  const parts = owner.entries().map(([name, value]) => {
    const read = Object.hasOwn(readers, name) ? readers[name] : undefined
    if (!read) throw value.fault('is not supported')
    return read(value, owner)
  })
  return Object.assign({}, ...parts)
}

export const constraintReaders: AttributeReaders<Constraints> = {
  ...alike('required timestamp uuid is_regex', (value) => value.boolean()),
  ...alike('gt len_eq len_min len_max', (value) => value.number()),
  ...alike('eq ne contains', (value) => value.json()),
  ...alike('one_of not_one_of', (value) => value.list().map((element) => element.json())),
  ...alike('between', boundsOf),
  ...alike('starts_with', (value) => value.text()),
  ...alike('mutually_exclusive_subsets', (value) => value.list().map((subset) => subset.texts())),
  ...alike('match', patternOf),
  ...alike('match_all', (value) => value.list().map(ruleOf)),
  match_none: (_, owner) => forbiddenPatterns(owner),
  not_match: (_, owner) => forbiddenPatterns(owner),
  match_any: (value) => ({
    match_any: { patterns: value.at('patterns').list().map(patternOf), ...declaredFault(value.at('err')) },
  }),
  err: declaredFault,
}

/**
 * Returns `{ fault }` for a text of the plugin's own.
 * @param detail  takes the place of `%s`
 */
export function declaredFault(text: Declared, detail: unknown = '%s'): { fault?: Fault } {
  return text.isSet ? { fault: new Fault('plugin', text.text().replace('%s', String(detail))) } : {}
}

/** Calls a function that returns true, or nil and a reason. A function that fails refuses the value. */
export function runValidator(validate: DeclaredFunction, value: Json, usual: string): Fault | undefined {
  try {
    const [isValid, reason] = validate(value)
    if (isValid !== undefined && isValid !== false) return undefined
    return new Fault('plugin', typeof reason === 'string' ? reason : usual)
  } catch (error) {
    if (!(error instanceof LuaError)) throw error
    return new Fault('plugin', `the schema failed: ${error.message}`)
  }
}

function boundsOf(value: Declared): number[] {
  const bounds = value.list().map((bound) => bound.number())
  if (bounds.length !== 2) throw value.fault('must have two numbers')
  return bounds
}

function forbiddenPatterns(owner: Declared): Constraints {
  const single = owner.at('not_match')
  const rules = owner.at('match_none').list().map(ruleOf)
  return { match_none: single.isSet ? [{ pattern: patternOf(single) }, ...rules] : rules }
}

function ruleOf(rule: Declared): PatternRule {
  return { pattern: patternOf(rule.at('pattern')), ...declaredFault(rule.at('err')) }
}

function patternOf(value: Declared): LuaPattern {
  const source = value.text()
  try {
    return new LuaPattern(source)
  } catch {
    throw value.fault(`has the pattern ${source}, which only a custom_validator can check`)
  }
}
