// Finds secrets that are placeholders which nobody has filled, such as `${KEY}`. Anyone who guesses such a
// string gets access.
import { isObject, type Row } from '../../base/json.ts'
import { isPlaceholder, looksLikePlaceholder } from '../../base/placeholder.ts'
import { RecordFaults } from '../fault.ts'
import { chooseShape } from '../model.ts'
import type { Entity, Fields } from '../schema.ts'
import { needsSecret } from './unusable-secrets.ts'

export interface PlaceholderSecret {
  /** For example `['key']` or `['config', 'secret']`. */
  readonly path: readonly string[]
  readonly text: string
  /** False if it may be a real password. */
  readonly isCertain: boolean
}

/** @param row  with its defaults */
export function findPlaceholderSecrets(entity: Entity, row: Row): PlaceholderSecret[] {
  if (!secretsGrantAccess(entity, row)) return []
  const shape = chooseShape(entity, row, undefined)
  return shape instanceof RecordFaults ? [] : findInRecord(shape.fields, row, [], entity.secrets)
}

function findInRecord(
  fields: Fields,
  record: Row,
  outer: readonly string[],
  secrets: readonly string[] = [],
): PlaceholderSecret[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    const [value, path] = [record[name], [...outer, name]]
    if (field.fields && isObject(value)) return findInRecord(field.fields, value, path)
    const isSecret = field.encrypted ?? secrets.includes(name)
    if (!isSecret || typeof value !== 'string' || !looksLikePlaceholder(value)) return []
    return [{ path, text: value, isCertain: isPlaceholder(value) }]
  })
}

/** Whether the secrets of a row grant callers access. */
export function secretsGrantAccess(entity: Entity, row: Row): boolean {
  if (entity.name === 'plugins') return entity.traitsOf?.(row)?.admitsBySecret === true
  // The fields of a custom plugin's table do not mean what those of jwt and oauth2 mean.
  if (entity.table) return true
  return ('consumer' in entity.fields || entity.name === 'oauth2_tokens') && needsSecret(row)
}
