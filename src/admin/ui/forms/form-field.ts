// The fields of a form, from the schema documents of the Admin API.
import { isObject, type Json, type Row } from '../../../base/json.ts'
import { holdsDocument } from '../../../reports/schema-documents.ts'

export interface FieldSchema {
  readonly type: string
  readonly description?: string
  readonly default?: Json
  readonly required?: boolean
  readonly auto?: boolean
  readonly encrypted?: boolean
  readonly referenceable?: boolean
  readonly deprecation?: { readonly old_default?: Json }
  readonly eq?: Json
  readonly one_of?: readonly Json[]
  readonly mutually_exclusive_subsets?: readonly (readonly Json[])[]
  readonly uuid?: boolean
  readonly elements?: FieldSchema
  readonly values?: FieldSchema
  readonly fields?: readonly Readonly<Record<string, FieldSchema>>[]
  readonly reference?: string
}

export interface FormField extends FieldSchema {
  /** The dot-separated path, such as `config.redis.host`. */
  readonly path: string
  /** Default: derived from the path. */
  readonly label?: string | undefined
  /** True for a list or map whose members are code. */
  readonly hasCode?: boolean
  /** True for a string that usually has several lines. */
  readonly hasLines?: boolean
  /** The paths of the records around the field that can be unset, the outermost first. */
  readonly optionalRecords?: readonly string[]
}

/** `ttl` is in no schema, but the Admin API accepts it in a write and returns the remaining time. */
export const ttlField: FormField = {
  path: 'ttl',
  type: 'integer',
  description:
    'Seconds until expiry, as of when you opened this form. A new value counts from the time you save. Leave it empty or enter 0 for no expiry.',
}

/**
 * @param documents  the entity's schema, followed by the plugin's
 * @param owner      the field that refers to the row which this one belongs to
 */
export function formFieldsOf(
  documents: readonly FieldSchema[],
  owner?: string,
  plugin?: string,
): readonly FormField[] {
  const fields = new Map<string, FieldSchema>()
  for (const document of documents)
    for (const [name, field] of membersOf(document)) fields.set(name, { ...fields.get(name), ...field })
  const fixed = ['id', 'created_at', 'updated_at', owner, plugin && 'name']
  // A plugin that cannot be for a consumer cannot be for a group either.
  if (fields.get('consumer')?.eq === null) fixed.push('consumer_group')
  const all = [...fields]
    .filter(([name]) => !fixed.includes(name))
    .flatMap(([name, field]) => flatten(name, field))
    .map((field) => (hasCode(field, plugin) ? { ...field, hasCode: true } : field))
    .map((field) => (hasLines(field, fields.has('cert')) ? { ...field, hasLines: true } : field))
  return [...all.filter(({ path }) => path !== 'tags'), ...all.filter(({ path }) => path === 'tags')]
}

/**
 * Code fields are recognized by name, since Kong's schemas (kong/plugins/pre-function/_schema.lua) do not
 * mark them.
 */
function hasCode({ path }: FormField, plugin = ''): boolean {
  const hasSnippets = ['pre-function', 'post-function'].includes(plugin) && path.startsWith('config.')
  return hasSnippets || path === 'config.custom_fields_by_lua'
}

/**
 * Whether a field needs a multi-line input. `key` does only for a certificate: an API key gets a single line,
 * since no client could send a line break that was pasted with it.
 */
function hasLines({ path }: FormField, isOfCertificate: boolean): boolean {
  const paths = ['cert', 'cert_alt', 'key_alt', 'rsa_public_key', 'jwk', 'config.body', 'expression']
  if (path === 'key') return isOfCertificate
  return paths.includes(path) || holdsDocument(path) || path.startsWith('pem.')
}

function flatten(path: string, field: FieldSchema, help?: string): FormField[] {
  if (field.eq === null) return []
  // Kong's way to write `auto` for one field.
  if (field.default === '<random>') return flatten(path, { ...field, default: null, auto: true }, help)
  const description = field.description ?? help
  // A list or a map is hidden as a whole.
  if (field.type !== 'record')
    return [{ ...field, path, encrypted: holdsSecret(field), ...(description && { description }) }]
  const members = membersOf(field).flatMap(([name, inner]) => {
    const defaultValue = inner.default ?? (isObject(field.default) ? field.default[name] : undefined)
    return flatten(
      `${path}.${name}`,
      {
        ...inner,
        ...(defaultValue !== undefined && { default: defaultValue }),
        ...(field.encrypted && { encrypted: true }),
      },
      description,
    )
  })
  if (field.required || field.default !== undefined || path === 'config') return members
  return members.map((member) => ({ ...member, optionalRecords: [path, ...(member.optionalRecords ?? [])] }))
}

/**
 * Kong does not mark maps of headers, which often contain `Authorization`, as secret. The only hint is that
 * their values can come from a vault.
 */
function holdsSecret(field: FieldSchema | undefined): boolean {
  if (!field) return false
  if (field.encrypted || field.values?.referenceable) return true
  return [field.elements, field.values, ...membersOf(field).map(([, member]) => member)].some(holdsSecret)
}

function membersOf({ fields = [] }: FieldSchema): [string, FieldSchema][] {
  return fields.flatMap((named) => Object.entries(named))
}

/** A member of an optional record is needed only once that record is set. */
export function isRequired({ required, auto, default: defaultValue, optionalRecords }: FormField): boolean {
  return required === true && !auto && defaultValue === undefined && !optionalRecords
}

/**
 * A deprecated field overrides its replacement while it has a value of its own, so a form must show it then.
 */
export function isObsolete({ path, deprecation }: FormField, row: Row | null): boolean {
  return deprecation !== undefined && [null, deprecation.old_default].includes(valueAt(row, path))
}

export function valueAt(row: Row | null, path: string): Json {
  return path.split('.').reduce<Json>((value, name) => (isObject(value) ? (value[name] ?? null) : null), row)
}

export function withValueAt(row: Row, path: string, value: Json): Row {
  const [name = '', ...rest] = path.split('.')
  const inner = isObject(row[name]) ? row[name] : {}
  return { ...row, [name]: rest.length > 0 ? withValueAt(inner, rest.join('.'), value) : value }
}

/** Returns a row with these values, by path. */
export function rowOf(values: readonly (readonly [path: string, value: Json])[]): Row {
  const row: Record<string, Json> = {}
  for (const [path, value] of values) {
    const names = path.split('.')
    let record = row
    for (const name of names.slice(0, -1)) {
      record[name] ??= {}
      record = record[name] as Record<string, Json>
    }
    record[names.at(-1) as string] = value
  }
  return row
}
