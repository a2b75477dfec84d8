// Adds a `description` to the fields of schema documents, as Kong has them. The page shows it below each field.
import { isObject, type Json, type JsonObject, mapObject } from '../../../base/json.ts'

/** Texts by the path of a field, with dots between records. Fields that share a text stand in one key, with blanks. */
export type Help = Readonly<Record<string, string>>

/** @param tables  the first that has the field counts */
export function findHelp(path: string, tables: readonly Help[]): string | undefined {
  const entries = tables.flatMap((table) => Object.entries(table))
  return entries.find(([paths]) => paths.split(' ').includes(path))?.[1]
}

/** @param record  a document, or one of its fields */
export function withHelp(
  record: JsonObject,
  find: (path: string) => string | undefined,
  prefix = '',
): JsonObject {
  if (!Array.isArray(record.fields)) return record
  const describe = (field: Json, name: string) => {
    if (!isObject(field)) return field
    const description = field.description ?? find(prefix + name)
    return {
      ...withHelp(field, find, `${prefix}${name}.`),
      ...(description !== undefined && { description }),
    }
  }
  return { ...record, fields: record.fields.map((named: JsonObject) => mapObject(named, describe)) }
}
