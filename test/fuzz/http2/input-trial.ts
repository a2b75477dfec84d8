// One valid or damaged stream of frames goes to Troop and to node:http2. Both get it frame by frame, so that
// a late error cannot hide how they parsed earlier frames. Troop then gets it again, cut at random places.
import assert from 'node:assert/strict'
import type { ServerHttp2Stream } from 'node:http2'
import { isDeepStrictEqual } from 'node:util'
import type { Random } from '../../../src/base/random.ts'
import { clientPreface } from '../../../src/proxy/http2/frames.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'
import { type Frame, readFrames, types } from '../../support/proxy/http2-frames.ts'
import { damageFrames } from './damage.ts'
import { reasonFor, type Step } from './differences.ts'
import { handshake, InputGenerator } from './input-maker.ts'
import { cut, emptyMessage, type Message, oneIn, type Role } from './messages.ts'
import { NodePeer } from './node-peer.ts'
import { plainRequest, respond, TroopPeer, withinTime } from './troop-peer.ts'

interface Input {
  readonly role: Role
  readonly ids: readonly number[]
  /** If true, later frames meet closed streams, and otherwise half-closed ones. */
  readonly endsStreams: boolean
  readonly preface: Buffer
  readonly bytes: Buffer
  /** Undefined if the input is damaged. */
  readonly sent: Map<number, Message> | undefined
}

/** Resolves with the outcomes to count, and rejects with any discrepancy that it finds. */
export async function tryInput(random: Random, role: Role): Promise<string[]> {
  const input = makeInput(random, role)
  const pieces = splitFrames(input.bytes)
  const troop = withinTime(() => {
    const byFrame = readByTroop(input, [input.preface, ...pieces])
    const all = Buffer.concat([input.preface, input.bytes])
    const byCuts = readByTroop(input, cut(random, all, pick(random, [0, 3, 30, 600])))
    assert.deepEqual(byCuts.result, byFrame.result)
    assert(byFrame.result.output.length < 100 + 2 * all.length, 'the output outgrows the input')
    return byFrame
  })
  const { messages, error } = troop.result
  const node = await readByNode(input, pieces, troop.outputs.slice(1))
  if (input.sent) {
    assert.equal(error, undefined)
    assert.deepEqual(completeMessagesOf(messages), input.sent)
    assert.deepEqual(completeMessagesOf(node.messages), input.sent)
  }
  const kind = `${role === 'server' ? 'requests' : 'responses'} in ${input.sent ? 'valid' : 'damaged'} input`
  return [...new Set([...input.ids, ...messages.keys()])].map((id) => {
    const ours = messages.get(id) ?? emptyMessage()
    const theirs = node.messages.get(id) ?? emptyMessage()
    if (isCovered(ours, theirs))
      return `${kind}: ${ours.isWhole ? 'equal' : theirs.isWhole ? 'only node:http2 accepts' : 'neither accepts'}`
    const reason = reasonFor({
      role,
      id,
      ours,
      theirs,
      steps: node.steps,
      resets: errorsIn(troop.result.output),
    })
    if (reason) return `listed difference: ${reason}`
    throw new Error(`Troop as a ${role} accepts more of stream ${id} than node:http2`, {
      cause: { troop: ours, node: theirs, steps: node.steps.map(stepText) },
    })
  })
}

function makeInput(random: Random, role: Role): Input {
  const damage = pick(random, ['none', 'messages', 'messages', 'frames', 'frames'])
  const ids = Array.from({ length: 1 + randomInteger(random, 5) }, (_, i) => 1 + 2 * i)
  const maker = new InputGenerator(random, role, damage === 'messages' ? 0.7 / ids.length : 0)
  const made = maker.make(ids, oneIn(random, 10) ? 100_000 : 300)
  let frames = [...handshake, ...made.frames]
  for (let left = damage === 'frames' ? pick(random, [1, 1, 2, 3]) : 0; left > 0; left--)
    frames = damageFrames(random, frames)
  const preface = Buffer.from(role === 'server' ? clientPreface : [])
  if (damage === 'frames' && oneIn(random, 100)) preface[randomInteger(random, preface.length)] = 0
  const sent = damage === 'none' ? made.sent : undefined
  return { role, ids, endsStreams: oneIn(random, 2), preface, bytes: Buffer.concat(frames), sent }
}

