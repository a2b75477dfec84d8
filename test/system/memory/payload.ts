// Bodies that can be checked as they stream, even after a plugin has rewritten the JSON around them. A
// payload has the form `<order|text>`. An order is a set of instructions for the test service: how to
// respond, and which part of a long text to expect.
import { createHash } from 'node:crypto'

export interface Order {
  /** Start of both payloads in the long text. */
  readonly offset: number
  readonly requestBytes: number
  readonly responseBytes: number
  /** True if the response has a `Content-Length`. */
  readonly hasLength: boolean
  /**
   * The service pauses for `pauseMs` during the request, before the response, during the response, or between
   * its pieces.
   */
  readonly pause: 'none' | 'request' | 'head' | 'response' | 'drip'
  readonly pauseMs: number
  /** JSON bodies and forms get this many bytes of tiny values, which cost a parser the most memory. */
  readonly fillerBytes: number
  /** A list of values, or lists within lists. Forms are always wide. */
  readonly shape: 'wide' | 'deep'
}

/** A pause that lasts until the test ends it. */
export const untilReleased = -1

const offsetMax = 2 ** 20
const payloadBytesMax = 6 * 2 ** 20

/** Letters and digits, which JSON does not escape. */
const text = Buffer.from(
  createHash('shake128', { outputLength: (offsetMax + payloadBytesMax) / 2 }).digest('hex'),
)

/** Returns an order for a service that does not pause. */
export function orderOf(fields: Partial<Order>): Order {
  return {
    offset: 0,
    requestBytes: 0,
    responseBytes: 0,
    hasLength: true,
    pause: 'none',
    pauseMs: 0,
    fillerBytes: 0,
    shape: 'wide',
    ...fields,
  }
}

export function labelOf(order: Order): string {
  const { offset, requestBytes, responseBytes, hasLength, pause, pauseMs, fillerBytes, shape } = order
  return [offset, requestBytes, responseBytes, Number(hasLength), pause, pauseMs, fillerBytes, shape].join(
    '.',
  )
}

export function parseOrder(label: string): Order {
  const parts = label.split('.')
  return {
    offset: Number(parts[0]),
    requestBytes: Number(parts[1]),
    responseBytes: Number(parts[2]),
    hasLength: parts[3] === '1',
    pause: parts[4] as Order['pause'],
    pauseMs: Number(parts[5]),
    fillerBytes: Number(parts[6]),
    shape: parts[7] as Order['shape'],
  }
}

export function textOf(offset: number, bytes: number): Buffer {
  return text.subarray(offset, offset + bytes)
}

export type Side = 'requestBytes' | 'responseBytes'

/** Returns the pieces of a body, without copying the text. `$` in `template` stands for the payload. */
export function bodyOf(order: Order, side: Side, template: string): Buffer[] {
  const [before, after = ''] = template.split('$')
  const pieceBytes = Math.max(16_384, Math.ceil(order[side] / 8))
  const pieces: Buffer[] = [Buffer.from(`${before}<${labelOf(order)}|`)]
  for (let at = 0; at < order[side]; at += pieceBytes)
    pieces.push(textOf(order.offset + at, Math.min(pieceBytes, order[side] - at)))
  if (order.fillerBytes > 0 && after.endsWith('}'))
    return [
      ...pieces,
      Buffer.from(`>${after.slice(0, -1)},"filler":[`),
      ...jsonFiller(order),
      Buffer.from('0]}'),
    ]
  const isForm = order.fillerBytes > 0 && before?.endsWith('=')
  return [...pieces, Buffer.from(`>${after}`), ...(isForm ? [repeated('&a=', order.fillerBytes)] : [])]
}

/** Returns list items that end with a comma. */
function jsonFiller({ shape, fillerBytes }: Order): Buffer[] {
  if (shape === 'wide') return [repeated('{},', fillerBytes)]
  return [repeated('[', fillerBytes / 2), repeated(']', fillerBytes / 2), Buffer.from(',')]
}

const repetitions = new Map<string, Buffer>()

/** All bodies share the memory of the result. */
function repeated(unit: string, bytes: number): Buffer {
  const all = repetitions.get(unit) ?? Buffer.alloc(payloadBytesMax, unit)
  repetitions.set(unit, all)
  return all.subarray(0, Math.ceil(bytes / unit.length) * unit.length)
}

/** Returns a framed gRPC message whose first field is the payload. */
export function grpcMessageOf(order: Order, side: Side): Buffer[] {
  const pieces = bodyOf(order, side, '$')
  const bytes = lengthOf(pieces)
  // The field's length is a varint, which is padded to four bytes.
  const length = [bytes | 0x80, (bytes >> 7) | 0x80, (bytes >> 14) | 0x80, bytes >> 21]
  const head = Buffer.from([0, 0, 0, 0, 0, 0x0a, ...length])
  head.writeUInt32BE(5 + bytes, 1)
  return [head, ...pieces]
}

export function lengthOf(pieces: readonly Buffer[]): number {
  return pieces.reduce((sum, piece) => sum + piece.length, 0)
}

/** Compares each byte of the first payload in a body, and keeps none. */
export class PayloadCheck {
  order: Order | undefined
  readonly #side: Side
  #state: 'before' | 'label' | 'text' | 'intact' | 'wrong' = 'before'
  #label = ''
  #bytes = 0

  constructor(side: Side) {
    this.#side = side
  }

  get isIntact(): boolean {
    return this.#state === 'intact'
  }

  get isWrong(): boolean {
    return this.#state === 'wrong'
  }

  write(chunk: Buffer): void {
    if (this.#state === 'before') this.#findStart(chunk)
    else if (this.#state === 'label') this.#readLabel(chunk)
    else if (this.#state === 'text') this.#compare(chunk, this.order as Order)
  }

  #findStart(chunk: Buffer): void {
    const start = chunk.indexOf('<')
    if (start < 0) return
    this.#state = 'label'
    this.write(chunk.subarray(start + 1))
  }

  #readLabel(chunk: Buffer): void {
    const end = chunk.indexOf('|')
    this.#label += chunk.toString('latin1', 0, end < 0 ? chunk.length : end)
    if (end < 0) return
    // The binary head of a gRPC message may contain either delimiter.
    const [label] = /\d+(\.[\w-]+){7}$/.exec(this.#label) ?? []
    this.order = label ? parseOrder(label) : undefined
    this.#state = label ? 'text' : 'before'
    this.#label = ''
    this.write(chunk.subarray(end + 1))
  }

  #compare(chunk: Buffer, order: Order): void {
    const part = chunk.subarray(0, order[this.#side] - this.#bytes)
    if (!part.equals(textOf(order.offset + this.#bytes, part.length))) this.#state = 'wrong'
    else if (part.length < chunk.length) this.#state = chunk[part.length] === 0x3e ? 'intact' : 'wrong'
    this.#bytes += part.length
  }
}
