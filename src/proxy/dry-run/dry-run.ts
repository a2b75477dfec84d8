// Runs plugins in dry-run mode, to find out how they would handle a request. Used by `troop explain` and by
// shadow runs, which compare live requests against a planned configuration. Nothing is sent, written or
// counted.
import type { JsonObject } from '../../base/json.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { ConsumerRow, Unchecked } from '../../model/entity-rows.ts'
import { declaredRole, type PluginRole } from '../../model/plugin-traits.ts'
import { columnsForReaders } from '../../model/secrets/masked-table.ts'
import { holdsSecret, mask } from '../../model/tables/masks.ts'
import type { InternalRequest } from '../../plugins/api/internal-request.ts'
import type { NodeHost } from '../../plugins/api/node-host.ts'
import type { Phases, Plugin } from '../../plugins/api/plugin.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import { type ShippedPhases, type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'
import { isSourceFinal, type Substitute } from '../../plugins/api/substitute.ts'
import type { ExplainedPlugin } from '../../reports/request-explanation.ts'
import type { ValidationResult } from '../../reports/request-violation.ts'
import type { PlannedUpstream } from '../../reports/shadow-report.ts'
import type { Outbound } from '../outbound/outbound.ts'
import { PluginChains, type PluginStep } from '../pipeline/plugin-chains.ts'
import type { ProxyRequest } from '../pipeline/proxy-request.ts'
import type { RequestResolver } from '../pipeline/request-resolver.ts'
import { secretsOf } from '../pipeline/stored-config.ts'
import type { RouteTables } from '../routing/plans/route-tables.ts'
import type { RouteRouting } from '../routing/route-routing.ts'
import { maskedConfig } from './masked-config.ts'

/** The parts that resolve requests. */
export interface Resolving {
  readonly resolver: RequestResolver
  readonly routing: RouteRouting
}

/** One state of the configuration. */
export interface Configured {
  readonly catalog: Catalog
  readonly tables: RouteTables
  /** The upstreams whose targets differ from the live ones, by their names. */
  readonly upstreams?: ReadonlyMap<string, PlannedUpstream>
}

/** The catalog and the tables are those of real requests. */
export interface DryRunDeps extends Configured {
  /** The gateway's plugins, for routes and for APIs. */
  readonly plugins: readonly [route: OpenPlugins, api: OpenPlugins]
  /** Creates a resolver like that of real requests, which logs nothing. */
  readonly connect: (state: Configured, routeChains: PluginChains, apiChains: PluginChains) => Resolving
  readonly host: NodeHost
  readonly outbound: Pick<Outbound, 'previewTargets' | 'upstreamNamed'>
}

interface OpenPlugins {
  readonly plugins: readonly ShippedPlugin[]
  readonly chains: PluginChains
}

type PluginOutcome = Pick<ExplainedPlugin, 'outcome' | 'reason'>

interface StepResult {
  readonly outcome: PluginOutcome
  readonly validation: ValidationResult | undefined
}

/**
 * A `reader` (a read-only token) sees nothing that depends on secrets. A `shadow` run skips the plugins that
 * depend on traffic.
 */
type Audience = 'admin' | 'reader' | 'shadow'

export class DryRun {
  /** The plugins with these names are not run, and count as unknown. */
  readonly skippedPlugins = new Set<string>()
  /** Only for an `admin`: the paths and query parameters that plugins with secrets have written. */
  readonly secretParts = new Set<string>()
  /** The results by plugin row id. Each attempt to resolve a request has its own map. */
  readonly #results = new WeakMap<PluginRequest, Map<string, StepResult>>()
  /**
   * Requests whose consumer only the real request would show. The outcome of a plugin that reads the consumer
   * is then unknown.
   */
  readonly #unidentified = new WeakSet<PluginRequest>()
  readonly #host: NodeHost
  readonly #audience: Audience
  #missedBodies = 0
  #runningPlugin: ShippedPlugin | undefined

  constructor(host: NodeHost, audience: Audience) {
    this.#host = host
    this.#audience = audience
  }

