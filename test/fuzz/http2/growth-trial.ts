// One connection carries thousands of messages, and must hold no more memory afterwards than after the first
// of them.
import assert from 'node:assert/strict'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Random } from '../../../src/base/random.ts'
import { clientPreface } from '../../../src/proxy/http2/frames.ts'
import { handshake, InputGenerator } from './input-maker.ts'
import { cut, makeMessage, type Role } from './messages.ts'
import { fieldsOf, TroopPeer, withinTime } from './troop-peer.ts'

const streamsAtOnce = 10
const warmUpStreams = 2000
const measuredStreams = 15_000

/**
 * Compiled code and the thread's cache of field names vary by less. This tolerance still detects a leak of
 * 100 bytes for each stream.
 */
const growthBytesMax = 1_500_000

/** Returns the outcomes to count, and throws if memory has grown. */
export function tryGrowth(random: Random, role: Role): string[] {
  const troop = new TroopPeer(role)
  const maker = new InputGenerator(random, role)
  const makeHead = (receiver: Role) => makeMessage(random, receiver, 0).heads.at(-1) ?? []
  if (role === 'server') troop.onEnd = (stream) => stream.writeHead(fieldsOf(makeHead('client')), true)
  troop.receive(Buffer.concat(role === 'server' ? [clientPreface, ...handshake] : handshake))
  let streams = 0
  const carry = () => {
    const ids = Array.from({ length: streamsAtOnce }, () => 1 + 2 * streams++)
    if (role === 'client') for (const _ of ids) troop.request(makeHead('server'), false)
    for (const piece of cut(random, Buffer.concat(maker.make(ids, 4000).frames), 5)) troop.receive(piece)
    troop.takeOutput()
    troop.messages.clear()
    assert.deepEqual({ error: troop.error, open: troop.open.size }, { error: undefined, open: 0 })
  }
  while (streams < warmUpStreams) withinTime(carry)
  const before = heldBytes()
  while (streams < warmUpStreams + measuredStreams) withinTime(carry)
  const growth = heldBytes() - before
  troop.end()
  assert(
    growth < growthBytesMax,
    `Troop as a ${role} has grown by ${growth} bytes in ${measuredStreams} streams`,
  )
  return [`long connections as a ${role}: no growth`]
}

function heldBytes(): number {
  setFlagsFromString('--expose-gc')
  // The second collection waits until the first has freed its buffers.
  runInNewContext('gc(); gc()')
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}
