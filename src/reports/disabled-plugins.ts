// The messages with which `troop explain` and the Admin UI describe the disabled plugins of a request.
import type { ExplainedPlugin, RequestExplanation } from './request-explanation.ts'

export function describeDisabledPlugins({ disabled_plugins = [], plugins }: RequestExplanation): string[] {
  return disabled_plugins.map((disabled) => {
    const running = plugins.find(({ name }) => name === disabled.name)
    return `The ${labelOf(disabled)} is disabled${running ? `, but the ${labelOf(running)} still applies` : ''}.`
  })
}

function labelOf({ name, on }: Pick<ExplainedPlugin, 'name' | 'on'>): string {
  return on === 'all' ? `global ${name}` : `${name} of the ${on.replace('_', ' ')}`
}
