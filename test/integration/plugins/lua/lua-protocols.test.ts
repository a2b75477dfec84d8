// Lua chooses the route in `rewrite`, and responds, for clients of HTTP/2, gRPC and WebSocket.
import type { ClientHttp2Session } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import type { Row } from '../../../../src/base/json.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { GrpcClient, GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { nextEvent } from '../../../support/wait.ts'

describe('Lua over protocols other than HTTP/1.1', () => {
  let lua: LuaGateway
  let grpcServer: GrpcServer
  let grpc: GrpcClient
  let sockets: WebSocketServer
  let session: ClientHttp2Session

  /** The route matches the requests with `X-To: <name>`. */
  function addRoute(name: string, service: Row): void {
    const { id } = lua.gateway.add('services', { name, host: '127.0.0.1', ...service })
    const conditions = { hosts: ['test'], paths: ['/'], headers: { 'x-to': [name] } }
    lua.gateway.add('routes', { name, service: id as string, ...conditions })
  }

  before(async () => {
    lua = await LuaGateway.start()
    grpcServer = await new GrpcServer().start()
    sockets = new WebSocketServer({ host: '127.0.0.1', port: 0 })
    sockets.on('connection', (socket) => socket.on('message', (data) => socket.send(data)))
    await nextEvent(sockets, 'listening')
    addRoute('inner', { port: lua.upstream.port, path: '/inner' })
    addRoute('grpc', { protocol: 'grpc', port: grpcServer.port })
    addRoute('socket', { port: (sockets.address() as AddressInfo).port })
    grpc = new GrpcClient(lua.gateway.tlsPort)
    session = await connectHttp2(lua.gateway.tlsPort)
  })
  beforeEach(() => lua.reset())
  after(async () => {
    session?.destroy()
    grpc?.close()
    grpcServer?.stop()
    for (const socket of sockets?.clients ?? []) socket.terminate()
    sockets?.close()
    await lua?.stop()
  })

  const rewrite = (source: string, more = {}) => lua.add('pre-function', { rewrite: [source], ...more }, {})
  const sendTo = (name: string) => `ngx.sleep(0); kong.service.request.set_header("X-To", "${name}")`

  describe('HTTP/2', () => {
    it('takes the route that rewrite chooses by the body, and keeps the body', async () => {
      await rewrite('kong.service.request.set_header("X-To", kong.request.get_raw_body())')
      const { body } = await requestHttp2(session, { ':method': 'POST', ':path': '/a' }, 'inner')
      expect(JSON.parse(body)).to.include({ url: '/inner/a', body: 'inner' })
    })

    it('misses the route whose header rewrite clears', async () => {
      await rewrite('kong.service.request.clear_header("X-To")')
      expect(JSON.parse((await requestHttp2(session, { 'x-to': 'inner' })).body).url).to.equal('/')
    })

    it('takes the route of the Host that rewrite sets', async () => {
      await rewrite('assert(kong.request.get_header("Host") == "alias"); ngx.req.set_header("Host", "test")')
      expect((await requestHttp2(session, { ':authority': 'alias' })).status).to.equal(200)
    })
  })

  describe('gRPC', () => {
    it('streams both ways on the route that rewrite chooses', async () => {
      await rewrite(sendTo('grpc'))
      const call = grpc.both()
      call.write(Buffer.from('hello'))
      expect(String((await nextEvent(call, 'data'))[0])).to.equal('told hello')
      expect((await nextEvent(call.end().resume(), 'status'))[0].code).to.equal(status.OK)
    })

    const buffering = { access: ['kong.service.request.enable_buffering()'] }
    for (const [what, phases] of Object.entries({ body_filter: { body_filter: ['local a'] }, buffering }))
      it(`gets the status and the trailers of its service in spite of ${what}`, async () => {
        await rewrite(sendTo('grpc'), phases)
        const { code, message, trailers } = await grpc.one('one', 'hello')
        expect([code, message, trailers.get('x-trailer')]).to.deep.equal([status.OK, 'hello', ['after']])
        expect(await grpc.one('fail', '')).to.include({ code: status.FAILED_PRECONDITION })
      })

    it('gets the status with which Lua replaces a buffered response', async () => {
      await rewrite(sendTo('grpc'), { ...buffering, header_filter: ['kong.response.exit(403)'] })
      expect(await grpc.one('one', 'hello')).to.include({ code: status.PERMISSION_DENIED })
    })

    const answers: [source: string, code: status, details: string][] = [
      ['kong.response.exit(403, { message = "no" })', status.PERMISSION_DENIED, 'no'],
      ['kong.response.exit(401)', status.UNAUTHENTICATED, 'Unauthenticated'],
      ['kong.response.error(429)', status.RESOURCE_EXHAUSTED, 'ResourceExhausted'],
      ['kong.response.exit(200, "gone", { ["grpc-status"] = 5 })', status.NOT_FOUND, 'gone'],
      ['kong.response.exit(200, nil, { ["Grpc-Status"] = 9, ["Grpc-Message"] = "own" })', 9, 'own'],
    ]
    for (const [source, code, details] of answers) {
      it(`gets the status ${code} for ${source} in rewrite`, async () => {
        await rewrite(source)
        expect(await grpc.one('one', 'hello')).to.include({ code, details })
      })

      it(`gets the status ${code} for ${source} in header_filter`, async () => {
        await rewrite(sendTo('grpc'), { header_filter: [source] })
        expect(await grpc.one('one', 'hello')).to.include({ code, details, message: '' })
      })
    }

    it('gets the status of a response that Lua has printed', async () => {
      await rewrite('ngx.status = 403; ngx.print("no"); ngx.exit(403)')
      expect(await grpc.one('one', 'hello')).to.include({ code: status.PERMISSION_DENIED, details: 'no' })
    })

    it("gets the bytes of a response with gRPC's content type", async () => {
      await rewrite(
        'kong.response.exit(200, "\\0\\0\\0\\0\\1\\255", { ["Content-Type"] = "application/grpc" })',
      )
      const { headers } = await requestHttp2(
        session,
        { ':method': 'POST', 'content-type': 'application/grpc' },
        '',
      )
      expect(headers).to.include({ 'content-length': '6', 'grpc-status': '0' })
    })

    it('sends the :authority that Lua sets', async () => {
      const access = [
        'kong.service.request.set_header(":authority", "a:1"); ngx.header.seen = ngx.var.upstream_host',
      ]
      await rewrite(sendTo('grpc'), { access })
      const { code, headers } = await grpc.one('one', 'hello')
      expect([code, headers?.get('seen')]).to.deep.equal([status.OK, ['a:1']])
    })
  })

  describe('WebSocket', () => {
    const open = (headers = {}) =>
      new WebSocket(`ws://127.0.0.1:${lua.gateway.port}/`, { headers: { host: 'test', ...headers } })

    it('opens on the route that rewrite chooses', async () => {
      await rewrite(`assert(kong.request.get_header("Upgrade") == "websocket"); ${sendTo('socket')}`)
      const socket = open()
      await nextEvent(socket, 'open')
      socket.send('hello')
      expect(String((await nextEvent(socket, 'message'))[0])).to.equal('hello')
      socket.terminate()
    })

    for (const [source, answer] of [
      ['kong.service.request.clear_header("X-To")', 200],
      ['kong.response.exit(403)', 403],
    ] as const)
      it(`does not open after ${source}`, async () => {
        await rewrite(source)
        const [error] = await nextEvent(open({ 'x-to': 'socket' }), 'error')
        expect(error.message).to.equal(`Unexpected server response: ${answer}`)
      })
  })
})
