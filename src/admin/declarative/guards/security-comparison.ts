// Compares the security plugins that run for a request now with those that will run after an undo or an
// apply.

import { isDeepStrictEqual } from 'node:util'
import { joinWithAnd } from '../../../base/list.ts'
import type { PluginRow, RouteRow } from '../../../model/entity-rows.ts'
import { isStreamProtocol } from '../../../model/fields.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { callersOf, precedenceOf } from '../../../model/plugin-precedence.ts'
import { overrides, type SecurityPluginIndex } from './guards.ts'
import { rejectsAllRequests } from './plugin-roles.ts'

/** How the security plugins of one route are weaker than those of another route. */
export interface Weakness {
  /**
   * `lost`: they do not run. `altered`: they run with other settings. `bypassed`: another plugin can let
   * requests bypass them.
   */
  readonly kind: 'lost' | 'altered' | 'passed'
  readonly names: string
}

export class SecurityComparison {
  readonly #model: GatewayModel
  readonly #current: SecurityPluginIndex
  readonly #planned: SecurityPluginIndex

  constructor(model: GatewayModel, current: SecurityPluginIndex, planned: SecurityPluginIndex) {
    this.#model = model
    this.#current = current
    this.#planned = planned
  }

  /**
   * Returns how protection weakens for a request that matches the route `from` now and the route `to`
   * afterwards.
   */
  weaknessOf(from: RouteRow, to: RouteRow): Weakness | undefined {
    const { isSecurityPlugin } = this.#current.roles
    const [pluginsBefore, pluginsAfter] = [this.#current.runningOn(from), this.#planned.runningOn(to)]
    const isRetained = (plugin: PluginRow, other: PluginRow) =>
      // A change to the plugin itself is reported separately, as opened access or as a line in the plan.
      (other.id === plugin.id || this.#isEqual(plugin, other)) &&
      protocolsMissed(to, other).every((protocol) => protocolsMissed(from, plugin).includes(protocol))
    const removed = pluginsBefore.filter((plugin) => !pluginsAfter.some((other) => isRetained(plugin, other)))
    const lost = removed.filter(
      (plugin) => isSecurityPlugin(plugin) && !pluginsAfter.some((other) => alters(plugin, other)),
    )
    if (lost.length > 0) return { kind: 'lost', names: namesOf(lost) }
    if (removed.some(isSecurityPlugin))
      return { kind: 'altered', names: namesOf(removed.filter(isSecurityPlugin)) }

    const securityPlugins = pluginsBefore.filter(isSecurityPlugin)
    if (securityPlugins.length === 0) return undefined
    const differing = [
      ...removed,
      ...pluginsAfter.filter((other) => !pluginsBefore.some((plugin) => isRetained(plugin, other))),
    ]
    const bypassed = [...securityPlugins, ...this.#current.consumerScopedSamples].filter((securityPlugin) =>
      differing.some((plugin) => overrides(plugin, securityPlugin) || this.canBypass(plugin, securityPlugin)),
    )
    return bypassed.length > 0 ? { kind: 'passed', names: namesOf(bypassed) } : undefined
  }

  /**
   * Whether `securityPlugin` can admit more requests because `plugin` starts or stops running alongside it.
   */
  canBypass(plugin: PluginRow, securityPlugin: PluginRow): boolean {
    switch (this.#current.roles.roleOf(plugin)) {
      case 'harmless':
      case 'refuses':
        return false
      case 'intercepts':
        return this.#isIntercepted(securityPlugin, plugin)
      case 'identifies':
      case 'finds-consumers':
        return !this.#ignoresCaller(securityPlugin)
      case 'unknown':
        return true
    }
  }

  #isEqual(plugin: PluginRow, other: PluginRow): boolean {
    return (
      hasSameSettings(plugin, other) &&
      (precedenceOf(plugin) === precedenceOf(other) || !this.#planned.differsByGroup(plugin)) &&
      this.#current.overridesConsumerConfigs(plugin) === this.#planned.overridesConsumerConfigs(other)
    )
  }

  #isIntercepted(securityPlugin: PluginRow, plugin: PluginRow): boolean {
    if (rejectsAllRequests(securityPlugin) && plugin.name === 'request-transformer') return false
    const [ownPriority = 0, other = 0] = [securityPlugin, plugin].map(({ name }) =>
      this.#model.priorityOf(name),
    )
    return ownPriority <= other
  }

  /**
   * True if the plugin's decision does not depend on who the caller is. A consumer's own plugin counts as
   * such: it needs an authentication plugin to identify the consumer, and that plugin is checked instead.
   */
  #ignoresCaller(securityPlugin: PluginRow): boolean {
    if (this.#current.roles.roleOf(securityPlugin) !== 'refuses' || securityPlugin.name === 'acl')
      return false
    return Boolean(callersOf(securityPlugin)) || !this.#planned.differsByConsumer(securityPlugin)
  }
}

/** Describes how a changed route affects requests. The caller prefixes the result with the route's label. */
export function describeMove(act: 'takes' | 'leaves' | 'keeps', other: string, weakness: Weakness): string {
  const lost = act === 'keeps' ? 'runs without' : 'lacks'
  const verbs = {
    lost,
    altered: 'has different settings for',
    passed: 'has a plugin that can let requests bypass',
  }
  const effect = `${verbs[weakness.kind]} its ${weakness.names}`
  if (act === 'takes') return `can take requests from ${other}, and ${effect}`
  return act === 'leaves' ? `can let requests fall through to ${other}, which ${effect}` : effect
}

function alters(one: PluginRow, other: PluginRow): boolean {
  return one.name === other.name && callersOf(one) === callersOf(other) && !hasSameSettings(one, other)
}

export function hasSameSettings(one: PluginRow, other: PluginRow): boolean {
  const isForSameCallers = callersOf(one) === callersOf(other)
  return one.name === other.name && isForSameCallers && isDeepStrictEqual(one.config, other.config)
}

export function namesOf(plugins: readonly PluginRow[]): string {
  return joinWithAnd([...new Set(plugins.map(({ name }) => name))])
}

/**
 * Returns the protocols of the route that the plugin is not configured for. See `concernsStreams` for
 * connections.
 */
function protocolsMissed(route: RouteRow, plugin: PluginRow): string[] {
  const covered = plugin.protocols ?? []
  const isGlobal = !plugin.route && !plugin.service
  return (route.protocols ?? []).filter(
    (protocol) => !covered.includes(protocol) && (isGlobal || !isStreamProtocol(protocol)),
  )
}
