// Requests that wait for a connection to their service while the node is low on memory.
import type { ServerResponse } from 'node:http'
import { expect } from 'chai'
import { sweepMs } from '../../../../src/base/threads/memory-budget.ts'
import { standstillMs } from '../../../../src/proxy/http/body-queue.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'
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
) {
  const clock = new ManualClock()
  const memory = new ScriptedMemory(clock)
  const upstream = releases.adopt(await new Upstream().start(), (one) => one.stop())
  const gateway = await new TestGateway({ lane: way.lane, clock, memory }).start()
  releases.defer(async () => void (await Promise.all([gateway.stop(), clock.advance(1000)])))
  const running: ServerResponse[] = []
  upstream.answer = (_request, response) => void running.push(response)
  for (let i = 0; i < services; i++) route.forward(gateway, { path: `/${i}/`, url: upstream.url })

  // The memory budget has just become full, so all requests are admitted, but only eight connections open.
  memory.enter('high')
  const statuses: number[] = []
  const asked = Array.from({ length: requests }, async (_, i) =>
    statuses.push((await way.ask(gateway, `/${i % services}/`)).status),
  )
  await until(() => new ProxyCounters(gateway.counters).get('open') === requests && running.length === 8)
  memory.enter('severe')
  return { clock, memory, upstream, running, statuses, asked }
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

describe('single requests to many services under severe memory pressure', () => {
  it('get their connections in turn', async () => {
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
