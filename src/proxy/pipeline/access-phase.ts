// Runs the phases `rewrite` and `access` of the plugins that apply to a request.

import type { NodeTools } from '../../plugins/api/node-tools.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import { confirmPreflight } from '../../plugins/api/preflight.ts'
import { noteSecrets } from '../../plugins/api/request-secrets.ts'
import type { ShippedPhases } from '../../plugins/api/shipped.ts'
import type { GatewayResponse } from '../http/request.ts'
import type { Match } from './match.ts'
import type { MatchAttempt } from './match-attempt.ts'
import { onceFor } from './once.ts'
import { emptyChain, type PluginStep } from './plugin-chains.ts'
import type { ProxyRequest } from './proxy-request.ts'

/**
 * Runs the access phase of one request, synchronously as long as the catalog has all rows in memory. `steps`
 * lists every plugin that applies, whether it has run or not, because the later phases run all of them even
 * after a rejection.
 */
export class AccessPhase {
  readonly #attempt: MatchAttempt
  readonly #match: Match
  /**
   * Moves the request to the fair share of its canary variant (fair-share.ts), or returns the rejection if
   * the request is shed.
   */
  readonly #admitVariant: () => GatewayResponse | undefined
  readonly #request: ProxyRequest
  readonly #presetResponse: GatewayResponse | undefined
  /**
   * The plugin chain that applies while no consumer is identified. It has no consumer-scoped plugin
   * configurations.
   */
  #generalChain = emptyChain
  #steps: readonly PluginStep[] = []
  #next = 0
  #currentPlugin: string | undefined

  /**
   * @param response  a response that the gateway has already decided on. If it is set, only `rewrite` runs.
   */
  constructor(
    attempt: MatchAttempt,
    match: Match,
    request: ProxyRequest,
    response: GatewayResponse | undefined,
    admitVariant: () => GatewayResponse | undefined,
  ) {
    this.#admitVariant = admitVariant
    this.#presetResponse = response
    this.#attempt = attempt
    this.#match = match
    this.#request = request
  }

  get steps(): readonly PluginStep[] {
    return this.#steps
  }

  /** The plugin that ran last, for error messages. */
  get currentPlugin(): string | undefined {
    return this.#currentPlugin
  }

