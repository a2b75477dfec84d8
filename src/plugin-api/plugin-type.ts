// Plugins as Kong 3's model knows them. One without a `schema` has its field table, which also has the last word: it
// checks and converts what the schema made from it has let pass.
import type { JsonObject } from '../base/json.ts'
import { systemRandom } from '../base/random.ts'
import type { PluginType } from '../model/entities/plugins.ts'
import { Fault, RecordFaults } from '../model/fault.ts'
import { list, notForConsumers, record, required, text } from '../model/fields.ts'
import type { Field as SchemaField, Fields as SchemaFields } from '../model/schema.ts'
import type { TableField, TableFields } from '../tables/define.ts'
import { ValidationError } from '../tables/errors.ts'
import { validate } from '../tables/validate.ts'
import type { Plugin } from './plugin.ts'

export function pluginTypeOf(plugin: Plugin): PluginType {
  const { name, priority, schema, checkFiles } = plugin
  return { name, priority, ...(checkFiles && { checkFiles }), ...(schema ?? derivedSchema(plugin)) }
}

function derivedSchema(plugin: Plugin): Omit<PluginType, 'name'> {
  return {
    fields: {
      ...(hasForeignRows(plugin) && {
        name: text({ ...required, check: () => new Fault('plugin', forApis) }),
      }),
      ...(plugin.perConsumer ? {} : notForConsumers),
      config: record(fieldsOf(plugin.config), {
        check(config: JsonObject) {
          const result = convert(plugin, config)
          return result instanceof RecordFaults ? result : undefined
        },
      }),
    },
    normalize(config) {
      const result = convert(plugin, config)
      return result instanceof RecordFaults ? config : { ...config, ...result }
    },
  }
}

/** Rows of the plugin's own that belong to what exists beside APIs alone. */
function hasForeignRows({ entities }: Plugin): boolean {
  const references = entities.flatMap(({ fields }) => Object.values(fields).map((field) => field.references))
  return references.includes('consumers') || references.includes('apis')
}

const forApis = 'this plugin stores data for the consumers of APIs, so it works for APIs alone'

function convert({ config: fields, checkConfig }: Plugin, config: JsonObject): JsonObject | RecordFaults {
  const check = (value: unknown) => {
    const error = checkConfig?.(value as JsonObject)
    return error === undefined ? undefined : { error }
  }
  try {
    const shape = { fields: { config: { type: 'table', fields, check } } } as const
    return validate(shape, { config }, { mode: 'create' }, systemRandom).config as JsonObject
  } catch (error) {
    if (!(error instanceof ValidationError)) throw error
    return faultsOf(error)
  }
}

function faultsOf({ errors }: ValidationError): RecordFaults {
  const faults = new RecordFaults()
  for (const [path, texts] of Object.entries(errors)) {
    const fault = new Fault('plugin', [texts].flat().join('; '))
    if (path === 'config') faults.whole.push(fault)
    else faults.set(path.replace('config.', ''), fault)
  }
  return faults
}

function fieldsOf(fields: TableFields): SchemaFields {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, fieldOf(field)]))
}

function fieldOf(field: TableField): SchemaField {
  const { default: usual, required, help } = field
  const isComputed = typeof usual === 'function'
  return {
    ...typeOf(field),
    ...(help !== undefined && { description: help }),
    ...(usual !== undefined && !isComputed && { default: usual }),
    ...(required && !isComputed && { required }),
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
