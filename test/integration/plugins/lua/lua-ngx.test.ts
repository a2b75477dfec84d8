// The expected values are those of nginx with lua-nginx-module, except where docs/reference/lua.md documents
// a difference.
import { Agent } from 'node:http'
import { expect } from 'chai'
import type { Json } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe("nginx's functions for Lua", () => {
  let lua: LuaGateway
  before(async () => {
    lua = await LuaGateway.start({ lua: luaOptions({ worker: { id: 1, count: 3 } }) })
  })
  beforeEach(() => lua.reset())
  after(() => lua?.stop())

  const access = (source: string) => lua.add('pre-function', { access: [source] })
  const posting = { method: 'POST', body: 'p=1&q=2' }

  /** Responds with the results of the last statement as JSON, or with the error. */
  const answering = (source: string) => `
    local results = table.pack(pcall(function() ${source.includes('return ') ? '' : 'return'} ${source} end))
    for i = 1, results.n do if results[i] == nil then results[i] = ngx.null end end
    kong.response.exit(200, { unpack(results, 2, results.n) })`

  const cases: [source: string, ...results: Json[]][] = [
    ['ngx.AGAIN, ngx.DONE, ngx.DECLINED, tostring(ngx.null)', -2, -4, -5, 'userdata: NULL'],
    ['ngx.is_subrequest, ngx.req.is_internal(), ngx.config.debug', false, false, false],
    ['ngx.worker.id(), ngx.worker.count(), ngx.worker.exiting(), ngx.worker.pid()', 1, 3, false, process.pid],
    ['ngx.escape_uri(true), ngx.encode_base64(true)', 'true', 'dHJ1ZQ=='],
    ['ngx.encode_args({ a = { 1, nil, 3 }, b = { x = 2 } })', 'a=1&a=3&b=2'],
    ['ngx.decode_args("a&b", 1)', { a: true, b: true }, 'truncated'],
    ['ngx.decode_args("a&b", 2)', { a: true, b: true }],
    ['ngx.req.get_uri_args(1)', { a: ['1', '2'] }, 'truncated'],
    ['local t = { z = 1 } return ngx.req.get_uri_args(0, t) == t, t', true, { a: ['1', '2'] }],
    ['select(2, ngx.req.get_headers(1)), select("#", ngx.req.get_headers(0))', 'truncated', 1],
    [
      'ngx.req.read_body() return ngx.req.get_body_data(3), select(2, ngx.req.get_post_args(1))',
      'p=1',
      'truncated',
    ],
    [
      'ngx.http_time(-5), ngx.http_time(1e12)',
      'Thu, 01 Jan 1970 00:00:00 GMT',
      'Fri, 31 Dec 9999 23:59:59 GMT',
    ],
    ['ngx.parse_http_time("Thu, 01 Jan 1970 00:00:00 GMT")', 0],
    ['ngx.parse_http_time("Sun Nov  6 08:49:37 1994")', 784_111_777],
    ['ngx.parse_http_time("Sunday, 06-Nov-94 08:49:37 GMT")', 784_111_777],
    ['ngx.parse_http_time("Thu, 18-Nov-60 11:27:35")', 2_868_002_855],
    ['ngx.parse_http_time("Thu, 31 Feb 2010 11:27:35 GMT"), ngx.parse_http_time("foo 1 GMT")', null, null],
    ['ngx.re.match(ngx.var.http_missing, "bot"), ngx.re.match(true, "t")[0]', null, 't'],
    ['(pcall(ngx.re.find, ngx.var.http_missing, "^[a-z]+$"))', false],
    ['(pcall(ngx.re.find, false, "^[a-z]+$"))', false],
    [String.raw`ngx.re.find("a", [=[[\t-\v]]=]), (ngx.re.find("-", [=[[\v-\r]]=]))`, null, null],
    ['ngx.re.find("a", "(a)", "jo", nil, 2)', null, null, 'nth out of bound'],
    ['ngx.re.find("union\\vselect", [[n\\ss]])', 5, 7],
    [
      'ngx.re.find("\\v", [[\\S]]), ngx.re.find("\\n", [[\\v]]), (ngx.re.find("\\v", "[]\\\\s]"))',
      null,
      1,
      1,
    ],
    ['ngx.re.find([[\\s]], [[\\Q\\s\\E]])', 1, 2],
    ['ngx.re.match("\\255éa", "éa", "u")[0], (ngx.re.gsub("😀", "", "-", "u"))', 'éa', '-😀-'],
    ['ngx.re.sub("a", "(a)", [[{"k":$1} $${]])', '{"k":a} ${', 1],
    ['local t = {} require("ngx.re").split("a,b", ",", nil, nil, nil, t) return t', ['a', 'b']],
    ['ngx.shared.a == ngx.shared.a, ngx.shared.a:incr("n", 1, 0)', true, 1, null, false],
    ['ngx.shared.a:add("k", nil)', false, 'attempt to add or replace nil values', false],
    ['local d = ngx.shared.b d:set("k", 1) d:replace("k", nil) return d:get("k")', null],
    ['local d = ngx.shared.c d:set("valid", true, -5) return d:get("valid")', null],
    ['ngx.req.set_header("Host", "Other:81") return ngx.var.host', 'other'],
    ['ngx.req.set_uri_args({}) return ngx.var.args', ''],
    ['ngx.var.cookie_b, ngx.var.document_uri, ngx.var.pid', '2', '/p', String(process.pid)],
    ['(ngx.var.time_iso8601:gsub("%d", "0"):gsub("[+-]00:00$", "Z"))', '0000-00-00T00:00:00Z'],
    ['(ngx.var.time_local:gsub("%w", "0"):gsub("[+-]", "+"))', '00/000/0000:00:00:00 +0000'],
  ]
  for (const [source, ...results] of cases)
    it(`give ${JSON.stringify(results)} for ${source}`, async () => {
      await access(answering(source))
      const { body } = await lua.send('/p?a=1&a=2', ['Cookie', 'a=1; b = 2'], posting)
      expect(JSON.parse(body)).to.deep.equal(results)
    })

  it('number connections and their requests, without collisions with other workers', async () => {
    await access('ngx.print(ngx.var.connection, " ", ngx.var.connection_requests)')
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    try {
      const responses = [
        await lua.send('/', [], { agent }),
        await lua.send('/', [], { agent }),
        await lua.send(),
      ]
      expect(responses.map(({ body }) => body)).to.deep.equal(['2 1', '2 2', '5 1'])
    } finally {
      agent.destroy()
    }
  })

  it('give the server name of the handshake, and nil without TLS', async () => {
    await access('ngx.print(ngx.var.ssl_server_name)')
    const tls = { servername: 'named.test', rejectUnauthorized: false }
    const { body } = await ask(lua.gateway.tlsPort, '/', { tls, headers: ['Host', 'test'] })
    expect([body, (await lua.send()).body]).to.deep.equal(['named.test', 'nil'])
  })

  it('do not send a discarded body to the service, unless Lua has read it', async () => {
    await access('if ngx.var.arg_read then ngx.req.read_body() end ngx.req.discard_body()')
    expect((await lua.forwarded('/', [], posting)).body).to.equal('')
    expect((await lua.forwarded('/?read=1', [], posting)).body).to.equal(posting.body)
  })

  it('replace the body by a template, which cannot read the environment', async () => {
    await access(`ngx.req.read_body()
      local view = require("resty.template").compile("{{form.p}} {{headers['X-A']}} {{groups.item}} {{type(os.getenv)}}")
      local body = view {
        form = ngx.req.get_post_args(), headers = ngx.req.get_headers(), groups = ngx.ctx.router_matches.uri_captures,
      }
      ngx.req.set_body_data(body)
      ngx.req.set_header("Content-Length", #body)`)
    expect((await lua.forwarded('/items/7/x', ['X-A', 'a'], posting)).body).to.equal('1 a 7 nil')
  })

  it('let the request pass with ngx.DECLINED', async () => {
    await access('ngx.exit(ngx.DECLINED) error("not reached")')
    expect((await lua.forwarded()).method).to.equal('GET')
  })

  it('accept a redirect status as a string', async () => {
    await access('ngx.redirect("/there", "301")')
    expect((await lua.send()).status).to.equal(301)
  })

  it('print the nil entries of a table, send no empty header value, and send only one Content-Type of a list', async () => {
    await access(`ngx.header.content_type = { "a/b", "c/d" } ngx.header.x_list = { "a", "" }
      ngx.print({ 1, nil, 3 }) ngx.print(" ", ngx.status)`)
    const { body, headers } = await lua.send()
    expect([body, headers['content-type'], headers['x-list']]).to.deep.equal(['1nil3 200', 'c/d', 'a'])
  })

  it('continue if the status is set after the headers were sent', async () => {
    await lua.add('pre-function', { body_filter: ['ngx.status = 500'] })
    expect((await lua.forwarded()).method).to.equal('GET')
  })

  it("drop the service's headers when header_filter rejects its response", async () => {
    lua.upstream.answer = (_, response) =>
      void response.writeHead(200, { 'Set-Cookie': 'session=1', 'Cache-Control': 'max-age=60' }).end('secret')
    await lua.add('pre-function', { header_filter: ['ngx.header.x_reason = "mine" ngx.exit(403)'] })
    const { status, headers } = await lua.send()
    expect([status, headers['x-reason']]).to.deep.equal([403, 'mine'])
    expect(headers)
      .to.include.keys('x-kong-request-id')
      .and.not.to.have.any.keys('set-cookie', 'cache-control')
  })

  it('log once that a call does less than it does in nginx', async () => {
    await lua.add('pre-function', {
      header_filter: ['ngx.req.get_headers(0, true) ngx.req.get_body_data() return ngx.var.request_body'],
    })
    const named = () => lua.gateway.lines.map(({ fields }) => String(fields.difference).split(' ')[0])
    await lua.send()
    expect(named()).to.deep.equal(['ngx.req.get_headers'])
    lua.gateway.add('routes', { ...lua.route, request_buffering: false })
    for (const _ of [1, 2]) await lua.send('/', [], posting)
    lua.gateway.add('routes', lua.route)
    expect(named()).to.deep.equal(['ngx.req.get_headers', 'ngx.req.get_body_data', 'ngx.var.request_body'])
  })
})