  /**
   * @returns  the response of a plugin, or undefined if the request may go upstream
   * @throws {Refusal} from a plugin, {LookupUnavailable}, {RowUnusable}, and any error of a plugin
   */
  start(): GatewayResponse | undefined | Promise<GatewayResponse | undefined> {
    return andThen(this.#match.plugins(this.#attempt.view), (chain) => {
      this.#generalChain = chain
      this.#steps = chain.steps
      if (chain.secrets) noteSecrets(this.#request, chain.secrets)
      if (this.#presetResponse) return this.#rewrite(0)
      if (chain.unusable) throw chain.unusable
      return this.#match.verify?.()?.then(() => this.#rewrite(0)) ?? this.#rewrite(0)
    })
  }

  #rewrite(index: number): GatewayResponse | undefined | Promise<GatewayResponse | undefined> {
    const step = this.#match.rewrites?.[index]
    this.#currentPlugin = step?.plugin.name
    if (!step) return this.#presetResponse ?? this.#run()
    if (step.secrets) noteSecrets(this.#request, step.secrets)
    const response = step.phases.rewrite?.(this.#request, step.config, this.#toolsFor(step))
    return andThen(response, (response) => response ?? this.#rewrite(index + 1))
  }

  #run(): GatewayResponse | undefined | Promise<GatewayResponse | undefined> {
    for (;;) {
      if (this.#request.afterAccess) return this.#runThenAfterAccess(this.#request.afterAccess)
      const step = this.#steps[this.#next]
      if (!step) return this.#finish()
      this.#next++
      this.#currentPlugin = step.plugin.name
      const { needsVariant, followsVariant } = step.plugin
      const response =
        needsVariant || followsVariant?.(step.config) ? this.#runWithVariant(step) : this.#runStep(step)
      if (response instanceof Promise) return response.then((response) => response ?? this.#run())
      if (response) return response
    }
  }

  #finish(): undefined | Promise<undefined> {
    const { lastAccess, incoming } = this.#request
    if (incoming.method === 'OPTIONS') {
      this.#currentPlugin = undefined
      confirmPreflight(this.#request, this.#steps, this.#attempt)
    }
    if (!lastAccess) return this.#prepareSubstitute()
    this.#request.lastAccess = undefined
    this.#currentPlugin = this.#steps.find(({ precedesCode }) => precedesCode)?.plugin.name
    return andThen(lastAccess(), () => this.#prepareSubstitute())
  }

  #prepareSubstitute(): undefined | Promise<undefined> {
    const { substitute } = this.#request
    if (!substitute?.prepare) return undefined
    this.#currentPlugin = substitute.plugin
    const { earlyRewrites = [], rewrites = [] } = this.#match
    return substitute.prepare(this.#steps, [...earlyRewrites, ...rewrites]).then(() => undefined)
  }

  /** Runs the remaining steps, and then the `afterAccess` of the current step. */
  async #runThenAfterAccess(afterAccess: () => void | Promise<void>): Promise<GatewayResponse | undefined> {
    const owner = this.#currentPlugin
    this.#request.afterAccess = undefined
    const finish = async () => {
      const last = this.#currentPlugin
      this.#currentPlugin = owner
      await afterAccess()
      this.#currentPlugin = last
    }
    let response: GatewayResponse | undefined
    try {
      response = await this.#run()
    } catch (error) {
      if (error instanceof Refusal) await finish()
      throw error
    }
    await finish()
    return response
  }

  /**
   * Lets canary choose its variant before `step` runs. proxy-cache runs before canary, but needs the variant
   * for its cache key. The step can end up waiting for a variant that hangs, so the request is first counted
   * against that variant's fair share.
   */
  #runWithVariant(step: PluginStep): GatewayResponse | undefined | Promise<GatewayResponse | undefined> {
    for (const later of this.#steps) {
      const { noteVariant }: ShippedPhases = later.phases
      if (noteVariant)
        return andThen(noteVariant(this.#request, later.config, this.#toolsFor(later)), () => {
          const rejection = this.#admitVariant()
          if (rejection) this.#currentPlugin = undefined
          return rejection ?? this.#runStep(step)
        })
    }
    return this.#runStep(step)
  }

  #runStep(step: PluginStep): GatewayResponse | undefined | Promise<GatewayResponse | undefined> {
    const { phases, config } = step
    if (!phases.access) return undefined
    const { consumer: before, credential } = this.#request
    if (step.recordsSnapshot) this.#recordSnapshot(step)
    const response = phases.access(this.#request, config, this.#toolsFor(step))
    return andThen(response, (response) => {
      const { consumer } = this.#request
      if (response || consumer === before) return response
      // Unlike `anonymous`, a consumer that has presented a credential keeps its plugins, which may be
      // security plugins.
      return consumer || !credential ? this.#reselectPlugins() : undefined
    })
  }

  #recordSnapshot(step: PluginStep): void {
    const { headers, query, consumer, credential, accessSnapshots = [] } = this.#request
    this.#request.accessSnapshots = [
      ...accessSnapshots,
      { step, headers: headers.copy(), query, consumer, credential },
    ]
  }

  #toolsFor({ plugin, row, vaults, precedesCode }: PluginStep): NodeTools {
    const once = onceFor(this.#request.incoming, plugin.name)
    return {
      catalog: this.#attempt.view,
      plugin: row,
      vaults,
      groups: this.#match.groups,
      once,
      attempt: this.#attempt,
      precedesCode,
    }
  }

  /** Reselects the remaining plugins after the consumer has changed. The request may now have no consumer. */
  #reselectPlugins(): undefined | Promise<undefined> {
    const { consumer } = this.#request
    const general = this.#generalChain
    const chosen = consumer ? this.#match.consumerPlugins(this.#attempt.view, consumer, general) : general
    return andThen(chosen, (chain) => {
      if (chain.unusable) throw chain.unusable
      // Usually the consumer has no configurations and no other was identified before, so nothing changes.
      if (chain.steps !== this.#steps) {
        if (chain.secrets) noteSecrets(this.#request, chain.secrets)
        const run = this.#steps.slice(0, this.#next)
        const last = run.at(-1)?.order ?? -1
        // A security plugin that was reordered to run before an AI model is called must still run if the
        // consumer is only identified after that point.
        const isDue = ({ order, movedFrom = order, row }: PluginStep) =>
          order > last || (movedFrom > last && !run.some((step) => step.row.id === row.id))
        this.#steps = [...run, ...chain.steps.filter(isDue)]
      }
      return undefined
    })
  }
}
