// References to other rows: clients may identify a row by a unique field, rows store its id.
import { isObject, type Json, type JsonObject } from '../base/json.ts'
import { Fault, RecordFaults } from './fault.ts'
import type { References } from './references.ts'
import type { Entity, Fields } from './schema.ts'

/**
 * Replaces references such as `{ name: … }` by `{ id: … }`. An id that is given wins.
 * @returns  issues for names that no row has
 */
export async function resolveReferences(
  entities: ReadonlyMap<string, Entity>,
  fields: Fields,
  input: JsonObject,
  references: References,
): Promise<JsonObject | RecordFaults> {
  const ids: Record<string, Json> = {}
  const issues = new RecordFaults()
  for (const [name, { reference }] of Object.entries(fields)) {
    const given = reference === undefined ? undefined : input[name]
    if (reference === undefined || !isObject(given)) continue
    const key = typeof given.id === 'string' ? 'id' : findKey(entities.get(reference), given)
    if (key === undefined) continue
    const value = given[key] as string
    const id = key === 'id' ? value : await references.idOf(reference, key, value)
    if (id === undefined)
      issues.set(`${name}.${key}`, new Fault('unresolved-reference', reference, key, value))
    else ids[name] = { id }
  }
  return issues.isEmpty ? { ...input, ...ids } : issues
}

/** The unique field of `entity` that `given` has. */
function findKey(entity: Entity | undefined, given: JsonObject): string | undefined {
  const fields = Object.entries(entity?.fields ?? {})
  return fields.find(([name, { unique }]) => unique && typeof given[name] === 'string')?.[0]
}
