// Maps an error response from the Admin API to the form fields that it concerns.
import { isObject, type Json } from '../../../base/json.ts'
import type { RequestFailed } from '../state/admin-client.ts'
import { capitalized } from '../words/numbers.ts'

/** Error messages by field path. Errors about the entire row have the empty path. */
export type FieldErrors = Readonly<Record<string, string>>

/** Messages for the errors whose `fields` contains the rejected values instead of messages. */
const valueErrors: Readonly<Record<string, string>> = {
  'unique constraint violation': 'This value is already in use',
  'foreign key violation': 'This entity does not exist',
  'foreign keys unresolved': 'No entity with this name exists',
}

/**
 * @param fields  the paths of the form's fields, each with the noun for one of its elements (`line` or
 *   `entry`)
 */
export function fieldErrorsOf(
  { body, message }: RequestFailed,
  fields: ReadonlyMap<string, string>,
): FieldErrors {
  const errors: Record<string, string> = {}
  const add = (path: string, text: string) => {
    errors[path] = `${errors[path] ?? ''} ${capitalized(text)}.`.trim()
  }
  const visit = (path: string, value: Json) => {
    if (value === null) return
    if (fields.has(path)) add(path, valueErrors[String(body.name)] ?? textOf(value, fields.get(path)))
    else if (isObject(value))
      for (const [name, inner] of Object.entries(value)) visit(path ? `${path}.${name}` : name, inner)
    else if (path.endsWith('@entity') || path === 'config')
      for (const text of [value].flat()) add('', simplifyMessage(String(text)))
    else add('', `${path}: ${valueErrors[String(body.name)] ?? textOf(value)}`)
  }
  visit('', body.fields ?? null)
  return Object.keys(errors).length > 0 ? errors : { '': `${message}.` }
}

/**
 * Simplifies the message for a route without conditions. It is the most common mistake, and the schema's
 * wording depends on the protocol.
 */
function simplifyMessage(text: string): string {
  return /^must set one of .*'paths'/.test(text)
    ? 'a route requires a path, a host or another condition to match requests'
    : text
}

function textOf(value: Json, member = 'line'): string {
  if (Array.isArray(value))
    return value.flatMap((one, i) => (one === null ? [] : `${member} ${i + 1}: ${textOf(one)}`)).join('; ')
  if (!isObject(value)) return String(value)
  return Object.entries(value)
    .map(([name, inner]) => (name === '@entity' ? [inner].flat().join('; ') : `${name}: ${textOf(inner)}`))
    .join('; ')
}