describe('Lua runtimes that have been replaced', () => {
  it('keep the tables of open requests, but only in the three most recent runtimes @slow', async () => {
    const opened = Promise.withResolvers<undefined>()
    let arrived = Promise.withResolvers<void>()
    const access = () => {
      arrived.resolve()
      return opened.promise
    }
    const bounds = { ...luaOptions().bounds, memoryBytes: 4 * 2 ** 20 }
    const plugins = [definePlugin({ name: 'waiting', phases: { access } })]
    const lua = await LuaGateway.start({ plugins, lua: luaOptions({ bounds }) })
    try {
      const filling = 'local s = ("x"):rep(1e5) for i = 1, 1e4 do string[i] = s .. i end'
      await lua.add('pre-function', {
        access: [`if ngx.var.arg_fill then ${filling} end ngx.ctx.status = 202`],
      })
      lua.use('waiting')
      await lua.add('post-function', { access: ['ngx.exit(ngx.ctx.status or 200)'] })
      const responses = []
      for (let n = 0; n < 5; n++) {
        if (n > 0) await lua.send('/?fill=1')
        arrived = Promise.withResolvers()
        responses.push(lua.send())
        await arrived.promise
      }
      opened.resolve(undefined)
      expect((await Promise.all(responses)).map(({ status }) => status)).to.deep.equal([
        500, 202, 202, 202, 202,
      ])
    } finally {
      opened.resolve(undefined)
      await lua.stop()
    }
  })
})
