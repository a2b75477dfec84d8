// The response as Lua sees it. Until the real one exists, Lua's changes are kept here.
import { formatError, preferredType } from '../../../base/http/error-formats.ts'
import type { ErrorTemplates } from '../../../base/http/error-templates.ts'
import { grpcCodeOf, grpcFields } from '../../../base/http/grpc-codes.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { hasOneValue } from '../../kit/header-field.ts'
import { toBytes, toText } from '../strings.ts'
import { type Fields, isCoding, isFraming, putHeader } from './fields.ts'

/** A call of `body_filter` works on one. */
export interface BodyPiece {
  bytes: string
  isLast: boolean
  /** The earlier pieces that `kong.response.get_raw_body` has held back. */
  collected: string
}

interface EarlyField {
  readonly name: string
  readonly values: readonly string[]
}

export class ResponseState implements Fields {
  readonly #request: PluginRequest
  /** By the name in lower case. */
  readonly #early = new Map<string, EarlyField>()
  /** The values that fields of the head had before Lua changed them, by the name in lower case. */
  readonly replaced = new Map<string, string[]>()
  /** The status that Lua has set. */
  ownStatus: number | undefined
  #head: PluginResponse | undefined
  /** Decided by the first answer to a client of gRPC, which then sets the type itself. */
  #isGrpcMessage: boolean | undefined
  /** Set when Lua has answered in place of the upstream. */
  answer: PluginAnswer | Refusal | undefined
  /** Set when Lua has answered after the upstream did. */
  replacement: Buffer | undefined
  /** Counts the answers of Lua, each of which ends a phase of its plugin. */
  exits = 0
  /** The output of `ngx.say` and `ngx.print`. */
  printed: string | undefined
  /** True if Lua wants the upstream's whole body before the head goes out. */
  isWanted = false
  /** True once the head waits for Lua, and `serviceBody` is set. */
  isHeld = false
  serviceBody: Buffer | undefined
  /**
   * True while Lua works on the decompressed `serviceBody`. Code would inflate it again if it saw the
   * service's coding.
   */
  hidesCoding = false
  piece: BodyPiece | undefined

  constructor(request: PluginRequest) {
    this.#request = request
  }

  get head(): PluginResponse | undefined {
    return this.#head
  }

  /**
   * Adds the fields of earlier phases. As in nginx, they join the upstream's fields, but yield to an answer's
   * fields.
   */
  begin(head: PluginResponse): void {
    // If the body of a buffered response fails, an error page replaces the response.
    if (this.#head === head) return
    this.#head = head
    for (const { name, values } of this.#early.values()) {
      const present = head.headers.all(name)
      const isAdded = head.source === 'service' && name.toLowerCase() !== 'content-type'
      if (isAdded || present.length === 0) this.#change(head, name, [...values, ...present])
    }
  }

  /** Undefined while neither Lua nor a response has set it. */
  get status(): number | undefined {
    return this.#head?.status ?? this.ownStatus
  }

  set status(status: number) {
    if (this.#head) this.#head.status = status
    this.ownStatus = status
  }

  names(): string[] {
    if (!this.#head) return [...this.#early.keys()]
    return Object.keys(this.#head.headers.toObject()).filter((name) => !this.#isHidden(name))
  }

  all(name: string): string[] {
    if (this.#isHidden(name)) return []
    return this.#head?.headers.all(name) ?? [...(this.#early.get(name.toLowerCase())?.values ?? [])]
  }

  /** nginx writes `content_type` as `content-type`. */
  put(given: string, list: readonly string[]): void {
    const name = given.replaceAll('_', '-')
    const values = hasOneValue('response', name) ? list.slice(-1) : list
    if (values.length > 0 && isFraming(name)) return
    if (this.#head) this.#change(this.#head, name, values)
    else if (values.length > 0) this.#early.set(name.toLowerCase(), { name, values })
    else this.#early.delete(name.toLowerCase())
  }

  /**
   * Answers with the fields that are set.
   * @param message  for a client of gRPC, which cannot read the body
   */
  exit(status: number, body: string, message = body): void {
    const bytes = Buffer.from(this.#speaksGrpc ? this.#toGrpc(status, body, message) : body, 'latin1')
    this.exits++
    if (this.#head) this.#replace(this.#head, status, bytes)
    else this.answer = { status, headers: this.#singleFields(), body: bytes }
  }

  hangUp(status: number): void {
    this.exits++
    this.answer = { status, isSilent: true }
  }

  /**
   * Answers with an error page.
   * @param type  default: the format that the client accepts
   */
  fail(status: number, message: string, templates: ErrorTemplates | undefined, type?: string): void {
    if (!this.#head && type === undefined) {
      this.exits++
      this.answer = new Refusal(status, message, this.#singleFields())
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
   * Sets the fields of gRPC that Lua has left out, and returns the body. Only a body that Lua has typed as
   * gRPC is sent.
   */
  #toGrpc(status: number, body: string, message: string): string {
    this.#isGrpcMessage ??= this.#own('content-type')?.startsWith('application/grpc') === true
    const isMessage = this.#isGrpcMessage
    const fields = grpcFields(
      status < 300 ? 0 : grpcCodeOf(status),
      (!isMessage && toText(message)) || undefined,
    )
    for (const [name, value] of Object.entries(fields))
      if (name === 'Content-Type' ? !isMessage : this.#own(name) === undefined) this.put(name, [value])
    return isMessage ? body : ''
  }

  /**
   * Returns the value that Lua has set.
   * @param name  in lower case
   */
  #own(name: string): string | undefined {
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

  get #speaksGrpc(): boolean {
    const { httpVersion, headers } = this.#request.incoming
    return httpVersion === '2.0' && headers.get('content-type')?.startsWith('application/grpc') === true
  }

  #replace(head: PluginResponse, status: number, body: Buffer): void {
    const type = head.headers.all('content-type')
    // A coding that Lua has named is that of the new body.
    const coding = this.replaced.has('content-encoding') ? head.headers.all('content-encoding') : []
    head.replaceBody(body)
    putHeader(head.headers, 'Content-Encoding', coding)
    putHeader(head.headers, 'Content-Type', type)
    head.status = status
    this.replacement = body
  }

  /** An answer has one value for each name. `begin` adds the repeated fields. */
  #singleFields(): Record<string, string> {
    const single = [...this.#early.values()].filter(({ values }) => values.length === 1)
    return Object.fromEntries(single.map(({ name, values }) => [name, values[0] as string]))
  }
}

export const jsonType = 'application/json; charset=utf-8'
