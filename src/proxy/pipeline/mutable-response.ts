// The response that plugins see and change.
import type { BodyHold } from '../../plugins/api/body-hold.ts'
import type { CompressionRule, NodeResponse } from '../../plugins/api/node-response.ts'
import type { BodyPipe } from '../../plugins/api/request.ts'
import type { BodyChange, PluginResponse } from '../../plugins/api/response.ts'
import { decodeBuffered, hasMagicOf, isEncoded, requireKnownCoding } from '../http/content-coding.ts'
import { describeChanged, readContentFields, removeContentFields } from '../http/content-fields.ts'
import type { HeaderField } from '../http/header-field.ts'
import { Headers } from '../http/headers.ts'
import { concatChunks, PipedResponse, type PipeSink, pipeThrough, singleChunk } from './piped-body.ts'

/** Transforms either the entire buffered body (`change`), or the stream chunk by chunk (`pipe`). */
type BodyTransform = { readonly change: BodyChange } | { readonly pipe: BodyPipe }

const requestIdHeader = 'x-kong-request-id'

const noBytes = new Uint8Array()

export class MutableResponse implements NodeResponse {
  status: number
  readonly headers: Headers
  readonly source: PluginResponse['source']
  readonly originalStatus: number
  compression: CompressionRule | undefined = undefined
  exchange: NodeResponse['exchange'] = undefined
  #replacement: Uint8Array | undefined = undefined
  #isHeadHeld = false
  #dropsTrailers = false
  #keepsCoding = false
  /**
   * `Content-Encoding` as it was before the first plugin that changes the body. A later value describes the
   * changed body.
   */
  #originalCoding: HeaderField | undefined = undefined
  #transforms: BodyTransform[] | undefined = undefined
  #headTasks: (() => Promise<unknown>)[] | undefined = undefined
  #originalFields: readonly (string | undefined)[] | undefined
  #requestId: string | undefined = undefined

  constructor(status: number, headers: Headers, source: PluginResponse['source']) {
    this.status = status
    this.originalStatus = status
    this.source = source
    this.headers = headers
  }

  dropBody(): void {
    this.replaceBody(noBytes)
  }

  replaceBody(body: Uint8Array): void {
    this.#replacement = body
    removeContentFields(this.headers)
    for (const name of ['content-type', 'content-encoding', 'content-length']) this.headers.remove(name)
  }

  changeBody(change: BodyChange): void {
    this.#addTransform({ change })
  }

  pipeBody(pipe: BodyPipe, { holdsHead = false, dropsTrailers = false } = {}): void {
    this.#dropsTrailers ||= dropsTrailers
    this.#isHeadHeld ||= holdsHead
    this.#addTransform({ pipe })
  }

  keepCoding(): void {
    this.#keepsCoding = true
  }

