// Describes the configurations of a plugin that older nodes lack, for `requireVersion`.
import type { NewerRows } from './newer-rows.ts'

interface ShippedPlugin extends Pick<NewerRows, 'version' | 'view'> {
  readonly name: string
  /**
   * Every row of the shipped plugin has these fields. A custom plugin of the same name runs on older nodes
   * too, and stays writable.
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
