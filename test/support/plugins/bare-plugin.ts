// Calls the access phase of a shipped plugin directly. Without a gateway, a case takes microseconds.
import { randomUUID } from 'node:crypto'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Router } from '../../../src/kong08/routing/router.ts'
import { type AccessTools, type Phases, Refusal } from '../../../src/plugins/api/plugin.ts'
import type { NodeHost, NodeRequest, ShippedPlugin } from '../../../src/plugins/api/shipped.ts'
import { Headers } from '../../../src/proxy/http/headers.ts'
import { captureLines, type Line } from '../../../src/testing/captured-lines.ts'
import { noWriter } from '../../../src/testing/in-process-proxy.ts'
import { ScriptedCatalog } from '../../../src/testing/scripted-catalog.ts'
import { ManualClock } from '../base/manual-clock.ts'
import { testCounters } from '../limits/counters.ts'
import { route } from '../proxy/models.ts'

/**
 * Returns a request with the members that authentication plugins use.
 * @param incoming  replaces members of `request.incoming`
 */
export function bareRequest(
  fields: readonly string[] = [],
  more: object = {},
  incoming: object = {},
): NodeRequest {
  const request = {
    method: 'GET',
    query: '',
    headers: Headers.from([...fields]),
    consumer: null,
    credential: null,
    authenticatedGroups: null,
    abortSignal: new AbortController().signal,
    incoming: {
      method: 'GET',
      target: '/',
      headers: Headers.from([...fields]),
      encrypted: false,
      ...incoming,
    },
    ...more,
  }
  return request as unknown as NodeRequest
}

/** @param lines  receives the log */
export function bareHost(clock = new ManualClock(), lines: Line[] = []): NodeHost {
  const logger = captureLines((line) => lines.push(line))
  return { clock, logger, random: systemRandom, counters: testCounters(), writer: noWriter }
}

export class BarePlugin {
  readonly clock = new ManualClock()
  readonly catalog = new ScriptedCatalog(new Router())
  readonly lines: Line[] = []
  config: JsonObject = {}
  /** The last refusal. */
  refusal: Refusal | undefined
  readonly #name: string
  readonly #phases: Phases

  constructor(plugin: ShippedPlugin, host: Partial<NodeHost> = {}) {
    this.#name = plugin.name
    this.#phases = plugin.open({ ...bareHost(this.clock, this.lines), ...host })
  }

  async stop(): Promise<void> {
    await this.#phases.stop?.()
  }

  /** @throws {Error} if the Admin API would reject the configuration */
  async configure(config: JsonObject = {}): Promise<void> {
    this.config = await route.complete(this.#name, config)
  }

  add(entity: string, given: Row): Row & { readonly id: string } {
    const row = { id: randomUUID(), ...given }
    this.catalog.put(`gateway_${entity}`, row)
    return row
  }

  /** Resolves with the consumer's username, with `passed` if there is none, or with status and message. */
  async outcomeOf(request: NodeRequest, tools: Partial<AccessTools> = {}): Promise<string> {
    try {
      const all = { catalog: this.catalog.view(), ...tools } as AccessTools
      await this.#phases.access?.(request, this.config, all)
      return String(request.consumer?.username ?? 'passed')
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      this.refusal = error
      const { status, body } = error.answer
      return `${status} ${(body as JsonObject).message ?? JSON.stringify(body)}`
    }
  }

  send(...fields: readonly string[]): Promise<string> {
    return this.outcomeOf(bareRequest(fields))
  }

  /** Resolves with the outcome, followed by the plugin's notes for `troop explain`. */
  async explain(request: NodeRequest): Promise<string[]> {
    const notes: string[] = []
    const outcome = await this.outcomeOf(request, {
      explain: (...words) => void notes.push(words.join(': ')),
    })
    return [outcome, ...notes]
  }
}