  /**
   * @param consumer  the consumer that authentication plugins report, regardless of the request's credentials
   */
  chainsOf(
    { plugins, chains }: OpenPlugins,
    consumer: Unchecked<ConsumerRow> | null | undefined,
  ): PluginChains {
    const dryRunPlugins = plugins.map((plugin) => {
      const phases = chains.phasesOf(plugin) as Phases
      const { dependsOnTraffic, usesChance, editedResponseHeaders } = plugin[traitsKey] ?? {}
      const isSkipped = this.#audience === 'shadow' && (dependsOnTraffic || usesChance)
      const open = () => ({
        ...(phases.access && !isSkipped && this.#dryRunPhases(plugin, phases, consumer)),
        ...(editedResponseHeaders && phases.headers && { headers: phases.headers }),
      })
      return { ...plugin, open }
    })
    return new PluginChains(dryRunPlugins, this.#host)
  }

  /**
   * Called instead of reading a body that only the real request has. The outcome of the running plugin is
   * then unknown, however that plugin handles the error. Only one request may be in progress.
   */
  failBodyRead(): never {
    this.#missedBodies++
    throw new Error('the copy of a request has no body')
  }

  /** True if the running plugin is a validator. */
  get isValidating(): boolean {
    return this.#runningPlugin?.[traitsKey]?.validatesRequests === true
  }

  of(request: PluginRequest, { row, phases }: PluginStep): PluginOutcome {
    const outcome = this.#results.get(request)?.get(String(row.id))?.outcome
    return outcome ?? { outcome: phases.access ? 'skipped' : 'passes', reason: null }
  }

  /** Returns the result of this step. The request itself keeps only the result of its last validator. */
  validationOf(request: PluginRequest, { row }: PluginStep): ValidationResult | undefined {
    return this.#results.get(request)?.get(String(row.id))?.validation
  }

  #dryRunPhases(
    plugin: ShippedPlugin,
    phases: ShippedPhases,
    consumer: Unchecked<ConsumerRow> | null | undefined,
  ): ShippedPhases {
    const { authenticates, foresees: supportsDryRun } = plugin
    return {
      noteVariant: phases.noteVariant,
      prepare: phases.prepare,
      access: async (request, config, tools) => {
        this.#runningPlugin = plugin
        let reason: string | null = null
        const record = (outcome: string) =>
          this.#record(request, plugin, String(tools.plugin.id), { outcome, reason })
        if (authenticates && consumer) {
          request.consumer = consumer
          request.credential = { consumer: consumer.id ?? null }
          reason = `as ${consumer.username ?? consumer.id}, given by --consumer`
          record('passes')
          return undefined
        }
        const isHidden = this.#audience === 'reader' && usesSecrets(plugin, config)
        if (isHidden) reason = 'it uses secrets, and this token can only read'
        const recordUnknown = (): undefined => {
          if (authenticates) this.#unidentified.add(request)
          assumeSubstitute(request, plugin)
          record('unknown')
        }
        if (!supportsDryRun || isHidden || this.skippedPlugins.has(plugin.name)) return recordUnknown()
        if (this.#unidentified.has(request) && (this.#audience !== 'shadow' || readsCaller(plugin, config)))
          return recordUnknown()
        if (this.#audience === 'shadow' && plugin[traitsKey]?.runsLua?.(config)) return recordUnknown()
        const missedBefore = this.#missedBodies
        let unknown: 'unknown' | undefined
        const explain = (text: string, outcome?: 'unknown') => {
          reason = text
          unknown = outcome
        }
        try {
          const partsBefore = this.#audience === 'admin' ? targetParts(request) : undefined
          const dryRun = { ...tools, explain, isDescribed: this.#audience !== 'shadow' }
          const answer = await phases.access?.(request, config, dryRun)
          if (partsBefore && usesSecrets(plugin, config))
            for (const part of targetParts(request).difference(partsBefore)) this.secretParts.add(part)
          if (this.#missedBodies > missedBefore) return recordUnknown()
          if (!answer && authenticates) reason ??= ownerOf(request, authenticates)
          if (unknown) recordUnknown()
          else record(answer ? 'answers' : 'passes')
          return answer
        } catch (error) {
          if (this.#missedBodies > missedBefore) return recordUnknown()
          record('refuses')
          throw error
        }
      },
    }
  }

  #record(request: InternalRequest, { name }: ShippedPlugin, rowId: string, outcome: PluginOutcome): void {
    const validation = request.validation?.plugin === name ? request.validation : undefined
    const all = this.#results.get(request) ?? new Map<string, StepResult>()
    this.#results.set(request, all.set(rowId, { outcome, validation }))
  }
}

export function roleOf({ plugin, config }: Pick<PluginStep, 'plugin' | 'config'>): PluginRole {
  return declaredRole(plugin[traitsKey], config)
}

/** The substitute for the service has only its kind and plugin name, since a dry run serves nothing. */
function assumeSubstitute(request: InternalRequest, plugin: ShippedPlugin): void {
  const kind = plugin[traitsKey]?.standIn
  if (kind && !isSourceFinal(request)) request.substitute = { kind, plugin: plugin.name } as Substitute
}

function targetParts({ path, query }: PluginRequest): Set<string> {
  return new Set([path, ...(query?.split('&') ?? [])])
}

function readsCaller(plugin: ShippedPlugin, config: JsonObject): boolean {
  return plugin.name === 'acl' || !['harmless', 'intercepts', 'refuses'].includes(roleOf({ plugin, config }))
}

/**
 * The outcome of such a plugin could reveal whether a guessed secret is right, and its changes of the request
 * could show a secret.
 */
export function usesSecrets(plugin: Plugin, config: JsonObject): boolean {
  const storesSecrets = plugin.entities.some((table) =>
    Object.values(columnsForReaders(table)).some(holdsSecret),
  )
  if (plugin.authenticates || storesSecrets || secretsOf(plugin, config)) return true
  return JSON.stringify(maskedConfig(plugin, config)).includes(mask)
}

function ownerOf(
  { consumer, credential }: Pick<ProxyRequest, 'consumer' | 'credential'>,
  credentialName: string,
): string | null {
  if (!consumer) return null
  const name = consumer.username ?? consumer.custom_id
  return credential ? `the ${credentialName} belongs to ${name}` : `as ${name}, who is anonymous`
}
