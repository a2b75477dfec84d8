// Classifies how a plugin row affects which requests are admitted. A plugin that declares no role, or that
// this node has not loaded, is assumed to be capable of anything.
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { declaredRole, isSecurityRole, type PluginRole } from '../../../model/plugin-traits.ts'

export interface PluginRoles {
  readonly roleOf: (plugin: PluginRow) => PluginRole
  readonly isSecurityPlugin: (plugin: PluginRow) => boolean
  /** A limit is a security plugin that bounds the number or the size of requests, and checks no identity. */
  readonly isLimit: (plugin: PluginRow) => boolean
}

export function pluginRoles(model: GatewayModel): PluginRoles {
  const traitsOf = model.entities.get('plugins')?.traitsOf
  const roleOf = (plugin: PluginRow) =>
    plugin.enabled === false ? 'harmless' : declaredRole(traitsOf?.(plugin), plugin.config ?? {})
  return {
    roleOf,
    isSecurityPlugin: (plugin) => isSecurityRole(roleOf(plugin)),
    isLimit: (plugin) =>
      roleOf(plugin) === 'refuses' &&
      (traitsOf?.(plugin)?.dependsOnTraffic ?? plugin.name === 'request-size-limiting'),
  }
}

export function withoutLimits({ roleOf, isSecurityPlugin, isLimit }: PluginRoles): PluginRoles {
  return {
    roleOf: (plugin) => (isLimit(plugin) ? 'harmless' : roleOf(plugin)),
    isSecurityPlugin: (plugin) => isSecurityPlugin(plugin) && !isLimit(plugin),
    isLimit,
  }
}

/** Whether the plugin rejects every request, so that no change to a request can bypass it. */
export function rejectsAllRequests({ name, config }: PluginRow): boolean {
  return name === 'request-termination' && !config.trigger
}
