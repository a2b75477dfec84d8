// Uploads that do not fit into memory, on real sockets and a real file. The clock is frozen unless a test
// moves it.

import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { describeError } from '../../../src/base/errors.ts'
import { BlockFile, blockBytes } from '../../../src/base/os/block-file.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { tinyBodyBytes } from '../../../src/proxy/http/body-account.ts'
import { standstillMs, waitersMin } from '../../../src/proxy/http/body-queue.ts'
import { type Counter, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route as routeModel } from '../../support/proxy/models.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { type PendingExchange, type RawRequest, readFullResponse } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

const budgetBytes = 200_000
const heldBytesMax = 400_000
const diskBytes = 32 * blockBytes

const textOf = (bytes: number) => randomBytes(bytes / 2).toString('hex')
const failure = (code: string) => Promise.reject(Object.assign(new Error(code), { code }))

const readers = [
  definePlugin({ name: 'reads', phases: { access: async (request) => void (await request.readBody()) } }),
  definePlugin({
    name: 'peeks',
    phases: { access: async (request) => void (await request.readBody(200_000).catch(() => undefined)) },
  }),
]

/** A file that tests can make slow or faulty. */
class WatchedFile extends BlockFile {
  writes = 0
  beforeWrite?: (block: number) => Promise<void> | undefined
  beforeRead?: (block: number) => Promise<void> | undefined

  override async write(block: number, offset: number, parts: readonly Buffer[]): Promise<void> {
    this.writes++
    await this.beforeWrite?.(block)
    await super.write(block, offset, parts)
  }

  override async read(block: number, offset: number, target: Buffer): Promise<void> {
    for (let at = 0; at < target.length; at += blockBytes) await this.beforeRead?.(block + at / blockBytes)
    await super.read(block, offset, target)
  }
}

