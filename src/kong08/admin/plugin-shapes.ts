// Shapes of plugin configurations: the entity `plugins` with the fields of the named plugin in `config`.
import type { JsonObject, Row } from '../../base/json.ts'
import { configForReaders } from '../../model/secrets/masked-table.ts'
import { isForRoutes, refersToApis, type TableFields } from '../../model/tables/define.ts'
import type { Shape } from '../../model/tables/validate.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'
import { plugin } from '../entities/plugin.ts'

export class PluginShapes {
  readonly table = plugin.name
  readonly #shapes: ReadonlyMap<string, Shape>
  readonly #plugins: readonly ShippedPlugin[]

  constructor(plugins: readonly ShippedPlugin[]) {
    this.#shapes = new Map(plugins.map((definition) => [definition.name, shapeOfPlugin(definition)]))
    this.#plugins = plugins
    Object.freeze(this)
  }

  /**
   * Returns the shape for the plugin `name`. For a plugin that this node does not have, the shape rejects
   * every row.
   */
  readonly shapeOf = ({ name }: JsonObject): Shape => {
    const text = typeof name === 'string' ? name.trim() : ''
    return text === '' ? plugin : (this.#shapes.get(text) ?? unknownPlugin(text))
  }

  /**
   * Returns the fields of a stored configuration. `config` has none if this node does not have the plugin.
   */
  fieldsOf({ name }: Row, isReader = false): TableFields {
    const fields = this.#shapes.get(String(name))?.fields ?? unknownPluginFields
    if (!isReader) return fields
    const traits = this.#plugins.find((loaded) => loaded.name === name)?.[traitsKey]
    const shown = configForReaders(traits, fields.config?.fields ?? {})
    return { ...fields, config: { type: 'table', secret: false, fields: shown } }
  }
}

const unknownPluginFields: TableFields = { ...plugin.fields, config: { ...plugin.fields.config, fields: {} } }

const routesOnlyMessage = 'this plugin stores data for the consumers of routes, so it only works with routes'

function shapeOfPlugin({
  perConsumer,
  config,
  checkConfig,
  warnOfConfig,
  example,
  entities,
}: ShippedPlugin): Shape {
  const fields: TableFields = {
    ...plugin.fields,
    config: {
      ...plugin.fields.config,
      fields: config,
      ...(example && { example }),
      warn: (value) => warnOfConfig?.(value as JsonObject),
      check(value) {
        const error = checkConfig?.(value as JsonObject)
        return error === undefined ? undefined : { error }
      },
    },
  }
  if (entities.some(isForRoutes) && !entities.some(refersToApis))
    return { fields, check: () => ({ name: routesOnlyMessage }) }
  if (perConsumer) return { fields }
  return {
    fields,
    check: (row) =>
      row.consumer_id == null ? undefined : { message: 'No consumer can be configured for that plugin' },
  }
}

/** The name is not immutable here, so that a change to an unknown plugin is reported only as unknown. */
function unknownPlugin(name: string): Shape {
  const { immutable: _, ...nameField } = plugin.fields.name
  const fields = { ...plugin.fields, name: nameField }
  return { fields, check: () => ({ config: `Plugin "${name}" not found` }) }
}
