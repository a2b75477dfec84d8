// Field tables as a token that can only read sees them, for Kong 0.8 and for custom plugins. masked-row.ts
// has the same rule for the fields of Kong 3's model.
import { isDeepStrictEqual } from 'node:util'
import type { PluginTraits } from '../plugin-traits.ts'
import type { Table, TableField, TableFields } from '../tables/define.ts'
import { holdsSecret, maskWithNames, namingColumns } from '../tables/masks.ts'

/** The columns of Kong 0.8's tables that are not secrets, besides `namingColumns`. */
const plainApiColumns = new Map(
  Object.entries({
    apis: ['request_host', 'request_path'],
    jwt_secrets: ['key'],
    oauth2_authorization_codes: ['authenticated_userid', 'scope', 'redirect_uri'],
    oauth2_credentials: ['client_id', 'redirect_uri'],
    oauth2_tokens: ['authenticated_userid', 'scope'],
  }),
)

export function columnsForReaders({ name, fields }: Pick<Table, 'name' | 'fields'>): TableFields {
  return withRedaction(fields, [...namingColumns, ...(plainApiColumns.get(name) ?? [])])
}

export function configForReaders(traits: PluginTraits | undefined, fields: TableFields): TableFields {
  return withRedaction(fields, traits?.plainFields ?? [])
}

/**
 * Adds `redact` to each free-form string that lacks `secret: false`.
 * @param plain  the paths of further strings that are shown, with dots between tables
 */
function withRedaction(fields: TableFields, plain: readonly string[], prefix = ''): TableFields {
  const redactField = (field: TableField, path: string): TableField => {
    if (field.secret === false || holdsSecret(field) || plain.includes(path)) return field
    if (field.fields) return { ...field, fields: withRedaction(field.fields, plain, `${path}.`) }
    if (field.enum || field.references || ['number', 'boolean', 'timestamp'].includes(field.type))
      return field
    // The default is in the schema, which every token can read.
    return {
      ...field,
      redact: (value) => (isDeepStrictEqual(value, field.default) ? value : maskWithNames(value)),
    }
  }
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, redactField(field, prefix + name)]),
  )
}
