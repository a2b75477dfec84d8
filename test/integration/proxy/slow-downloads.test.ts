// Responses for a client that does not read yet, on real sockets and a real file.
import { randomBytes } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { constants, gunzipSync } from 'node:zlib'
import { expect } from 'chai'
import { BlockFile } from '../../../src/base/os/block-file.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { type Counter, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route as routeModel } from '../../support/proxy/models.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { eventually, until } from '../../support/wait.ts'

const pipes = definePlugin({
  name: 'pipes',
  phases: { headers: (response) => response.pipeBody((body) => body) },
})

forEachProtocol('a slow download @slow', (way) => {
  let content: Buffer
  let file: BlockFile
  let upstream: Upstream
  let gateway: TestGateway

  beforeEach(async () => {
    // The buffers of a socket take megabytes, and the window of HTTP/2 takes far less.
    content = randomBytes(way.isHttp2 ? 2_000_000 : 12_000_000)
    file = new BlockFile(() => join(tmpdir(), `troop-bodies.${randomBytes(8).toString('hex')}`))
    upstream = await new Upstream().start()
    upstream.answer = ({ url }, response) => {
      response.writeHead(200, {
        'Content-Type': 'text/html',
        ...(url === '/no' && { 'X-Accel-Buffering': 'no' }),
      })
      response.addTrailers({ 'X-Sum': '1' })
      response.write(content, () => (url === '/breaks' ? response.socket?.end() : response.end()))
    }
    gateway = await new TestGateway({ lane: way.lane, plugins: [pipes], bodyFile: file }).start()
  })
  afterEach(async () => {
    const gauges = ['open', 'heldBodyBytes', 'diskBodyBytes'] as const
    try {
      await eventually(() => expect(gauges.map(count)).deep.equal([0, 0, 0]))
    } finally {
      await gateway.stop()
      await upstream.stop()
    }
  })

  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)
  const forward = (streamsBodies = false) =>
    routeModel.forward(gateway, { path: '/', url: upstream.url, streamsBodies })
  const failure = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }))

  /** Resolves when the service is free, while the client has read nothing. */
  async function stored(path = '/') {
    const exchange = way.begin(gateway, path, { headers: ['Host', 'test', 'Accept-Encoding', 'gzip'] })
    const answer = await exchange.answer
    await until(() => count('upstreamInUse') === 0 && count('diskBodyBytes') > 0)
    return { ...answer, abandon: () => exchange.abandon() }
  }

  for (const plugin of [undefined, 'pipes', 'compression'])
    it(`frees the service, and delivers body and trailers, with ${plugin ?? 'no plugin'}`, async () => {
      const isCompressed = plugin === 'compression'
      const route = forward()
      if (plugin) route.addPlugin(plugin, isCompressed ? await routeModel.complete(plugin, {}) : {})
      const { body, trailers } = await stored()
      const received = await buffer(body)
      expect(content.equals(isCompressed ? gunzipSync(received) : received)).equal(true)
      expect(trailers()).include({ 'x-sum': '1' })
    })

  /** Returns the bytes that arrived before the response was aborted. */
  async function readToBreak(body: Readable): Promise<Buffer> {
    const chunks: Buffer[] = []
    await new Promise((resolve) => body.on('data', (chunk) => chunks.push(chunk)).on('error', resolve))
    return Buffer.concat(chunks)
  }

  it('delivers everything that arrived before the service aborted, and then aborts too', async () => {
    forward()
    expect((await readToBreak((await stored('/breaks')).body)).length).equal(content.length)
  })

  it('is compressed only as far as the client reads, and up to an abort', async () => {
    forward().addPlugin('compression', await routeModel.complete('compression', {}))
    const zeros = Buffer.alloc(content.length)
    content = Buffer.concat([content, zeros, content.subarray(0, 500_000)])
    const { body } = await stored('/breaks')
    const storedBytes = count('diskBodyBytes') + count('heldBodyBytes')
    const received = gunzipSync(await readToBreak(body), { finishFlush: constants.Z_SYNC_FLUSH })
    expect(content.equals(received)).equal(true)
    expect(storedBytes).above(zeros.length + 1_000_000)
  })

  it('is completed during a drain', async () => {
    forward()
    const { body } = await stored()
    const [, received] = await Promise.all([way.inbound(gateway).drain(), buffer(body)])
    expect(content.equals(received)).equal(true)
  })

  it('frees its buffer space when the client disconnects', async () => {
    forward()
    const { body, abandon } = await stored()
    body.on('error', () => {})
    abandon()
    await eventually(() => expect(count('diskBodyBytes')).equal(0))
  })

  it('is complete although the disk is read-only', async () => {
    forward()
    file.write = failure('EROFS')
    const { body } = await way.begin(gateway, '/').answer
    await until(() => count('diskFailedAt') > 0)
    expect([content.equals(await buffer(body)), count('bodiesRefused')]).deep.equal([true, 0])
  })

  it('is aborted if it cannot be read back from disk', async () => {
    forward()
    const { body } = await stored()
    file.read = failure('EIO')
    expect(await buffer(body).catch(() => 'broken')).equal('broken')
  })

  for (const [reason, path] of Object.entries({ 'its route': '/', 'X-Accel-Buffering': '/no' }))
    it(`is not buffered if ${reason} forbids it`, async () => {
      forward(path === '/')
      const { body } = await way.begin(gateway, path).answer
      // While another client takes its whole response, the gateway has the time to read the first one.
      await buffer((await way.begin(gateway, path).answer).body)
      expect(count('heldBodyBytes') + count('diskBodyBytes')).equal(0)
      expect(content.equals(await buffer(body))).equal(true)
    })
})
