// Tells how the row of a plugin bears on who is let in. A plugin that declares no role, or that this node has
// not loaded, can do anything.
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { declaredRole, isSecurityRole, type PluginRole } from '../../../model/plugin-traits.ts'

export interface PluginRoles {
  readonly roleOf: (plugin: PluginRow) => PluginRole
  readonly isGuard: (plugin: PluginRow) => boolean
  /** A limit is a guard that bounds the number or the size of requests, and checks no identity. */
  readonly isLimit: (plugin: PluginRow) => boolean
}

export function pluginRoles(model: GatewayModel): PluginRoles {
  const traitsOf = model.entities.get('plugins')?.traitsOf
  const roleOf = (plugin: PluginRow) =>
    plugin.enabled === false ? 'harmless' : declaredRole(traitsOf?.(plugin), plugin.config ?? {})
  return {
    roleOf,
    isGuard: (plugin) => isSecurityRole(roleOf(plugin)),
    isLimit: (plugin) =>
      roleOf(plugin) === 'refuses' &&
      (traitsOf?.(plugin)?.dependsOnTraffic ?? plugin.name === 'request-size-limiting'),
  }
}

export function withoutLimits({ roleOf, isGuard, isLimit }: PluginRoles): PluginRoles {
  return {
    roleOf: (plugin) => (isLimit(plugin) ? 'harmless' : roleOf(plugin)),
    isGuard: (plugin) => isGuard(plugin) && !isLimit(plugin),
    isLimit,
  }
}

/** Whether the guard refuses every request, so that no edit of a request gets it past. */
export function refusesAll({ name, config }: PluginRow): boolean {
  return name === 'request-termination' && !config.trigger
}
