// Bytes that the gateway has accepted for a client are delivered before its response is broken off.
import { randomBytes } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { constants } from 'node:http2'
import type { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { gzipSync, constants as zlib } from 'node:zlib'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import {
  endHeaders,
  endStream,
  FrameClient,
  fields,
  frame,
  plain,
  request,
  settings,
  types,
  windowUpdate,
} from '../../../support/proxy/http2-frames.ts'
import { route } from '../../../support/proxy/models.ts'
import { forEachProtocol } from '../../../support/proxy/protocol-variants.ts'
import { connect, connectTls } from '../../../support/proxy/raw-http.ts'
import { type ScriptedCall, ScriptedGrpcService } from '../../../support/proxy/scripted-grpc-service.ts'
import { nextEvent, until } from '../../../support/wait.ts'

const events = Array.from({ length: 3000 }, () => `data: ${randomBytes(46).toString('hex')}\n\n`)
const burst = Buffer.from(events.join(''))

const plugins = [
  definePlugin({ name: 'pipes', phases: { headers: (response) => response.pipeBody((body) => body) } }),
  definePlugin({
    name: 'fails-late',
    phases: {
      headers: (response) =>
        response.pipeBody(async function* () {
          yield burst
          throw new Error('no more of this')
        }),
    },
  }),
]

/** Returns the bytes that arrived before the response was aborted. */
async function readToBreak(body: Readable): Promise<Buffer> {
  const chunks: Buffer[] = []
  await new Promise((resolve) => body.on('data', (chunk) => chunks.push(chunk)).on('error', resolve))
  return Buffer.concat(chunks)
}

function dataBytesOf({ frames }: FrameClient): number {
  return frames.reduce((sum, { type, payload }) => sum + (type === types.data ? payload.length : 0), 0)
}

forEachProtocol('a response that is broken off after a burst', (way) => {
  let upstream: Upstream
  let gateway: TestGateway

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane: way.lane, plugins }).start()
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  async function expectBurst(plugin: string | undefined, chunks: readonly (string | Buffer)[], head = {}) {
    const subject = route.forward(gateway, { path: '/', url: upstream.url })
    if (plugin) subject.addPlugin(plugin)
    upstream.answer = (_, response) => {
      response.writeHead(200, { 'X-Accel-Buffering': 'no', ...head })
      for (const chunk of chunks)
        response.write(chunk, () => chunk === chunks.at(-1) && response.socket?.end())
    }
    const received = await readToBreak((await way.begin(gateway, '/').answer).body)
    expect(received.length).to.equal(burst.length)
    expect(received.equals(burst)).to.equal(true)
  }

  it('arrives without a plugin', () => expectBurst(undefined, events))

  it('arrives through a plugin', () => expectBurst('pipes', events))

  it('arrives through a plugin and a buffer', () =>
    expectBurst('pipes', events, { 'X-Accel-Buffering': 'yes' }))

  it('arrives through a decoder', () =>
    expectBurst('pipes', [gzipSync(burst, { finishFlush: zlib.Z_SYNC_FLUSH })], {
      'Content-Encoding': 'gzip',
    }))

  if (way.isHttp2)
    it('waits for a client that reads late', async () => {
      route.forward(gateway, { path: '/', url: upstream.url }).addPlugin('pipes')
      // This exceeds the window of HTTP/2, but does not pause the service.
      const part = burst.subarray(0, 100_000)
      upstream.answer = (_, response) =>
        void response.setHeader('X-Accel-Buffering', 'no').write(part, () => response.socket?.end())
      const client = await FrameClient.connect(gateway.tlsPort)
      client.send(request(1))
      await until(() => gateway.lines.length > 0)
      client.send(windowUpdate(0, part.length), windowUpdate(1, part.length))
      expect(await client.fate(1)).to.equal(`reset ${constants.NGHTTP2_INTERNAL_ERROR}`)
      client.close()
      expect(dataBytesOf(client)).to.equal(part.length)
    })

  it('arrives if the plugin fails', () => expectBurst('fails-late', ['first']))
})

