// The programs of nghttp2, and Go's net/http, as clients of HTTP/2 on either port.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'

for (const scheme of ['http', 'https'])
  describe(`clients of HTTP/2 over ${scheme}`, () => {
    let upstream: Upstream
    let gateway: TestGateway
    let url: string

    beforeEach(async () => {
      upstream = await new Upstream().start()
      gateway = await new TestGateway().start()
      route.forward(gateway, { path: '/', url: upstream.url, streamsBodies: true })
      url = `${scheme}://127.0.0.1:${scheme === 'http' ? gateway.port : gateway.tlsPort}/`
    })
    afterEach(async () => {
      await gateway.stop()
      await upstream.stop()
    })

    const handleWith = (body: string) => {
      upstream.answer = (_request, response) => void response.end(body)
    }

    describe('nghttp', () => {
      let program: string

      before(function () {
        program = requireProgram(this, 'nghttp')
      })

      // github.com/haproxy/haproxy/issues/1498
      it('decodes responses with a header table of any size', async () => {
        handleWith('a')
        for (const sizes of [[0], [100], [4096], [65_536], [0, 4096]]) {
          const options = sizes.map((size) => `--header-table-size=${size}`)
          expect(await runProgram(program, ...options, '--multiply=3', url), `${sizes}`).equal('aaa')
        }
      })

      it('sends padding, priorities and CONTINUATION frames', async () => {
        // The 24 kB of headers pass the gateway, and are too many for the upstream.
        const output = await runProgram(program, '--verbose', '--padding=255', '--continuation', url)
        expect(output).include(':status: 431').and.include('via: ')
      })

      it('downloads 3 MB through a window of 1 kB', async () => {
        handleWith('a'.repeat(3_000_000))
        expect((await runProgram(program, '--window-bits=10', url)).length).equal(3_000_000)
      })
    })

    describe('h2load', () => {
      it('completes 3,000 requests on a connection that stays at the limit of streams', async function () {
        handleWith('a')
        const options = ['--requests=3000', '--max-concurrent-streams=100']
        expect(await runProgram(requireProgram(this, 'h2load'), ...options, url))
          .include('Application protocol: h2')
          .include('3000 succeeded')
      })
    })

    describe('Go', () => {
      let dir: string
      let program: string

      before(async function () {
        const go = requireProgram(this, 'go')
        dir = await mkdtemp(join(tmpdir(), 'troop-http2-'))
        program = await buildGoProgram(go, 'http2-client', dir)
      })
      after(async () => {
        if (dir) await rm(dir, { recursive: true })
      })

      /** So many uploads make the gateway shrink their windows, and each is larger than its window. */
      const upload = async () => JSON.parse(await runProgram(program, url, '80', '2500000'))

      it('receives the echo of each of 80 uploads while it is still sending them', async () => {
        // On a busy machine, the upstream could close an idle connection just as a later upload reuses it.
        upstream.answer = (request, response) => void request.pipe(response.setHeader('Connection', 'close'))
        expect(await upload()).deep.equal({ '200 echo': 80 })
      })

      it('gets the rejections of 80 uploads that it has not finished', async () => {
        upstream.answer = (_request, response) => void response.writeHead(413).end('too large')
        expect(await upload()).deep.equal({ '413 too large': 80 })
      })
    })
  })
