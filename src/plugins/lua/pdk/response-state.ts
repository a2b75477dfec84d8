// The response as Lua sees it. Until the real response exists, Lua's changes are buffered here.
import { formatError, preferredType } from '../../../base/http/error-formats.ts'
import type { ErrorTemplates } from '../../../base/http/error-templates.ts'
import { grpcCodeOf, grpcFields } from '../../../base/http/grpc-codes.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { hasOneValue } from '../../kit/header-field.ts'
import { toBytes, toText } from '../strings.ts'
import { type Fields, isCoding, isFraming, putHeader } from './fields.ts'

/** The chunk of the response body that one `body_filter` call processes. */
export interface BodyChunk {
  bytes: string
  isLast: boolean
  /** The earlier chunks that `kong.response.get_raw_body` has held back. */
  collected: string
}

interface PendingHeader {
  readonly name: string
  readonly values: readonly string[]
}

export class ResponseState implements Fields {
  readonly #request: PluginRequest
  /** Headers that Lua set before the response head existed, by lowercase name. */
  readonly #pendingHeaders = new Map<string, PendingHeader>()
  /** The values that response headers had before Lua changed them, by lowercase name. */
  readonly replaced = new Map<string, string[]>()
  /** The status that Lua has set. */
  luaStatus: number | undefined
  #head: PluginResponse | undefined
  /**
   * Whether Lua set a gRPC content type. Decided at the first response to a gRPC client, because sending that
   * response sets the type too.
   */
  #isGrpcMessage: boolean | undefined
  /** Set when Lua has responded in place of the upstream. */
  answer: PluginAnswer | Refusal | undefined
  /** The new body, if Lua replaced the response after the upstream responded. */
  replacement: Buffer | undefined
  /** How often Lua has ended the request with a response. Each time also ends the plugin's current phase. */
  exits = 0
  /** The output of `ngx.say` and `ngx.print`. */
  printed: string | undefined
  /** True if Lua needs the complete upstream body before the response head is sent. */
  needsBufferedBody = false
  /** True once the response head is waiting for Lua, and `serviceBody` is set. */
  isHeld = false
  serviceBody: Buffer | undefined
  /**
   * True while Lua works on the decompressed `serviceBody`. Code would inflate it again if it saw the
   * service's Content-Encoding.
   */
  hidesCoding = false
  piece: BodyChunk | undefined

  constructor(request: PluginRequest) {
    this.#request = request
  }

  get head(): PluginResponse | undefined {
    return this.#head
  }

