// Translates the field tables of custom plugins (model/tables/define.ts) into schemas of Kong 3's data model.
import { Fault, RecordFaults } from '../../model/fault.ts'
import { list, record, text } from '../../model/fields.ts'
import type { Field as SchemaField, Fields as SchemaFields } from '../../model/schema.ts'
import type { TableField, TableFields } from '../../model/tables/define.ts'
import type { ValidationError } from '../../model/tables/errors.ts'

/**
 * @param rootPath  the path of errors that concern no single field; it is also stripped as a prefix from
 *   other paths
 */
export function toRecordErrors({ errors }: ValidationError, rootPath: string): RecordFaults {
  const recordErrors = new RecordFaults()
  for (const [path, messages] of Object.entries(errors)) {
    const error = new Fault('plugin', [messages].flat().join('; '))
    if (path === rootPath) recordErrors.whole.push(error)
    else recordErrors.set(path.startsWith(`${rootPath}.`) ? path.slice(rootPath.length + 1) : path, error)
  }
  return recordErrors
}

export function fieldsOf(fields: TableFields): SchemaFields {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, fieldOf(field)]))
}

export function fieldOf(field: TableField): SchemaField {
  const { default: defaultValue, required, help } = field
  const isComputed = typeof defaultValue === 'function'
  return {
    ...typeOf(field),
    ...(help !== undefined && { description: help }),
    ...(defaultValue !== undefined && !isComputed && { default: defaultValue }),
    ...(required && !isComputed && { required }),
    ...(field.secret === false && { encrypted: false }),
    ...((field.secret || field.redact) && { encrypted: true }),
  }
}

/** Field tables treat a blank string as missing, so the schema must let it through. */
const allowsEmpty = { len_min: 0 }

function typeOf({ type, enum: one_of, whole: rootPath, fields, each }: TableField): SchemaField {
  const stringRules = { ...allowsEmpty, ...(one_of && { one_of }) }
  switch (type) {
    case 'number':
    case 'timestamp':
      return { type: rootPath ? 'integer' : 'number' }
    case 'boolean':
      return { type }
    case 'array':
      return list(text(stringRules))
    case 'table':
      if (fields) return { type: 'record', fields: fieldsOf(fields) }
      return { type: 'map', ...(each && { values: record(fieldsOf(each)) }) }
    default:
      return text(stringRules)
  }
}