function readByTroop({ role, ids, endsStreams }: Input, pieces: readonly Buffer[]) {
  const troop = new TroopPeer(role)
  if (role === 'client') for (const _ of ids) troop.request(plainRequest, !endsStreams)
  else if (endsStreams) troop.onEnd = respond
  troop.takeOutput()
  const outputs = pieces.map((piece) => {
    troop.receive(piece)
    return troop.takeOutput()
  })
  troop.end()
  return { outputs, result: { messages: troop.messages, error: troop.error, output: Buffer.concat(outputs) } }
}

async function readByNode(
  { role, ids, endsStreams, preface }: Input,
  pieces: readonly Buffer[],
  troopOutputs: readonly Buffer[],
) {
  const node = new NodePeer(role)
  if (role === 'client') for (const _ of ids) node.request(plainRequest, { endStream: endsStreams })
  node.receive(preface)
  await node.takeOutput()
  const steps: Step[] = []
  const wholeIds = new Set<number>()
  for (const [i, piece] of pieces.entries()) {
    const [frame] = framesOf(piece)
    if (!frame || node.session.destroyed) break
    const id = frame.stream
    const hadEnded = node.messages.get(id)?.isWhole
    node.receive(piece)
    const errors = errorsIn(await node.takeOutput())
    if (node.error && !errors.has(0)) errors.set(0, -1)
    steps.push({ frame, node: errors, troop: errorsIn(troopOutputs[i] as Buffer) })
    if (
      hadEnded ||
      !node.messages.get(id)?.isWhole ||
      frame.type === types.reset ||
      errors.get(0) ||
      errors.get(id)
    )
      continue
    wholeIds.add(id)
    const stream = node.streams.get(id) as ServerHttp2Stream
    if (role === 'client' || !endsStreams || stream.closed) continue
    stream.respond({}, { endStream: true })
    await node.takeOutput()
  }
  await node.end()
  for (const [id, message] of node.messages) message.isWhole = wholeIds.has(id)
  return { steps, messages: node.messages }
}

/** The gateway passes heads and data on at once, so the part of a truncated message counts too. */
function isCovered(ours: Message, theirs: Message): boolean {
  if (ours.isWhole) return isDeepStrictEqual(ours, theirs)
  return (
    isDeepStrictEqual(ours.heads, theirs.heads.slice(0, ours.heads.length)) &&
    theirs.body.startsWith(ours.body)
  )
}

function completeMessagesOf(messages: Map<number, Message>): Map<number, Message> {
  return new Map([...messages].filter(([, { isWhole }]) => isWhole))
}

/** The last piece is what remains after the complete frames. */
function splitFrames(bytes: Buffer): Buffer[] {
  let at = 0
  const pieces = framesOf(bytes).map(({ payload }) => {
    const from = at
    at += 9 + payload.length
    return bytes.subarray(from, at)
  })
  return [...pieces, bytes.subarray(at)]
}

function framesOf(bytes: Buffer): Frame[] {
  const frames: Frame[] = []
  readFrames(bytes, (frame) => frames.push(frame))
  return frames
}

function errorsIn(output: Buffer): Map<number, number> {
  const errors = framesOf(output).filter(({ type }) => type === types.reset || type === types.goaway)
  return new Map(errors.map(({ stream, payload }) => [stream, payload.readUInt32BE(stream === 0 ? 4 : 0)]))
}

function stepText({ frame: { type, flags, stream, payload }, troop, node }: Step): string {
  const errors = Object.entries({ troop, node }).flatMap(([who, codes]) =>
    [...codes].map(([id, code]) => `${who} ends ${id} with ${code}`),
  )
  return [
    `type ${type} flags ${flags} stream ${stream} length ${payload.length} ${payload.toString('hex', 0, 12)}`,
    ...errors,
  ].join(', ')
}
