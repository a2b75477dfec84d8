// Makes plugins of the result of a server's query.
import { describeError } from '../../base/errors.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import type { Field, Fields, Shape } from '../../model/schema.ts'
import {
  type PluginServer,
  type QueryResult,
  type ServedPlugin,
  ServerUnusable,
  serverKey,
} from '../api/plugin-server.ts'
import type { NodeHost, ShippedPlugin } from '../api/shipped.ts'
import { Declared } from '../lua/plugins/declared.ts'
import { readSchema } from '../lua/plugins/plugin-schema.ts'
import { configsOf } from '../lua/row-config.ts'
import { servedPhases, serverPhases } from './server-phases.ts'

/** The newest version of each server, so that a reload can tell which plugins have changed. */
const loaded = new Map<string, { readonly version: string; readonly plugins: readonly ShippedPlugin[] }>()

/** @throws {ServerUnusable} */
export function loadPlugins(name: string, version: string): readonly ShippedPlugin[] {
  const known = loaded.get(name)
  if (known?.version === version) return known.plugins
  const result: QueryResult = JSON.parse(version)
  if ('failure' in result) throw new ServerUnusable(name, result.failure)
  const plugins = result.plugins.map((served) => pluginOf(result, served))
  loaded.set(name, { version, plugins })
  return plugins
}

function pluginOf(server: PluginServer, served: ServedPlugin): ShippedPlugin {
  const { name, priority, phases } = served
  const lacking = phases.find((phase) => !servedPhases.some((known) => known === phase))
  if (lacking)
    throw new ServerUnusable(server.name, `${name} uses the ${lacking} phase, which Troop does not run`)
  return Object.freeze({
    name,
    priority,
    schema: schemaOf(server, served),
    isLua: true,
    [serverKey]: server,
    needsReference: () => phases.some((phase) => phase !== 'log'),
    rewritesFirst: () => phases.includes('rewrite'),
    hasAccess: () => phases.includes('access'),
    readsBodyLate: () => phases.includes('response'),
    perConsumer: true,
    config: {},
    checkConfig: () => 'plugins from a plugin server only work with services and routes',
    entities: [],
    migrations: {},
    configOfRow: (config: JsonObject, row: Row) => configsOf(row)(config),
    open: (host: NodeHost) => serverPhases(host, server, served),
  })
}

function schemaOf(server: PluginServer, { name, schema }: ServedPlugin): Shape {
  try {
    const shape = readSchema(new Declared(schema, ''))
    return { ...shape, fields: { ...shape.fields, config: withReferences(shape.fields.config as Field) } }
  } catch (error) {
    throw new ServerUnusable(server.name, describeError(error).replace('schema.lua', `the schema of ${name}`))
  }
}

/** Go cannot mark a field as referenceable, and a guard must not take the reference itself for its secret. */
function withReferences(field: Field): Field {
  const { type, one_of, fields, elements, values } = field
  return {
    ...(type === 'string' && !one_of && { referenceable: true }),
    ...field,
    ...(fields && { fields: allWithReferences(fields) }),
    ...(elements && { elements: withReferences(elements) }),
    ...(values && { values: withReferences(values) }),
  }
}

function allWithReferences(fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, withReferences(field)]))
}
