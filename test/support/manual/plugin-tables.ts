// Generates the parts of the manual's plugin pages that come from the plugins' configuration schemas.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { groupPlugins } from '../../../src/admin/ui/forms/plugin-groups.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import type { Field, Fields } from '../../../src/model/schema.ts'
import type { Plugin } from '../../../src/plugins/api/plugin.ts'
import { pluginTypeOf } from '../../../src/plugins/api/plugin-type.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import { root } from '../sources.ts'
import { fieldRow, fieldTable, inCode, leavesOf } from './field-table.ts'
import { fillBlock } from './generated-block.ts'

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

/** Fields that several plugins have. docs/reference/plugins.md explains them, by heading. */
const sharedFields: Readonly<Record<string, readonly string[]>> = {
  authentication: ['anonymous', 'hide_credentials', 'realm', 'run_on_preflight'],
  limits: ['policy', 'fault_tolerant', 'hide_client_headers', 'redis'],
  servers: ['timeout', 'keepalive', 'queue'],
  tracing: ['http_response_header_for_traceid', 'propagation'],
  severities: ['log_level', 'successful_severity', 'client_errors_severity', 'server_errors_severity'],
  'log-records': ['custom_fields_by_lua'],
}

/** The fields in `config` of the plugins for routes and services. */
const fieldsOf: ReadonlyMap<string, Fields> = new Map(
  gatewayPlugins.map((plugin) => [plugin.name, pluginTypeOf(plugin).fields.config?.fields ?? {}]),
)

/** Plugins that are a section on the page of a close relative. */
const hostPages: Readonly<Record<string, string>> = {
  oidc: 'openid-connect',
  'post-function': 'pre-function',
}

/** The page or section about a plugin, relative to the reference. */
export function pluginLink(name: string): string {
  return name in hostPages ? `plugins/${hostPages[name]}.md#${name}` : `plugins/${name}.md`
}

/**
 * The plugin pages. Text and example are written by hand; the part below the fields heading is generated from
 * the schema.
 */
export const pluginPages = gatewayPlugins
  .filter(({ name }) => !(name in hostPages))
  .map(({ name }) => ({
    path: pathOf(name),
    make() {
      const [text = ''] = readPage(name).split(fieldsHeading)
      const own = fieldsSection(name)
      const others = Object.keys(hostPages)
        .filter((other) => hostPages[other] === name && fieldsSection(other) !== own)
        .map((other) => `\n### ${other} fields\n\n${fieldsSection(other)}\n`)
      return `${text}${fieldsHeading}${own}\n${others.join('')}`
    },
  }))

const fieldsHeading = '## Fields\n\n'

function pathOf(name: string): string {
  return `docs/reference/plugins/${name}.md`
}

/** New plugins get a page without text. */
function readPage(name: string): string {
  const path = join(root, pathOf(name))
  return existsSync(path) ? readFileSync(path, 'utf8') : `# ${name}\n\n`
}

/**
 * Fills the overview: the groups, the order in which plugins run, and the fields that several plugins share.
 */
export function pluginsPage(page: string): string {
  const plugins = gatewayPlugins.toSorted((one, other) => other.priority - one.priority)
  const filled = fillBlock(
    fillBlock(page, 'groups', groupTable()),
    'order',
    `${plugins.map(({ name }) => name).join(', ')}.`,
  )
  return Object.entries(sharedFields).reduce((text, [group, names]) => {
    const fields = Object.fromEntries(names.map((name) => [name, sharedField(name)]))
    return fillBlock(text, group, fieldTable(leavesOf(fields)))
  }, filled)
}

function groupTable(): string {
  const rows = groupPlugins(gatewayPlugins.map(({ name, about }) => ({ name, ...about }))).map(
    ({ title, plugins }) => {
      const links = plugins
        .map(({ name }) => name)
        .sort()
        .map((name) => `[${name}](${pluginLink(name)})`)
      return `| ${title} | ${links.join(', ')} |`
    },
  )
  return ['| Group | Plugins |', '|---|---|', ...rows].join('\n')
}

function sharedField(name: string): Field {
  const owner = [...fieldsOf.values()].find((fields) => fields[name])
  if (!owner) throw new Error(`no plugin has the shared field ${name}`)
  return owner[name] as Field
}

function fieldsSection(plugin: string): string {
  const fields = Object.entries(fieldsOf.get(plugin) ?? {})
  const { own = [], ...shared } = Object.groupBy(fields, ([name, field]) => groupOf(name, field) ?? 'own')
  const others = Object.entries(shared).map(([group, entries = []]) => {
    const names = inCode(entries.map(([name]) => name))
    return `${names} (${groupLink(group)})`
  })
  const leaves = own.flatMap(([name, field]) => {
    const all = leavesOf({ [name]: field })
    // These fields repeat the fields of ai-proxy's first provider, as their help text states.
    if (name === 'fallbacks' || name === 'llm') return [[name, field] as const]
    const group = groupNamed(name)
    if (!group) return all
    // A record that differs in a few members needs rows only for these.
    const usual = leavesOf({ [name]: sharedField(name) }).map(fieldRow)
    const differing = all.filter((leaf) => !usual.includes(fieldRow(leaf)))
    if (all.length !== usual.length || differing.length === all.length) return all
    others.push(`the remaining \`${name}\` fields (${groupLink(group)})`)
    return differing
  })
  const table = fieldTable(leaves)
  if (others.length === 0) return table
  return `${table}\n\nShared fields: ${others.join('; ')}.`
}

/**
 * Returns the heading in the overview that explains a field, unless this plugin has its own default or
 * meaning for it.
 */
function groupOf(name: string, field: Field): string | undefined {
  const rowsOf = (one: Field) =>
    leavesOf({ [name]: one })
      .map(fieldRow)
      .join('\n')
  const group = groupNamed(name)
  return group && rowsOf(field) === rowsOf(sharedField(name)) ? group : undefined
}

function groupNamed(field: string): string | undefined {
  return Object.keys(sharedFields).find((group) => sharedFields[group]?.includes(field))
}

function groupLink(group: string): string {
  const heading = group === 'servers' ? 'log-and-metrics-servers' : group
  return `[${group.replace('-', ' ')}](../plugins.md#${heading})`
}
