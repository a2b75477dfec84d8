// The protocol of servers in Python and JavaScript: MessagePack-RPC, in which each response carries the
// plugin's next call.
import { decode } from '@msgpack/msgpack'
import { isObject, type JsonObject } from '../../base/json.ts'
import { msgpackLength } from './msgpack-length.ts'
import { encodeData, resultData } from './msgpack-values.ts'
import type { Channel, PdkCall, PdkResult, Protocol, Wire } from './wire.ts'

export const msgpackProtocol: Protocol = {
  measure: msgpackLength,
  open: (channel) => new MsgpackWire(channel),
}

const kinds = { request: 0, response: 1, notification: 2 }

/** The server returned an error in its RPC response. */
class Refused extends Error {}

class MsgpackWire implements Wire {
  readonly #channel: Channel
  #requestId = 0
  #eventId: unknown

  constructor(channel: Channel) {
    this.#channel = channel
  }

  async start(Name: string, Config: string): Promise<number> {
    const { Id } = await this.#request('StartInstance', { Name, Config })
    if (typeof Id !== 'number') throw new TypeError('the server did not start an instance')
    return Id
  }

  close(instance: number): Promise<unknown> {
    return this.#request('CloseInstance', instance)
  }

  begin(InstanceId: number, EventName: string): Promise<PdkCall | undefined> {
    return this.#step('HandleEvent', { InstanceId, EventName })
  }

  reply({ name }: PdkCall, { value, error }: PdkResult): Promise<PdkCall | undefined> {
    if (error === undefined) return this.#resume('Step', resultData(name, value))
    // Kong sends `StepError`, which throws in the plugin. Without node/host/js-server-patch.cjs, the
    // JavaScript server would hide that exception. It then rejects this spelling, and gets undefined.
    return this.#resume('step_error', error).catch((failure) => {
      if (failure instanceof Refused && /not implemented$/.test(failure.message)) return this.#resume('Step')
      throw failure
    })
  }

  /** These servers expect no reply to `exit`. */
  leave(): void {}

  /** The Python server begins each phase under one lock, which a failed plugin can hold forever. */
  probe(): Promise<unknown> {
    return this.begin(-1, 'access').catch((error) => {
      if (!(error instanceof Refused)) throw error
    })
  }

  #resume(method: string, data?: unknown): Promise<PdkCall | undefined> {
    const argument = new Map([['EventId', this.#eventId]])
    // JavaScript security plugins compare a missing header with undefined, and nil would arrive as null.
    if (data !== undefined) argument.set('Data', data)
    return this.#step(method, argument)
  }

  async #step(method: string, argument: object): Promise<PdkCall | undefined> {
    const { EventId, Data } = await this.#request(method, argument)
    this.#eventId = EventId
    if (Data === 'ret') return undefined
    if (!isObject(Data) || typeof Data.Method !== 'string' || !Array.isArray(Data.Args))
      throw new TypeError('the server sent neither a call nor the end of the phase')
    return { name: Data.Method, args: Data.Args }
  }

  async #request(method: string, argument: unknown): Promise<JsonObject> {
    this.#channel.write(encodeData([kinds.request, ++this.#requestId, `plugin.${method}`, [argument]]))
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
