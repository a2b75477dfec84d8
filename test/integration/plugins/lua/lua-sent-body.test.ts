import { createSocket } from 'node:dgram'
import { expect } from 'chai'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { nextEvent } from '../../../support/wait.ts'

describe("the request's body in the later phases of Lua", () => {
  let lua: LuaGateway
  before(async () => {
    lua = await LuaGateway.start({ heldBytesMax: 1000 })
  })
  after(() => lua?.stop())
  beforeEach(() => lua.reset())

  const post = { method: 'POST', body: 'a=1' }
  const show = (code: string) =>
    lua.add('pre-function', { header_filter: [`kong.response.set_header("X-Seen", tostring(${code}))`] })

  for (const code of ['ngx.var.request_body', 'ngx.req.get_body_data()', '"a=" .. ngx.req.get_post_args().a'])
    it(`is returned by ${code}, and reaches the service with its length`, async () => {
      await show(code)
      for (const sent of ['a=1', ['a=', '1']]) {
        const { headers, body } = await lua.send('/', [], { ...post, body: sent })
        expect(headers['x-seen']).equal('a=1')
        expect(JSON.parse(body)).nested.include({ body: 'a=1', 'headers.content-length': '3' })
      }
    })

  it('is the body that plugins have produced', async () => {
    await show('ngx.var.request_body')
    await lua.add('request-transformer', { add: { body: ['b:2'] } })
    const { headers } = await lua.send('/', ['Content-Type', 'application/x-www-form-urlencoded'], post)
    expect(headers['x-seen']).equal('a=1&b=2')
  })

  it('is nil if it is too large to buffer, and the upload passes', async () => {
    await show('ngx.var.request_body')
    for (const sent of ['a'.repeat(1001), ['a'.repeat(1000), 'a']]) {
      const { headers, body } = await lua.send('/', [], { ...post, body: sent })
      expect([headers['x-seen'], JSON.parse(body).body.length]).deep.equal(['nil', 1001])
    }
  })

  for (const code of ['local unread', 'ngx.req.read_body()'])
    it(`reaches custom_fields_by_lua after "${code}" in access`, async () => {
      const receiver = createSocket('udp4').bind(0, '127.0.0.1').unref()
      await nextEvent(receiver, 'listening')
      const custom_fields_by_lua = { sent: 'return ngx.var.request_body' }
      await lua.add('udp-log', { host: '127.0.0.1', port: receiver.address().port, custom_fields_by_lua })
      await lua.add('pre-function', { access: [code] })
      const [[record]] = await Promise.all([nextEvent(receiver, 'message'), lua.send('/', [], post)])
      receiver.close()
      expect(JSON.parse(String(record)).sent).equal('a=1')
    })
})