  /** Saves the request's id if the response headers contain it. Call it before each plugin runs. */
  recordId(id: string | undefined): void {
    if (this.#requestId === undefined && this.headers.get(requestIdHeader) === id) this.#requestId = id
  }

  /** Plugins may remove the id, but may not change it: a different value would not match any log line. */
  restoreId(): void {
    if (this.#requestId === undefined) return
    if (this.headers.all(requestIdHeader).some((id) => id !== this.#requestId))
      this.headers.set(requestIdHeader, this.#requestId)
  }

  /** Saves `Content-Encoding` until a plugin adds a transform. Call it before each plugin runs. */
  recordCoding(): void {
    if (!this.#transforms) this.#originalCoding = this.headers.field('content-encoding')
  }

  /**
   * Returns the content coding that must be decoded before the plugins get the body.
   * @param body  undefined if it is not buffered
   */
  #codingToDecode(body?: Buffer): string | undefined {
    const [current, ...others] = this.headers.all('content-encoding')
    // Several lines mean the same as a list, which no decoder accepts.
    if (others.length > 0 && !this.#keepsCoding) return [current, ...others].join(', ')
    // A plugin that has removed the header decodes the body itself.
    if (this.#keepsCoding || !isEncoded(current)) return undefined
    // A plugin may add the header for a service that compresses without declaring it.
    return body && hasMagicOf(current, body) ? current : this.#originalCoding?.value
  }

  /** Removes `Content-Encoding`, unless a plugin has set it for the changed body. */
  #removeOriginalCoding(changed?: Uint8Array): void {
    const field = this.headers.field('content-encoding')
    const isWrong = field === this.#originalCoding || (changed && hasMagicOf(field?.value, changed) === false)
    if (isWrong && !this.#keepsCoding) this.headers.remove('content-encoding')
  }

  holdHead(task: () => Promise<unknown>): void {
    this.#headTasks = [...(this.#headTasks ?? []), task]
  }

  /** The tasks that must finish before the headers of a bodiless response are sent, in plugin order. */
  get headTasks(): readonly (() => Promise<unknown>)[] | undefined {
    return this.#headTasks
  }

  #addTransform(transform: BodyTransform): void {
    this.#originalFields ??= readContentFields(this.headers)
    this.#transforms ??= []
    this.#transforms.push(transform)
  }

  /** The body that is sent in place of the original one, which is dropped. */
  get replacement(): Uint8Array | undefined {
    return this.#replacement
  }

  /** True if the headers are not sent before the first chunk of a piped body. */
  get isHeadHeld(): boolean {
    return this.#isHeadHeld
  }

  get isBodyChanged(): boolean {
    return this.#transforms !== undefined && !this.#replacement
  }

  /** True if a plugin needs the entire body at once. */
  get isBodyBuffered(): boolean {
    return this.#transforms?.some((transform) => 'change' in transform) === true
  }

  /**
   * Applies all changes, and updates the headers that describe the body.
   * @param hold  accounts for the memory of the decoded copy
   * @throws {UpstreamFailed} if the body can't be decoded, {BodyBudgetSpent}, and the errors of plugins
   */
  async change(body: Buffer, bytesMax: number, hold: BodyHold): Promise<Uint8Array> {
    const plain = await decodeBuffered(body, this.#codingToDecode(body), bytesMax, hold)
    let changed: Uint8Array = plain
    for (const transform of this.#transforms ?? []) {
      const before = asBuffer(changed)
      if ('change' in transform) changed = await transform.change(before)
      else changed = await concatChunks(pipeThrough(singleChunk(before), [transform.pipe]))
    }
    if (changed === plain && (plain === body || !this.#keepsCoding)) return body
    describeChanged(this.headers, this.#originalFields)
    this.#removeOriginalCoding(changed)
    return changed
  }

  /**
   * Returns the upstream's trailers that are still valid after the change.
   * @param trailers  alternating names and values
   */
  changeTrailers(trailers: readonly string[]): readonly string[] {
    // A `grpc-status` in the headers was set by a plugin, and the service's status must not override it.
    if (trailers.length === 0 || this.#dropsTrailers || this.headers.has('grpc-status')) return []
    const fields = Headers.read(trailers)
    removeContentFields(fields)
    return fields.raw()
  }

  /** Removes headers that the change will invalidate, for a body of unknown length. */
  removeContentFields(): void {
    describeChanged(this.headers, this.#originalFields)
    this.headers.remove('content-length')
  }

  /**
   * Updates the headers for a body that is changed chunk by chunk.
   * @returns  a function that starts the change
   * @throws {UpstreamFailed} for an unknown encoding
   */
  preparePipe(): (sink: PipeSink) => PipedResponse {
    const coding = this.#codingToDecode()
    requireKnownCoding(coding)
    this.removeContentFields()
    if (isEncoded(coding)) this.#removeOriginalCoding()
    const pipes = (this.#transforms ?? []).flatMap((transform) =>
      'pipe' in transform ? [transform.pipe] : [],
    )
    return (sink) => new PipedResponse(pipes, coding, sink)
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
