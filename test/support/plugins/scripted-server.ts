// A plugin server in this process, which behaves like the JavaScript server. A test scripts its plugin.
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { decodeMultiStream, encode } from '@msgpack/msgpack'
import type { JsonObject } from '../../../src/base/json.ts'
import type { PluginServer } from '../../../src/plugins/api/plugin-server.ts'

/** Yields calls, and receives their results. */
export type Calls = Generator<[name: string, ...args: unknown[]], void, unknown>
type Request = [kind: number, id: number, method: string, args: [JsonObject]]

export const scriptedSchema = {
  fields: [
    {
      config: {
        type: 'record',
        fields: [{ key: { type: 'string' } }, { denied: { type: 'array', elements: { type: 'string' } } }],
      },
    },
  ],
}

export class ScriptedServer {
  script: (phase: string, config: JsonObject, socket: Socket) => Calls = function* () {}
  /** The configurations, by the numbers of their instances. */
  readonly instances = new Map<unknown, JsonObject>()
  readonly description: PluginServer
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer((socket) => void this.#serve(socket).catch(() => socket.destroy()))
  #nextId = 0

  constructor(socket: string, phases: readonly string[] = ['access']) {
    const plugins = [{ name: 'scripted', priority: 1000, phases, schema: scriptedSchema }]
    this.description = {
      name: 'mock',
      start: undefined,
      socket,
      timeoutMs: 30_000,
      protocol: 'MsgPack:1',
      plugins,
      loadErrors: [],
      codeVersion: undefined,
    }
  }

  async start(): Promise<this> {
    await once(this.#server.listen(this.description.socket), 'listening')
    return this
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  async #serve(socket: Socket): Promise<void> {
    this.#sockets.add(socket)
    let calls: Calls | undefined
    for await (const request of decodeMultiStream(socket)) {
      const [, id, method, [given]] = request as Request
      const respond = (result: unknown, error?: string) => socket.write(encode([1, id, error, result]))
      if (method === 'plugin.StartInstance') {
        this.instances.set(this.#nextId, JSON.parse(given.Config as string))
        respond({ Id: this.#nextId++ })
      } else if (method === 'plugin.CloseInstance') respond(this.instances.delete(given))
      else if (method === 'plugin.step_error') respond(undefined, 'method step_error not implemented')
      else {
        const config = this.instances.get(given.InstanceId)
        if (method === 'plugin.HandleEvent')
          calls = config && this.script(given.EventName as string, config, socket)
        const [Method, ...Args] = calls?.next(given.Data).value ?? []
        respond(
          { EventId: 0, Data: Method ? { Method, Args } : 'ret' },
          calls ? undefined : 'no plugin instance',
        )
      }
    }
  }
}