  /**
   * Adds the headers that were set in earlier phases. As in nginx, they are merged with an upstream's
   * headers, but the headers of a gateway-generated response take precedence.
   */
  begin(head: PluginResponse): void {
    // If the body of a buffered response fails, an error page replaces the response.
    if (this.#head === head) return
    this.#head = head
    for (const { name, values } of this.#pendingHeaders.values()) {
      const present = head.headers.all(name)
      const isAdded = head.source === 'service' && name.toLowerCase() !== 'content-type'
      if (isAdded || present.length === 0) this.#change(head, name, [...values, ...present])
    }
  }

  /** Undefined while neither Lua nor a response has set it. */
  get status(): number | undefined {
    return this.#head?.status ?? this.luaStatus
  }

  set status(status: number) {
    if (this.#head) this.#head.status = status
    this.luaStatus = status
  }

  names(): string[] {
    if (!this.#head) return [...this.#pendingHeaders.keys()]
    return Object.keys(this.#head.headers.toObject()).filter((name) => !this.#isHidden(name))
  }

  all(name: string): string[] {
    if (this.#isHidden(name)) return []
    return this.#head?.headers.all(name) ?? [...(this.#pendingHeaders.get(name.toLowerCase())?.values ?? [])]
  }

  /** nginx writes `content_type` as `content-type`. */
  put(rawName: string, list: readonly string[]): void {
    const name = rawName.replaceAll('_', '-')
    const values = hasOneValue('response', name) ? list.slice(-1) : list
    if (values.length > 0 && isFraming(name)) return
    if (this.#head) this.#change(this.#head, name, values)
    else if (values.length > 0) this.#pendingHeaders.set(name.toLowerCase(), { name, values })
    else this.#pendingHeaders.delete(name.toLowerCase())
  }

  /**
   * Responds with the headers that are set.
   * @param message  for a gRPC client, which cannot read the body
   */
  exit(status: number, body: string, message = body): void {
    const bytes = Buffer.from(this.#isGrpcClient ? this.#toGrpc(status, body, message) : body, 'latin1')
    this.exits++
    if (this.#head) this.#replace(this.#head, status, bytes)
    else this.answer = { status, headers: this.#singleValueHeaders(), body: bytes }
  }

  hangUp(status: number): void {
    this.exits++
    this.answer = { status, isSilent: true }
  }

  /**
   * Responds with an error page.
   * @param type  default: the format that the client accepts
   */
  fail(status: number, message: string, templates: ErrorTemplates | undefined, type?: string): void {
    if (!this.#head && type === undefined) {
      this.exits++
      this.answer = new Refusal(status, message, this.#singleValueHeaders())
      return
    }
    const { id = '', incoming } = this.#request
    const accept = preferredType(type ?? incoming.headers.get('accept') ?? '')
    const page =
      templates?.render({ message, id, accept, originalType: accept }) ?? formatError(accept, message, id)
    this.put('Content-Type', [page.type])
    if (templates && type === undefined) this.put('Vary', [...this.all('vary'), 'Accept'])
    this.exit(status, toBytes(page.body), '')
  }

  /**
   * Sets the gRPC headers that Lua has left out, and returns the body. A body is sent only if Lua gave it a
   * gRPC content type.
   */
  #toGrpc(status: number, body: string, message: string): string {
    this.#isGrpcMessage ??= this.#valueSetByLua('content-type')?.startsWith('application/grpc') === true
    const isMessage = this.#isGrpcMessage
    const fields = grpcFields(
      status < 300 ? 0 : grpcCodeOf(status),
      (!isMessage && toText(message)) || undefined,
    )
    for (const [name, value] of Object.entries(fields))
      if (name === 'Content-Type' ? !isMessage : this.#valueSetByLua(name) === undefined)
        this.put(name, [value])
    return isMessage ? body : ''
  }

  /**
   * Returns the value that Lua has set.
   * @param name  in lower case
   */
  #valueSetByLua(name: string): string | undefined {
    return !this.#head || this.replaced.has(name) ? this.all(name)[0] : undefined
  }

  #isHidden(name: string): boolean {
    return this.hidesCoding && isCoding(name) && !this.replaced.has('content-encoding')
  }

  #change(head: PluginResponse, name: string, values: readonly string[]): void {
    const lower = name.toLowerCase()
    if (!this.replaced.has(lower)) this.replaced.set(lower, head.headers.all(name))
    // Code that sets this field compresses or decompresses the body itself.
    if (lower === 'content-encoding') head.keepCoding()
    putHeader(head.headers, name, values)
  }

  get #isGrpcClient(): boolean {
    const { httpVersion, headers } = this.#request.incoming
    return httpVersion === '2.0' && headers.get('content-type')?.startsWith('application/grpc') === true
  }

  #replace(head: PluginResponse, status: number, body: Buffer): void {
    const type = head.headers.all('content-type')
    // A Content-Encoding that Lua has set applies to the new body.
    const coding = this.replaced.has('content-encoding') ? head.headers.all('content-encoding') : []
    head.replaceBody(body)
    putHeader(head.headers, 'Content-Encoding', coding)
    putHeader(head.headers, 'Content-Type', type)
    head.status = status
    this.replacement = body
  }

  /** A plugin's response has one value per header name. `begin` adds the repeated headers. */
  #singleValueHeaders(): Record<string, string> {
    const single = [...this.#pendingHeaders.values()].filter(({ values }) => values.length === 1)
    return Object.fromEntries(single.map(({ name, values }) => [name, values[0] as string]))
  }
}

export const jsonType = 'application/json; charset=utf-8'
