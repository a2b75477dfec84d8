// The configuration of a plugin for people to read: without secrets.
import { isObject, type Json, type JsonObject } from '../base/json.ts'
import type { Plugin } from '../plugin-api/plugin.ts'
import { mask, maskTable } from '../tables/masks.ts'

type SchemaFields = NonNullable<Plugin['schema']>['fields']

export function maskedConfig({ schema, config: fields }: Plugin, config: JsonObject): JsonObject {
  const own = schema?.fields.config?.fields
  return own ? maskRecord(own, config) : maskTable(fields, config)
}

function maskRecord(fields: SchemaFields, record: JsonObject): JsonObject {
  const shown = Object.entries(record).filter(([, value]) => value !== null)
  return Object.fromEntries(shown.map(([name, value]) => [name, maskField(fields[name], value)]))
}

/** What can be a reference to a vault may be a secret as well. */
function maskField(field: SchemaFields[string] | undefined, value: Json): Json {
  if (!field) return mask
  const { encrypted, referenceable, values, elements, fields, redact } = field
  if (redact) return redact(value)
  if (encrypted || [{ referenceable }, values, elements].some((one) => one?.referenceable)) return mask
  return fields && isObject(value) ? maskRecord(fields, value) : value
}
