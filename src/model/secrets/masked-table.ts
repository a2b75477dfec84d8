// Field tables as a token that can only read sees them, for Kong 0.8 and for custom plugins. masked-row.ts
// has the same rule for the fields of Kong 3's model.
import { isDeepStrictEqual } from 'node:util'
import type { Table, TableField, TableFields } from '../tables/define.ts'
import { holdsSecret, maskWithNames } from '../tables/masks.ts'
import { namingColumns, plainApiColumns, plainApiFields } from './plain-fields.ts'

export function readersColumns({ name, fields }: Pick<Table, 'name' | 'fields'>): TableFields {
  return hidingTexts(fields, plainApiColumns.get(name) ?? namingColumns)
}

export function readersConfig(plugin: string, fields: TableFields): TableFields {
  return hidingTexts(fields, plainApiFields.get(plugin) ?? [])
}

/**
 * Gives `redact` to each free text that lacks `secret: false`.
 * @param plain  the paths of further texts that are shown, with dots between tables
 */
function hidingTexts(fields: TableFields, plain: readonly string[], prefix = ''): TableFields {
  const hiding = (field: TableField, path: string): TableField => {
    if (field.secret === false || holdsSecret(field) || plain.includes(path)) return field
    if (field.fields) return { ...field, fields: hidingTexts(field.fields, plain, `${path}.`) }
    if (field.enum || field.references || ['number', 'boolean', 'timestamp'].includes(field.type))
      return field
    // The default is in the schema, which every token can read.
    return {
      ...field,
      redact: (value) => (isDeepStrictEqual(value, field.default) ? value : maskWithNames(value)),
    }
  }
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, hiding(field, prefix + name)]),
  )
}
