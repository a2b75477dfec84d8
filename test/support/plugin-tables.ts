// The parts of the pages about plugins that are made from the configuration of the plugins.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Help } from '../../src/admin/kong3/help/help.ts'
import { pluginHelp, sharedHelp } from '../../src/admin/kong3/help/plugin-help.ts'
import { kong08Plugins } from '../../src/kong08/plugins/plugins.ts'
import type { Field as SchemaField, Fields as SchemaFields } from '../../src/model/schema.ts'
import type { Plugin } from '../../src/plugin-api/plugin.ts'
import { pluginTypeOf } from '../../src/plugin-api/plugin-type.ts'
import { gatewayPlugins } from '../../src/plugins/plugins.ts'
import { fillBlock } from './generated-block.ts'
import { root } from './sources.ts'

/** Plugins for APIs by priority; a star marks those that can be configured for one consumer. */
export function priorityTable(): string {
  // These two have no effect.
  const plugins = kong08Plugins.filter(({ name }) => name !== 'galileo' && name !== 'runscope')
  const rows = [...Map.groupBy(plugins, ({ priority }) => priority)]
    .sort(([one], [other]) => other - one)
    .map(([priority, own]) => `| ${priority} | ${own.map(withStar).join(', ')} |`)
  return `| Priority | Plugins |\n|---|---|\n${rows.join('\n')}`
}

function withStar({ name, perConsumer }: Plugin): string {
  return `${name}${perConsumer ? '\\*' : ''}`
}

/** Fields that several plugins have. docs/plugins.md explains them, by heading. */
const sharedFields: Readonly<Record<string, readonly string[]>> = {
  authentication: ['anonymous', 'hide_credentials', 'realm', 'run_on_preflight'],
  limits: ['policy', 'fault_tolerant', 'hide_client_headers', 'redis'],
  servers: ['timeout', 'keepalive', 'queue'],
  'log-records': ['custom_fields_by_lua'],
}

/** Fields of the plugins for routes and services, without former names. */
const fieldsOf: ReadonlyMap<string, SchemaFields> = new Map(
  gatewayPlugins.map((plugin) => {
    const { name, fields } = pluginTypeOf(plugin)
    const all = Object.entries(fields.config?.fields ?? {})
    return [name, Object.fromEntries(all.filter(([, field]) => !('deprecation' in field)))]
  }),
)

/** The pages of plugins: text and example stay, and what is below the heading comes from the schema. */
export const pluginPages = gatewayPlugins.map(({ name }) => ({
  path: pathOf(name),
  make() {
    const [text = ''] = readPage(name).split(fieldsHeading)
    return `${text}${fieldsHeading}${fieldTable(name)}\n`
  },
}))

const fieldsHeading = '## Fields\n\n'

function pathOf(name: string): string {
  return `docs/plugins/${name}.md`
}

/** New plugins get a page without text. */
function readPage(name: string): string {
  const path = join(root, pathOf(name))
  return existsSync(path) ? readFileSync(path, 'utf8') : `# ${name}\n\n`
}

/** Fills the overview: the order in which plugins run, and the fields that several have. */
export function pluginsPage(page: string): string {
  const plugins = gatewayPlugins.toSorted((one, other) => other.priority - one.priority)
  const filled = fillBlock(page, 'order', `${plugins.map(({ name }) => name).join(', ')}.`)
  return Object.entries(sharedFields).reduce((text, [group, names]) => {
    const fields = names.flatMap((name) => membersOf(name, sharedField(name)))
    return fillBlock(text, group, table(Object.fromEntries(fields), sharedHelp))
  }, filled)
}

function sharedField(name: string): SchemaField {
  const owner = [...fieldsOf.values()].find((fields) => fields[name])
  if (!owner) throw new Error(`no plugin has the shared field ${name}`)
  return owner[name] as SchemaField
}

function membersOf(name: string, field: SchemaField): [string, SchemaField][] {
  if (!field.fields) return [[name, field]]
  return Object.entries(field.fields).map(([member, inner]) => [`${name}.${member}`, inner])
}

function fieldTable(plugin: string): string {
  const fields = Object.entries(fieldsOf.get(plugin) ?? {})
  const groupOf = ([name, field]: [string, SchemaField]) =>
    Object.keys(sharedFields).find(
      (group) => sharedFields[group]?.includes(name) && describe(field) === describe(sharedField(name)),
    )
  const { own = [], ...shared } = Object.groupBy(fields, (entry) => groupOf(entry) ?? 'own')
  const others = Object.entries(shared).map(([group, entries = []]) => {
    const names = entries.map(([name]) => `\`${name}\``).join(', ')
    return `${names} ([${group.replace('-', ' ')}](../plugins.md#${group}))`
  })
  return [
    ...(own.length > 0 ? [table(Object.fromEntries(own), pluginHelp[plugin] ?? {})] : []),
    ...(others.length > 0 ? [`${own.length > 0 ? 'Also' : 'Fields:'} ${others.join(', ')}.`] : []),
  ].join('\n\n')
}

/** Fields that share a text share a row, if their types and defaults are alike. */
function table(fields: SchemaFields, help: Help): string {
  const meanings = new Map(Object.entries(help).map(([names, text]) => [inCode(names.split(' ')), text]))
  const described = Object.entries(fields).map(([name, field]) => [`\`${name}\``, describe(field)] as const)
  const rows = Map.groupBy(described, ([name, values]) => {
    const names = [...meanings.keys()].find((names) => names.split(', ').includes(name))
    return `${names ?? name} | ${values}`
  })
  const lines = [...rows.values()].map((same) => {
    const names = same.map(([name]) => name).join(', ')
    return `| ${names} | ${same[0]?.[1]} | ${meanings.get(names) ?? ''} |`
  })
  return `| Field | Default; values | Meaning |\n|---|---|---|\n${lines.join('\n')}`
}

/** A default shows the type, as in docs/configuration.md. */
function describe({ type, elements, fields, one_of, default: usual, required, auto }: SchemaField): string {
  if (fields) return `record of ${inCode(Object.keys(fields))}`
  if (type === 'array' || type === 'set') {
    const values = elements?.one_of ?? []
    const kind = values.length > 0 ? `list of ${inCode(values)}` : 'list'
    const shown = Array.isArray(usual) ? usual : []
    if (shown.length === 0) return kind
    return shown.length === values.length ? `${kind}; all` : `${kind}; ${inCode(shown)}`
  }
  const others = (one_of ?? []).filter((value) => value !== usual)
  if (usual !== undefined)
    return [inCode([usual]), ...(others.length > 0 ? [`or ${inCode(others)}`] : [])].join('; ')
  return `${others.length > 0 ? inCode(others) : type}${required && !auto ? '; required' : ''}`
}

/** Records, such as metrics, are known by their name. */
function inCode(values: readonly unknown[]): string {
  return values
    .map((value) => `\`${typeof value === 'object' ? (value as { name: string }).name : value}\``)
    .join(', ')
}
