// Open connections that each hold a partial request head, on a node that runs out of memory.

import { once } from 'node:events'
import type { Socket } from 'node:net'
import { expect } from 'chai'
import { loadLibc } from '../../../src/base/libc.ts'
import { unreadBytes } from '../../../src/base/node-internals/socket-buffers.ts'
import { continueReads, suspendReads } from '../../../src/base/node-internals/suspended-reads.ts'
import { Pressure } from '../../../src/base/threads/memory-pressure.ts'
import {
  evictionSweepMs,
  idleAfterMs,
  lenientIdleAfterMs,
  openingMaxUnderPressure,
} from '../../../src/proxy/inbound/connection-limit.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { ScriptedMemory, usedMbOf } from '../../support/base/scripted-memory.ts'
import { skipWithout } from '../../support/programs/program.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

describe('connections with incomplete request heads', () => {
  let clock: ManualClock
  let memory: ScriptedMemory
  let gateway: TestGateway
  let socket: Socket

  beforeEach(async () => {
    clock = new ManualClock()
    memory = new ScriptedMemory(clock)
    gateway = await new TestGateway({ clock, memory }).start()
    socket = await connect(gateway.port)
    socket.write('GET / HTTP/1.1\r\nHost: test\r\n\r\n')
    await once(socket, 'data')
  })
  afterEach(async () => {
    socket.destroy()
    const stopped = gateway.stop()
    clock.advance(1000)
    await stopped
  })

  /** No timer measures meanwhile, so only the head can make the budget notice its use. */
  async function sendPartIn(stage: keyof typeof usedMbOf): Promise<void> {
    memory.next.usedBytes = usedMbOf[stage] * 2 ** 20
    clock.advance(100)
    socket.write('GET / HTTP/1.1\r\nHost: te')
    await until(() => memory.pressure >= Pressure.high)
  }

  it('are not mistaken for idle connections while the worker does not read them', async function () {
    if (!loadLibc()) skipWithout(this, 'glibc')
    const [accepted] = [...memory.sockets] as [Socket]
    memory.isFilledBy = (taken) => taken > 0
    suspendReads(accepted)
    socket.write('GET / HTTP/1.1\r\nHost: test\r\n\r\n')
    await until(() => unreadBytes(accepted) > 0)
    memory.enter('critical')
    for (let ms = 0; ms < 2 * idleAfterMs; ms += evictionSweepMs) clock.advance(evictionSweepMs)
    expect(new ProxyCounters(gateway.counters).get('evicted')).to.equal(0)
    continueReads(accepted)
    expect(String(await once(socket, 'data'))).to.match(/^HTTP\/1.1 404/)
  })

  describe('that are new, and whose request the worker has not read', () => {
    let others: Socket[]

    beforeEach(async function () {
      others = []
      if (!loadLibc()) skipWithout(this, 'glibc')
      socket.destroy()
      await until(() => memory.sockets.size === 0)
      socket = await connectUnread()
      memory.isFilledBy = (taken) => taken > 0
      memory.enter('critical')
    })
    afterEach(() => {
      for (const other of others) other.destroy()
    })

    const evictedByFlood = () => others.filter((other) => other.destroyed).length

    async function connectAccepted(): Promise<[client: Socket, accepted: Socket]> {
      const known = new Set(memory.sockets)
      const client = (await connect(gateway.port)).on('error', () => {}).resume()
      await until(() => memory.sockets.difference(known).size > 0)
      return [client, [...memory.sockets.difference(known)][0] as Socket]
    }

    async function connectUnread(): Promise<Socket> {
      const [client, accepted] = await connectAccepted()
      suspendReads(accepted)
      client.write('GET / HTTP/1.1\r\nHost: test\r\n\r\n')
      await until(() => unreadBytes(accepted) > 0)
      return client
    }

    async function expectResponse(): Promise<void> {
      expect(socket.destroyed, 'the connection was closed').to.equal(false)
      for (const accepted of memory.sockets) continueReads(accepted)
      expect(String(await once(socket, 'data'))).to.match(/^HTTP\/1.1 404/)
    }

    it('outlast a flood of silent connections', async () => {
      for (let i = 0; i < openingMaxUnderPressure + 10; i++) others.push((await connectAccepted())[0])
      await until(() => evictedByFlood() >= 10)
      await expectResponse()
    })

    it('are limited all the same if no connection is silent @slow', async () => {
      for (let i = 0; i < openingMaxUnderPressure + 10; i++) others.push(await connectUnread())
      await until(() => memory.sockets.size === openingMaxUnderPressure)
    })

    it('do not count as idle', async () => {
      for (let ms = 0; ms < lenientIdleAfterMs + 1000; ms += evictionSweepMs) clock.advance(evictionSweepMs)
      expect(new ProxyCounters(gateway.counters).get('evicted')).to.equal(0)
      await expectResponse()
    })
  })

  for (const [stage, evicted] of [
    ['severe', 0],
    ['critical', 1],
  ] as const)
    it(`count against the memory budget, and ${evicted ? 'closed' : 'kept'} while memory is ${stage}`, async () => {
      memory.isFilledBy = (taken) => memory.pressure >= Pressure.high && taken > 0
      await sendPartIn(stage)
      for (let ms = 0; ms < 2 * idleAfterMs; ms += evictionSweepMs) clock.advance(evictionSweepMs)
      expect(new ProxyCounters(gateway.counters).get('evicted')).to.equal(evicted)
    })
})
