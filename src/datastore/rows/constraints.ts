// Translates violated constraints into errors that name the attribute. Migrations name constraints
// <table>_<column>_key (unique), <table>_once (several columns) and <table>_<column>_fkey (foreign key).
// Entities define messages for others.

import type { Json, Row } from '../../base/json.ts'
import type { Table } from '../../model/tables/define.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import type { Sealing } from '../postgres/sealing.ts'
import { AlreadyExists, DoesNotExist, NodesTooOld, StillReferenced } from './errors.ts'

/** For constraints on several columns. */
const messages: Readonly<Record<string, string>> = {
  plugins_once: 'Plugin configuration already exists',
}

const uniqueViolation = '23505'
const foreignKeyViolation = '23503'

/** The part of Postgres' error that is the same in all languages. */
interface ConstraintErrorFields {
  readonly constraint?: string
  /** The table that has the constraint. */
  readonly table?: string
  readonly detail?: string
}

/**
 * Returns the error of a violated constraint, or `error` itself if it has another cause.
 * @param rows  what the statement wrote, as it was sent; one of these rows violates the constraint
 */
export function toViolation(
  error: unknown,
  entity: Table,
  rows: readonly Row[],
  sealing: Pick<Sealing, 'open'>,
): unknown {
  const { sqlState, cause = {} } = (error ?? {}) as { sqlState?: unknown; cause?: ConstraintErrorFields }
  const { constraint = '', table = entity.name, detail = '' } = cause
  const message = entity.constraints?.[constraint]
  if (message) return new ValidationError(message)
  if (sqlState === uniqueViolation) {
    const columns = uniqueColumns(constraint, entity)
    return alreadyExists(constraint, sealing.open(entity.name, valuesOf(columns, rows, detail)), error)
  }
  if (sqlState !== foreignKeyViolation) return error
  if (table !== entity.name) return new StillReferenced(table, error)
  const attribute = columnOf(constraint, entity, 'fkey')
  if (attribute === undefined) return error
  const value = valuesOf([attribute], rows, detail)[attribute] ?? null
  return new DoesNotExist(`does not exist with value '${formatValue(value)}'`, attribute, value, error)
}

/**
 * Returns the reason why a commit was rejected by migrations/gateway/version-requirement.ts, or `error`
 * itself.
 */
export function toCommitRejection(error: unknown): unknown {
  const { cause } = (error ?? {}) as { cause?: ConstraintErrorFields & { message: string; hint: string } }
  return cause?.constraint === 'require_version' ? new NodesTooOld(cause, error) : error
}

function alreadyExists(constraint: string, values: Row, cause: unknown): AlreadyExists {
  const [value, ...others] = Object.values(values)
  const message =
    value === undefined || others.length > 0
      ? (messages[constraint] ?? 'already exists')
      : `already exists with value '${formatValue(value)}'`
  return new AlreadyExists(message, values, cause)
}

function uniqueColumns(constraint: string, entity: Table): readonly string[] {
  if (constraint === `${entity.name}_pkey`) return ['id']
  if (constraint === `${entity.name}_once`) return entity.once ?? []
  const column = columnOf(constraint, entity, 'key')
  return column === undefined ? [] : [column]
}

/** Returns the values of the row that `detail` is about: `Key (name, route)=(acl, null) already exists.` */
function valuesOf(columns: readonly string[], rows: readonly Row[], detail: string): Row {
  const matchesDetail = (row: Row) =>
    detail.includes(`=(${columns.map((column) => row[column] ?? null).join(', ')})`)
  const row = (rows.length > 1 && rows.find(matchesDetail)) || rows[0] || {}
  return Object.fromEntries(columns.map((column) => [column, row[column] ?? null]))
}

function columnOf(constraint: string, entity: Table, kind: 'key' | 'fkey'): string | undefined {
  return Object.keys(entity.fields).find((column) => constraint === `${entity.name}_${column}_${kind}`)
}

function formatValue(value: Json): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}
