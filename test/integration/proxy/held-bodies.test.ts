// Bodies that a plugin has to see in full, on real sockets; all others are streamed (proxy.test.ts).

import type { IncomingMessage, ServerResponse } from 'node:http'
import { brotliCompressSync, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { type Phases, Refusal } from '../../../src/plugins/api/plugin.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { lookUpAnyRow } from '../../support/plugins/late-lookup.ts'
import { pluginPair } from '../../support/plugins/plugin-pair.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route, type Subject } from '../../support/proxy/models.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { connect, type RawRequest, type RawResponse } from '../../support/proxy/raw-http.ts'

/** Much less than the setting's default. */
const heldBytesMax = 100_000

forEachProtocol('buffered bodies', (way) => {
  let upstream: Upstream
  let gateway: TestGateway
  let subject: Subject
  /** The phases of the plugins `first` and `second`, which each test sets. */
  let first: Phases
  let second: Phases

  before(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway({
      lane: way.lane,
      heldBytesMax,
      plugins: pluginPair(
        () => first,
        () => second,
      ),
    }).start()
    subject = route.forward(gateway, { host: 'test', url: upstream.url, streamsBodies: true })
    for (const name of ['first', 'second', 'recorder']) subject.addPlugin(name)
  })
  after(async () => {
    await gateway.stop()
    await upstream.stop()
  })
  beforeEach(() => {
    first = second = {}
    upstream.answer = undefined
    gateway.records.length = 0
  })

  const ask = (target: string, asked?: RawRequest) => way.ask(gateway, target, asked)
  const post = (body: string | Buffer) => ask('/', { method: 'POST', body })
  const postInPieces = (...body: string[]) => ask('/', { method: 'POST', body })
  const get = (...headers: string[]) => ask('/', { headers: ['Host', 'test', ...headers] })
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen

  describe('buffered request body', () => {
    const bodies: string[] = []
    const reads = (bytesMax?: number): Phases => ({
      async access(request) {
        bodies.push((await request.readBody(bytesMax)).toString())
        return undefined
      },
    })
    const makes = (make: (body: string) => string): Phases => ({
      async access(request) {
        request.setBody(Buffer.from(make((await request.readBody()).toString())))
        return undefined
      },
    })
    beforeEach(() => bodies.splice(0))

    it('forwards a read body unchanged, with Content-Length or in chunks with trailers', async () => {
      first = reads()
      second = reads()
      const sized = seen(await post('hello'))
      expect([sized.body, sized.headers['content-length']]).deep.equal(['hello', '5'])
      const pieces = { body: ['he', 'llo'], trailers: ['Content-Digest', '7'] }
      const { body, headers, trailers } = seen(await ask('/', { method: 'POST', ...pieces }))
      expect([body, headers['transfer-encoding'], trailers]).deep.equal([
        'hello',
        'chunked',
        { 'content-digest': '7' },
      ])
      expect(bodies).deep.equal(['hello', 'hello', 'hello', 'hello'])
    })

    it('reads an empty body from a request without one', async () => {
      first = reads()
      const { body, headers } = seen(await get())
      expect([bodies, body, 'content-length' in headers]).deep.equal([[''], '', false])
    })

    it('replaces a body and its Content-Length, one plugin after the other', async () => {
      first = makes((body) => `${body} world`)
      second = makes((body) => `${body}!`)
      const sized = seen(await post('hello'))
      expect([sized.body, sized.headers['content-length']]).deep.equal(['hello world!', '12'])
      const pieces = { body: ['hello'], trailers: ['Content-Digest', '7'] }
      const { body, headers, trailers } = seen(await ask('/', { method: 'POST', ...pieces }))
      expect(body).equal('hello world!')
      expect(headers).include({ 'content-length': '12' }).not.have.any.keys('transfer-encoding', 'trailer')
      expect(trailers).deep.equal({})
    })

    it('removes digest headers from a request whose body was changed', async () => {
      const digests = [
        'Content-Digest',
        'sha-256=:x:',
        'Repr-Digest',
        'sha-256=:x:',
        'Digest',
        'x',
        'Content-MD5',
        'x',
      ]
      const headersOf = async () =>
        seen(await ask('/', { method: 'POST', headers: ['Host', 'test', ...digests], body: 'hello' })).headers
      const names = ['content-digest', 'repr-digest', 'digest', 'content-md5']
      first = reads()
      expect(await headersOf()).include.all.keys(names)
      first = makes((body) => `${body}!`)
      expect(await headersOf()).not.have.any.keys(names)
      first = {
        access(request) {
          request.pipeBody((body) => body)
          return undefined
        },
      }
      expect(await headersOf()).not.have.any.keys(names)
    })

    it('removes a body, and adds one to a request without a body', async () => {
      first = makes(() => '')
      const emptied = seen(await post('hello'))
      expect([emptied.body, emptied.headers['content-length']]).deep.equal(['', '0'])
      first = makes(() => 'given')
      const given = seen(await get())
      expect([given.body, given.headers['content-length']]).deep.equal(['given', '5'])
    })

    it("replaces a body without reading it, and discards the client's", async () => {
      first = {
        access(request) {
          request.setBody(Buffer.from('other'))
          return undefined
        },
      }
      expect(seen(await post(Buffer.alloc(1_000_000))).body).equal('other')
    })

    const replacesTheRest: Phases = {
      async access(request) {
        await request.readBody(10).catch(() => {})
        request.setBody(Buffer.from('other'))
        return undefined
      },
    }

    it('replaces a body after reading only its beginning', async () => {
      first = replacesTheRest
      const body = 'x'.repeat(50_000)
      expect(seen(await postInPieces(body, body)).body).equal('other')
    })

    // Over HTTP/2, no other request can follow a body on its stream.
    if (!way.isHttp2)
      it('parses a pipelined request after a replaced body as a separate request', async () => {
        first = replacesTheRest
        const piece = `c350\r\n${'x'.repeat(50_000)}\r\n`
        const socket = await connect(gateway.port)
        const head = 'POST / HTTP/1.1\r\nHost: test\r\nTransfer-Encoding: chunked\r\n'
        const request = (end: string) => socket.write(`${head}${end}\r\n${piece}${piece}0\r\n\r\n`)
        request('')
        request('Connection: close\r\n')
        const replies = (await socket.toArray()).join('')
        expect(replies.match(/"body":"other"/g)).length(2)
      })

    it('rejects a body that is too large to buffer, before anything goes upstream', async () => {
      first = reads()
      const asked = upstream.requests
      const refused = await post(Buffer.alloc(heldBytesMax + 1))
      const ends = way.isHttp2 ? undefined : 'close'
      expect([refused.status, refused.headers.connection]).deep.equal([413, ends])
      const { status, body } = await postInPieces('x'.repeat(heldBytesMax), 'x')
      expect([status, body.at(-1)]).deep.equal([413, '}'])
      expect(upstream.requests).equal(asked)
      expect(seen(await post('x'.repeat(heldBytesMax))).body).length(heldBytesMax)
    })

    it('applies size limits of the reading plugin and of other plugins', async () => {
      first = reads(4)
      expect((await post('hello')).status).equal(413)
      expect((await post('hell')).status).equal(200)
      first = {
        access(request) {
          request.bodyLimit = { bytesMax: 3, answer: { status: 400, body: { message: 'three at most' } } }
          return undefined
        },
      }
      second = reads()
      expect(JSON.parse((await post('hell')).body)).include({ message: 'three at most' })
      expect((await postInPieces('he', 'll')).status).equal(400)
    })

    it('applies a size limit that is set after the body was read', async () => {
      first = reads()
      second = {
        access(request) {
          request.bodyLimit = { bytesMax: 3, answer: { status: 400, body: { message: 'three at most' } } }
          return undefined
        },
      }
      const asked = upstream.requests
      expect((await post('hell')).status).equal(400)
      expect(upstream.requests).equal(asked)
    })

    it('forwards a body completely after a plugin has read only its beginning', async () => {
      first = {
        async access(request) {
          await request.readBody(10).catch((error) => expect(error).instanceOf(Refusal))
          return undefined
        },
      }
      const body = 'x'.repeat(50_000)
      const reply = await postInPieces(body.slice(0, 25_000), body.slice(25_000))
      expect(seen(reply).body).equal(body)
    })

    it('asks for the body with 100 Continue if the client expects that', async () => {
      first = reads()
      const headers = ['Host', 'test', 'Expect', '100-continue']
      const { informed, status } = await ask('/', { method: 'POST', headers, body: 'ok' })
      expect([informed.map(([status]) => status), status]).deep.equal([[100], 200])
    })

    it('resolves several concurrent reads of one body', async () => {
      first = {
        async access(request) {
          const all = [request.readBody(), request.readBody(3).catch(() => 'too large'), request.readBody()]
          bodies.push(...(await Promise.all(all)).map(String))
          return undefined
        },
      }
      expect(seen(await postInPieces('he', 'llo')).body).equal('hello')
      expect(bodies).deep.equal(['hello', 'too large', 'hello'])
    })

    it('reads a body once although a configuration change restarts the request', async () => {
      first = {
        async access(request, _config, tools) {
          bodies.push((await request.readBody()).toString())
          if (bodies.length === 1) subject.addPlugin('cors')
          return lookUpAnyRow(tools)
        },
      }
      second = reads()
      expect(seen(await post('hello')).body).equal('hello')
      expect(bodies.length).greaterThan(2)
      expect(new Set(bodies)).deep.equal(new Set(['hello']))
      gateway.catalog.remove('plugins', ({ name }) => name === 'cors')
    })

    it('aborts a request whose body ends early, and sends nothing upstream', async () => {
      const begun = Promise.withResolvers<void>()
      first = {
        async access(request) {
          begun.resolve()
          await request.readBody()
          return undefined
        },
      }
      const asked = upstream.requests
      const headers = ['Host', 'test', 'Content-Length', '10']
      const upload = way.begin(gateway, '/', { method: 'POST', headers, isOpen: true })
      upload.body.write('hel')
      await begun.promise
      upload.abandon()
      // A closed connection leaves the request malformed, whereas an HTTP/2 stream is reset explicitly.
      const status = way.isHttp2 ? 499 : 400
      expect((await gateway.record()).response).include({ status })
      expect(upstream.requests).equal(asked)
    })

    it('logs the size of the body that the client has sent', async () => {
      const size = async (): Promise<number> => {
        gateway.records.length = 0
        await post('hello')
        return Number(((await gateway.record()).request as Row).size)
      }
      const plain = await size()
      first = makes((body) => body.repeat(100))
      expect(await size()).equal(plain)
    })
  })

  describe('buffered response body', () => {
    const changes = (change: (body: string) => string): Phases => ({
      headers(response) {
        response.changeBody((body) => Buffer.from(change(body.toString())))
      },
    })
    /** Reads the upstream's bodies without changing them. */
    const looks: Phases = {
      headers(response) {
        if (response.status === 200) response.changeBody((body) => body)
      },
    }
    const answers = (headers: Record<string, string>, ...chunks: (string | Buffer)[]) => {
      upstream.answer = (_request: IncomingMessage, response: ServerResponse) => {
        response.writeHead(200, 'Fine', headers)
        for (const chunk of chunks) response.write(chunk)
        response.end()
      }
    }
    const told = ({ status, body, headers }: RawResponse) => [status, body, headers['content-length']]

    it('keeps an ETag that a plugin sets for the changed body, and marks that of the upstream', async () => {
      answers({ ETag: '"upstream"' }, 'hello')
      first = changes((body) => `${body}!`)
      expect((await get()).headers.etag).equal('"upstream~changed"')
      first = {
        headers(response) {
          response.changeBody((body) => {
            response.headers.set('ETag', '"changed"')
            return Buffer.from(`${body}!`)
          })
        },
      }
      expect((await get()).headers.etag).equal('"changed"')
    })

    it('transforms a response with one plugin after the other, and sets Content-Length', async () => {
      first = changes((body) => `${body} world`)
      second = {
        headers(response) {
          response.changeBody(async (body) => Buffer.from(`${body}!`))
        },
      }
      answers({ 'Content-Length': '5', 'Content-MD5': 'x', 'X-Mine': '1' }, 'he', 'llo')
      const answered = await get()
      expect(told(answered)).deep.equal([200, 'hello world!', '12'])
      expect([answered.reason, answered.headers['x-mine']]).deep.equal([way.isHttp2 ? '' : 'Fine', '1'])
      expect(answered.headers).not.have.any.keys('content-md5', 'transfer-encoding')
      answers({ Trailer: 'X-Sum' }, 'hello')
      expect(told(await get())).deep.equal([200, 'hello world!', '12'])
    })

    it('decompresses a response for transformation, and keeps it compressed if nothing changes', async () => {
      const codings = { gzip: gzipSync, deflate: deflateSync, br: brotliCompressSync, zstd: zstdCompressSync }
      for (const [coding, encode] of Object.entries(codings)) {
        first = changes((body) => body.toUpperCase())
        answers({ 'Content-Encoding': coding }, encode('hello'))
        const answered = await get()
        expect(told(answered), coding).deep.equal([200, 'HELLO', '5'])
        expect(answered.headers).not.have.property('content-encoding')
        first = looks
        const kept = await get()
        expect(kept.headers).include({
          'content-encoding': coding,
          'content-length': `${encode('hello').length}`,
        })
      }
    })

    it('responds with 502 to a response that can’t be decompressed or is too large to buffer', async () => {
      first = looks
      answers({ 'Content-Encoding': 'compress' }, 'hello')
      expect((await get()).status).equal(502)
      answers({ 'Content-Encoding': 'gzip' }, 'hello')
      expect((await get()).status).equal(502)
      answers({ 'Content-Encoding': 'gzip' }, gzipSync(Buffer.alloc(heldBytesMax + 1)))
      expect((await get()).status).equal(502)
      answers({}, Buffer.alloc(heldBytesMax), 'x')
      expect((await get()).status).equal(502)
      answers({ 'Content-Length': String(heldBytesMax + 1) }, Buffer.alloc(heldBytesMax + 1))
      expect((await get()).status).equal(502)
      answers({}, Buffer.alloc(heldBytesMax, 'x'))
      expect(told(await get())).deep.equal([200, 'x'.repeat(heldBytesMax), String(heldBytesMax)])
    })

    it("sends one error page for an invalid response, even if the page can't be transformed either", async () => {
      let calls = 0
      first = {
        headers(response) {
          calls++
          response.headers.set('Content-Encoding', 'gzip')
        },
      }
      second = { headers: (response) => response.changeBody((body) => body) }
      answers({}, 'hello')
      const { status, body, headers } = await get()
      const id = `request_id: ${headers['x-kong-request-id']}\n`
      expect([status, body]).deep.equal([
        502,
        `An invalid response was received from the upstream server\n${id}`,
      ])
      expect(headers).not.have.property('content-encoding')
      expect(calls).equal(2)
    })

    it('responds with 502 if the upstream aborts a buffered response', async () => {
      first = looks
      upstream.answer = (_request, response) => {
        response.writeHead(200, { 'Content-Length': '10' })
        response.write('hello')
        setImmediate(() => response.destroy())
      }
      expect((await get()).status).equal(502)
      expect((await gateway.record()).response).include({ status: 502 })
    })

    it('responds with 500 if the transformation throws', async () => {
      first = changes(() => {
        throw new Error('on purpose')
      })
      answers({}, 'hello')
      expect((await get()).status).equal(500)
    })

    it('transforms no response without a body, and sends no Content-Length for it', async () => {
      let calls = 0
      first = changes((body) => `${body}${++calls}`)
      answers({ 'Content-Length': '5' })
      const { status, headers } = await ask('/', { method: 'HEAD' })
      expect([status, 'content-length' in headers]).deep.equal([200, false])
      upstream.answer = (_request, response) => response.writeHead(304, { ETag: '"a"' }).end()
      expect((await get()).status).equal(304)
      expect(calls).equal(0)
    })

    it('transforms the gateway’s own responses', async () => {
      first = { ...changes((body) => body.toUpperCase()), access: () => ({ status: 401, body: 'no' }) }
      expect(told(await get())).deep.equal([401, 'NO', '2'])
    })

    it('removes a response body together with the headers that describe it', async () => {
      first = {
        headers(response) {
          response.status = 429
          response.dropBody()
        },
      }
      second = changes(() => 'never')
      answers({ 'Content-Type': 'text/plain', 'X-Mine': '1' }, 'hello')
      const answered = await get()
      expect(told(answered)).deep.equal([429, '', '0'])
      expect(answered.headers).include({ 'x-mine': '1' }).not.have.property('content-type')
    })

    it('frees the upstream connection when the client disconnects before the end', async () => {
      const begun = Promise.withResolvers<void>()
      const closed = Promise.withResolvers<void>()
      first = changes((body) => body)
      upstream.answer = (_request, response) => {
        response.writeHead(200)
        response.write('hello', () => begun.resolve())
        response.on('close', () => closed.resolve())
      }
      const asked = way.begin(gateway, '/')
      await begun.promise
      asked.abandon()
      await closed.promise
      expect((await gateway.record()).response).include({ status: 499 })
    })
  })
})
