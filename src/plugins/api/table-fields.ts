// Says the fields of custom plugins, which are those of model/tables/define.ts, in the language of Kong 3's
// model.
import { Fault, RecordFaults } from '../../model/fault.ts'
import { list, record, text } from '../../model/fields.ts'
import type { Field as SchemaField, Fields as SchemaFields } from '../../model/schema.ts'
import type { TableField, TableFields } from '../../model/tables/define.ts'
import type { ValidationError } from '../../model/tables/errors.ts'

/** @param whole  the path of errors that concern no single field, and with a dot the start of other paths */
export function toRecordFaults({ errors }: ValidationError, whole: string): RecordFaults {
  const faults = new RecordFaults()
  for (const [path, texts] of Object.entries(errors)) {
    const fault = new Fault('plugin', [texts].flat().join('; '))
    if (path === whole) faults.whole.push(fault)
    else faults.set(path.startsWith(`${whole}.`) ? path.slice(whole.length + 1) : path, fault)
  }
  return faults
}

export function fieldsOf(fields: TableFields): SchemaFields {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, fieldOf(field)]))
}

export function fieldOf(field: TableField): SchemaField {
  const { default: usual, required, help } = field
  const isComputed = typeof usual === 'function'
  return {
    ...typeOf(field),
    ...(help !== undefined && { description: help }),
    ...(usual !== undefined && !isComputed && { default: usual }),
    ...(required && !isComputed && { required }),
    ...(field.secret === false && { encrypted: false }),
    ...((field.secret || field.redact) && { encrypted: true }),
  }
}

/** Blank text counts as missing in field tables. */
const word = { len_min: 0 }

function typeOf({ type, enum: one_of, whole, fields, each }: TableField): SchemaField {
  const words = { ...word, ...(one_of && { one_of }) }
  switch (type) {
    case 'number':
    case 'timestamp':
      return { type: whole ? 'integer' : 'number' }
    case 'boolean':
      return { type }
    case 'array':
      return list(text(words))
    case 'table':
      if (fields) return { type: 'record', fields: fieldsOf(fields) }
      return { type: 'map', ...(each && { values: record(fieldsOf(each)) }) }
    default:
      return text(words)
  }
}
