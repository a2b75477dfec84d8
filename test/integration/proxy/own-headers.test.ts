import { expect } from 'chai'
import { LuaGateway } from '../../support/plugins/lua-gateway.ts'

describe("plugins and the gateway's own headers", () => {
  let lua: LuaGateway
  before(async () => {
    lua = await LuaGateway.start({
      headers: {
        headers: ['server_tokens', 'latency_tokens', 'x-kong-request-id', 'x-kong-upstream-status'],
      },
    })
  })
  after(() => lua?.stop())
  beforeEach(() => lua.reset())

  it('gives a cache hit the same gateway headers as a response from the service', async () => {
    await lua.add('proxy-cache', { strategy: 'memory' })
    lua.upstream.answer = (_, response) => response.writeHead(404, { 'Content-Type': 'text/plain' }).end('a')
    const { via } = (await lua.send()).headers
    expect((await lua.send()).headers)
      .include({
        via,
        'x-cache-status': 'Hit',
        'x-kong-upstream-latency': '0',
        'x-kong-upstream-status': '404',
      })
      .and.include.keys('x-kong-proxy-latency', 'x-kong-response-latency')
  })

  it("lets a plugin's Server header replace the gateway's, but not the service's", async () => {
    await lua.add('response-transformer', { add: { headers: ['Server:shop'] } })
    lua.upstream.answer = (_, response) => response.end()
    expect((await lua.send()).headers.server).equal('shop')
    lua.upstream.answer = (_, response) => response.writeHead(200, { Server: 'own' }).end()
    expect((await lua.send()).headers.server).equal('own')
    await lua.add('request-termination', {})
    expect((await lua.send()).headers.server).equal('shop')
  })

  const overwrite = 'kong.response.set_header("X-Kong-Request-Id", "mine")'
  for (const [place, config] of Object.entries({
    access: { access: [overwrite] },
    header_filter: { header_filter: [overwrite] },
    'an answer': { access: [overwrite, 'kong.response.exit(200)'] },
    'a buffered response': {
      access: ['kong.service.request.enable_buffering()'],
      header_filter: [overwrite],
    },
  }))
    it(`keeps the request's id if Lua overwrites it in ${place}`, async () => {
      await lua.add('pre-function', config)
      expect((await lua.send()).headers['x-kong-request-id']).match(/^[0-9a-f]{32}$/)
    })

  it('lets a plugin remove the id and Server', async () => {
    await lua.add('response-transformer', { remove: { headers: ['Server', 'X-Kong-Request-Id'] } })
    expect((await lua.send()).headers).not.have.any.keys('server', 'x-kong-request-id')
  })

  for (const [code, status] of [
    ['ngx.exit(200)', 200],
    ['ngx.status = 403 ngx.exit(200)', 403],
  ] as const)
    it(`turns a 500 into ${status} with ${code}`, async () => {
      await lua.add('pre-function', { header_filter: [code] })
      lua.upstream.answer = (_, response) => response.writeHead(500).end('failed')
      expect(await lua.send()).include({ status, body: '' })
    })

  it('spells renamed headers as Kong does', async () => {
    await lua.add('request-transformer', { rename: { headers: ['soapaction:SOAPAction', 'a:X-B'] } })
    await lua.add('response-transformer', { rename: { headers: ['old:X-New'] } })
    lua.upstream.answer = ({ rawHeaders }, response) =>
      response.writeHead(200, { old: '1' }).end(JSON.stringify(rawHeaders))
    const { body, rawHeaders } = await lua.send('/', ['soapaction', '1', 'a', '2'])
    expect(JSON.parse(body)).include.members(['SOAPAction', 'x-b'])
    expect(rawHeaders).include('X-New')
  })
})
