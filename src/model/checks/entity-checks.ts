// Validation rules over several fields. They run after the checks of single fields, see the issues that those
// have found, and add to them.
import { type Json, memberAt, type Row } from '../../base/json.ts'
import { Fault, type RecordFaults } from '../fault.ts'
import type { Constraints, EntityCheck } from '../schema.ts'
import { checkConstraints } from './constraints.ts'

export interface CheckOptions {
  /** True if the row already exists. A few messages mention that. */
  readonly isUpdate: boolean
  /** The current time. If undefined, nothing counts as expired. */
  readonly nowMs?: number
}

export function checkEntity(
  check: EntityCheck,
  row: Row,
  issues: RecordFaults,
  { isUpdate, nowMs = 0 }: CheckOptions,
): void {
  const report = (issue: Fault | undefined) => issue && issues.whole.push(issue)
  const isSet = (path: string) => !isEmpty(valueAt(row, path))
  const areValid = (paths: readonly string[]) => paths.every((path) => issues.at(path) === undefined)

  // These two checks run even if a field is invalid, so that the client gets both errors.
  if ('at_least_one_of' in check) {
    const names = check.at_least_one_of
    if (!hasAny(row, names)) report(new Fault('at-least-one', names, isUpdate))
  } else if ('conditional_at_least_one_of' in check) {
    report(checkConditionalAtLeastOne(check, row, issues))
  } else if ('conditional' in check) {
    report(checkConditional(check, row, issues))
  } else if ('only_one_of' in check) {
    const names = check.only_one_of
    if (areValid(names) && names.filter(isSet).length !== 1) report(new Fault('exactly-one', names))
  } else if ('mutually_exclusive' in check) {
    const names = check.mutually_exclusive
    if (areValid(names) && names.filter(isSet).length > 1) report(new Fault('one-or-none', names))
  } else if ('mutually_required' in check) {
    const names = check.mutually_required
    if (areValid(names) && names.some(isSet) && !names.every(isSet)) report(new Fault('all-or-none', names))
  } else if ('distinct' in check) {
    const names = check.distinct
    const values = names.map((path) => valueAt(row, path)).filter((value) => value !== null)
    if (areValid(names) && new Set(values).size < values.length) report(new Fault('distinct', names))
  } else if (areValid(check.custom_entity_check.field_sources)) {
    report(check.check?.(row, nowMs))
  }
}

/**
 * If `if_field` matches, `then_field` must meet additional constraints. A violation of those replaces that
 * field's own issue.
 */
function checkConditional(
  { conditional, fault: issue }: Extract<EntityCheck, { conditional: unknown }>,
  row: Row,
  issues: RecordFaults,
): Fault | undefined {
  const { if_field, if_match, then_field, then_match } = conditional
  if (issues.at(if_field) || !matches(if_match, valueAt(row, if_field))) return undefined
  const violation = checkAdditionalConstraints(then_match, valueAt(row, then_field)) ?? issues.at(then_field)
  if (!violation) return undefined
  issues.set(then_field, violation)
  return issue ?? new Fault('condition', if_field)
}

function checkAdditionalConstraints(limits: Constraints, value: Json): Fault | undefined {
  if (value === null) return limits.required ? new Fault('required') : undefined
  return limits.eq === null ? new Fault('equal', null) : checkConstraints(limits, value)
}

function checkConditionalAtLeastOne(
  check: Extract<EntityCheck, { conditional_at_least_one_of: unknown }>,
  row: Row,
  issues: RecordFaults,
): Fault | undefined {
  const { if_field, if_match, then_at_least_one_of, else_match, else_then_at_least_one_of } =
    check.conditional_at_least_one_of
  if (issues.at(if_field)) return undefined
  const value = valueAt(row, if_field)
  if (matches(if_match, value)) {
    if (hasAny(row, then_at_least_one_of)) return undefined
    return check.fault ?? new Fault('at-least-one', then_at_least_one_of, false)
  }
  if (!else_then_at_least_one_of || (else_match && !matches(else_match, value))) return undefined
  if (hasAny(row, else_then_at_least_one_of)) return undefined
  return check.elseFault ?? new Fault('at-least-one', else_then_at_least_one_of, false)
}

/** Null never matches. */
function matches(limits: Constraints, value: Json): boolean {
  if (value === null || checkConstraints(limits, value) !== undefined) return false
  const { elements } = limits
  return !elements || (Array.isArray(value) && value.every((element) => matches(elements, element)))
}

function hasAny(row: Row, paths: readonly string[]): boolean {
  return paths.some((path) => !isEmpty(valueAt(row, path)))
}

export function isEmpty(value: Json): boolean {
  return value === null || value === '' || (typeof value === 'object' && Object.keys(value).length === 0)
}

/**
 * Returns null if a record on the path is missing.
 * @param path  field names joined by dots
 */
export function valueAt(row: Row, path: string): Json {
  if (!path.includes('.')) return row[path] ?? null
  return memberAt(row, path.split('.')) ?? null
}
