// Paths and queries with bytes beyond ASCII. hostile/targets.ts has the ones that are rejected.
import type { Socket } from 'node:net'
import { expect } from 'chai'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { route } from '../../../support/proxy/models.ts'
import { forEachParserPathAndModel } from '../../../support/proxy/parser-paths.ts'
import { connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { nextEvent } from '../../../support/wait.ts'

const cafe = Buffer.from('café').toString('latin1')
const get = (target: string, more = '') => `GET ${target} HTTP/1.1\r\nHost: test\r\n${more}\r\n`
const last = (target: string) => get(target, 'Connection: close\r\n')

/** Returns the response, once the upstream's JSON has ended. */
async function send(socket: Socket, request: string): Promise<string> {
  socket.write(request, 'latin1')
  let text = ''
  while (!/\}\s*(?:0\r\n\r\n)?$/.test(text)) text += (await nextEvent(socket, 'data'))[0]
  return text
}

forEachParserPathAndModel('a target that is not percent-encoded', (lane, model) => {
  let gateway: TestGateway
  let upstream: Upstream
  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane }).start()
    model.forward(gateway, { path: '/', url: upstream.url })
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  async function askOverHttp2(path: string) {
    const session = await connectHttp2(gateway.port, null)
    return requestHttp2(session, { ':path': path }).finally(() => session.destroy())
  }

  for (const scheme of ['http', 'https']) {
    it(`arrives encoded, however often a connection is used: ${scheme}`, async () => {
      const socket = await (scheme === 'http' ? connect(gateway.port) : connectTls(gateway.tlsPort))
      const post = `POST /${cafe} HTTP/1.1\r\nHost: test\r\nContent-Length: 5\r\n\r\n${cafe}`
      for (let i = 0; i < 15; i++) {
        expect(await send(socket, get('/plain'))).include('"url":"/plain"')
        expect(await send(socket, get(`/${cafe}?q=${cafe}`))).include('"url":"/caf%C3%A9?q=caf%C3%A9"')
        expect(await send(socket, post))
          .include('"url":"/caf%C3%A9"')
          .include('"content-length":"5"')
      }
      socket.destroy()
    })
  }

  it('arrives encoded over HTTP/2 as well', async () => {
    expect(JSON.parse((await askOverHttp2(`/${cafe}?q=${cafe}`)).body).url).equal('/caf%C3%A9?q=caf%C3%A9')
  })

  it('is checked by the security plugin of its route', async () => {
    route.forward(gateway, { path: '/r/café', url: upstream.url }).addPlugin('key-auth')
    route.forward(gateway, { path: '/a', url: upstream.url }).addPlugin('key-auth')
    for (const path of [`/r/${cafe}`, `/a/${cafe}`]) {
      expect(await exchange(gateway.port, last(path)), path).match(/^HTTP\/1.1 401/)
      expect((await askOverHttp2(path)).status, path).equal(401)
    }
  })

  it('is rejected with the cause if it is pipelined', async () => {
    const text = await exchange(gateway.port, get('/first') + last(`/${cafe}`))
    expect(text).match(/^HTTP\/1.1 200.*HTTP\/1.1 400.*have to be percent-encoded/s)
  })
})
