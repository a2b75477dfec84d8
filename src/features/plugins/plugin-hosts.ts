// The main thread's side of plugins: what their Admin routes may use, and their questions to all nodes.

import { z } from 'zod'
import type { PluginRoute } from '../../admin/kong3/routes/plugin-routes.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { routePlugins } from '../../node/host/plugins.ts'
import type { NodeAnswers } from '../../plugins/api/admin.ts'
import { declaredRoutes } from '../../plugins/api/declared-parts.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { runInScope, scopedRoute } from '../../plugins/api/plugin-scope.ts'
import type { NodeAdminHost } from '../../plugins/api/shipped.ts'
import { gatewayPlugins } from '../../plugins/shipped/plugins.ts'

export interface PluginHostsDeps
  extends Pick<NodeAdminHost, 'logger' | 'clock' | 'writer' | 'responseCache'> {
  readonly cluster: Pick<Cluster, 'ask' | 'name'>
  /** Returns the plugins for APIs, among which are the custom ones. A reload changes them. */
  readonly plugins: () => readonly Plugin[]
}

/**
 * Carries the questions of custom plugins. Those of shipped plugins are messages of their own, under their
 * names.
 */
const customMethod = 'ask-plugin'

/** Wire format: fields may only be added. */
const customQuestion = z.object({ plugin: z.string(), question: z.string(), params: z.unknown() })

/** Returns the messages that the cluster hands to plugins. */
export function pluginAnswers(hosts: PluginHosts): QueryHandlers {
  const shipped = gatewayPlugins.flatMap((plugin) =>
    Object.keys(plugin.answers ?? {}).map((question) => [
      question,
      (params: unknown) => hosts.answer(plugin, question, params),
    ]),
  )
  return { ...Object.fromEntries(shipped), [customMethod]: (params) => hosts.answerCustom(params) }
}

export class PluginHosts {
  readonly #deps: PluginHostsDeps
  readonly #hosts = new Map<string, NodeAdminHost>()

  constructor(deps: PluginHostsDeps) {
    this.#deps = deps
  }

  /**
   * Returns the Admin routes of shipped and custom plugins.
   * @param plugins  the plugins for APIs
   */
  routesOf(plugins: readonly Plugin[]): readonly PluginRoute[] {
    return routePlugins(plugins).flatMap((plugin) =>
      declaredRoutes(plugin).map((declared) => ({
        plugin: plugin.name,
        declared: scopedRoute(plugin, declared),
        host: this.hostOf(plugin),
      })),
    )
  }

  async answer(plugin: Plugin, question: string, params: unknown): Promise<Json> {
    const { answers = {} } = plugin
    const host = this.hostOf(plugin)
    try {
      if (!Object.hasOwn(answers, question)) throw new TypeError(`there is no answer to ${question}`)
      return asSent(await runInScope(plugin, () => answers[question]?.(asSent(params) as JsonObject, host)))
    } catch (error) {
      host.logger.error('a plugin failed to answer a question', { question, error })
      throw error
    }
  }

  async answerCustom(message: unknown): Promise<Json> {
    const { plugin: name, question, params } = customQuestion.parse(message)
    const plugin = this.#deps.plugins().find((one) => one.name === name)
    if (!plugin) throw new TypeError(`this node has no plugin ${name}`)
    return this.answer(plugin, question, params)
  }

  /** A plugin's host outlasts reloads, so that what the plugin keeps by it does, too. */
  hostOf(plugin: Plugin): NodeAdminHost {
    const isShipped = gatewayPlugins.includes(plugin)
    const key = `${isShipped ? 'shipped' : 'custom'} ${plugin.name}`
    const host = this.#hosts.get(key) ?? this.#createHost(plugin.name, isShipped)
    this.#hosts.set(key, host)
    return host
  }

  #createHost(plugin: string, isShipped: boolean): NodeAdminHost {
    const { cluster, logger, clock, writer, responseCache } = this.#deps
    return {
      // A node can get a new name while it runs.
      get nodeName() {
        return cluster.name
      },
      logger: logger.scope(`plugins/${plugin}`),
      clock,
      writer,
      responseCache,
      askAll: (question, params = {}) =>
        isShipped ? this.#ask(question, params) : this.#ask(customMethod, { plugin, question, params }),
    }
  }

  async #ask(method: string, params: JsonObject): Promise<NodeAnswers> {
    const answers: Record<string, Json> = {}
    const unanswered: string[] = []
    for (const [name, reply] of await this.#deps.cluster.queryAll(method, params)) {
      if ('error' in reply) unanswered.push(name)
      else answers[name] = reply.value as Json
    }
    return { answers, unanswered }
  }
}

/**
 * This node's own question and answer pass through JSON like those of other nodes, so that one node behaves
 * as many do.
 */
function asSent(value: unknown): Json {
  return JSON.parse(JSON.stringify(value ?? null))
}
