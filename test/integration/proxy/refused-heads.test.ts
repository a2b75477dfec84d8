import { expect } from 'chai'
import { LuaGateway } from '../../support/plugins/lua-gateway.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { exchange } from '../../support/proxy/raw-http.ts'

describe('global plugins and rejected request heads', () => {
  let lua: LuaGateway
  before(async () => {
    lua = await LuaGateway.start()
  })
  after(() => lua?.stop())

  const origin = 'https://shop.test'
  const long = `/?${'a'.repeat(9000)}`
  beforeEach(async () => {
    lua.reset()
    await lua.add('cors', { origins: [origin, 'https://other.test'] }, {})
    await lua.add('pre-function', { rewrite: ['kong.response.exit(200)'] }, {})
  })

  for (const [fault, status, target, headers, method] of [
    ['a long line', 414, long, [], 'GET'],
    ['a long cookie', 400, '/', ['Cookie', 'a'.repeat(17_000)], 'GET'],
    ['two hosts', 400, '/', ['Host', 'other'], 'GET'],
    ['TRACE', 405, '/', [], 'TRACE'],
  ] as const)
    it(`runs the response and log phases, and no others, for ${fault}`, async () => {
      const send = [target, [...headers, 'Origin', origin], { method }] as const
      const response = await lua.send(...send)
      expect(response.status).equal(status)
      expect(response.headers).include({ 'access-control-allow-origin': origin, connection: 'close' })
      expect(response.body).include(response.headers['x-kong-request-id'])
      expect(await lua.recordOf(...send))
        .nested.include({ 'response.status': status, 'request.method': method })
        .and.not.have.nested.property('request.headers.cookie')
      expect(lua.upstream.requests).equal(0)
    })

  it('logs a head that is too large for the parser', async () => {
    expect(await lua.recordOf('/', ['Cookie', 'a'.repeat(200_000)])).nested.include({
      'response.status': 400,
    })
  })

  it('responds to the request before a rejected one, and not to the request after it', async () => {
    const requests = ['/', long, '/'].map((target) => `GET ${target} HTTP/1.1\r\nHost: test\r\n\r\n`)
    const text = await exchange(lua.gateway.port, requests.join(''))
    expect(text.match(/(?<=HTTP\/1.1 )\d+/g)).deep.equal(['200', '414'])
  })

  it('runs those phases over HTTP/2', async () => {
    const session = await connectHttp2(lua.gateway.port, null)
    const { status, headers } = await requestHttp2(session, { ':path': long, origin })
    session.destroy()
    expect([status, headers['access-control-allow-origin']]).deep.equal([414, origin])
  })

  it('parses no request from the body of a rejected head, even if a plugin turns the rejection into a success', async () => {
    await lua.add(
      'post-function',
      { header_filter: ['ngx.status = 200 ngx.header.connection = "keep-alive"'] },
      {},
    )
    const inner = 'GET / HTTP/1.1\r\nHost: test\r\n\r\n'
    for (const field of [
      `Content-Length: ${inner.length}`,
      'Transfer-Encoding: chunked',
      'Connection: upgrade\r\nUpgrade: websocket',
    ]) {
      const text = await exchange(
        lua.gateway.port,
        `GET ${long} HTTP/1.1\r\nHost: test\r\n${field}\r\n\r\n${inner}${inner}`,
      )
      expect(text.match(/HTTP\/1.1 \d+/g), field).deep.equal(['HTTP/1.1 200'])
    }
    expect(lua.upstream.requests).equal(0)
  })
})
