// Bodies that a plugin changes as they pass, on real sockets.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { Phases } from '../../../src/plugins/api/plugin.ts'
import type { BodyPipe } from '../../../src/plugins/api/request.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { pluginPair } from '../../support/plugins/plugin-pair.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { forRoutesAndApis, type Subject } from '../../support/proxy/models.ts'
import { ask, exchange, type RawResponse } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

const upper: BodyPipe = async function* (body) {
  for await (const chunk of body) yield Buffer.from(chunk.toString().toUpperCase())
}
const framed: BodyPipe = async function* (body) {
  yield Buffer.from('<')
  yield* body
  yield Buffer.from('>')
}
const failing: BodyPipe = async function* (body) {
  for await (const chunk of body) {
    yield chunk
    throw new Error('no more of this')
  }
}

forRoutesAndApis('a body that a plugin changes as it passes', (model) => {
  let upstream: Upstream
  let gateway: TestGateway
  let subject: Subject
  let first: Phases
  let second: Phases

  before(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway({
      plugins: pluginPair(
        () => first,
        () => second,
      ),
    }).start()
    subject = model.forward(gateway, { path: '/', url: upstream.url, streamsBodies: true })
    for (const name of ['first', 'second', 'recorder']) subject.addPlugin(name)
  })
  after(async () => {
    await gateway.stop()
    await upstream.stop()
  })
  beforeEach(() => {
    first = second = {}
    upstream.answer = undefined
    gateway.records.length = gateway.lines.length = 0
  })

  const get = (...headers: string[]) => ask(gateway.port, '/', { headers: ['Host', 'test', ...headers] })
  const post = (body: string, ...headers: string[]) =>
    ask(gateway.port, '/', { method: 'POST', headers: ['Host', 'test', ...headers], body })
  const answers = (...pipes: BodyPipe[]): Phases => ({
    headers(response) {
      for (const pipe of pipes) response.pipeBody(pipe)
    },
  })
  const asks = (...pipes: BodyPipe[]): Phases => ({
    access(request) {
      for (const pipe of pipes) request.pipeBody(pipe)
      return undefined
    },
  })
  const says =
    (body: string | Buffer, headers: Record<string, string> = {}) =>
    (_request: IncomingMessage, response: ServerResponse) =>
      void response.writeHead(200, { 'content-length': Buffer.byteLength(body), ...headers }).end(body)
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen

  describe('transformed response body', () => {
    it('transforms a response in chunks, with one plugin after the other', async () => {
      upstream.answer = says('hello', { etag: '"1"', 'content-md5': 'x' })
      first = answers(upper)
      second = answers(framed)
      const { body, headers } = await get()
      expect(body).to.equal('<HELLO>')
      expect(headers).to.include({ 'transfer-encoding': 'chunked' })
      expect(headers).not.to.have.any.keys('content-length', 'content-md5')
      expect(headers.etag).to.equal('"1~changed"')
    })

    it('sends the first part of a transformed response before the upstream has finished', async () => {
      let finish = () => {}
      upstream.answer = (_request, response) => {
        response.writeHead(200).write('one ')
        finish = () => response.end('two')
      }
      first = answers(upper)
      const response = await fetch(`http://127.0.0.1:${gateway.port}/`)
      const reader = (response.body as ReadableStream<Uint8Array>).getReader()
      const piece = async () => new TextDecoder().decode((await reader.read()).value)
      expect(await piece()).to.equal('ONE ')
      finish()
      expect(await piece()).to.equal('TWO')
      expect((await reader.read()).done).to.equal(true)
    })

    it('decompresses a response for a transforming plugin, and sends it uncompressed', async () => {
      upstream.answer = says(gzipSync('hello'), { 'content-encoding': 'gzip' })
      first = answers(upper)
      const { body, headers } = await get()
      expect([body, headers['content-encoding']]).to.deep.equal(['HELLO', undefined])
    })

    it('responds with 502 to a response for transformation whose coding is unknown', async () => {
      upstream.answer = says('hello', { 'content-encoding': 'rot13' })
      first = answers(upper)
      expect((await get()).status).to.equal(502)
    })

    const broken: Record<string, [BodyPipe, Buffer | string, Record<string, string>]> = {
      'when the plugin fails': [failing, 'hello', {}],
      'when it cannot be decompressed': [upper, 'hello', { 'content-encoding': 'gzip' }],
      'when the plugin yields something other than bytes': [
        async function* () {
          yield 'text' as unknown as Uint8Array
        },
        'hello',
        {},
      ],
    }
    for (const [when, [pipe, body, headers]] of Object.entries(broken)) {
      it(`aborts a response ${when}, so that no client mistakes it for a complete one`, async () => {
        upstream.answer = says(body, headers)
        first = answers(pipe)
        const reply = await exchange(
          gateway.port,
          'GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n',
        )
        expect(reply).to.match(/^HTTP\/1.1 200 /)
        expect(reply).not.to.match(/0\r\n\r\n$/)
        first = {}
        expect((await get()).status).to.equal(200)
      })
    }

    it('aborts a transformed response for plugin and client if the upstream aborts', async () => {
      let told: unknown
      upstream.answer = (_request, response) => {
        response.writeHead(200).write('he', () => response.destroy())
      }
      first = answers(async function* (body) {
        try {
          yield* body
        } catch (error) {
          told = error
          throw error
        }
      })
      const reply = await exchange(gateway.port, 'GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n')
      expect(reply).not.to.match(/0\r\n\r\n$/)
      expect(String(told)).to.match(/was aborted/)
    })

    it("reads a transformed response at the client's speed, without buffering in the plugin @slow", async () => {
      const piece = Buffer.alloc(64 * 1024, 'x')
      let given = 0
      upstream.answer = (_request, response) => {
        response.writeHead(200)
        const more = () => {
          while (given < 256 * 1024 * 1024) {
            given += piece.length
            if (!response.write(piece)) return void response.once('drain', more)
          }
        }
        more()
      }
      first = answers(upper)
      const response = await fetch(`http://127.0.0.1:${gateway.port}/`)
      // The sockets accept data until they are full, which shows as the same count twice in a row.
      let before = -1
      await until(async () => {
        const same = given === before
        before = given
        await fairClock.sleep(200)
        return same && given > 0
      })
      expect(given).to.be.below(64 * 1024 * 1024)
      await response.body?.cancel()
    })

    it('closes the upstream connection if a plugin ends the response early', async () => {
      let closed = false
      upstream.answer = (_request, response) => {
        response.on('close', () => {
          closed = true
        })
        response.writeHead(200).write('hello')
      }
      first = answers(async function* (body) {
        for await (const chunk of body) return void (yield chunk.subarray(0, 2))
      })
      expect((await get()).body).to.equal('he')
      await until(() => closed)
    })

    it('buffers a transformed response for a plugin that needs all of it', async () => {
      upstream.answer = says('hello')
      first = answers(upper)
      second = { headers: (response) => response.changeBody((body) => Buffer.from(`${body}!`)) }
      const { body, headers } = await get()
      expect([body, headers['content-length']]).to.deep.equal(['HELLO!', '6'])
    })

    it("transforms the gateway's own responses", async () => {
      first = { access: () => ({ status: 403, body: 'no' }), ...answers(upper) }
      const { status, body, headers } = await get()
      expect([status, body, headers['content-length']]).to.deep.equal([403, 'NO', '2'])
    })

    it('calls no transformation for a response without a body', async () => {
      first = answers(framed)
      const { body, headers } = await ask(gateway.port, '/', { method: 'HEAD', headers: ['Host', 'test'] })
      expect([body, headers['content-length']]).to.deep.equal(['', undefined])
    })
  })

  describe('transformed request body', () => {
    it('transforms a request body in chunks, with one plugin after the other', async () => {
      first = asks(upper)
      second = asks(framed)
      const { body, headers } = seen(await post('hello'))
      expect([body, headers['transfer-encoding'], headers['content-length']]).to.deep.equal([
        '<HELLO>',
        'chunked',
        undefined,
      ])
      expect((await gateway.record()).request).to.include({ method: 'POST' })
    })

    it('calls no transformation for a request without a body', async () => {
      first = asks(framed)
      const { body, headers } = seen(await get())
      expect([body, headers['transfer-encoding']]).to.deep.equal(['', undefined])
    })

    it('passes a transformed request body to a later plugin, which can replace it', async () => {
      first = asks(upper)
      second = {
        async access(request) {
          request.setBody(Buffer.from(`${await request.readBody()}!`))
          return undefined
        },
      }
      const { body, headers } = seen(await post('hello'))
      expect([body, headers['content-length']]).to.deep.equal(['HELLO!', '6'])
    })

    it('transforms the request body that an earlier plugin has set', async () => {
      first = {
        access(request) {
          request.setBody(Buffer.from('given'))
          return undefined
        },
      }
      second = asks(framed)
      expect(seen(await post('hello')).body).to.equal('<given>')
    })

    it("applies the size limit to the client's body, not to the transformed one", async () => {
      first = {
        access(request) {
          request.bodyLimit = { bytesMax: 3, answer: { status: 413, body: { message: 'less' } } }
          return undefined
        },
      }
      second = asks(framed)
      expect((await post('abc')).status).to.equal(200)
      const { status, body, headers } = await post('abcd')
      const id = model.isApi ? {} : { request_id: headers['x-kong-request-id'] }
      expect([status, JSON.parse(body)]).to.deep.equal([413, { message: 'less', ...id }])
    })

    it('responds with 500 if a plugin fails within a request body, and never completes it upstream', async () => {
      first = asks(failing)
      const before = upstream.seen.length
      expect((await post('hello')).status).to.equal(500)
      expect(upstream.seen.length).to.equal(before)
      first = {}
      expect((await post('hello')).status).to.equal(200)
    })

    it("discards the rest of the client's body if a plugin ends it early", async () => {
      first = asks(async function* (body) {
        for await (const chunk of body) return void (yield chunk.subarray(0, 2))
      })
      expect(seen(await post('hello')).body).to.equal('he')
    })
  })
})
