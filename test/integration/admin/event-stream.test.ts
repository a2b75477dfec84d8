// Server-sent events through the proxy: responses that never end, and in which silence is normal.

import type { ServerResponse } from 'node:http'
import type { Readable } from 'node:stream'
import { expect } from 'chai'
import { Agent } from 'undici'
import { Upstream } from '../../../src/testing/upstream.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { route } from '../../support/proxy/models.ts'
import { trusting } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

for (const scheme of ['http', 'https'] as const) {
  describe(`server-sent events over ${scheme}`, () => {
    let upstream: Upstream
    let gateway: TestGateway
    let client: Agent

    beforeEach(async () => {
      upstream = await new Upstream().start()
      client = new Agent({ connect: { ca: String(trusting.ca), servername: 'localhost' } })
    })

    afterEach(async () => {
      await client.destroy()
      await gateway.stop()
      await upstream.stop()
    })

    /** Opens a stream, and returns both ends: the upstream's response and the client's reader. */
    async function open(options: TestGatewayOptions = {}): Promise<EventStream> {
      gateway = await new TestGateway(options).start()
      route.forward(gateway, { path: '/', url: upstream.url }).addPlugin('recorder')
      const source = Promise.withResolvers<ServerResponse>()
      upstream.answer = (_request, response) => {
        response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
        source.resolve(response)
      }
      const port = scheme === 'http' ? gateway.port : gateway.tlsPort
      const { headers, body } = await client.request({
        origin: `${scheme}://127.0.0.1:${port}`,
        path: '/events',
        method: 'GET',
      })
      expect(headers).include({ 'content-type': 'text/event-stream' })
      body.on('error', () => {})
      return new EventStream(await source.promise, body)
    }

    it('forwards server-sent events one at a time, as the upstream sends them', async () => {
      const events = await open()
      for (let i = 0; i < 50; i++) {
        events.send(i)
        expect(await events.read()).equal(`data: ${i}\n\n`)
      }
    })

    it('keeps an event stream open through silence that exceeds the idle timeouts of both sides @slow', async () => {
      const events = await open({ outbound: { idleMs: 80 }, inboundTimeoutMs: 80 })
      events.send(1)
      expect(await events.read()).equal('data: 1\n\n')
      await fairClock.sleep(400)
      events.send(2)
      expect(await events.read()).equal('data: 2\n\n')
    })

    it('keeps an event stream open as long as comments arrive within the read timeout @slow', async () => {
      const events = await open({ outbound: { timeouts: { readMs: 250 } } })
      for (let i = 0; i < 8; i++) {
        events.source.write(': still here\n\n')
        expect(await events.read()).equal(': still here\n\n')
        await fairClock.sleep(60)
      }
      const code = scheme === 'http' ? 'UND_ERR_SOCKET' : 'ERR_HTTP2_STREAM_ERROR'
      expect(await events.read().catch((error) => error.code)).equal(code)
    })

    it('aborts an event stream upstream when the client disconnects, and logs it', async () => {
      const events = await open()
      events.send(1)
      await events.read()
      const ended = nextEvent(events.source, 'close')
      events.body.destroy()
      await ended
      expect((await gateway.record()).response).include({ status: 200 })
    })
  })
}

class EventStream {
  readonly source: ServerResponse
  readonly body: Readable

  constructor(source: ServerResponse, body: Readable) {
    this.source = source
    this.body = body
  }

  send(data: number): void {
    this.source.write(`data: ${data}\n\n`)
  }

  /** Resolves with the next piece when it arrives. */
  async read(): Promise<string> {
    let chunk = this.body.read()
    for (; chunk === null; chunk = this.body.read()) await nextEvent(this.body, 'readable')
    return String(chunk)
  }
}
