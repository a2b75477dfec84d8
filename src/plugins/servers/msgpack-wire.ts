// The protocol of servers in Python and JavaScript: MessagePack-RPC, in which each response brings the
// plugin's next call.
import { decode, encode } from '@msgpack/msgpack'
import { isObject, type JsonObject } from '../../base/json.ts'
import { Refusal } from '../api/plugin.ts'
import { msgpackLength } from './msgpack-length.ts'
import type { Channel, PdkCall, Protocol, Wire } from './wire.ts'

export const msgpackProtocol: Protocol = {
  measure: msgpackLength,
  open: (channel) => new MsgpackWire(channel),
}

const kinds = { request: 0, response: 1, notification: 2 }

/** The encoder stops at 100 levels, which include those of the message around a result. */
const resultDepthMax = 90

class Refused extends Error {}

class MsgpackWire implements Wire {
  readonly #channel: Channel
  #requestId = 0
  #eventId: unknown

  constructor(channel: Channel) {
    this.#channel = channel
  }

  async start(Name: string, Config: string): Promise<number> {
    const { Id } = await this.#ask('StartInstance', { Name, Config })
    if (typeof Id !== 'number') throw new TypeError('the server started no instance')
    return Id
  }

  close(instance: number): Promise<unknown> {
    return this.#ask('CloseInstance', instance)
  }

  begin(InstanceId: number, EventName: string): Promise<PdkCall | undefined> {
    return this.#step('HandleEvent', { InstanceId, EventName })
  }

  answer({ name }: PdkCall, result: unknown): Promise<PdkCall | undefined> {
    const Data = /\.get_(headers|query)$/.test(name) ? withLists(result ?? {}) : result
    if (!isSendable(Data)) throw new Refusal(400, 'The request has data that a plugin cannot read')
    // Guards in JavaScript compare a missing header with undefined, and nil would arrive as null.
    return this.#step('Step', { EventId: this.#eventId, ...(Data !== undefined && { Data }) })
  }

  /** These servers expect no answer to `exit`. */
  leave(): void {}

  /** The server in Python begins each phase under one lock, which a failed plugin can keep for ever. */
  probe(): Promise<unknown> {
    return this.begin(-1, 'access').catch((error) => {
      if (!(error instanceof Refused)) throw error
    })
  }

  async #step(method: string, argument: object): Promise<PdkCall | undefined> {
    const { EventId, Data } = await this.#ask(method, argument)
    this.#eventId = EventId
    if (Data === 'ret') return undefined
    if (!isObject(Data) || typeof Data.Method !== 'string' || !Array.isArray(Data.Args))
      throw new TypeError('the server sent neither a call nor the end of the phase')
    return { name: Data.Method, args: Data.Args }
  }

  async #ask(method: string, argument: unknown): Promise<JsonObject> {
    this.#channel.write(encode([kinds.request, ++this.#requestId, `plugin.${method}`, [argument]]))
    for (;;) {
      const message = decode(await this.#channel.read())
      const [kind, id, error, result] = Array.isArray(message) ? message : []
      if (kind === kinds.notification) continue
      if (kind !== kinds.response || id !== this.#requestId)
        throw new TypeError(`the server sent no response to ${method}`)
      if (error != null) throw new Refused(String(error))
      return isObject(result) ? result : {}
    }
  }
}

/** The key `__proto__` crashes the server for JavaScript. To leave it out would hide it from a guard. */
function isSendable(value: unknown, depth = 1): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return true
  if (depth > resultDepthMax || Object.hasOwn(value, '__proto__')) return false
  return Object.values(value).every((member) => isSendable(member, depth + 1))
}

/** Each header and query argument is a list here, which is empty for an argument without a value. */
function withLists(values: object): object {
  const lists = Object.entries(values).map(([key, value]) => [key, value === true ? [] : [value].flat()])
  return Object.fromEntries(lists)
}
