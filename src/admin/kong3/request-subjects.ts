// Computes the lock keys ("subjects") of a write request, which serialize it with other requests for the same
// row.
import { unescape as unescapePath } from 'node:querystring'
import type { RouterContext } from '@koa/router'
import type { JsonObject } from '../../base/json.ts'
import type { Entity } from '../../model/schema.ts'
import { gatewayTables, tableOf } from '../../model/stored.ts'
import { subjectOf, subjectsOf } from '../../model/tables/subjects.ts'
import { isUuid } from '../../model/tables/uuid.ts'

/** Each subject takes a slot in the server's lock table, which has 64 per connection by default. */
const maxItemKeys = 16

/**
 * The path of a row is a subject. The entire POST request is a subject too if the row has a unique key that
 * is not itself a subject: unique constraints are deferrable, so concurrent inserts of one value could
 * otherwise deadlock. Other identical POST requests, such as those for generated API keys, can share a
 * Postgres transaction.
 *
 * @param itemField  the field of a POST's body whose values complete the paths of the new rows
 */
export function requestSubjects(
  { method, path, params }: RouterContext,
  entity: Entity,
  input: JsonObject,
  itemField = entity.keyWithin,
): string[] {
  const table = tableOf(entity)
  const key = params[entity.name]
  const serverNames = entity.name === 'certificates' ? keysIn([key, input.snis]) : []
  const valueSubjects = [
    ...subjectsOf(table, input),
    ...serverNames.map((name) => subjectOf(gatewayTables.snis, name)),
  ]
  const plainPath = unescapePath(path).replace(/\/$/, '')
  if (method === 'POST') {
    const itemPaths = keysIn([itemField && input[itemField]]).map((item) => `${plainPath}/${item}`)
    const requestSubject = hasOtherKeys(entity) ? [`request ${path} ${JSON.stringify(input)}`] : []
    return [...requestSubject, ...itemPaths, ...valueSubjects]
  }
  // A name that is unique only within its parent, such as an ACL group, is shared by many rows.
  const isKey = key !== undefined && (entity.keyWithin === undefined || isUuid(key.toLowerCase()))
  return [...new Set([path, plainPath]), ...(isKey ? [subjectOf(table, key)] : []), ...valueSubjects]
}

/** @param values  strings, lists of strings, or invalid input */
function keysIn(values: readonly unknown[]): string[] {
  return values
    .flat()
    .filter((key) => typeof key === 'string')
    .slice(0, maxItemKeys)
}

function hasOtherKeys({ uniqueTogether, fields }: Entity): boolean {
  return (
    Boolean(uniqueTogether) || Object.values(fields).some(({ unique, type }) => unique && type !== 'string')
  )
}
