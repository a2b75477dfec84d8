// Bodies of many chunks, whose memory the gateway frees as it passes them on.
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import type { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { definePlugin, type Phases } from '../../../../src/plugins/api/plugin.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { forEachProtocol } from '../../../support/proxy/protocol-variants.ts'

const body = randomBytes(3_000_000)
const digestOf = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex')

forEachProtocol('large bodies', (way) => {
  let gateway: TestGateway
  let server: http.Server

  /** The service reads the whole request, and echoes it. */
  async function start(scheme: 'http' | 'https', phases?: Phases): Promise<void> {
    const echo: http.RequestListener = async (request, response) => response.end(await buffer(request))
    const pair = { cert: certificate, key: certificateKey }
    server = scheme === 'http' ? http.createServer(echo) : https.createServer(pair, echo)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const outbound = { tlsContext: new UpstreamTlsContext({ authorities: certificate, verify: true }) }
    const plugins = phases ? [definePlugin({ name: 'keeping', phases })] : []
    gateway = await new TestGateway({ lane: way.lane, outbound, plugins }).start()
    const url = `${scheme}://localhost:${(server.address() as AddressInfo).port}`
    const subject = route.forward(gateway, { host: 'test', url })
    if (phases) subject.addPlugin('keeping')
  }

  afterEach(async () => {
    await gateway.stop()
    server.close()
  })

  /** Reads more slowly than the gateway writes, so that chunks have to wait. */
  async function expectEcho(sent = body): Promise<void> {
    const response = await way.begin(gateway, '/', { method: 'POST', body: sent }).answer
    const chunks: Buffer[] = []
    for await (const chunk of response.body) chunks.push(await nextTurn(chunk))
    expect(digestOf(Buffer.concat(chunks))).equal(digestOf(sent))
  }

  for (const scheme of ['http', 'https'] as const) {
    it(`passes them on unchanged in both directions, over ${scheme}`, async () => {
      await start(scheme)
      await Promise.all([expectEcho(), expectEcho()])
    })
  }

  it('does not free the chunks of a response that a plugin observes @slow', async () => {
    const chunks: Uint8Array[] = []
    const observer = { onHead() {}, onData: (chunk: Uint8Array) => void chunks.push(chunk), onEnd() {} }
    await start('http', { access: (request) => void request.observeResponse(observer) })
    await expectEcho()
    expect(digestOf(Buffer.concat(chunks))).equal(digestOf(body))
  })

  for (const sent of [body.subarray(0, 10_000), body]) {
    it(`gives ${sent.length} bytes to the service and to a plugin that does not await them @slow`, async () => {
      const read = Promise.withResolvers<Buffer>()
      await start('http', { access: (request) => void read.resolve(request.readBody()) })
      await expectEcho(sent)
      expect(digestOf(await read.promise)).equal(digestOf(sent))
    })
  }

  type Listen = (stream: Readable, keep: (chunk: Buffer) => void) => void
  const listeners: Record<string, Listen> = {
    'listens to it at once': (stream, keep) => stream.on('data', keep),
    'listens to it later': (stream, keep) => setImmediate(() => stream.on('data', keep)),
    'iterates over it later': (stream, keep) =>
      setImmediate(() => stream.once('data', () => stream.forEach(keep))),
  }

  for (const [how, listen] of Object.entries(listeners)) {
    it(`does not free the chunks of a request for a plugin that ${how} @slow`, async () => {
      const kept: [chunk: Buffer, bytes: number][] = []
      const keep = (chunk: Buffer) => void kept.push([chunk, chunk.length])
      await start('http', { access: ({ incoming }) => void listen(incoming.body as Readable, keep) })
      await expectEcho()
      expect(kept.length).above(2)
      expect(kept.filter(([chunk, bytes]) => chunk.length !== bytes).length).equal(0)
    })
  }
})
