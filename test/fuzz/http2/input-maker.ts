// Generates everything that a peer sends on one connection: interleaved messages, with any frames between
// them that RFC 9113 allows.
import type { Random } from '../../../src/base/random.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'
import { endHeaders, endStream, frame, int32 } from '../../support/proxy/http2-frames.ts'
import { damageFields, settingFrame } from './damage.ts'
import { HeaderBlockGenerator } from './header-block-generator.ts'
import { cut, type Field, type Message, makeMessage, oneIn, type Role } from './messages.ts'

export const handshake = [frame('settings', 0, 0), frame('settings', 1, 0)]

const padded = 8
const prioritized = 32
const cancel = 8

/** Leaves room in a frame for padding and a priority. */
const pieceBytesMax = 16_384 - 256 - 5

export class InputGenerator {
  readonly #random: Random
  readonly #receiver: Role
  readonly #isFaultDue: () => boolean
  readonly #blocks: HeaderBlockGenerator

  /** @param faultShare  the share of the heads, bodies and header blocks that are damaged */
  constructor(random: Random, receiver: Role, faultShare = 0) {
    this.#random = random
    this.#receiver = receiver
    this.#isFaultDue = () => random.fraction() < faultShare
    this.#blocks = new HeaderBlockGenerator(random, () => this.#isFaultDue() && oneIn(random, 3))
  }

  /** Returns the frames of these streams, and the messages that are not cancelled. */
  make(ids: readonly number[], bodyBytesMax: number): { frames: Buffer[]; sent: Map<number, Message> } {
    const random = this.#random
    const sent = new Map(ids.map((id) => [id, makeMessage(random, this.#receiver, bodyBytesMax)]))
    const waiting = [...sent].map(([id, message]) => ({ id, steps: this.#stepsOf(id, message) }))
    const frames: Buffer[] = []
    for (let open: typeof waiting = []; open.length + waiting.length > 0; ) {
      const added = open.length === 0 || oneIn(random, 3) ? waiting.shift() : undefined
      if (added) open.push(added)
      const { id, steps } = added ?? pick(random, open)
      frames.push(...(steps.shift()?.() ?? []))
      if (oneIn(random, 4)) frames.push(this.#controlFrame(id))
      if (steps.length > 0 && oneIn(random, 20)) {
        frames.push(frame('reset', 0, id, int32(pick(random, [0, cancel]))))
        sent.delete(id)
      }
      open = open.filter((stream) => stream.steps.length > 0 && sent.has(stream.id))
    }
    return { frames, sent }
  }

  /** Frames are generated in the order of sending, since each header block changes the table. */
  #stepsOf(id: number, { heads, body, trailers }: Message): (() => Buffer[])[] {
    const sentBody =
      this.#isFaultDue() && oneIn(this.#random, 3) ? pick(this.#random, [`${body}x`, body.slice(1)]) : body
    const pieces = this.#piecesOf(Buffer.from(sentBody, 'latin1')).filter(({ length }) => length > 0)
    if (trailers.length === 0 && oneIn(this.#random, 4)) pieces.push(Buffer.alloc(0))
    const steps = [
      ...heads.map((head) => (flags: number) => this.#headers(id, flags, head)),
      ...pieces.map((piece) => (flags: number) => [this.#padded('data', flags, id, piece)]),
    ]
    if (trailers.length > 0) steps.push((flags) => this.#headers(id, flags, trailers))
    return steps.map((step, i) => () => step(i === steps.length - 1 ? endStream : 0))
  }

  #headers(id: number, flags: number, fields: readonly Field[]): Buffer[] {
    const block = this.#blocks.make(this.#isFaultDue() ? damageFields(this.#random, fields) : fields)
    return this.#piecesOf(block).map((piece, i, { length }) => {
      const end = i === length - 1 ? endHeaders : 0
      if (i > 0) return frame('continuation', end, id, piece)
      if (!oneIn(this.#random, 4)) return this.#padded('headers', flags | end, id, piece)
      return this.#padded(
        'headers',
        flags | end | prioritized,
        id,
        Buffer.concat([this.#priority(id), piece]),
      )
    })
  }

  #piecesOf(bytes: Buffer): Buffer[] {
    return cut(this.#random, bytes, pick(this.#random, [0, 3])).flatMap((piece) =>
      Array.from({ length: Math.ceil(piece.length / pieceBytesMax) || 1 }, (_, i) =>
        piece.subarray(i * pieceBytesMax, (i + 1) * pieceBytesMax),
      ),
    )
  }

  #padded(type: 'data' | 'headers', flags: number, id: number, payload: Buffer): Buffer {
    if (!oneIn(this.#random, 4)) return frame(type, flags, id, payload)
    const length = pick(this.#random, [0, 1, 7, 255])
    return frame(type, flags | padded, id, Buffer.concat([Buffer.of(length), payload, Buffer.alloc(length)]))
  }

  #priority(id: number): Buffer {
    return Buffer.of(...int32(pick(this.#random, [0, id + 2, 2 ** 31])), randomInteger(this.#random, 256))
  }

  #controlFrame(id: number): Buffer {
    const random = this.#random
    const unknownType = 0x20 + randomInteger(random, 200)
    return pick(random, [
      frame('ping', 0, 0, Buffer.from(random.hex(4))),
      frame('priority', 0, id, this.#priority(id)),
      frame('windowUpdate', 0, pick(random, [0, id]), int32(1 + randomInteger(random, 1000))),
      settingFrame(pick(random, [1, 3, 4, 6, 99]), pick(random, [0, 100, 4096, 1_000_000])),
      frame('data', randomInteger(random, 256), pick(random, [0, id]), Buffer.from('unknown')).fill(
        unknownType,
        3,
        4,
      ),
    ])
  }
}
