// Ordinary traffic that a node with default settings must serve within its memory limit.
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { inTime } from '../../support/wait.ts'
import { Bystander } from './bystander.ts'
import { Clients } from './clients.ts'
import { isLimited, LimitedNode, loadShare, programUnderTest } from './limited-node.ts'
import { orderOf, textOf } from './payload.ts'
import { Services } from './services.ts'
import { type Outcome, tally, transfer } from './transfer.ts'

const sizes = [
  { limitMb: 256, workers: 1, downloads: 1200, streams: 2000 },
  { limitMb: 512, workers: 2, downloads: 2500, streams: 6000 },
]

/** Time for which paused and idle clients all stay so. */
const holdMs = 3000
/** Paused clients wait this long for the others, which a node may hold back until it has room. */
const gatherMs = 15_000

/** With their buffers in the kernel, about 500 paused TLS downloads fit into 256 MB. */
const beyondRoom = /^(503 \S|cut short|no response)/

/** A log record contains the request's headers. */
const padding = Object.fromEntries([1, 2, 3].map((i) => [`x-padding-${i}`, textOf(i, 7000).toString()]))
const recordBytes = 21_000

for (const { downloads, streams, ...size } of sizes)
  describe(`a node in ${size.limitMb} MB with ${size.workers === 1 ? 'one worker' : 'two workers'}`, () => {
    const suiteReleases = new AsyncDisposableStack()
    let releases: AsyncDisposableStack
    let program: Launch
    let services: Services
    let node: LimitedNode
    let clients: Clients

    before(async function () {
      requireMemoryLimits(this)
      program = await programUnderTest(this, suiteReleases)
    })
    beforeEach(async () => {
      releases = new AsyncDisposableStack()
      services = await Services.start(releases)
      node = await LimitedNode.start(program, size, releases)
      clients = releases.use(new Clients(node.process))
      await node.addRoute('load', services.url)
    })
    afterEach(() => releases?.disposeAsync())
    after(() => suiteReleases.disposeAsync())

    /**
     * Expects that the requests of `load` complete, and that neither the node nor a bystander is harmed.
     * @param excess  the other outcomes that at most two thirds of the requests may have
     */
    async function expectServed(load: () => Promise<Outcome[]>, excess?: RegExp): Promise<void> {
      const bystander = await Bystander.start(node, services.url, ['http', 'keep-alive'])
      const outcomes = await inTime(load(), 'the end of the load').finally(async () => {
        await bystander.stop()
        console.log(`      ${await node.peak()}; ${bystander.summary}`)
      })
      await node.expectUnharmed()
      if (excess) console.log(`      ${JSON.stringify(tally(outcomes))}`)
      const served = outcomes.filter((outcome) => !excess?.test(outcome))
      expect(tally(served)).to.deep.equal({ complete: served.length })
      expect(served.length, 'complete requests').to.be.at.least(outcomes.length / 3)
      expect(tally(bystander.failures), 'failures of the bystander').to.deep.equal({})
    }

    it(`completes ${downloads} concurrent HTTP/2 downloads of 300 kB`, () =>
      expectServed(() =>
        atOnce(downloads, (offset) => {
          const order = orderOf({ offset, responseBytes: 300_000 })
          return transfer(clients, { protocol: 'http2', path: '/load/', order })
        }),
      ))

    it('survives 1000 TLS clients that pause in a download of 1 MB', () =>
      expectServed(
        async () => {
          const resumed = Promise.withResolvers<void>()
          const stops: Promise<unknown>[] = []
          const outcomes = atOnce(1000, (offset) => {
            const paused = Promise.withResolvers<void>()
            const pause = () => {
              paused.resolve()
              return resumed.promise
            }
            const order = orderOf({ offset, responseBytes: 1_000_000 })
            const outcome = transfer(clients, {
              protocol: 'https',
              path: '/load/',
              order,
              stop: 'download',
              pause,
            })
            stops.push(Promise.race([paused.promise, outcome]))
            return outcome
          })
          await Promise.race([Promise.all(stops), setTimeout(gatherMs, undefined, { ref: false })])
          await setTimeout(holdMs)
          resumed.resolve()
          return outcomes
        },
        size.limitMb === 256 ? beyondRoom : undefined,
      ))

    it('completes 800 concurrent uploads of 300 kB over TLS', () =>
      expectServed(() =>
        atOnce(800, (offset) => {
          const order = orderOf({ offset, requestBytes: 300_000 })
          return transfer(clients, { protocol: 'https', path: '/load/', order })
        }),
      ))

    it('serves 50 routes whose log queues have a dead or slow receiver', async () => {
      for (let i = 0; i < 50; i++) {
        await node.add('/services/load/routes', { name: `logged-${i}`, paths: [`/logged-${i}/`] })
        for (const plugin of loggersOf(i, services)) await node.add(`/routes/logged-${i}/plugins`, plugin)
      }
      const requests = (1.2 * size.limitMb * 2 ** 20) / recordBytes
      const order = orderOf({ responseBytes: 100 })
      await expectServed(() =>
        inTurns(requests, 16, (i) =>
          transfer(clients, { protocol: 'keep-alive', path: `/logged-${i % 50}/`, order, headers: padding }),
        ),
      )
      const dropped = (await node.metrics()).samples('troop_plugin_records_dropped_total')
      if (isLimited && loadShare >= 1) expect(dropped.some(({ value }) => value > 0)).to.equal(true)
    })

    /** @param open  opens a stream, and returns a function that uses it */
    async function holdIdle(open: (i: number) => Promise<() => Promise<Outcome>>): Promise<Outcome[]> {
      const failed = (error: Error) => error.message
      const uses = await inTurns(streams, 50, (i) => open(i).catch((error) => async () => failed(error)))
      await setTimeout(holdMs)
      const plain = await transfer(clients, { protocol: 'http', path: '/load/', order: orderOf({}) })
      for (const response of services.eventStreams) response.write('data: still open\n\n')
      return [plain, ...(await Promise.all(uses.map((use) => use().catch(failed))))]
    }

    it(`serves ${streams} idle WebSockets`, () =>
      expectServed(() =>
        holdIdle(async (i) => {
          const socket = clients.openWebSocket('/load/')
          await once(socket, 'open')
          const outcome = new Promise<Outcome>((resolve) => {
            socket.on('message', (data) =>
              resolve(String(data) === `client ${i}` ? 'complete' : 'wrong bytes'),
            )
            socket.on('error', ({ message }) => resolve(message)).on('close', () => resolve('closed'))
          })
          return () => {
            socket.send(`client ${i}`)
            return outcome
          }
        }),
      ))

    it(`serves ${streams} idle event streams`, () =>
      expectServed(() =>
        holdIdle(async () => {
          const call = clients.open({ protocol: 'http', method: 'GET', path: '/load/events', headers: {} })
          call.body.end()
          const { status, body } = await call.reply
          if (status !== 200) throw new Error(`status ${status}`)
          const outcome = new Promise<Outcome>((resolve) => {
            let text = ''
            body.on('close', () => resolve('closed'))
            body.on('data', (chunk) => {
              text += chunk
              if (text === ': open\n\ndata: still open\n\n') resolve('complete')
            })
          })
          return () => outcome
        }),
      ))
  })

function atOnce<T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: Math.ceil(count * loadShare) }, (_, i) => run(i)))
}

async function inTurns<T>(count: number, concurrency: number, run: (i: number) => Promise<T>): Promise<T[]> {
  const results: T[] = []
  let next = 0
  const work = async () => {
    while (next < count * loadShare) results.push(await run(next++))
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  return results
}

/** Each route has a queue of its own for http-log. Every fifth also has the other loggers and tracers. */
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
