// Reads the schema documents of the Admin API.
import type { Row } from '../../../base/json.ts'
import type { CredentialEntityList } from '../../../reports/credential-entities.ts'
import type { FormHint, FormHints } from '../../../reports/form-hints.ts'
import { type Kind, plugins } from '../kinds.ts'
import { asFailure, read } from '../state/admin-client.ts'
import { type FieldSchema, type FormField, formFieldsOf, isObsolete, ttlField } from './form-field.ts'
import type { OfferedPlugin } from './plugin-groups.ts'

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

/** Older nodes provide no form hints. Forms then show all fields. */
async function readHints(): Promise<Partial<FormHints>> {
  try {
    return await readOnce('/schemas/forms/hints')
  } catch (error) {
    if (asFailure(error).status === 404) return {}
    throw error
  }
}

/** @param plugin  its name, for a plugin configuration */
export async function readHint({ entity }: Kind, plugin?: string): Promise<FormHint | undefined> {
  const hints = await readHints()
  return plugin ? hints.plugins?.[plugin] : hints.entities?.[entity]
}

/**
 * Returns the plugins in alphabetical order. An authentication plugin identifies the consumer, so it is not
 * offered for one.
 */
export async function readOfferedPlugins(isForConsumer: boolean): Promise<readonly OfferedPlugin[]> {
  const [known, hints] = await Promise.all([readPlugins(), readHints()])
  const all = Object.keys(known)
    .sort()
    .map((name) => ({ ...hints.plugins?.[name], name }))
  if (!isForConsumer) return all
  const fields = await Promise.all(all.map(({ name }) => readFields(plugins, name)))
  return all.filter((_, i) => fields[i]?.some(({ path }) => path === 'consumer'))
}

/** Returns plugin configurations in the order in which they run. */
export async function inRunOrder(rows: readonly Row[]): Promise<readonly Row[]> {
  const known = await readPlugins()
  const priority = ({ name }: Row) => known[String(name)]?.priority ?? 0
  return rows.toSorted((one, other) => priority(other) - priority(one))
}

/**
 * Returns the editable fields. A record is replaced by its own fields.
 * @param plugin  its name, for a plugin configuration
 * @param stored  the row that a form edits
 */
export async function readFields(
  kind: Kind,
  plugin?: string,
  stored: Row | null = null,
): Promise<readonly FormField[]> {
  const { entity, owner, labels, secrets, expires, variants } = kind
  const parts = await Promise.all([
    readOnce<FieldSchema>(`/schemas/${entity}`),
    ...(variants ? [readOnce<FieldSchema>(`/schemas/${entity}/${stored?.name ?? variants[0]}`)] : []),
    ...(plugin ? [readPluginSchema(plugin)] : []),
  ])
  const fields = formFieldsOf(parts, owner, plugin)
    .filter((field) => !isObsolete(field, stored))
    .map((field) => ({
      ...field,
      label: labels?.[field.path],
      ...(variants && field.path === 'name' && { one_of: variants }),
      ...(secrets?.includes(field.path) && { encrypted: true }),
    }))
  return expires ? [...fields, ttlField] : fields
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
