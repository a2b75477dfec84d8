// Troop and node:http2 exchange valid messages, while both pause, cancel streams, and change their windows
// and table sizes. Each must read what the other has written.
import assert from 'node:assert/strict'
import type { Http2Stream, ServerHttp2Stream, Settings } from 'node:http2'
import type { Random } from '../../../src/base/random.ts'
import { StreamError } from '../../../src/proxy/http2/errors.ts'
import type { Stream } from '../../../src/proxy/http2/stream.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'
import { cut, type Field, type Message, makeMessage, oneIn, type Role } from './messages.ts'
import { NodePeer } from './node-peer.ts'
import { fieldsOf, TroopPeer, withinTime } from './troop-peer.ts'

interface Exchange {
  readonly fromTroop: Message
  readonly fromNode: Message
  /** The messages that Troop has yet to write. */
  readonly chunks: Buffer[]
  stream?: Stream
  awaitsDrain?: boolean
  isCancelled?: boolean
}

/** Later rounds only read and write, since a change of settings could end a stall. */
const eventfulRounds = 20
/** Ten times as many as a dialogue needs. */
const roundsMax = 2000

/** Resolves with the outcomes to count, and rejects with any discrepancy that it finds. */
export async function tryDialogue(random: Random, role: Role): Promise<string[]> {
  await using dialogue = new Dialogue(random, role)
  return await dialogue.run()
}

class Dialogue {
  readonly #random: Random
  readonly #role: Role
  readonly #troop: TroopPeer
  readonly #node: NodePeer
  /** The scale of node:http2's windows, and so of the bodies that it gets. */
  readonly #windowBytes: number
  readonly #exchanges = new Map<number, Exchange>()

