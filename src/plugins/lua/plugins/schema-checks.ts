// Converts the `entity_checks` of Kong's schema language to Troop's model.
import { isObject, type Json, type JsonObject, type Row } from '../../../base/json.ts'
import { isEmpty, valueAt } from '../../../model/checks/entity-checks.ts'
import { isVaultReference } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import type { Constraints, EntityCheck } from '../../../model/schema.ts'
import { constraintReaders, customErrorOf, readAttributes, runValidator } from './schema-attributes.ts'
import type { SchemaValue } from './schema-value.ts'

const readers: Readonly<Record<string, (check: SchemaValue) => EntityCheck>> = {
  at_least_one_of: (names) => ({ at_least_one_of: names.strings() }),
  only_one_of: (names) => ({ only_one_of: names.strings() }),
  mutually_exclusive: (names) => ({ mutually_exclusive: names.strings() }),
  mutually_required: (names) => ({ mutually_required: names.strings() }),
  distinct: (names) => ({ distinct: names.strings() }),
  mutually_exclusive_sets: exclusiveSets,
  conditional,
  conditional_at_least_one_of: conditionalChoice,
  custom_entity_check: customCheck,
}

export function readEntityChecks(checks: SchemaValue): EntityCheck[] {
  return checks
    .list()
    .flatMap((check) => check.entries())
    .map(([name, check]) => {
      const read = Object.hasOwn(readers, name) ? readers[name] : undefined
      if (!read) throw check.error('is not supported')
      return read(check)
    })
}

function conditional(check: SchemaValue): EntityCheck {
  const condition = conditionOf(check)
  return {
    conditional: {
      ...condition,
      then_field: check.at('then_field').string(),
      then_match: matchOf(check.at('then_match')),
    },
    ...customErrorOf(check.at('then_err'), condition.if_field),
  }
}

function conditionalChoice(check: SchemaValue): EntityCheck {
  const [names, others] = [check.at('then_at_least_one_of'), check.at('else_then_at_least_one_of')]
  const otherwise = check.at('else_match')
  const { fault: elseFault } = customErrorOf(check.at('else_then_err'), quoted(others.strings()))
  return {
    conditional_at_least_one_of: {
      ...conditionOf(check),
      then_at_least_one_of: names.strings(),
      ...(otherwise.isSet && { else_match: matchOf(otherwise), else_then_at_least_one_of: others.strings() }),
    },
    ...customErrorOf(check.at('then_err'), quoted(names.strings())),
    ...(elseFault && { elseFault }),
  }
}

function conditionOf(check: SchemaValue) {
  return { if_field: check.at('if_field').string(), if_match: matchOf(check.at('if_match')) }
}

function matchOf(match: SchemaValue): Constraints {
  return readAttributes<Constraints>(match, {
    ...constraintReaders,
    type: () => ({}),
    elements: (elements) => ({ elements: matchOf(elements) }),
  })
}

function exclusiveSets(check: SchemaValue): EntityCheck {
  const sets = [check.at('set1').strings(), check.at('set2').strings()]
  return {
    custom_entity_check: { field_sources: sets.flat() },
    check(row) {
      const used = sets.map((names) => names.filter((name) => !isEmpty(valueAt(row, name))))
      if (used.some((names) => names.length === 0)) return undefined
      const listed = used.map((names) => `(${quoted(names)})`).join(', ')
      return new Fault('plugin', `these sets are mutually exclusive: ${listed}`)
    },
  }
}

/**
 * As in Kong (kong/db/schema/init.lua), the function sees only its sources, and is not called if one of them
 * is still to be read from a vault.
 */
function customCheck(check: SchemaValue): EntityCheck {
  const sources = check.at('field_sources').strings()
  const validate = check.at('fn').function()
  return {
    custom_entity_check: { field_sources: sources },
    check(row) {
      if (sources.some((path) => isVaultReference(valueAt(row, path)))) return undefined
      return runValidator(validate, pick(row, sources), `failed entity check: ${quoted(sources)}`)
    },
  }
}

/** @param paths  dotted paths into nested records */
function pick(row: Row, paths: readonly string[]): JsonObject {
  const members = Object.entries(row).flatMap(([name, value]): [string, Json][] => {
    if (paths.includes(name)) return [[name, value]]
    const inner = paths.flatMap((path) => (path.startsWith(`${name}.`) ? [path.slice(name.length + 1)] : []))
    return inner.length === 0 ? [] : [[name, isObject(value) ? pick(value, inner) : {}]]
  })
  return Object.fromEntries(members)
}

function quoted(names: readonly string[]): string {
  return names.map((name) => `'${name}'`).join(', ')
}