for (const isEncrypted of [false, true])
  describe(`a response to HTTP/1.0 without a length${isEncrypted ? ', over TLS' : ''}`, () => {
    let upstream: Upstream
    let gateway: TestGateway

    beforeEach(async () => {
      upstream = await new Upstream().start()
      gateway = await new TestGateway({ graceMs: 0 }).start()
      route.forward(gateway, { path: '/', url: upstream.url })
    })
    afterEach(async () => {
      await gateway.stop()
      await upstream.stop()
    })

    /** Calls `next` once the client has the first part of the body. Returns how the connection ends. */
    async function endAfter(next: (response: ServerResponse, client: Socket) => void): Promise<string> {
      const begun = Promise.withResolvers<ServerResponse>()
      upstream.answer = (_, response) => void response.write('first', () => begun.resolve(response))
      const client = await (isEncrypted ? connectTls(gateway.tlsPort) : connect(gateway.port))
      let text = ''
      client.on('data', (chunk) => {
        text += chunk
      })
      client.write('GET / HTTP/1.0\r\nHost: test\r\n\r\n')
      await until(() => text.endsWith('first'))
      const ended = nextEvent(client, 'end').then(
        () => `end after ${text.slice(-4)}`,
        ({ code }) => code,
      )
      next(await begun.promise, client)
      return ended
    }

    it('is closed in order if it is complete', async () => {
      expect(await endAfter((response) => response.end(`${burst}last`))).to.equal('end after last')
    })

    it('is reset if the service breaks off', async () => {
      expect(await endAfter((response) => response.socket?.end())).to.equal('ECONNRESET')
    })

    it('is reset if the client half-closes', async () => {
      expect(await endAfter((_, client) => client.end())).to.equal('ECONNRESET')
    })

    it('is reset if the gateway stops', async () => {
      expect(await endAfter(() => void gateway.stop())).to.equal('ECONNRESET')
    })
  })

describe('a gRPC response that is broken off while its client has no window', () => {
  const message = `\0\0\0\x03\xe8${'m'.repeat(1000)}`
  const messages = 50
  const initialWindowSize = 4
  let service: ScriptedGrpcService
  let gateway: TestGateway
  let client: FrameClient

  afterEach(async () => {
    client.close()
    service.stop()
    await gateway.stop()
  })

  /** Resolves when the gateway has logged the failure. */
  async function call(
    type: string,
    end: (call: ScriptedCall) => void,
    options: TestGatewayOptions = {},
    isOpen = false,
  ) {
    const answer = (call: ScriptedCall) => {
      call.head()
      for (let sent = 0; sent < messages; sent++) call.data(message)
      end(call)
    }
    service = await new ScriptedGrpcService(answer, isOpen).start()
    gateway = await new TestGateway(options).start()
    const subject = route.forward(gateway, { host: 'test', url: `grpc://127.0.0.1:${service.port}` })
    if (type === 'grpc-web') subject.addPlugin(type, await route.complete(type, {}))
    client = await FrameClient.connect(gateway.tlsPort)
    const head = [
      ...plain.with(1, 'POST').with(5, '/a.B/c'),
      'content-type',
      `application/${type}`,
      'te',
      'trailers',
    ]
    client.send(
      settings([initialWindowSize, 0]),
      frame('headers', endHeaders, 1, fields(head)),
      frame('data', isOpen ? 0 : endStream, 1, Buffer.alloc(5)),
    )
    await until(() => gateway.lines.length > 0)
  }

  const reset = (call: ScriptedCall) => void call.reset(constants.NGHTTP2_ENHANCE_YOUR_CALM)
  const disconnect = (call: ScriptedCall) => call.disconnect()
  const cases = [
    ['grpc', reset, `reset ${constants.NGHTTP2_ENHANCE_YOUR_CALM}`],
    ['grpc', disconnect, 'answered'],
    ['grpc-web', reset, `reset ${constants.NGHTTP2_INTERNAL_ERROR}`],
    ['grpc-web', disconnect, `reset ${constants.NGHTTP2_INTERNAL_ERROR}`],
  ] as const
  for (const [type, end, fate] of cases) {
    it(`has all messages of ${type} before a ${end.name}`, async () => {
      await call(type, end)
      client.send(windowUpdate(1, 65_535))
      expect(await client.fate(1)).to.equal(fate)
      expect(dataBytesOf(client)).to.equal(messages * message.length)
    })
  }

  const impatient = { limits: { download: { graceMs: 200, bytesPerSecond: 0 } } }

  for (const type of ['grpc', 'grpc-web'])
    it(`is reset if a client of ${type} never reads @slow`, async () => {
      await call(type, reset, impatient)
      expect(await client.fate(1)).to.equal(`reset ${constants.NGHTTP2_INTERNAL_ERROR}`)
    })

  it('is reset if the client never reads, but keeps sending @slow', async () => {
    await call('grpc', reset, impatient, true)
    const sending = setInterval(() => client.send(frame('data', 0, 1, Buffer.alloc(5))), 20)
    const fate = await client.fate(1).finally(() => clearInterval(sending))
    expect(fate).to.equal(`reset ${constants.NGHTTP2_INTERNAL_ERROR}`)
  })
})