  constructor(random: Random, role: Role) {
    this.#random = random
    this.#role = role
    this.#windowBytes = pick(random, [1, 100, 16_384, 65_535, 1_000_000])
    this.#troop = new TroopPeer(role)
    this.#node = new NodePeer(otherOf(role), this.#settings())
    this.#node.onRequest = (stream) => this.#respondByNode(stream)
    this.#troop.onRequest = (stream) => this.#respondByTroop(stream)
    this.#troop.onData = (stream) => oneIn(random, 4) && stream.pause()
    this.#troop.onDrain = (stream) => {
      const exchange = this.#exchangeOf(stream)
      exchange.awaitsDrain = false
      if (oneIn(random, 2)) this.#writeByTroop(exchange)
    }
  }

  async run(): Promise<string[]> {
    if (oneIn(this.#random, 2)) this.#node.session.setLocalWindowSize(4_000_000)
    for (let round = 0; round < eventfulRounds || !this.#isDone(); round++) {
      assert(round < roundsMax, `the dialogue with Troop as a ${this.#role} stalls`)
      const input = await this.#node.takeOutput()
      withinTime(() => this.#play(input, round < eventfulRounds))
      assert.deepEqual(
        { troop: this.#troop.error, node: this.#node.error },
        { troop: undefined, node: undefined },
      )
    }
    return [...this.#exchanges].map(([id, { fromTroop, fromNode, isCancelled }]) => {
      if (isCancelled) return `dialogues as a ${this.#role}: cancelled`
      assert.deepEqual(this.#node.messages.get(id), fromTroop)
      assert.deepEqual(this.#troop.messages.get(id), fromNode)
      return `dialogues as a ${this.#role}: equal`
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#node.end()
  }

  #isDone(): boolean {
    const isRead = (id: number) =>
      this.#troop.messages.get(id)?.isWhole && this.#node.messages.get(id)?.isWhole
    return (
      this.#troop.open.size === 0 &&
      [...this.#exchanges].every(([id, { isCancelled }]) => isCancelled || isRead(id))
    )
  }

  #play(input: Buffer, isEventful: boolean): void {
    const random = this.#random
    for (const piece of input.length > 0 ? cut(random, input, 4) : []) this.#troop.receive(piece)
    if (isEventful) this.#causeEvents()
    for (const [id, exchange] of this.#exchanges) {
      if (oneIn(random, 2)) exchange.stream?.resume()
      if (oneIn(random, 2)) this.#writeByTroop(exchange)
      this.#node.streams.get(id)?.[oneIn(random, 4) ? 'pause' : 'resume']()
    }
    if (!oneIn(random, 4)) this.#node.receive(this.#troop.takeOutput())
  }

  #causeEvents(): void {
    const random = this.#random
    if (oneIn(random, 4)) this.#request()
    if (oneIn(random, 6) && !this.#node.session.pendingSettingsAck)
      this.#node.session.settings(this.#settings())
    if (oneIn(random, 10)) this.#troop.session.announceWindow(pick(random, [65_535, 100_000, 1_000_000]))
    for (const stream of this.#troop.open) {
      if (!oneIn(random, 60)) continue
      this.#exchangeOf(stream).isCancelled = true
      if (oneIn(random, 2)) stream.reset(new StreamError('cancel', 'cancelled'))
      else this.#node.streams.get(stream.id)?.destroy(new Error('cancelled'))
    }
  }

  #settings(): Settings {
    return {
      headerTableSize: pick(this.#random, [0, 40, 200, 1000, 4096, 65_536]),
      initialWindowSize: this.#windowBytes * (1 + randomInteger(this.#random, 4)),
    }
  }

  #request(): void {
    const random = this.#random
    const fromTroop = makeMessage(random, otherOf(this.#role), Math.min(20 * this.#windowBytes, 400_000))
    const fromNode = withSingleNames(makeMessage(random, this.#role, 200_000))
    const exchange: Exchange = {
      fromTroop,
      fromNode,
      chunks: cut(random, Buffer.from(fromTroop.body, 'latin1'), 5),
    }
    this.#exchanges.set(1 + 2 * this.#exchanges.size, exchange)
    if (this.#role === 'client')
      exchange.stream = this.#troop.request(fromTroop.heads.flat(), hasContent(fromTroop))
    else writeByNode(this.#node.request(fromNode.heads.flat(), optionsFor(fromNode)), fromNode)
  }

  #respondByTroop(stream: Stream): void {
    const exchange = this.#exchangeOf(stream)
    exchange.stream = stream
    for (const head of exchange.fromTroop.heads) stream.writeHead(fieldsOf(head))
  }

  #respondByNode(stream: ServerHttp2Stream): void {
    const { fromNode } = this.#exchangeOf(stream)
    stream.on('end', () => {
      if (stream.closed || stream.destroyed) return
      const heads = fromNode.heads.map((head) => Object.fromEntries(head))
      for (const head of heads.slice(0, -1)) stream.additionalHeaders(head)
      stream.respond(heads.at(-1), optionsFor(fromNode))
      writeByNode(stream, fromNode)
    })
  }

  #writeByTroop(exchange: Exchange): void {
    const { stream, chunks, fromTroop } = exchange
    if (!stream) return
    if (chunks.length > 0 && !exchange.awaitsDrain)
      exchange.awaitsDrain = !stream.write(chunks.shift() as Buffer)
    // A response that ends early would cancel the rest of its request.
    if (chunks.length === 0 && (this.#role === 'client' || stream.isReceived))
      stream.end(fieldsOf(fromTroop.trailers))
  }

  #exchangeOf({ id }: Stream | Http2Stream): Exchange {
    return this.#exchanges.get(id as number) as Exchange
  }
}

function otherOf(role: Role): Role {
  return role === 'server' ? 'client' : 'server'
}

function hasContent({ body, trailers }: Message): boolean {
  return body.length + trailers.length > 0
}

/** node:http2 refuses to send some names twice. */
function withSingleNames(message: Message): Message {
  const single = (fields: Field[]) => [...new Map(fields)]
  return { ...message, heads: message.heads.map(single), trailers: single(message.trailers) }
}

function optionsFor(message: Message) {
  return { endStream: !hasContent(message), waitForTrailers: message.trailers.length > 0, sendDate: false }
}

function writeByNode(stream: Http2Stream, message: Message): void {
  stream.on('wantTrailers', () => stream.sendTrailers(Object.fromEntries(message.trailers)))
  if (hasContent(message)) stream.end(message.body, 'latin1')
}
