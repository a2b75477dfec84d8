// Tests when a request is sent twice, and the upstream timeouts.

import net, { type AddressInfo, type Socket } from 'node:net'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import type { UpstreamFailed } from '../../../../src/proxy/http/errors.ts'
import type { Timeouts } from '../../../../src/proxy/outbound/timeouts.ts'
import { type Counter, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { deafServer } from '../../../support/network/deaf-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { forRoutesAndApis } from '../../../support/proxy/models.ts'
import { ask, connect } from '../../../support/proxy/raw-http.ts'
import { eventually } from '../../../support/wait.ts'

forRoutesAndApis('upstream connections', (model) => {
  let gateway: TestGateway

  beforeEach(async () => {
    gateway = await new TestGateway().start()
  })
  afterEach(() => gateway.stop())

  async function restart(timeouts: Partial<Timeouts>): Promise<void> {
    await gateway.stop()
    gateway = await new TestGateway({ outbound: { timeouts } }).start()
  }

  const forward = (url: string) => model.forward(gateway, { host: 'test', url })
  const failure = () => gateway.lines[0]?.fields.error as UpstreamFailed

  describe('request on a keep-alive connection that closes before the response', () => {
    /**
     * Responds to the first request on a connection, and closes the connection instead of responding to the
     * next.
     */
    class Fickle {
      readonly requests: string[] = []
      readonly #server = net.createServer((socket) => this.#serve(socket))
      end: (socket: Socket) => void = (socket) => socket.destroy()
      /** True if it closes new connections too. */
      isDown = false

      async start(): Promise<string> {
        await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve))
        return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
      }

      stop(): void {
        this.#server.close()
      }

      #serve(socket: Socket): void {
        let answered = 0
        socket.on('error', () => {})
        socket.on('data', (chunk) => {
          const [head = ''] = String(chunk).split('\r\n\r\n')
          if (!/^[A-Z]+ \//.test(head)) return
          this.requests.push(head.split(' ')[0] as string)
          if (answered > 0 || this.isDown) this.end(socket)
          else socket.write('HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n')
          answered++
        })
      }
    }

    let fickle: Fickle
    let url: string

    beforeEach(async () => {
      fickle = new Fickle()
      url = await fickle.start()
      forward(url)
      await ask(gateway.port, '/')
    })
    afterEach(() => fickle.stop())

    const status = async (method: string, body = '') =>
      (await ask(gateway.port, '/', { method, body })).status

    for (const method of ['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE']) {
      it(`retries a ${method} on a new connection if the keep-alive connection resets`, async () => {
        expect(await status(method)).equal(200)
        expect(fickle.requests).deep.equal(['GET', method, method])
      })
    }

    it('repeats a request if the upstream closes the keep-alive connection without a reset', async () => {
      fickle.end = (socket) => socket.end()
      expect(await status('GET')).equal(200)
      expect(fickle.requests).deep.equal(['GET', 'GET', 'GET'])
    })

    it('repeats a request if an unexpected body follows the previous response', async () => {
      fickle.end = (socket) => socket.write('body')
      expect(await status('GET')).equal(200)
      expect(fickle.requests).deep.equal(['GET', 'GET', 'GET'])
    })

    it('responds with 502, without repeating, if a request has a body or is not idempotent', async () => {
      expect(await status('POST')).equal(502)
      await ask(gateway.port, '/')
      // A route keeps a short body, so it can repeat an idempotent request that has one.
      expect(await status('PUT', 'body')).equal(model.isApi ? 502 : 200)
      expect(fickle.requests).deep.equal(['GET', 'POST', 'GET', 'PUT', ...(model.isApi ? [] : ['PUT'])])
    })

    it('repeats a request once, and not after a part of the response', async () => {
      fickle.isDown = true
      expect(await status('GET')).equal(502)
      expect(fickle.requests).deep.equal(['GET', 'GET', 'GET'])
      fickle.isDown = false
      await ask(gateway.port, '/')
      fickle.end = (socket) => socket.end('HTTP/1.1 100 Continue\r\n\r\n')
      expect(await status('GET')).equal(502)
      expect(fickle.requests).length(5)
    })

    it('responds with 502, without repeating, if a new connection closes', async () => {
      await gateway.stop()
      gateway = await new TestGateway().start()
      forward(url)
      fickle.isDown = true
      expect(await status('GET')).equal(502)
      expect(fickle.requests).deep.equal(['GET', 'GET'])
    })
  })

  it('counts open, busy, new, failed and reused connections', async () => {
    const upstream = await new Upstream(await freePort()).start()
    forward(upstream.url)
    const counters = new ProxyCounters(gateway.counters)
    const names = ['upstreamOpen', 'upstreamInUse', 'upstreamOpened', 'upstreamNotOpened', 'upstreamReused']
    const now = () => String(names.map((name) => counters.get(name as Counter)))
    const arrived = Promise.withResolvers<() => void>()
    upstream.answer = (_request, response) => arrived.resolve(() => response.end())
    const reply = ask(gateway.port, '/')
    const answer = await arrived.promise
    expect(now()).equal('1,1,1,0,0')
    answer()
    await reply
    await eventually(() => expect(now()).equal('1,0,1,0,0'))
    upstream.answer = undefined
    await ask(gateway.port, '/')
    await eventually(() => expect(now()).equal('1,0,1,0,1'))
    await upstream.stop()
    await eventually(() => expect(now()).equal('0,0,1,0,1'))
    expect((await ask(gateway.port, '/')).status).equal(502)
    await eventually(() => expect(now()).equal('0,0,1,1,1'))
  })

  describe('keep-alive upstream connection', () => {
    let upstream: Upstream

    beforeEach(async () => {
      upstream = await new Upstream().start()
    })
    afterEach(() => upstream.stop())

    it('closes an upstream connection after the maximum idle time', async () => {
      await gateway.stop()
      gateway = await new TestGateway({ outbound: { idleMs: 50, timeouts: { readMs: 200 } } }).start()
      forward(upstream.url)
      await ask(gateway.port, '/')
      await eventually(() => expect(new ProxyCounters(gateway.counters).get('upstreamOpen')).equal(0))
      await ask(gateway.port, '/')
      expect(upstream.connections).equal(2)
    })

    it('closes an upstream connection at once if the upstream announces that', async () => {
      forward(upstream.url)
      upstream.answer = (_request, response) =>
        response.writeHead(200, { Connection: 'keep-alive', 'Keep-Alive': 'timeout=1' }).end('fine')
      for (let i = 0; i < 3; i++) expect((await ask(gateway.port, '/')).body).equal('fine')
      expect(upstream.connections).equal(3)
    })

    it('reuses an upstream connection after a declined upgrade', async () => {
      forward(upstream.url)
      const upgrade = ['Connection', 'Upgrade', 'Upgrade', 'websocket', 'Sec-WebSocket-Version', '13']
      expect((await ask(gateway.port, '/', { headers: ['Host', 'test', ...upgrade] })).status).equal(200)
      expect((await ask(gateway.port, '/')).status).equal(200)
      expect(upstream.connections).equal(1)
    })

    it('closes an idle connection to free a slot for an upgrade request', async () => {
      await gateway.stop()
      gateway = await new TestGateway({ outbound: { socketsMax: 1 } }).start()
      forward(upstream.url)
      expect((await ask(gateway.port, '/')).status).equal(200)
      const upgrade = ['Connection', 'Upgrade', 'Upgrade', 'websocket', 'Sec-WebSocket-Version', '13']
      expect((await ask(gateway.port, '/', { headers: ['Host', 'test', ...upgrade] })).status).equal(200)
      expect(upstream.connections).equal(2)
    })
  })

  it('aborts a request whose body has another length than a plugin has set', async () => {
    const lie = (length: string) =>
      definePlugin({
        name: `says-${length}`,
        phases: { access: ({ headers }) => void headers.set('Content-Length', length) },
      })
    await gateway.stop()
    gateway = await new TestGateway({ plugins: [lie('3'), lie('9')] }).start()
    const upstream = await new Upstream().start()
    let completed = 0
    upstream.answer = (request, response) => {
      request.resume().on('end', () => {
        completed++
        response.end()
      })
    }
    for (const length of ['3', '9']) {
      const subject = model.forward(gateway, { host: `${length}.test`, url: upstream.url })
      subject.addPlugin(`says-${length}`)
      const headers = ['Host', `${length}.test`]
      const reply = await ask(gateway.port, '/', { method: 'POST', body: 'hello', headers })
      expect(reply.status).equal(502)
    }
    expect(completed).equal(0)
    await upstream.stop()
  })

  describe('upstream timeouts', () => {
    let upstream: Upstream

    beforeEach(async () => {
      upstream = await new Upstream().start()
    })
    afterEach(() => upstream.stop())

    it('responds with 504 if a connection takes longer than connectMs @slow', async () => {
      const deaf = await deafServer()
      await restart({ connectMs: 150 })
      forward(`http://127.0.0.1:${deaf.port}`)
      const since = fairClock.monotonic()
      expect((await ask(gateway.port, '/')).status).equal(504)
      expect(fairClock.monotonic() - since).within(140, 3000)
      expect(failure()).include({
        code: 'upstream-timeout',
        message: 'the upstream did not accept a connection within 150 ms',
      })
      await deaf.stop()
    })

    it('responds with 504 if the upstream stops reading an upload for sendMs @slow', async () => {
      await restart({ sendMs: 150 })
      forward(upstream.url)
      upstream.answer = (request) => void request.pause()
      const reply = await ask(gateway.port, '/', { method: 'POST', body: Buffer.alloc(32 * 1024 * 1024) })
      expect(reply.status).equal(504)
      expect(failure().message).equal('the upstream did not read any of the request for 150 ms')
    })

    it('waits for a slow client beyond the timeouts of the upstream @slow', async () => {
      await restart({ sendMs: 150, readMs: 150 })
      forward(upstream.url)
      const socket = await connect(gateway.port)
      socket.write('POST / HTTP/1.1\r\nHost: test\r\nConnection: close\r\nContent-Length: 3\r\n\r\n')
      for (const letter of 'abc') {
        await fairClock.sleep(250)
        socket.write(letter)
      }
      let reply = ''
      for await (const chunk of socket) reply += String(chunk)
      expect(reply)
        .match(/^HTTP\/1\.1 200 /)
        .include('"body":"abc"')
    })

    it('responds with 504 if the upstream is silent for readMs, but not if it continues @slow', async () => {
      await restart({ readMs: 200 })
      forward(upstream.url)
      upstream.answer = () => {}
      expect((await ask(gateway.port, '/')).status).equal(504)
      expect(failure().message).equal('the upstream sent nothing for 200 ms')
      upstream.answer = async (_request, response) => {
        for (let i = 0; i < 6; i++) {
          response.write('x')
          await fairClock.sleep(80)
        }
        response.end()
      }
      expect(await ask(gateway.port, '/')).include({ status: 200, body: 'xxxxxx' })
    })

    it('starts readMs again with each informational response', async () => {
      await restart({ readMs: 200 })
      forward(upstream.url)
      upstream.answer = async (_request, response) => {
        for (let i = 0; i < 6; i++) {
          response.writeProcessing()
          await fairClock.sleep(80)
        }
        response.end('done')
      }
      expect(await ask(gateway.port, '/')).include({ status: 200, body: 'done' })
    })
  })
})
