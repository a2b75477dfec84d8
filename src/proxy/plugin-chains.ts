// The open plugins of one worker, and the order in which they run (docs/plugins.md). Each phase gets the `config` of
// the row that applies: routing/plugin-scopes.ts selects it for a route, kong08/routing/api-plugins.ts for an API.

import { isDeepStrictEqual } from 'node:util'
import type { JsonObject, Row } from '../base/json.ts'
import { trimTable } from '../entities/trimming.ts'
import { fillRow } from '../gateway/row.ts'
import { findUnusableSetting } from '../gateway/unusable-secrets.ts'
import { type Phases, type Plugin, type PluginHost, secretMissing } from '../plugins/plugin.ts'
import { PluginFailed } from './errors.ts'
import { PluginActivityTracker } from './plugin-activity-tracker.ts'
import type { Vaults } from './routing/vaults.ts'

/** An open plugin. Plugins with a lower `order` run earlier. */
interface OpenedPlugin {
  readonly plugin: Plugin
  readonly phases: Phases
  readonly order: number
  /** Complete configurations, by the stored ones: plugins keep state by them. */
  readonly configs: WeakMap<JsonObject, JsonObject>
}

/** A plugin with the configuration that applies to the request. */
export interface PluginStep extends OpenedPlugin {
  /** Of the configuration. */
  readonly row: Row
  readonly config: JsonObject
  /** Undefined for APIs. */
  readonly vaults: Vaults | undefined
}

/** The steps of a list of rows, in order. */
export interface Chain {
  readonly steps: readonly PluginStep[]
  /** Name of a configured plugin that is not installed. */
  readonly missing: string | undefined
}

export class PluginChains {
  readonly #installed: ReadonlyMap<string, OpenedPlugin>
  readonly #shared: PluginChains | undefined
  readonly #chains = new WeakMap<readonly Row[], Chain>()

  /**
   * Opens every plugin. Equal priorities keep the order of `plugins`.
   * @param shared  plugins that these chains have are not opened again, nor closed here
   * @throws {PluginFailed} if a plugin fails to open; those opened before it are closed
   */
  constructor(
    plugins: readonly Plugin[],
    host: PluginHost,
    pluginActivity = new PluginActivityTracker(),
    shared?: PluginChains,
  ) {
    this.#shared = shared
    const sorted = [...plugins].sort((a, b) => b.priority - a.priority)
    const installed = new Map<string, OpenedPlugin>()
    this.#installed = installed
    for (const [order, plugin] of sorted.entries()) {
      const logger = host.logger.scope(`plugins/${plugin.name}`)
      try {
        const phases =
          shared?.phasesOf(plugin) ??
          pluginActivity.track(plugin.name, () => plugin.open({ ...host, logger }))
        installed.set(plugin.name, { plugin, order, phases, configs: new WeakMap() })
      } catch (error) {
        void this.stop().catch(() => undefined)
        throw new PluginFailed(plugin.name, 'open', error)
      }
    }
  }

  /**
   * Returns the chain of a list, cached by it.
   * @param select  returns the rows that apply, one for each plugin. Default: all of them
   */
  chainOf(rows: readonly Row[], select?: (rows: readonly Row[]) => Iterable<Row>): Chain {
    let chain = this.#chains.get(rows)
    if (!chain) {
      chain = this.makeChain(select ? select(rows) : rows)
      this.#chains.set(rows, chain)
    }
    return chain
  }

  /** Closes all plugins, even if one fails to close. */
  async stop(): Promise<void> {
    const own = [...this.#installed.values()].filter(({ plugin }) => !this.#shared?.phasesOf(plugin))
    const stopped = await Promise.allSettled(own.map(async ({ phases }) => phases.stop?.()))
    const failures = stopped.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
    if (failures.length > 0) throw new AggregateError(failures, 'plugins failed to stop')
  }

  phasesOf(plugin: Plugin): Phases | undefined {
    const installed = this.#installed.get(plugin.name)
    return installed?.plugin === plugin ? installed.phases : undefined
  }

  /**
   * @param rows    one for each plugin
   * @param vaults  to which their configurations can refer
   */
  makeChain(rows: Iterable<Row>, vaults?: Vaults): Chain {
    const steps: PluginStep[] = []
    let missing: string | undefined
    for (const row of rows) {
      const { name } = row
      const installed = this.#installed.get(name as string)
      if (!installed) {
        missing ??= name as string
        continue
      }
      steps.push(makeStep(installed, row, vaults))
    }
    if (steps.length === 0 && missing === undefined) return emptyChain
    return { steps: steps.sort((a, b) => a.order - b.order), missing }
  }
}

function makeStep(installed: OpenedPlugin, row: Row, vaults: Vaults | undefined): PluginStep {
  const { plugin, phases } = installed
  const complete = completeConfig(installed, row.config as JsonObject)
  const fields = plugin.schema?.fields.config?.fields
  const config = fields && vaults ? vaults.fill(complete, fields, row) : complete
  // Limits need their secret only to count, and `fault_tolerant` decides what happens if they can't.
  const isGuard = phases.access !== undefined && config.fault_tolerant === undefined
  const isClosed = isGuard && findUnusableSetting(fields ?? plugin.config, complete, config) !== undefined
  return { ...installed, phases: isClosed ? withoutSecret : phases, row, config, vaults }
}

/** Stands in for a guard that lacks its secret: it might accept an empty one, or the text of the reference. */
const withoutSecret: Phases = {
  access() {
    throw secretMissing()
  },
}

/**
 * Rows of older versions can lack fields, and have empty list elements, which match nothing, or everything. So can rows that
 * SQL has written.
 */
function completeConfig({ plugin, configs }: OpenedPlugin, stored: JsonObject): JsonObject {
  let config = configs.get(stored)
  if (!config) {
    const fields = plugin.schema?.fields.config?.fields
    const complete = fields ? fillRow(fields, stored, () => null) : trimTable(plugin.config, stored)
    config = isDeepStrictEqual(complete, stored) ? stored : complete
    configs.set(stored, config)
  }
  return config
}

export const emptyChain: Chain = { steps: [], missing: undefined }
