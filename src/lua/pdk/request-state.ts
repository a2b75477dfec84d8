// The state that the Lua of all plugins keeps for one request, from phase to phase.
import type { Row } from '../../base/json.ts'
import type { AccessTools, LogRecord, PluginRequest } from '../../plugin-api/plugin.ts'
import { PerRequest } from '../../plugin-kit/per-request.ts'
import type { LuaRef } from '../runtime/values.ts'
import { OutgoingCalls } from './outgoing-calls.ts'
import { RequestFields } from './request-fields.ts'
import { ResponseState } from './response-state.ts'

const states = new PerRequest<RequestState>()

export function stateOf(request: PluginRequest): RequestState {
  let state = states.get(request)
  if (!state) {
    state = new RequestState(request)
    states.set(request, state)
  }
  return state
}

export class RequestState {
  readonly request: PluginRequest
  readonly fields: RequestFields
  /** Set in `rewrite` and `access`. */
  tools: AccessTools | undefined
  /** Set in `log`. */
  record: LogRecord | undefined
  /** The request's body, once Lua has read or replaced it. */
  body: Buffer | undefined
  #response: ResponseState | undefined
  #calls: OutgoingCalls | undefined
  #tables: { readonly runtime: object; readonly byName: Map<string, LuaRef> } | undefined

  constructor(request: PluginRequest) {
    this.request = request
    this.fields = new RequestFields(request)
  }

  get response(): ResponseState {
    this.#response ??= new ResponseState(this.request)
    return this.#response
  }

  get calls(): OutgoingCalls {
    this.#calls ??= new OutgoingCalls(this.request.incoming)
    return this.#calls
  }

  /** The service with the changes of plugins. */
  get service(): Row {
    return { ...this.request.service, ...this.request.serviceChanges }
  }

  /** @throws {Refusal} for a body that is too large */
  async readBody(): Promise<Buffer> {
    this.body = await this.request.readBody()
    return this.body
  }

  setBody(bytes: string): void {
    this.body = Buffer.from(bytes, 'latin1')
    this.request.setBody(this.body)
  }

  /**
   * The request's tables in a runtime, such as `ngx.ctx`. They are released when the request has ended.
   * @throws {Error} if they are in a runtime that was replaced, since a guard could take empty ones for permission
   */
  tablesIn(runtime: object): Map<string, LuaRef> {
    if (this.#tables?.runtime === runtime) return this.#tables.byName
    if (this.#tables)
      throw new Error("Lua has started again during the request, so the request's tables are lost")
    const byName = new Map<string, LuaRef>()
    this.#tables = { runtime, byName }
    const release = () => {
      for (const table of byName.values()) table.release()
      byName.clear()
    }
    this.request.cleanups = [...(this.request.cleanups ?? []), release]
    return byName
  }
}
