// Converts a plugin to the `PluginType` of Kong 3's data model. For a plugin without a `schema`, one is
// derived from its field table (`config`). The field table has the final say: it validates and converts the
// values that the derived schema has accepted.
import type { JsonObject } from '../../base/json.ts'
import { systemRandom } from '../../base/random.ts'
import type { PluginType } from '../../model/entities/plugins.ts'
import { Fault, RecordFaults } from '../../model/fault.ts'
import { notForConsumers, record, required, text } from '../../model/fields.ts'
import { isForRoutes, refersToApis } from '../../model/tables/define.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { validate } from '../../model/tables/validate.ts'
import { declaredAbout } from './declared-parts.ts'
import { type ShippedPlugin, traitsKey } from './shipped.ts'
import { entitiesOfTables } from './table-entities.ts'
import { fieldsOf, toRecordErrors } from './table-fields.ts'

export function pluginTypeOf(plugin: ShippedPlugin): PluginType {
  const { name, priority, streams, schema, checkFiles, gatewayEntities = [] } = plugin
  const entities = [...gatewayEntities, ...entitiesOfTables(plugin.entities)]
  return {
    name,
    about: declaredAbout(plugin),
    priority,
    streams,
    entities,
    ...(checkFiles && { checkFiles }),
    ...(schema ?? derivedSchema(plugin)),
    traits: plugin[traitsKey],
  }
}

function derivedSchema(plugin: ShippedPlugin): Omit<PluginType, 'name'> {
  return {
    fields: {
      ...(isForApisOnly(plugin) && {
        name: text({ ...required, check: () => new Fault('plugin', apisOnlyMessage) }),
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

function isForApisOnly({ entities }: ShippedPlugin): boolean {
  return entities.some(refersToApis) && !entities.some(isForRoutes)
}

const apisOnlyMessage = 'this plugin stores data for the consumers of APIs, so it only works with APIs'

function convert(
  { config: fields, checkConfig }: ShippedPlugin,
  config: JsonObject,
): JsonObject | RecordFaults {
  const check = (value: unknown) => {
    const error = checkConfig?.(value as JsonObject)
    return error === undefined ? undefined : { error }
  }
  try {
    const shape = { fields: { config: { type: 'table', fields, check } } } as const
    return validate(shape, { config }, { mode: 'create' }, systemRandom).config as JsonObject
  } catch (error) {
    if (!(error instanceof ValidationError)) throw error
    return toRecordErrors(error, 'config')
  }
}