forEachProtocol('bodies on disk', (way) => {
  let folder: string
  let file: WatchedFile
  let upstream: Upstream
  let gateway: TestGateway
  let clock: ManualClock
  let stalledBytes: number
  let begun: PendingExchange[]
  let access: PromiseWithResolvers<void>
  let copy: Promise<unknown>
  const copies = definePlugin({
    name: 'copies',
    phases: {
      async access(request) {
        copy = request.readBody().catch(() => undefined)
        await access.promise
      },
    },
  })
  const plugins = [...readers, copies]

  beforeEach(async () => {
    begun = []
    access = Promise.withResolvers()
    stalledBytes = 0
    folder = await mkdtemp(join(tmpdir(), 'troop-bodies-'))
    file = new WatchedFile(() => join(folder, textOf(8)))
    upstream = await new Upstream().start()
    clock = new ManualClock()
    const room = { budgetBytes, heldBytesMax, diskBytes, bodyFile: file }
    gateway = await new TestGateway({ lane: way.lane, clock, plugins, ...room }).start()
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port, retries: 1 })
      .id as string
    for (const name of ['plain', 'other', 'reads', 'peeks', 'copies', 'streams']) {
      const route = gateway.add('routes', {
        service,
        paths: [`/${name}`],
        request_buffering: name !== 'streams',
      }).id as string
      if (plugins.some((plugin) => plugin.name === name)) gateway.add('plugins', { name, route, config: {} })
    }
  })
  afterEach(async () => {
    for (const exchange of begun) exchange.abandon()
    const gauges = ['open', 'heldBodyBytes', 'diskBodyBytes', 'bodiesWaiting'] as const
    await eventually(() => expect(gauges.map(count)).deep.equal([0, 0, 0, 0]))
    const stopped = gateway.stop()
    clock.advance(1000)
    await stopped
    await upstream.stop()
    expect(await readdir(folder)).deep.equal([])
    await rm(folder, { recursive: true })
  })

  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)
  const logged = () => gateway.lines.map(({ fields }) => describeError(fields.error)).join()
  const put = async (path: string, body: string) =>
    (await readFullResponse(begin(path, { body: [body] }))).status

  function begin(path: string, asked: RawRequest): PendingExchange {
    const exchange = way.begin(gateway, path, { method: 'PUT', ...asked })
    exchange.answer.catch(() => undefined)
    begun.push(exchange)
    return exchange
  }

  /** Leaves an upload open, of which the gateway holds nearly all. */
  async function stall(path: string, body: string): Promise<PendingExchange> {
    const held = () => count('heldBodyBytes') + count('diskBodyBytes')
    stalledBytes += body.length - tinyBodyBytes
    const exchange = begin(path, { body: [body], isOpen: true })
    await eventually(() => expect(held()).at.least(stalledBytes))
    return exchange
  }

  /** Returns the length with which the service has got exactly `body`, or `chunked`. */
  function framingOf(body: string): unknown {
    const headers = upstream.seen.find((seen) => seen.body === body)?.headers
    return headers?.['transfer-encoding'] ?? Number(headers?.['content-length'])
  }

  for (const path of ['/plain', '/reads', '/peeks'])
    it(`gives concurrent uploads to ${path} their own bytes and their length @slow`, async () => {
      const bodies = [0, 2, 4, 6, 8].map((more) => textOf(300_000 + more))
      await Promise.all(bodies.map((body) => put(path, body)))
      expect(bodies.map(framingOf)).deep.equal(bodies.map(({ length }) => length))
      expect(file.writes).above(0)
    })

  it('finds the length of a slow upload that is as large as the disk budget @slow', async () => {
    const body = textOf(diskBytes)
    const exchange = await stall('/plain', body.slice(0, 1_000_000))
    clock.advance(30_000)
    exchange.body.end(body.slice(1_000_000))
    await readFullResponse(exchange)
    expect(framingOf(body)).equal(diskBytes)
  })

  it('does not count a wait for the disk as the time that a streamed body is read ahead @slow', async () => {
    file.beforeWrite = async () => void clock.advance(1000)
    const body = textOf(300_000)
    await put('/streams', body)
    expect(framingOf(body)).equal(300_000)
  })

  it('streams a body that alone exceeds the disk budget, with a warning @slow', async () => {
    const body = textOf(diskBytes + 300_000)
    await put('/plain', body)
    expect(framingOf(body)).equal('chunked')
    expect(logged()).include('proxy.body_disk_budget')
    expect(count('diskBudgetSpentAt')).equal(clock.now())
  })

  it('rejects a body if others of its route have exhausted the disk budget, and serves another route', async () => {
    await stall('/plain', textOf(diskBytes))
    const { status, body } = await readFullResponse(begin('/plain', { body: [textOf(600_000)] }))
    expect(`${status} ${body}`).match(/^503 .*no disk space left/s)
    expect(logged()).include('proxy.body_disk_budget is exhausted')
    expect(await put('/other', textOf(200_000))).equal(200)
  })

  it('serves the original service while uploads for a canary have exhausted the disk budget', async () => {
    const config = { percentage: 100, upstream_uri: '/new', canary_by_header_name: 'X-Canary' }
    gateway.add('plugins', { name: 'canary', config: await routeModel.complete('canary', config) })
    await stall('/plain', textOf(diskBytes))
    const before = file.writes
    const asked = { headers: ['Host', 'test', 'X-Canary', 'never'], body: [textOf(200_000)] }
    expect(await readFullResponse(begin('/plain', asked))).include({ status: 200 })
    expect(file.writes).above(before)
  })

  it('resends a body whose service disconnected while the body was read from the file', async () => {
    const { answer } = upstream
    const retried = () => until(() => count('retries') === 1)
    file.beforeRead = (block) => (block === 1 ? retried() : undefined)
    upstream.answer = (request) => {
      upstream.answer = answer
      request.once('data', () => request.socket.destroy())
    }
    const body = textOf(500_000)
    expect([await put('/plain', body), framingOf(body)]).deep.equal([200, 500_000])
  })

  it('frees the file when the service has the body of a POST, before its response', async () => {
    const { promise: isRead, resolve } = Promise.withResolvers<void>()
    upstream.answer = (request) => request.resume().on('end', resolve)
    begin('/plain', { method: 'POST', body: [textOf(600_000)] })
    await isRead
    await eventually(() => expect([count('diskBodyBytes'), count('open')]).deep.equal([0, 1]))
  })

  for (const path of ['/plain', '/reads']) {
    for (const moment of ['beforeWrite', 'beforeRead'] as const)
      it(`serves others while the disk hangs, and frees all if the client disconnects (${path}, ${moment})`, async () => {
        const { promise, resolve } = Promise.withResolvers<void>()
        let calls = 0
        file[moment] = () => (calls++ === 0 ? promise : undefined)
        const exchange = begin(path, { body: [textOf(400_000)] })
        await until(() => calls > 0)
        expect(await put(path, 'small')).equal(200)
        exchange.abandon()
        expect([await put(path, 'small'), calls]).deep.equal([200, 1])
        resolve()
      })

    it(`rejects a body for ${path} that cannot be read back from disk`, async () => {
      file.beforeRead = (block) => (block === 1 ? failure('EIO') : undefined)
      expect(await put(path, textOf(400_000))).equal(503)
      expect(logged()).include('EIO')
      expect(upstream.seen).length(0)
    })

    it(`keeps small stalled uploads to ${path} within the budget, and serves them and others @slow`, async () => {
      const bodies = Array.from({ length: 12 }, () => textOf(63_000))
      const stalled: PendingExchange[] = []
      for (const body of bodies) stalled.push(await stall(path, body))
      expect(count('heldBodyBytes')).at.most(budgetBytes)
      expect([await put(path, textOf(30_000)), await put('/other', 'small')]).deep.equal([200, 200])
      for (const { body } of stalled) body.end()
      await Promise.all(stalled.map(readFullResponse))
      expect(bodies.map(framingOf)).deep.equal(bodies.map(() => 63_000))
    })
  }

  for (const path of ['/plain', '/reads'])
    it(`does not let a small upload to ${path} wait for the disk`, async () => {
      await stall('/other', textOf(budgetBytes / 2))
      const { promise, resolve } = Promise.withResolvers<void>()
      file.beforeWrite = () => promise
      const body = textOf(20_000)
      const exchange = begin(path, { body: [body.slice(0, 10_000)], isOpen: true })
      await until(() => file.writes > 0)
      exchange.body.end(body.slice(10_000))
      await readFullResponse(exchange).finally(resolve)
      expect(framingOf(body)).equal(body.length)
    })

  // One HTTP/2 connection has too few streams to fill the queue.
  if (!way.isHttp2)
    it('serves a small upload while stalled ones fill the queue for memory @slow', async () => {
      file.beforeWrite = () => failure('EROFS')
      await stall('/plain', textOf(heldBytesMax))
      await stall('/plain', textOf(budgetBytes))
      const open = () => begin('/plain', { body: [textOf(10_000)], isOpen: true })
      for (let i = 0; i < waitersMin; i++) open()
      await until(() => count('bodiesWaiting') === waitersMin)
      const healthy = open()
      await until(() => count('bodiesRefused') === 1)
      clock.advance(standstillMs)
      healthy.body.end('end')
      expect(await readFullResponse(healthy)).include({ status: 200 })
    })

  for (const [place, bytes] of Object.entries({ 'in memory': 10_000, 'on disk': 300_000 }))
    it(`sends all of a body that a plugin is still reading, with its beginning ${place}`, async () => {
      const body = textOf(bytes + 1000)
      const exchange = await stall('/copies', body.slice(0, bytes))
      access.resolve()
      exchange.body.end(body.slice(bytes))
      expect(await readFullResponse(exchange)).include({ status: 200 })
      expect([framingOf(body), String(await copy) === body]).deep.equal([body.length, true])
    })

  it('rejects a body that a plugin is still reading if it cannot be read back from disk', async () => {
    file.beforeRead = () => failure('EIO')
    const exchange = await stall('/copies', textOf(300_000))
    access.resolve()
    exchange.body.end()
    expect(await readFullResponse(exchange)).include({ status: 503 })
    expect(logged()).include('EIO')
  })

  it('rejects a large body if connections have taken all file descriptors', async () => {
    file.beforeWrite = () => failure('EMFILE')
    expect(await put('/plain', textOf(800_000))).equal(503)
    expect(logged()).include('EMFILE')
  })

  it('counts the copies of small stalled uploads that are kept for a retry', async () => {
    const asked = { headers: ['Host', 'test', 'Content-Length', '64000'], isOpen: true }
    for (let i = 0; i < 8; i++) begin('/streams', asked).body.write(textOf(63_000))
    await eventually(() => expect(count('bodiesNotHeld')).at.least(4))
  })

  it('serves single uploads from memory or in chunks if the disk is full @slow', async () => {
    file.beforeWrite = (block) => (block > 2 ? failure('ENOSPC') : undefined)
    const bodies = [textOf(heldBytesMax), textOf(2 * heldBytesMax)]
    for (const body of bodies) await put('/plain', body)
    expect(bodies.map(framingOf)).deep.equal([heldBytesMax, 'chunked'])
    expect(logged()).include('ENOSPC')
  })

  it('rejects a large body if other bodies have filled the disk', async () => {
    await stall('/other', textOf(500_000))
    file.beforeWrite = (block) => (block > 10 ? failure('ENOSPC') : undefined)
    expect(await put('/plain', textOf(800_000))).equal(503)
  })

  it('rejects a body that has neither memory nor a writable disk, and logs why', async () => {
    file.beforeWrite = () => failure('EROFS')
    await stall('/plain', textOf(heldBytesMax))
    const status = put('/plain', textOf(heldBytesMax))
    await until(() => count('bodiesWaiting') === 1)
    expect(await put('/plain', textOf(60_000))).equal(200)
    clock.advance(standstillMs)
    expect(await status).equal(503)
    expect(logged()).include('EROFS')
  })
})
