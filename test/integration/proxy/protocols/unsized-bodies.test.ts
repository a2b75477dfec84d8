// Request bodies without a length, for upstreams that may not be able to read chunks.
import net, { type AddressInfo } from 'node:net'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { forEachProtocolAndModel } from '../../../support/proxy/protocol-variants.ts'
import type { RawRequest } from '../../../support/proxy/raw-http.ts'
import { nextEvent } from '../../../support/wait.ts'

/** Reads as many bytes as `Content-Length` announces, and responds with them, as wsgiref does. */
class OldServer {
  version = '1.0'
  status = '200 OK'
  readonly heads: string[] = []
  readonly #server = net.createServer((socket) => {
    let text = ''
    socket.on('error', () => {})
    socket.on('data', (chunk) => {
      text += chunk.toString('latin1')
      const [head = '', body = ''] = text.split('\r\n\r\n')
      const length = Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0)
      if (!text.includes('\r\n\r\n') || body.length < length || socket.writableEnded) return
      this.heads.push(head)
      socket.end(`HTTP/${this.version} ${this.status}\r\n\r\n${body.slice(0, length)}`, 'latin1')
    })
  })

  async start(): Promise<this> {
    await nextEvent(this.#server.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  stop(): void {
    this.#server.close()
  }
}

const inPieces = (...body: string[]): RawRequest => ({ method: 'POST', body })

forEachProtocolAndModel('request bodies without Content-Length', (way, model) => {
  let gateway: TestGateway
  let old: OldServer

  beforeEach(async () => {
    old = await new OldServer().start()
    const doubled = definePlugin({
      name: 'doubled',
      phases: {
        access: (request) =>
          void request.pipeBody(async function* (body) {
            for await (const chunk of body) yield Buffer.concat([chunk, chunk])
          }),
      },
    })
    const peeks = definePlugin({
      name: 'peeks',
      phases: { access: async (request) => void (await request.readBody(3).catch(() => undefined)) },
    })
    gateway = await new TestGateway({
      lane: way.lane,
      heldBytesMax: 10_000,
      diskBytes: 0,
      plugins: [doubled, peeks],
    }).start()
  })
  afterEach(async () => {
    await gateway.stop()
    old.stop()
  })

  it('sends a body with Content-Length to an HTTP/1.0 upstream, from the first request on', async () => {
    model.forward(gateway, { host: 'test', url: old.url })
    for (const body of [['hello ', 'world'], ['x'.repeat(10_000)], ['']])
      expect(await way.ask(gateway, '/', inPieces(...body))).include({ status: 200, body: body.join('') })
    expect(old.heads.join()).not.match(/transfer-encoding/i)
  })

  it('sends a body that plugins have changed with Content-Length', async () => {
    const subject = model.forward(gateway, { host: 'test', url: old.url })
    subject.addPlugin('doubled')
    expect((await way.ask(gateway, '/', { method: 'POST', body: 'hello' })).body).equal('hellohello')
  })

  it('sends a body whose last chunk was more than a plugin wanted to read', async () => {
    model.forward(gateway, { host: 'test', url: old.url }).addPlugin('peeks')
    expect(await way.ask(gateway, '/', inPieces('hello'))).include({ status: 200, body: 'hello' })
  })

  it('responds with 411 if the body is too large to buffer for an HTTP/1.0 upstream', async () => {
    model.forward(gateway, { host: 'test', url: old.url })
    await way.ask(gateway, '/')
    const { status, body } = await way.ask(gateway, '/', inPieces('x'.repeat(20_000)))
    expect(status).equal(411)
    expect(body).include('more than 10000 bytes (proxy.held_body_max) needs a Content-Length')
    expect(old.heads).length(1)
  })

  it('responds with 502 if an upstream turns out to speak HTTP/1.0 after it got chunks', async () => {
    model.forward(gateway, { host: 'test', url: old.url })
    expect((await way.ask(gateway, '/', inPieces('x'.repeat(20_000)))).status).equal(502)
    expect(String(gateway.lines.at(-1)?.fields.error)).match(/speaks HTTP\/1\.0/)
  })

  it('sends chunks if the last successful response was HTTP/1.1', async () => {
    model.forward(gateway, { host: 'test', url: old.url, streamsBodies: true })
    old.version = '1.1'
    await way.ask(gateway, '/')
    Object.assign(old, { version: '1.0', status: '503 Busy' })
    for (let i = 0; i < 2; i++) expect((await way.ask(gateway, '/', inPieces('hello'))).status).equal(503)
    expect(old.heads.slice(1).every((head) => /transfer-encoding: chunked/i.test(head))).equal(true)
  })

  it('streams a body to an upstream that has not responded yet', async () => {
    const upstream = await new Upstream().start()
    upstream.answer = (request, response) => request.pipe(response)
    model.forward(gateway, { host: 'test', url: upstream.url, streamsBodies: true })
    const begun = way.begin(gateway, '/', { method: 'POST', body: ['one'], isOpen: true })
    const { body } = await begun.answer
    expect(String((await nextEvent(body, 'data'))[0])).equal('one')
    begun.body.end('two')
    expect(String((await nextEvent(body, 'data'))[0])).equal('two')
    await upstream.stop()
  })
})
