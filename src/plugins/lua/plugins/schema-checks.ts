// The `entity_checks` of Kong's schema language, as the model has them.
import { isObject, type Json, type JsonObject, type Row } from '../../../base/json.ts'
import { isEmpty, valueAt } from '../../../model/checks/entity-checks.ts'
import { isVaultReference } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import type { Constraints, EntityCheck } from '../../../model/schema.ts'
import type { Declared } from './declared.ts'
import { constraintReaders, declaredFault, readAttributes, runValidator } from './schema-attributes.ts'

const readers: Readonly<Record<string, (check: Declared) => EntityCheck>> = {
  at_least_one_of: (names) => ({ at_least_one_of: names.texts() }),
  only_one_of: (names) => ({ only_one_of: names.texts() }),
  mutually_exclusive: (names) => ({ mutually_exclusive: names.texts() }),
  mutually_required: (names) => ({ mutually_required: names.texts() }),
  distinct: (names) => ({ distinct: names.texts() }),
  mutually_exclusive_sets: exclusiveSets,
  conditional,
  conditional_at_least_one_of: conditionalChoice,
  custom_entity_check: customCheck,
}

export function readEntityChecks(checks: Declared): EntityCheck[] {
  return checks
    .list()
    .flatMap((check) => check.entries())
    .map(([name, check]) => {
      const read = Object.hasOwn(readers, name) ? readers[name] : undefined
      if (!read) throw check.fault('is not supported')
      return read(check)
    })
}

function conditional(check: Declared): EntityCheck {
  const condition = conditionOf(check)
  return {
    conditional: {
      ...condition,
      then_field: check.at('then_field').text(),
      then_match: matchOf(check.at('then_match')),
    },
    ...declaredFault(check.at('then_err'), condition.if_field),
  }
}

function conditionalChoice(check: Declared): EntityCheck {
  const [names, others] = [check.at('then_at_least_one_of'), check.at('else_then_at_least_one_of')]
  const otherwise = check.at('else_match')
  const { fault: elseFault } = declaredFault(check.at('else_then_err'), quoted(others.texts()))
  return {
    conditional_at_least_one_of: {
      ...conditionOf(check),
      then_at_least_one_of: names.texts(),
      ...(otherwise.isSet && { else_match: matchOf(otherwise), else_then_at_least_one_of: others.texts() }),
    },
    ...declaredFault(check.at('then_err'), quoted(names.texts())),
    ...(elseFault && { elseFault }),
  }
}

function conditionOf(check: Declared) {
  return { if_field: check.at('if_field').text(), if_match: matchOf(check.at('if_match')) }
}

function matchOf(match: Declared): Constraints {
  return readAttributes<Constraints>(match, {
    ...constraintReaders,
    type: () => ({}),
    elements: (elements) => ({ elements: matchOf(elements) }),
  })
}

function exclusiveSets(check: Declared): EntityCheck {
  const sets = [check.at('set1').texts(), check.at('set2').texts()]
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
function customCheck(check: Declared): EntityCheck {
  const sources = check.at('field_sources').texts()
  const validate = check.at('fn').function()
  return {
    custom_entity_check: { field_sources: sources },
    check(row) {
      if (sources.some((path) => isVaultReference(valueAt(row, path)))) return undefined
      return runValidator(validate, pick(row, sources), `failed entity check: ${quoted(sources)}`)
    },
  }
}

/** @param paths  with dots between records */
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
