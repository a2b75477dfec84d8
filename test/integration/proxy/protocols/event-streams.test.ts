// Responses that consist of many small chunks, with TLS on both sides.
import type { ServerResponse } from 'node:http'
import https from 'node:https'
import { type AddressInfo, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { mock } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route, type Subject } from '../../../support/proxy/models.ts'
import { forEachParserPath } from '../../../support/proxy/parser-paths.ts'
import { begin, connect, exchange } from '../../../support/proxy/raw-http.ts'
import { nextEvent, until } from '../../../support/wait.ts'

const events = Array.from({ length: 20 }, (_, i) => `data: ${i}\n\n`)
const request = 'GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n'
const eventsIn = (received: string) => received.match(/data: \d+\n\n/g) ?? []

/** Turns the first chunk into all events, and then fails. */
const failsLate = definePlugin({
  name: 'fails-late',
  phases: {
    headers(response) {
      response.pipeBody(async function* (body) {
        for await (const _ of body) {
          for (const event of events) yield Buffer.from(event)
          throw new Error('no more of this')
        }
      })
    },
  },
})

forEachParserPath('an event stream', (lane) => {
  let respond: (response: ServerResponse) => void
  let gateway: TestGateway
  let subject: Subject
  const service = https.createServer({ cert: certificate, key: certificateKey }, (_, response) =>
    respond(response),
  )

  before(() => nextEvent(service.listen(0, '127.0.0.1'), 'listening'))
  after(() => void service.close())
  beforeEach(async () => {
    const tlsContext = new UpstreamTlsContext({ authorities: certificate, verify: false })
    gateway = await new TestGateway({ lane, plugins: [failsLate], outbound: { tlsContext } }).start()
    const url = `https://127.0.0.1:${(service.address() as AddressInfo).port}`
    subject = route.forward(gateway, { host: 'test', url })
  })
  afterEach(async () => {
    mock.restoreAll()
    await gateway.stop()
    service.closeAllConnections()
  })

  async function openStream() {
    const opened = Promise.withResolvers<ServerResponse>()
    respond = (response) => {
      response.flushHeaders()
      opened.resolve(response)
    }
    const { body } = await begin(gateway.tlsPort, '/', { tls: {} }).answer
    return { body: body.on('error', () => {}), response: await opened.promise }
  }

  it('delivers each event without waiting for a later one', async () => {
    const { body, response } = await openStream()
    for (const event of events) {
      response.write(event)
      expect(String(await nextEvent(body, 'data'))).to.equal(event)
    }
  })

  // node:http batches the writes of the other parser path.
  if (lane === 'fast')
    it('sends the events of one read in one write', async () => {
      const { body, response } = await openStream()
      const write = mock.method(Socket.prototype, 'write')
      for (const event of events) response.write(event)
      await nextEvent(body, 'data')
      const toClient = write.mock.calls.filter((call) => (call.this as Socket).localPort === gateway.tlsPort)
      expect(toClient.map((call) => eventsIn(String(call.arguments[0])))).to.deep.equal([events])
    })

  async function expectAllEventsAndNoEnd(): Promise<void> {
    const clients = Array.from({ length: 16 }, () => exchange(gateway.tlsPort, request, 'tls'))
    for (const received of await Promise.all(clients)) {
      expect(eventsIn(received)).to.deep.equal(events)
      expect(received).to.not.include('\r\n0\r\n\r\n')
    }
  }

  it('delivers all events before the service aborts the response', async () => {
    respond = (response) => {
      for (const event of events)
        response.write(event, () => event === events.at(-1) && response.socket?.end())
    }
    await expectAllEventsAndNoEnd()
  })

  it('delivers all bytes to a slow client without a buffer before the service aborts the response', async () => {
    const write = mock.method(Socket.prototype, 'write')
    const opened = Promise.withResolvers<ServerResponse>()
    respond = (response) => opened.resolve(response.setHeader('X-Accel-Buffering', 'no'))
    const client = (await connect(gateway.port)).pause()
    client.write(request)
    const response = await opened.promise
    const toClient = () =>
      write.mock.calls
        .map((call) => call.this as Socket)
        .findLast(({ localPort }) => localPort === gateway.port)
    // The socket buffers fill first. The gateway's own buffer must keep some free space, or it would stop
    // reading.
    let sent = 0
    for (; !toClient()?.writableLength; sent += 20_000) {
      const before = toClient()?.bytesWritten ?? 0
      response.write('~'.repeat(20_000))
      while ((toClient()?.bytesWritten ?? 0) < before + 20_000) await nextTurn()
    }
    response.socket?.end()
    await until(() => gateway.lines.length > 0)
    expect((await text(client)).replace(/[^~]/g, '').length).to.equal(sent)
  })

  it('delivers all events before a plugin fails', async () => {
    subject.addPlugin(failsLate.name)
    respond = (response) => response.write('first')
    await expectAllEventsAndNoEnd()
  })
})
