// Stalled transfers on a node that is short of memory. test/system/memory has real nodes.

import type { ServerResponse } from 'node:http'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { continueReads, suspendReads } from '../../../src/base/node-internals/suspended-reads.ts'
import { sweepMs } from '../../../src/base/threads/memory-budget.ts'
import { Pressure } from '../../../src/base/threads/memory-pressure.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { stalledReaderSweeps, stalledSweeps } from '../../../src/proxy/pipeline/stalled-transfers.ts'
import { type Counter, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../support/base/scripted-memory.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route } from '../../support/proxy/models.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { type PendingExchange, readFullResponse } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

const part = 'x'.repeat(5000)
const reads = definePlugin({
  name: 'reads',
  phases: { access: async (request) => void (await request.readBody()) },
})

forEachProtocol('stalled transfers', (way) => {
  let upstream: Upstream
  let gateway: TestGateway
  let clock: ManualClock
  let memory: ScriptedMemory

  beforeEach(async () => {
    clock = new ManualClock()
    memory = new ScriptedMemory(clock)
    // Two transfers count as the cause, so that no test needs dozens.
    memory.isFilledBy = (taken) => memory.pressure >= Pressure.high && taken > 1
    memory.enter('severe')
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane: way.lane, clock, memory, plugins: [reads] }).start()
  })
  afterEach(async () => {
    await eventually(() => expect([count('open'), count('heldBodyBytes')]).deep.equal([0, 0]))
    const stopped = gateway.stop()
    clock.advance(1000)
    await stopped
    await upstream.stop()
  })

  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)
  const forward = () => route.forward(gateway, { host: 'test', url: upstream.url })
  const begin = () => send(way.begin(gateway, '/', { method: 'POST', body: [], isOpen: true }))

  async function send(upload: PendingExchange): Promise<PendingExchange> {
    const bytes = count('heldBodyBytes') + part.length
    upload.body.write(part)
    await until(() => count('heldBodyBytes') === bytes)
    return upload
  }

  function sweep(times: number): void {
    for (let i = 0; i < times; i++) clock.advance(sweepMs)
  }

  async function complete(upload: PendingExchange): Promise<number> {
    upload.body.end()
    return (await readFullResponse(upload)).status
  }

  for (const hasPlugin of [false, true])
    it(`rejects the longest stalled upload once memory is low${hasPlugin ? ', in a plugin' : ''}`, async () => {
      const subject = forward()
      if (hasPlugin) subject.addPlugin('reads')
      memory.enter('high')
      const [older, silent] = [await begin(), await begin()]
      sweep(2 * stalledSweeps)
      await send(older)
      sweep(2 * stalledSweeps)
      expect(count('bodiesRefused')).equal(0)
      memory.enter('severe')
      sweep(1)
      expect(await readFullResponse(silent)).include({ status: 503 })
      memory.enter('moderate')
      sweep(1)
      expect(await complete(older)).equal(200)
    })

  it('spares uploads that the worker itself has stopped reading', async () => {
    forward()
    const uploads = [await begin(), await begin()]
    for (const socket of memory.sockets) suspendReads(socket)
    sweep(2 * stalledSweeps)
    for (const socket of memory.sockets) continueReads(socket)
    expect(await Promise.all(uploads.map(complete))).deep.equal([200, 200])
  })

  it('spares uploads that make progress', async () => {
    forward()
    const uploads = [await begin(), await begin()]
    for (let round = 0; round < 3; round++) {
      sweep(stalledSweeps)
      for (const upload of uploads) await send(upload)
    }
    expect(await Promise.all(uploads.map(complete))).deep.equal([200, 200])
  })

  /** Each event loop iteration advances the transfers, until the socket buffers are full. */
  async function fillBuffers(): Promise<void> {
    for (let turn = 0; turn < 2000; turn++) await setImmediate()
  }

  for (const [level, sweeps] of [
    ['critical', stalledReaderSweeps],
    ['extreme', stalledSweeps],
  ] as const)
    it(`aborts an unread download under ${level} pressure, and spares an idle stream @slow`, async () => {
      forward()
      const responses: ServerResponse[] = []
      upstream.answer = ({ url }, response) => {
        responses.push(response)
        response.write(url === '/large' ? Buffer.alloc(64_000_000) : 'first')
      }
      const idle = await way.begin(gateway, '/idle').answer
      const stalled = await way.begin(gateway, '/large').answer
      const rest = stalled.body.on('error', () => {})
      await fillBuffers()
      memory.enter(level)
      sweep(sweeps - 2)
      expect(count('bodiesRefused')).equal(0)
      // The client's kernel may acknowledge the last bytes late, which counts as progress.
      for (let i = 0; i <= sweeps && count('bodiesRefused') === 0; i++) sweep(1)
      expect(count('bodiesRefused')).equal(1)
      for (const response of responses) response.end()
      expect((await idle.body.toArray()).join('')).equal('first')
      expect(await rest.toArray().catch(() => 'cut')).equal('cut')
    })

  it('rejects only a large HTTP/1 download that has not begun', async () => {
    forward()
    memory.enter('none')
    const responders: (() => void)[] = []
    upstream.answer = ({ url = '' }, response) =>
      void responders.push(() =>
        response.setHeader('Content-Length', url.slice(1)).end('x'.repeat(Number(url.slice(1)))),
      )
    const asked = [
      way.ask(gateway, '/200000'),
      way.ask(gateway, '/1000'),
      way.ask(gateway, '/200000', { method: 'POST', body: 'a' }),
    ]
    await until(() => responders.length === asked.length)
    memory.enter('severe')
    memory.admits = () => false
    for (const respond of responders) respond()
    const statuses = (await Promise.all(asked)).map(({ status }) => status)
    expect(statuses).deep.equal([way.isHttp2 ? 200 : 503, 200, 200])
  })

  it('spares complete requests that wait for their service', async () => {
    forward()
    const responders: (() => void)[] = []
    upstream.answer = (request, response) =>
      request.resume().on('end', () => responders.push(() => response.end()))
    const asked = ['a', [part], [part], [part]].map((body) => way.ask(gateway, '/', { method: 'POST', body }))
    await until(() => responders.length === asked.length)
    sweep(2 * stalledSweeps)
    for (const respond of responders) respond()
    expect((await Promise.all(asked)).map(({ status }) => status)).deep.equal([200, 200, 200, 200])
  })
})
