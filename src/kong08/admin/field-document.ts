// Describes field tables for `/plugins/schema/{name}`.
import type { Json, JsonObject } from '../../base/json.ts'
import type { TableField, TableFields } from '../../model/tables/define.ts'

/**
 * Uses the terms of Kong 0.8: `type`, `required`, `default`, `enum`, `regex`, `immutable`, `func`, and
 * `schema` for nested tables, `flexible` if their keys are free. Functions are shown as `"function"`.
 */
export function describeSchema(fields: TableFields): JsonObject {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, describeField(field)]))
}

function describeField(field: TableField): JsonObject {
  const { required, enum: allowedValues, pattern, immutable, fields, each } = field
  const parts: { [word: string]: Json | undefined } = {
    type: field.type,
    required: required || undefined,
    immutable: immutable || undefined,
    default: typeof field.default === 'function' ? 'function' : field.default,
    enum: allowedValues && [...allowedValues],
    regex: pattern?.source,
    func: field.check && 'function',
    schema: fields
      ? { fields: describeSchema(fields) }
      : each && { flexible: true, fields: describeSchema(each) },
  }
  const present = Object.entries(parts).filter((part): part is [string, Json] => part[1] !== undefined)
  return Object.fromEntries(present)
}
