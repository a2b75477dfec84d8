// curl as client, on either port.

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { certificate } from '../support/network/certificate.ts'
import { curl } from '../support/programs/curl.ts'
import { requireProgram } from '../support/programs/program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'
import { forEachParserPath } from '../support/proxy/parser-paths.ts'

forEachParserPath('curl', (lane) => {
  let dir: string
  let upstream: Upstream
  let gateway: TestGateway

  before(async function () {
    requireProgram(this, 'curl')
    dir = await mkdtemp(join(tmpdir(), 'troop-curl-'))
    await writeFile(join(dir, 'ca.pem'), certificate)
    await writeFile(join(dir, 'upload'), 'x'.repeat(3_000_000))
  })
  after(async () => {
    if (dir) await rm(dir, { recursive: true })
  })
  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane }).start()
    route.forward(gateway, { path: '/', url: upstream.url, streamsBodies: true })
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  for (const [scheme, version, ...options] of [
    ['http', 'HTTP/1.1'],
    ['http', 'HTTP/2', '--http2-prior-knowledge'],
    ['https', 'HTTP/2'],
  ] as const) {
    describe(`over ${scheme} with ${version}`, () => {
      const url = (path = '/') =>
        `${scheme}://localhost:${scheme === 'http' ? gateway.port : gateway.tlsPort}${path}`
      const ask = (...args: string[]) => curl('--ipv4', '--cacert', join(dir, 'ca.pem'), ...options, ...args)

      it('receives early hints and trailers', async () => {
        upstream.answer = (_request, response) => {
          response.writeEarlyHints({ link: '</a.css>; rel=preload' })
          response.writeHead(200, { Trailer: 'X-Sum' })
          response.write('some')
          response.addTrailers({ 'X-Sum': '42' })
          response.end(' text')
        }
        const told = await ask('--dump-header', '-', '--header', 'TE: trailers', url())
        const [hints, answer] =
          version === 'HTTP/1.1'
            ? ['HTTP/1.1 103 Early Hints', 'HTTP/1.1 200 OK']
            : ['HTTP/2 103 ', 'HTTP/2 200 ']
        const begin = `${hints}\r\nlink: </a.css>; rel=preload\r\n\r\n${answer}\r\n`
        expect(told.toLowerCase().slice(0, begin.length)).equal(begin.toLowerCase())
        expect(told)
          .match(/\r\nTrailer: X-Sum\r\n/i)
          .match(/some text/)
          .match(/X-Sum: 42\r\n/i)
      })

      it('receives complete HTTP/1.0 responses, without chunks, trailers or early hints', async () => {
        const framings = [{}, { 'content-length': 9 }, { connection: 'close' }]
        for (const headers of framings) {
          upstream.answer = (_request, response) => {
            if ('connection' in headers) response.useChunkedEncodingByDefault = false
            response.writeEarlyHints({ link: '</a.css>; rel=preload' })
            response.writeHead(200, headers)
            response.write('some')
            response.end(' text')
          }
          const told = await ask('--http1.0', '--dump-header', '-', url())
          expect(told)
            .match(/^HTTP\/1\.1 200 OK\r\n/)
            .match(/\r\n\r\nsome text$/)
          expect(told).not.match(/HTTP\/\S+ 103|rel=preload|transfer-encoding/i)
        }
      })

      it('waits for 100 Continue before a large upload, with Content-Length or in chunks', async () => {
        const seen: unknown[] = []
        upstream.answer = async (request, response) => {
          let bytes = 0
          for await (const chunk of request) bytes += (chunk as Buffer).length
          seen.push([bytes, request.headers['content-length'], request.headers.expect])
          response.end()
        }
        const upload = ['--expect100-timeout', '60', '--upload-file', join(dir, 'upload')]
        await ask(...upload, url())
        await ask(...upload, '--header', 'Transfer-Encoding: chunked', url())
        expect(seen).deep.equal([
          [3_000_000, '3000000', undefined],
          [3_000_000, undefined, undefined],
        ])
      })

      it('receives a rejection that is sent before the end of its upload', async () => {
        upstream.answer = (_request, response) => void response.writeHead(413).end('too large')
        const upload = ['--upload-file', join(dir, 'upload'), '--write-out', ' %{http_code}']
        expect(await ask(...upload, url())).equal('too large 413')
      })

      // curl 7.88 fails when it reuses such a connection (github.com/curl/curl/pull/10643).
      if (options.length > 0) return

      it("decompresses the upstream's response and reuses the connection", async () => {
        upstream.answer = (request, response) => {
          expect(request.headers['accept-encoding']).match(/gzip/)
          response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync('some text'))
        }
        const told = await ask('--compressed', '--write-out', ' %{num_connects}\n', url(), url('/2'))
        expect(told).equal('some text 1\nsome text 0\n')
      })
    })
  }
})
