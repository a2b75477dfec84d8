// Describes the configurations of a plugin that older nodes lack, for `requireVersion`.
import type { NewerRows } from './newer-rows.ts'

/** A plugin that is bundled with Troop. */
interface ShippedPlugin extends Pick<NewerRows, 'version' | 'view'> {
  readonly name: string
  /**
   * Config fields that every row of the bundled plugin has. They distinguish it from a custom plugin of the
   * same name, which also runs on older nodes and stays writable.
   */
  readonly fields: readonly string[]
}

export function shippedPluginRows({ version, view, name, fields }: ShippedPlugin): NewerRows {
  const list = fields.map((field) => `'${field}'`).join(', ')
  return {
    version,
    view,
    table: 'gateway_plugins',
    subject: `the plugin ${name}`,
    condition: (row) => `${row}.name = '${name}' and ${row}.config::jsonb ?& array[${list}]`,
  }
}
