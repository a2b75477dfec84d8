// Sorts plugins into the groups that they declare.
import type { FormHint } from '../../../reports/form-hints.ts'

export interface OfferedPlugin extends Pick<FormHint, 'purpose' | 'group'> {
  readonly name: string
}

interface PluginGroup {
  readonly title: string
  readonly plugins: readonly OfferedPlugin[]
}

/** The order of the built-in groups. The groups of custom plugins come before them. */
export const groupOrder: readonly string[] = [
  'Authenticate callers',
  'Allow or refuse',
  'Limit',
  'Change requests and responses',
  'Respond without the service',
  'Release a new version',
  'Get certificates',
  'Log',
  'Count and trace',
  'Run Lua',
]

export function groupPlugins(plugins: readonly OfferedPlugin[]): readonly PluginGroup[] {
  // An older node reports no groups, not even for the bundled plugins.
  const rest = plugins.some(({ group }) => group) ? 'Custom plugins' : 'All plugins'
  const titleOf = ({ group }: OfferedPlugin) => group ?? rest
  return [...new Set(plugins.map(titleOf))]
    .sort((one, other) => groupOrder.indexOf(one) - groupOrder.indexOf(other))
    .map((title) => ({ title, plugins: plugins.filter((plugin) => titleOf(plugin) === title) }))
}
