// The configuration of a plugin for people to read: without secrets.
import { isObject, type JsonObject, mapObject } from '../base/json.ts'
import { maskConfig } from '../model/masked-row.ts'
import type { Plugin } from '../plugin-api/plugin.ts'
import { maskTable } from '../tables/masks.ts'

export function maskedConfig({ name, schema, config: fields }: Plugin, config: JsonObject): JsonObject {
  const own = schema?.fields.config?.fields
  return own ? withoutNulls(maskConfig(name, own, config)) : maskTable(fields, config)
}

function withoutNulls(record: JsonObject): JsonObject {
  return mapObject(record, (value) => (isObject(value) ? withoutNulls(value) : (value ?? undefined)))
}
