// Requests to a service with Lua plugins and snippets, whose configurations change in each round. Each round
// also has a new route, so that most routes are idle during a reload.
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { UnexpectedResponse } from '../everyday/connection.ts'
import { browsing } from '../everyday/traffic.ts'
import { create } from '../everyday/troop.ts'
import type { Tally } from './tally.ts'

export const luaPlugins = ['quota', 'audit'].map((name) => join(import.meta.dirname, 'plugins', name))

/** Each caller has an entry in `kong.cache` and one in `ngx.shared`. */
const callers = 1000
const requestsAtOnce = 4

export class LuaLoad {
  readonly #admin: NodeProcess
  readonly #nodes: readonly NodeProcess[]
  readonly #tally: Tally
  readonly #pluginIds = new Map(Object.keys(luaConfigs('')).map((name) => [name, randomUUID()]))
  #changes = 0
  #requests = 0

  /** @param nodes  get the requests. The first one also gets the writes. */
  constructor(nodes: readonly NodeProcess[], tally: Tally) {
    this.#admin = nodes[0] as NodeProcess
    this.#nodes = nodes
    this.#tally = tally
  }

  async addService(port: number): Promise<void> {
    await create(this.#admin, '/services', { name: 'lua', host: '127.0.0.1', port })
    await create(this.#admin, '/services/lua/routes', { paths: ['/lua/'] })
    await create(this.#admin, '/services/lua/plugins', { name: 'audit' })
    await this.#change()
  }

  /** Changes the plugins, and then sends `requests` to each node. */
  async sendRound(requests: number): Promise<void> {
    const word = await this.#change().catch((error) => void this.#tally.fail('change', 'Lua plugins', error))
    const send = async (node: NodeProcess) => {
      for (let sent = 0; sent < requests; sent += requestsAtOnce) await this.#call(node, word)
    }
    const clients = this.#nodes.flatMap((node) => Array.from({ length: requestsAtOnce }, () => send(node)))
    await Promise.all(
      clients.map((client) => client.catch((error) => this.#tally.fail('load', 'Lua', error))),
    )
  }

  /**
   * Resolves with the new marker word, or with undefined if a lagging node may still use the previous one.
   */
  async #change(): Promise<string | undefined> {
    const word = `word-${++this.#changes}`
    const writes = new Map<string, JsonObject>([[`routes/${word}`, { paths: [`/lua/${word}/`] }]])
    for (const [name, config] of Object.entries(luaConfigs(word)))
      writes.set(`plugins/${this.#pluginIds.get(name)}`, { name, config })
    let isConfirmed = true
    for (const [path, body] of writes) {
      const { status, text, headers } = await this.#admin.askGateway('PUT', `/services/lua/${path}`, body)
      if (status >= 300) throw new UnexpectedResponse(`PUT ${path} got ${status} ${text}`, status)
      this.#tally.writes++
      isConfirmed &&= !headers.has('x-troop-lagging')
    }
    return isConfirmed ? word : undefined
  }

  async #call(node: NodeProcess, word: string | undefined): Promise<void> {
    const caller = `caller-${this.#requests++ % callers}`
    const { status, text, headers } = await node.call(`/lua/${word}/`, { headers: { caller } })
    this.#tally.requests++
    const words = [...this.#pluginIds.keys()].map((name) => headers.get(name))
    const isCurrent = word === undefined || words.every((one) => one === word)
    if (status !== 200 || text !== String(browsing.responseBody) || !isCurrent)
      throw new UnexpectedResponse(`got ${status} with ${words} for ${word}: ${text.slice(0, 200)}`, status)
  }
}

/** Each of these plugins returns `word` in a response header that has the plugin's name. */
function luaConfigs(word: string): Record<string, JsonObject> {
  return {
    quota: { word },
    'pre-function': {
      access: [`kong.ctx.shared.word = kong.cache:get("${word}", nil, function() return "${word}" end)`],
      header_filter: ['kong.response.set_header("Pre-Function", kong.ctx.shared.word)'],
    },
    'post-function': {
      header_filter: [`return function() kong.response.set_header("Post-Function", "${word}") end`],
      body_filter: ['ngx.ctx.bytes = (ngx.ctx.bytes or 0) + #ngx.arg[1]'],
    },
  }
}
