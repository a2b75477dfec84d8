// Requests that wait for a connection to their service while the node is low on memory.
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { loadLibc } from '../../../../src/base/libc.ts'
import { sweepMs } from '../../../../src/base/threads/memory-budget.ts'
import { standstillMs } from '../../../../src/proxy/http/body-queue.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'
import { skipWithout } from '../../../support/programs/program.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { forEachProtocol, http1, type ProtocolVariant } from '../../../support/proxy/protocol-variants.ts'
import { until } from '../../../support/wait.ts'

/** The services have one address, and share the requests. */
async function startBacklog(
  way: ProtocolVariant,
  releases: AsyncDisposableStack,
  requests = 80,
  services = 1,
  body?: Buffer,
) {
  const clock = new ManualClock()
  const memory = new ScriptedMemory(clock)
  const upstream = releases.adopt(await new Upstream().start(), (one) => one.stop())
  const gateway = await new TestGateway({ lane: way.lane, clock, memory }).start()
  releases.defer(async () => void (await Promise.all([gateway.stop(), clock.advance(1000)])))
  const running: ServerResponse[] = []
  upstream.answer = (request, response) => request.resume().on('end', () => running.push(response))
  for (let i = 0; i < services; i++)
    route.forward(gateway, { path: `/${i}/`, url: upstream.url, streamsBodies: true })

  // The memory budget has just become full, so all requests are admitted, but only eight connections open.
  memory.enter('high')
  const statuses: number[] = []
  const asked = Array.from({ length: requests }, async (_, i) =>
    statuses.push((await way.ask(gateway, `/${i % services}/`, body && { method: 'POST', body })).status),
  )
  await until(() => new ProxyCounters(gateway.counters).get('open') === requests && running.length === 8)
  if (body) await untilUploading(memory, requests)
  memory.enter('severe')
  return { clock, memory, upstream, running, statuses, asked }
}

function untilUploading({ sockets }: ScriptedMemory, clients: number) {
  return until(() => [...sockets].filter(({ bytesRead }) => bytesRead > 20_000).length === clients)
}

forEachProtocol('a backlog of requests under severe memory pressure', (way) => {
  it('gets 503 instead of connections, while the running requests finish', async () => {
    await using releases = new AsyncDisposableStack()
    const { clock, memory, upstream, running, statuses, asked } = await startBacklog(way, releases)
    for (let ms = 0; ms < 1.5 * standstillMs; ms += sweepMs) clock.advance(sweepMs)
    await until(() => statuses.length > 0)
    expect([running.length, [...new Set(statuses)]]).to.deep.equal([8, [503]])

    memory.enter('none')
    upstream.answer = (_request, response) => response.end()
    for (const response of running) response.end()
    await Promise.all(asked)
    expect(statuses.filter((status) => status === 200).length).to.be.at.least(8)
  })

  it('gets connections once the memory pressure is over, even if no running request ends', async () => {
    await using releases = new AsyncDisposableStack()
    const { clock, memory, running, statuses, asked } = await startBacklog(way, releases)
    for (let ms = 0; ms < 1000; ms += sweepMs) clock.advance(sweepMs)
    memory.enter('none')
    for (let ms = 0; ms < 3000; ms += sweepMs) clock.advance(sweepMs)
    await until(() => running.length === 80)

    for (const response of running) response.end()
    await Promise.all(asked)
    expect([...new Set(statuses)]).to.deep.equal([200])
  })
})

describe('a backlog of uploads under severe memory pressure', () => {
  const upload = Buffer.alloc(200_000)
  const untilForwarded = ({ sockets }: ScriptedMemory, uploads: number) =>
    until(() => [...sockets].filter(({ bytesWritten }) => bytesWritten > upload.length).length >= uploads)

  for (const parserPath of ['fast', 'ordinary'] as const)
    it(`gets connections in turn, since that frees its memory (${parserPath} parser path) @slow`, async () => {
      await using releases = new AsyncDisposableStack()
      const { clock, running, statuses, asked } = await startBacklog(
        http1(parserPath),
        releases,
        200,
        1,
        upload,
      )
      while (running.length + statuses.length < 200) {
        const expected = running.length + statuses.length + 8
        clock.advance(sweepMs)
        await until(() => running.length + statuses.length >= expected)
      }

      for (const response of running) response.end()
      await Promise.all(asked)
      expect([...new Set(statuses)]).to.deep.equal([200])
    })

  for (const scheme of ['http', 'https'])
    it(`gets 503 if the upstream does not read (${scheme})`, async function () {
      if (scheme === 'http' && !loadLibc()) skipWithout(this, 'glibc')
      await using releases = new AsyncDisposableStack()
      const clock = new ManualClock()
      const memory = new ScriptedMemory(clock)
      const accepted: Socket[] = []
      const silent = createServer({ pauseOnConnect: true }, (socket) =>
        accepted.push(socket.on('error', () => {})),
      )
      await once(silent.listen(0, '127.0.0.1'), 'listening')
      releases.defer(() => void silent.close())
      const gateway = await new TestGateway({ clock, memory }).start()
      releases.defer(async () => void (await Promise.all([gateway.stop(), clock.advance(1000)])))
      releases.defer(() => {
        for (const socket of accepted) socket.destroy()
      })
      const url = `${scheme}://127.0.0.1:${(silent.address() as AddressInfo).port}`
      route.forward(gateway, { path: '/', url, streamsBodies: true })

      memory.enter('high')
      const statuses: number[] = []
      for (let i = 0; i < 100; i++)
        http1('fast')
          .ask(gateway, '/', { method: 'POST', body: upload })
          .then(
            ({ status }) => statuses.push(status),
            () => {},
          )
      await untilUploading(memory, 100)
      memory.enter('severe')
      for (let ms = 0; ms < 1.5 * standstillMs; ms += sweepMs) {
        if (scheme === 'http') await untilForwarded(memory, Math.min(32, 8 + (8 * ms) / sweepMs))
        clock.advance(sweepMs)
      }
      await until(() => accepted.length + statuses.length === 100)
      expect([accepted.length, [...new Set(statuses)]]).to.deep.equal([32, [503]])
    })
})

describe('single requests to many services under severe memory pressure', () => {
  it('get their connections in turn @slow', async () => {
    await using releases = new AsyncDisposableStack()
    // At eight connections for each sweep, the last ones wait for longer than a long backlog may.
    const requests = 8 * (standstillMs / sweepMs + 5)
    const { clock, running, statuses, asked } = await startBacklog(
      http1('fast'),
      releases,
      requests,
      requests,
    )
    while (running.length + statuses.length < requests) {
      const expected = Math.min(requests, running.length + statuses.length + 8)
      clock.advance(sweepMs)
      await until(() => running.length + statuses.length >= expected)
    }

    for (const response of running) response.end()
    await Promise.all(asked)
    expect([...new Set(statuses)]).to.deep.equal([200])
  })
})
