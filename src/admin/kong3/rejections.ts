// Converts validation errors and database constraint violations into errors with Kong 3.9's response bodies.

import type { Row } from '../../base/json.ts'
import { nearest } from '../../base/text.ts'
import { AlreadyExists, DoesNotExist, StillReferenced } from '../../datastore/rows/errors.ts'
import {
  type ErrorResponse,
  foreignKeyViolation,
  invalidUniqueField,
  notFound,
  primaryKeyViolation,
  schemaViolation,
  stillReferenced,
  uniqueViolation,
  unresolvedReference,
} from '../../model/errors.ts'
import { Fault, RecordFaults } from '../../model/fault.ts'
import type { Prepared } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { findPlaceholderSecrets } from '../../model/secrets/placeholder-secrets.ts'
import { AdminError } from '../server/errors.ts'

export function rejectWith({ status, body }: ErrorResponse): never {
  throw new AdminError(status, body)
}

export const notFoundResponse: ErrorResponse = { status: 404, body: { message: 'Not found' } }

/** Has no Allow header: Kong lists the allowed methods only in responses to OPTIONS. */
export const methodNotAllowedResponse: ErrorResponse = {
  status: 405,
  body: { message: 'Method not allowed' },
}

/**
 * Kong's "not found" error, with code 6.
 * @param key  an id or the value of `field`
 */
export function notFoundByKey(field: string, key: string): ErrorResponse {
  return notFound({ [field]: key })
}

type Valid = Extract<Prepared, { kind: 'valid' }>

/** @throws {AdminError} if the model rejected the input, or if a secret in it is a placeholder */
export function requireValid(prepared: Prepared, entity: Entity): Valid {
  if (prepared.kind === 'valid') return checkPlaceholders(prepared, entity)
  if (prepared.kind === 'unresolved') return rejectWith(unresolvedReference(prepared.faults))
  // As in Kong, an invalid SNI is reported before any other error of a certificate.
  const snis = entity.name === 'certificates' ? prepared.faults.at('snis') : undefined
  const first = Array.isArray(snis) ? snis.find((error) => error !== null) : undefined
  return rejectWith(
    first instanceof Fault ? invalidUniqueField('name', first) : withPluginHint(prepared.faults, entity),
  )
}

/**
 * Kong's message for an unknown plugin mentions a setting that Troop lacks. Tools match on that message, so
 * it is kept and the advice goes into a separate `hint`.
 */
function withPluginHint(errors: RecordFaults, { variants }: Entity): ErrorResponse {
  const response = schemaViolation(errors)
  const error = errors.at('name')
  if (!(error instanceof Fault && error.rule === 'plugin-name')) return response
  const given = String(error.values[0])
  const names = variants?.names ?? []
  const suggestion = given.length > 64 ? undefined : nearest(given, names)
  const hint = `${suggestion ? `Did you mean ${suggestion}? ` : ''}To load your own plugins, use the custom_plugins or plugin_servers setting.`
  return { ...response, body: { ...response.body, hint } }
}

/**
 * Rejects secrets that are certainly placeholders. A file can tag a real secret that looks like one, but a
 * request cannot, so uncertain cases only get a warning.
 */
function checkPlaceholders(valid: Valid, entity: Entity): Valid {
  const errors = new RecordFaults()
  const warnings = [...valid.warnings]
  for (const { path, isCertain } of findPlaceholderSecrets(entity, valid.row)) {
    if (isCertain) errors.set(path.join('.'), new Fault('secret-placeholder'))
    else
      warnings.push({
        path,
        message: 'this looks like a placeholder, but it is used literally as the secret',
      })
  }
  return errors.isEmpty ? { ...valid, warnings } : rejectWith(schemaViolation(errors))
}

/** Translates a violated constraint; returns undefined for any other error. */
export function constraintViolationResponse(error: unknown, entity: Entity): ErrorResponse | undefined {
  if (error instanceof AlreadyExists) {
    const { id, ...values } = error.values
    return id === undefined
      ? uniqueViolation(referencesOf(entity, values))
      : primaryKeyViolation(id as string)
  }
  if (error instanceof DoesNotExist) {
    const { attribute, value } = error
    return foreignKeyViolation(attribute, entity.fields[attribute]?.reference as string, value as string)
  }
  const isReferenced = error instanceof StillReferenced
  return isReferenced ? stillReferenced(entity.name, error.table.replace('gateway_', '')) : undefined
}

/** Replaces ids of other rows by references. */
function referencesOf({ fields }: Entity, values: Row): Row {
  const shown = Object.entries(values).filter(
    ([name, value]) => value !== null || !fields[name]?.isShownIfSet,
  )
  const entries = shown.map(([name, value]) => {
    const isReference = fields[name]?.type === 'foreign' && value !== null
    return [name, isReference ? { id: value as string } : value] as const
  })
  return Object.fromEntries(entries)
}
