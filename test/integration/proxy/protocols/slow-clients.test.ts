// Tests slow clients over real sockets with small limits: which timeouts a trickle of bytes can postpone, and
// which it cannot.
import type { Socket } from 'node:net'
import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { forEachParserPathAndModel } from '../../../support/proxy/parser-paths.ts'
import { connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { eventually } from '../../../support/wait.ts'

forEachParserPathAndModel('slow clients', (lane, model) => {
  let upstream: Upstream
  let gateway: TestGateway

  async function start(options: TestGatewayOptions): Promise<void> {
    gateway = await new TestGateway({ lane, ...options }).start()
    model.forward(gateway, { host: 'test', url: upstream.url })
  }

  beforeEach(async () => {
    upstream = await new Upstream().start()
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const refusals = () => new ProxyCounters(gateway.counters).rejections
  const openRequests = () => new ProxyCounters(gateway.counters).get('open')

  /** Sends `piece` each 15 ms until the other side closes; resolves with all that came back. */
  async function trickle(socket: Socket, piece: string): Promise<string> {
    let received = ''
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => {
      received += chunk.toString('latin1')
    })
    const timer = setInterval(() => socket.write(piece), 15)
    await new Promise<void>((resolve) => socket.once('end', resolve).once('close', () => resolve()))
    clearInterval(timer)
    socket.destroy()
    return received
  }

  const get = 'GET / HTTP/1.1\r\nHost: test\r\n'
  const timeoutPage = '\r\n\r\nRequest timeout\n'
  const upload = 'POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 1000000\r\n\r\n'

  it('responds with 408 to a head that arrives too slowly, as first and as later request', async () => {
    await start({ limits: { headMs: 150 } })
    const first = await connect(gateway.port)
    first.write(get)
    const next = await connect(gateway.port)
    next.write(`${get}\r\n${get}`)
    const [one, two] = await Promise.all([trickle(first, 'x'), trickle(next, 'x')])
    expect(one)
      .match(/^HTTP\/1\.1 408 .*Server: troop/s)
      .include(model.isApi ? '"The header took too long"' : timeoutPage)
    expect(two).match(/^HTTP\/1\.1 200 .*HTTP\/1\.1 408 /s)
    expect(refusals()['slow-head']).equal(2)
  })

  it('disconnects a client that sends only empty lines', async () => {
    await start({ limits: { headMs: 150, idleMs: 150 } })
    const idle = await connect(gateway.port)
    idle.write(`${get}\r\n`)
    const all = await Promise.all([trickle(await connect(gateway.port), '\r\n'), trickle(idle, '\r\n')])
    expect(all.map((text) => /HTTP\/1\.1 408 /.test(text))).deep.equal([true, true])
  })

  it('closes a silent connection without a response, also after the idle time that follows a response @slow', async () => {
    await start({ limits: { headMs: 100, idleMs: 100 } })
    expect(await exchange(gateway.port, '')).equal('')
    expect(await exchange(gateway.port, `${get}\r\n`)).match(/^HTTP\/1\.1 200 (?!.*HTTP)/s)
    expect(refusals()['slow-head']).equal(0)
  })

  for (const port of ['plain', 'tls'] as const) {
    it(`responds with 408 to an upload below the minimum rate, and never completes it upstream (${port})`, async () => {
      await start({ limits: { upload: { graceMs: 150, bytesPerSecond: 50_000 } } })
      const gone = Promise.withResolvers<void>()
      upstream.answer = (request) => void request.on('error', () => gone.resolve()).resume()
      const socket = await (port === 'tls' ? connectTls(gateway.tlsPort) : connect(gateway.port))
      socket.write(upload)
      expect(await trickle(socket, 'x'))
        .match(/^HTTP\/1\.1 408 /)
        .include(model.isApi ? '"The body came too slowly"' : timeoutPage)
      // An API streams the body, while a route buffers it.
      if (model.isApi) await gone.promise
      await eventually(() => expect(openRequests()).equal(0))
      expect(upstream.connections).equal(model.isApi ? 1 : 0)
      expect(refusals()['slow-upload']).equal(1)
    })
  }

  it('accepts an upload at the minimum rate, although it exceeds the grace period many times', async () => {
    await start({ limits: { upload: { graceMs: 150, bytesPerSecond: 500 } } })
    const socket = await connect(gateway.port)
    socket.write('POST / HTTP/1.1\r\nHost: test\r\nConnection: close\r\nContent-Length: 2000\r\n\r\n')
    // 100 bytes each 15 ms: 300 ms, at the least.
    let sent = 0
    const timer = setInterval(() => {
      if (sent < 2000) socket.write('x'.repeat(100))
      sent += 100
    }, 15)
    let received = ''
    for await (const chunk of socket) received += String(chunk)
    clearInterval(timer)
    expect(received).match(/^HTTP\/1\.1 200 /)
  })

  it('disconnects a client that reads its response below the minimum rate, and frees the upstream connection', async () => {
    await start({ limits: { download: { graceMs: 150, bytesPerSecond: 1_000_000 } } })
    const gone = Promise.withResolvers<void>()
    const body = Buffer.alloc(1024 * 1024)
    upstream.answer = (_request, response) => {
      const more = () => {
        while (!response.destroyed && response.write(body)) {}
      }
      response.on('drain', more).on('close', () => gone.resolve())
      more()
    }
    const socket = await connect(gateway.port)
    socket.on('error', () => {})
    socket.write(`${get}\r\n`)
    socket.pause()
    const timer = setInterval(() => socket.read(1), 20)
    await gone.promise
    clearInterval(timer)
    socket.destroy()
    expect(refusals()['slow-download']).equal(1)
  })

  it('disconnects a client that sends many requests and reads no response @slow', async () => {
    await start({ limits: { download: { graceMs: 150, bytesPerSecond: 1_000_000 } } })
    upstream.answer = (_request, response) => response.end(Buffer.alloc(30_000))
    const socket = await connect(gateway.port)
    socket.on('error', () => {})
    socket.pause()
    // More than the socket buffers hold for a client that does not read.
    socket.write(`${get}\r\n`.repeat(1500))
    await eventually(() => expect(refusals()['slow-download']).equal(1))
    socket.destroy()
  })

  it('closes and counts connections above the maximum, and keeps those with a request', async () => {
    await start({ limits: { connectionsMax: 1 } })
    const kept = await connect(gateway.port)
    kept.write(`${get}Connection: close\r\nContent-Length: 2\r\n\r\na`)
    await eventually(() => expect(openRequests()).equal(1))
    expect(await exchange(gateway.port, `${get}\r\n`)).equal('')
    expect(refusals().connections).equal(1)
    kept.write('b')
    let received = ''
    for await (const chunk of kept) received += String(chunk)
    expect(received).match(/^HTTP\/1\.1 200 /)
  })

  it('applies each configured limit of a request head', async () => {
    const limits = { requestLineBytesMax: 300, fieldLineBytesMax: 400, fieldsMax: 16, headBytesMax: 1024 }
    await start({ limits })
    const status = async (bytes: string) => Number((await exchange(gateway.port, bytes)).slice(9, 12))
    const tooLarge = model.isApi ? 431 : 400
    const close = 'Connection: close\r\n'
    expect(await status(`GET /${'a'.repeat(286)} HTTP/1.1\r\nHost: test\r\n${close}\r\n`)).equal(200)
    expect(await status(`GET /${'a'.repeat(287)} HTTP/1.1\r\nHost: test\r\n${close}\r\n`)).equal(414)
    expect(await status(`${get}X: ${'y'.repeat(395)}\r\n${close}\r\n`)).equal(200)
    expect(await status(`${get}X: ${'y'.repeat(396)}\r\n${close}\r\n`)).equal(tooLarge)
    expect(await status(`${get}${'X: y\r\n'.repeat(14)}${close}\r\n`)).equal(200)
    expect(await status(`${get}${'X: y\r\n'.repeat(15)}${close}\r\n`)).equal(tooLarge)
    expect(await status(`${get}${`X: ${'y'.repeat(295)}\r\n`.repeat(4)}${close}\r\n`)).equal(tooLarge)
  })
})
