// Ordinary traffic that a node with default settings must serve within its memory limit. All requests must
// complete, except for paused downloads, whose share is a figure (served-share.ts). No process or worker may
// exit, and requests to another service must succeed throughout. limited-node.ts describes the setup.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { describeSize, isLimited, loadShare, programUnderTest, sizes } from './limited-node.ts'
import { atOnce, MemoryScenario, withConcurrency } from './memory-scenario.ts'
import { orderOf, textOf } from './payload.ts'
import type { Services } from './services.ts'
import { transfer } from './transfer.ts'

/** A log record contains the request's headers. */
const padding = Object.fromEntries([1, 2, 3].map((i) => [`x-padding-${i}`, textOf(i, 7000).toString()]))
const recordBytes = 21_000

for (const size of sizes)
  describe(`a node in ${describeSize(size)}`, () => {
    const isSmall = size.limitMb === 256
    const [downloads, streams] = isSmall ? [1200, 2000] : [2500, 6000]
    const suiteReleases = new AsyncDisposableStack()
    let releases: AsyncDisposableStack
    let program: Launch
    let trial: MemoryScenario

    before(async function () {
      requireMemoryLimits(this)
      program = await programUnderTest(this, suiteReleases)
    })
    beforeEach(async () => {
      releases = new AsyncDisposableStack()
      trial = await MemoryScenario.start(program, size, releases)
    })
    afterEach(() => releases?.disposeAsync())
    after(() => suiteReleases.disposeAsync())

    it(`completes ${downloads} concurrent HTTP/2 downloads of 300 kB`, () =>
      trial.expectServed(() =>
        atOnce(downloads, (offset) => {
          const order = orderOf({ offset, responseBytes: 300_000 })
          return transfer(trial.clients, { protocol: 'http2', path: '/load/', order })
        }),
      ))

    // With their buffers in the kernel, about 450 of them fit into 256 MB, or 270 without a database. Without
    // a database, 1000 is also just about what fits into 512 MB.
    it('survives 1000 TLS clients that pause in a download of 1 MB', () =>
      trial.expectServedOrRejected(`paused downloads, ${describeSize(size)}`, () =>
        trial.pauseDownloads(1000),
      ))

    it('completes 800 concurrent uploads of 300 kB over TLS', () =>
      trial.expectServed(() =>
        atOnce(800, (offset) => {
          const order = orderOf({ offset, requestBytes: 300_000 })
          return transfer(trial.clients, { protocol: 'https', path: '/load/', order })
        }),
      ))

    it('serves 50 routes whose log queues have a dead or slow receiver', async () => {
      const { node, services, clients } = trial
      for (let i = 0; i < 50; i++) {
        await node.add('/services/load/routes', { name: `logged-${i}`, paths: [`/logged-${i}/`] })
        for (const plugin of loggersOf(i, services)) await node.add(`/routes/logged-${i}/plugins`, plugin)
      }
      const requests = (1.2 * size.limitMb * 2 ** 20) / recordBytes
      const order = orderOf({ responseBytes: 100 })
      await trial.expectServed(() =>
        withConcurrency(requests, 16, (i) =>
          transfer(clients, { protocol: 'keep-alive', path: `/logged-${i % 50}/`, order, headers: padding }),
        ),
      )
      const dropped = (await node.metrics()).samples('troop_plugin_records_dropped_total')
      if (isLimited && loadShare >= 1) expect(dropped.some(({ value }) => value > 0)).to.equal(true)
    })

    it(`serves ${streams} idle WebSockets`, () => trial.expectServed(() => trial.holdWebSockets(streams)))

    it(`serves ${streams} idle event streams`, () =>
      trial.expectServed(() => trial.holdEventStreams(streams)))
  })

/** Each route has its own http-log queue. Every fifth also has the other loggers and tracers. */
function loggersOf(route: number, { url, deadPorts }: Services): JsonObject[] {
  const endpoint = `${route % 2 ? url : `http://127.0.0.1:${deadPorts.http}`}/logs/${route}`
  const dead = { host: '127.0.0.1', port: deadPorts.tcp }
  const others = [
    { name: 'tcp-log', config: dead },
    { name: 'statsd', config: { ...dead, use_tcp: true } },
    route % 10 < 5
      ? { name: 'zipkin', config: { http_endpoint: endpoint, sample_ratio: 1 } }
      : { name: 'opentelemetry', config: { traces_endpoint: endpoint } },
  ]
  return [{ name: 'http-log', config: { http_endpoint: endpoint } }, ...(route % 5 === 0 ? others : [])]
}
