// Over HTTP/2, a request can have all its declared bytes and still be reset, or turn out malformed.
import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import {
  endHeaders,
  endStream,
  FrameClient,
  fields,
  frame,
  reset,
} from '../../../support/proxy/http2-frames.ts'
import { connect } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

const head = [':method', 'PUT', ':scheme', 'http', ':path', '/', ':authority', 'test']
const resumable = ['upload-offset', '0']

const data = (text: string, flags = 0) => frame('data', flags, 1, Buffer.from(text))
const trailers = (raw: string[]) => frame('headers', endHeaders | endStream, 1, fields(raw))

/** The declared length, and the frame that follows the first four bytes. */
const resets = { 'a reset after a part': [7, reset(1)], 'a reset after all bytes': [4, reset(1)] } as const
const malformations = {
  'an early end': [7, data('', endStream)],
  'too many bytes': [7, data('surplus')],
  'a byte after all bytes': [4, data('x', endStream)],
  'invalid trailers': [4, trailers([':path', '/'])],
} as const

describe('a buffered request over HTTP/2', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let client: FrameClient
  let readBytes: () => number
  let received: string

  beforeEach(async () => {
    received = ''
    readBytes = () => 0
    upstream = await new Upstream().start()
    upstream.answer = (request, response) =>
      request.on('data', (chunk) => (received += chunk)).on('end', () => response.end())
    gateway = new TestGateway()
    const send = gateway.outbound.send.bind(gateway.outbound)
    gateway.outbound.send = (request, receiver) => {
      const exchange = send(request, receiver)
      readBytes = () => exchange.bodyBytes
      return exchange
    }
    await gateway.start()
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port })
    gateway.add('routes', { hosts: ['test'], service: service.id as string })
    client = await FrameClient.over(await connect(gateway.port))
  })

  afterEach(async () => {
    client.close()
    await gateway.stop()
    await upstream.stop()
  })

  /** Resolves when the gateway has finished the request. */
  async function upload(length: number, last: Buffer, more: readonly string[] = []): Promise<void> {
    const all = fields([...head, 'content-length', String(length), ...more])
    client.send(frame('headers', endHeaders, 1, all), data('part'))
    await until(() => readBytes() === 4)
    client.send(last)
    await until(() => new ProxyCounters(gateway.counters).get('open') === 0)
  }

  for (const [title, [length, last]] of Object.entries({ ...resets, ...malformations }))
    it(`is not passed on after ${title}`, async () => {
      await upload(length, last)
      expect(upstream.connections).equal(0)
    })

  for (const [title, [length, last]] of Object.entries(malformations))
    it(`is not passed on after ${title}, although it is resumable`, async () => {
      await upload(length, last, resumable)
      expect(upstream.connections).equal(0)
    })

  for (const [title, [length, last]] of Object.entries(resets))
    it(`is passed on after ${title} if it is resumable`, async () => {
      await upload(length, last, resumable)
      await until(() => received === 'part')
    })

  it('is passed on when a separate frame ends it', async () => {
    await upload(4, data('', endStream))
    expect([await client.fate(1), received]).deep.equal(['answered', 'part'])
  })
})
