// The fields of a form, from the schema documents of the Admin API.
import { isObject, type Json, type Row } from '../../base/json.ts'
import type { CredentialEntityList } from '../../reports/credential-entities.ts'
import { type Kind, plugins } from '../kinds.ts'
import { asFailure, read } from '../state/admin-client.ts'

export interface FieldSchema {
  readonly type: string
  readonly description?: string
  readonly default?: Json
  readonly required?: boolean
  readonly auto?: boolean
  readonly encrypted?: boolean
  readonly eq?: Json
  readonly one_of?: readonly Json[]
  readonly elements?: FieldSchema
  readonly values?: FieldSchema
  readonly fields?: readonly Readonly<Record<string, FieldSchema>>[]
  readonly reference?: string
}

export interface FormField extends FieldSchema {
  /** With dots between records. */
  readonly path: string
}

export interface PluginInfo {
  readonly priority: number
}

/** Schemas change only with a reload of the node. */
const documents = new Map<string, Promise<unknown>>()

function readOnce<Body>(path: string): Promise<Body> {
  const document = documents.get(path) ?? read(path)
  documents.set(path, document)
  document.catch(() => documents.delete(path))
  return document as Promise<Body>
}

/** Returns the plugins that this node has, by name. */
export async function readPlugins(): Promise<Readonly<Record<string, PluginInfo>>> {
  return (await readOnce<{ plugins: { available_on_server: Record<string, PluginInfo> } }>('/')).plugins
    .available_on_server
}

export function readCredentialEntities(): Promise<CredentialEntityList> {
  return readOnce('/schemas/consumers/credentials')
}

/** Returns the names of the plugins in alphabetical order. Those that find out the consumer can't be for one. */
export async function readPluginNames(isForConsumer: boolean): Promise<readonly string[]> {
  const names = Object.keys(await readPlugins()).sort()
  if (!isForConsumer) return names
  const fields = await Promise.all(names.map((name) => readFields(plugins, name)))
  return names.filter((_, i) => fields[i]?.some(({ path }) => path === 'consumer'))
}

/** Returns plugin configurations in the order in which they run. */
export async function inRunOrder(rows: readonly Row[]): Promise<readonly Row[]> {
  const known = await readPlugins()
  const priority = ({ name }: Row) => known[String(name)]?.priority ?? 0
  return rows.toSorted((one, other) => priority(other) - priority(one))
}

/**
 * Returns the fields that people can set, those of records in the place of these.
 * @param plugin  its name, for a plugin configuration
 */
export async function readFields({ entity, owner }: Kind, plugin?: string): Promise<readonly FormField[]> {
  const parts = [readOnce<FieldSchema>(`/schemas/${entity}`), ...(plugin ? [readPluginSchema(plugin)] : [])]
  const fields = new Map<string, FieldSchema>()
  for (const document of await Promise.all(parts))
    for (const [name, field] of membersOf(document)) fields.set(name, { ...fields.get(name), ...field })
  const fixed = ['id', 'created_at', 'updated_at', owner, plugin && 'name']
  const all = [...fields]
    .filter(([name]) => !fixed.includes(name))
    .flatMap(([name, field]) => flatten(name, field))
  return [...all.filter(({ path }) => path !== 'tags'), ...all.filter(({ path }) => path === 'tags')]
}

/** A plugin that this node lacks has no settings here, but its row can be disabled or deleted. */
async function readPluginSchema(name: string): Promise<FieldSchema> {
  try {
    return await readOnce(`/schemas/plugins/${encodeURIComponent(name)}`)
  } catch (error) {
    if (asFailure(error).status === 404) return { type: 'record' }
    throw error
  }
}

function flatten(path: string, field: FieldSchema, help?: string): FormField[] {
  if (field.eq === null || 'deprecation' in field) return []
  // Kong's way to write `auto` for one field.
  if (field.default === '<random>') return flatten(path, { ...field, default: null, auto: true }, help)
  // A list of secrets is hidden as a whole.
  if (field.elements?.encrypted && !field.encrypted) return flatten(path, { ...field, encrypted: true }, help)
  const description = field.description ?? help
  if (field.type !== 'record') return [{ ...field, path, ...(description && { description }) }]
  return membersOf(field).flatMap(([name, inner]) => {
    const usual = inner.default ?? (isObject(field.default) ? field.default[name] : undefined)
    return flatten(
      `${path}.${name}`,
      { ...inner, ...(usual !== undefined && { default: usual }) },
      description,
    )
  })
}

function membersOf({ fields = [] }: FieldSchema): [string, FieldSchema][] {
  return fields.flatMap((named) => Object.entries(named))
}

export function valueAt(row: Row | null, path: string): Json {
  return path.split('.').reduce<Json>((value, name) => (isObject(value) ? (value[name] ?? null) : null), row)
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
