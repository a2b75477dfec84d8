import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { type AccessTools, definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { BenchClock } from '../../../../src/testing/bench-clock.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe('pre-function and post-function', () => {
  let lua: LuaGateway
  const clock = new BenchClock()
  /** Requests wait in this plugin, between the two others, until the test lets them go. */
  let gate: ((tools: AccessTools) => Promise<undefined>) | undefined
  const waiting = definePlugin({
    name: 'waiting',
    phases: { access: (_request, _config, tools) => gate?.(tools) },
  })
  before(async () => {
    lua = await LuaGateway.start({ plugins: [waiting], clock, lua: luaOptions({ modules: ['resty.http'] }) })
    lua.gateway.add('plugins', { name: 'waiting', config: {} })
  })
  beforeEach(() => {
    lua.reset()
    gate = undefined
    // A failure is logged once in ten seconds.
    clock.advance(10_001)
  })
  after(() => lua?.stop())

  const pre = (config: JsonObject) => lua.add('pre-function', config)
  const post = (config: JsonObject) => lua.add('post-function', config)
  const step = (name: string) => `ngx.ctx.steps = (ngx.ctx.steps or '') .. '${name} '`

  describe('a write', () => {
    const refusalOf = (config: JsonObject) => pre(config).then(() => 'none', String)

    it('rejects Lua that does not compile, with its line', async () => {
      expect(await refusalOf({ log: ['local a = 1\nif a then\nreturn )'] })).to.contain(
        'error parsing pre-function: line 3:',
      )
    })

    it('rejects a configuration without Lua, and Lua for the handshake', async () => {
      expect(await refusalOf({})).to.contain('at least one of these fields must be non-empty')
      expect(await refusalOf({ certificate: ['return'] })).to.contain('does not run in the certificate phase')
    })
  })

  describe('the phases', () => {
    it('run in order, and share the tables of the request', async () => {
      const phases = (plugin: string) =>
        Object.fromEntries(
          ['rewrite', 'access', 'header_filter'].map((phase) => [phase, [step(`${plugin}.${phase}`)]]),
        )
      await lua.add(
        'pre-function',
        { ...phases('pre'), log: ['kong.log.set_serialize_value("steps", ngx.ctx.steps)'] },
        {},
      )
      await lua.add(
        'post-function',
        { ...phases('post'), body_filter: [`if ngx.arg[2] then ${step('last')} end`] },
        {},
      )
      for (const _ of [1, 2])
        expect((await lua.recordOf()).steps).to.equal(
          'pre.rewrite post.rewrite pre.access post.access pre.header_filter post.header_filter last ',
        )
    })

    it('run rewrite only from the global configuration, also for a request without a route', async () => {
      await lua.add(
        'pre-function',
        { rewrite: ['if ngx.var.uri == "/up" then kong.response.exit(200, "global") end'] },
        {},
      )
      await pre({ rewrite: ['kong.response.exit(200, "route")'] })
      expect((await lua.send('/up')).body).to.equal('global')
      expect((await lua.forwarded('/other')).url).to.equal('/other')
      const unrouted = (target: string) => ask(lua.gateway.port, target, { headers: ['Host', 'other'] })
      expect([(await unrouted('/up')).body, (await unrouted('/other')).status]).to.deep.equal(['global', 404])
    })

    it('keep kong.ctx.plugin apart for each plugin', async () => {
      await pre({
        access: ['kong.ctx.plugin.a = 1; kong.ctx.shared.b = 2'],
        header_filter: ['ngx.header.own = kong.ctx.plugin.a'],
      })
      await post({ header_filter: ['ngx.header.other = tostring(kong.ctx.plugin.a) .. kong.ctx.shared.b'] })
      expect((await lua.send()).headers).to.include({ own: '1', other: 'nil2' })
    })

    it('show the changes of earlier plugins', async () => {
      await lua.add('request-transformer', {
        add: { headers: ['x-added:1'] },
        remove: { headers: ['x-gone'] },
      })
      await post({
        access: [
          'kong.response.exit(200, kong.request.get_header("x-added") .. tostring(kong.request.get_header("x-gone")))',
        ],
      })
      expect((await lua.send('/', ['x-gone', '1'])).body).to.equal('1nil')
    })

    it('show a header in ngx.var although the client repeats it with underscores', async () => {
      await pre({ access: ['kong.response.exit(200, ngx.var.http_x_role)'] })
      expect((await lua.send('/', ['X-Role', 'admin', 'x_role', 'guest'])).body).to.equal('admin, guest')
    })

    it('set a snippet up once if it returns a function', async () => {
      await pre({
        access: ['local n = 0\nreturn function() n = n + 1; kong.response.exit(200, tostring(n)) end'],
      })
      expect([(await lua.send()).body, (await lua.send()).body]).to.deep.equal(['1', '2'])
    })

    it('give each snippet its own global variables', async () => {
      await pre({ access: ['mine = 1', 'kong.response.exit(200, tostring(mine))'] })
      expect((await lua.send()).body).to.equal('nil')
    })

    it('keep the context of each of 100 requests that wait inside Lua @slow', async () => {
      await pre({
        access: [
          `local id = kong.request.get_header('x-id')
           kong.ctx.shared.id = id
           ngx.shared.waits:incr('waiting', 1, 0)
           while ngx.shared.waits:get('waiting') < 100 do ngx.sleep(0.1 + id % 7 / 1000) end
           kong.service.request.set_header('x-seen', id .. ' ' .. kong.ctx.shared.id .. ' ' .. ngx.var.http_x_id)`,
        ],
        header_filter: ['ngx.header.id = kong.ctx.shared.id'],
      })
      const ids = Array.from({ length: 100 }, (_, id) => String(id))
      const responses = await Promise.all(ids.map((id) => lua.send('/', ['x-id', id])))
      expect(
        responses.map(({ headers, body }) => `${headers.id} ${JSON.parse(body).headers['x-seen']}`),
      ).to.deep.equal(ids.map((id) => `${id} ${id} ${id} ${id}`))
    })

    it("free a request's tables when it ends @slow", async () => {
      await pre({ access: ['ngx.ctx.large = string.rep("x", 2^20) .. kong.request.get_path()'] })
      for (let n = 0; n < 60; n++) expect((await lua.send(`/${n}`)).status).to.equal(200)
    })
  })

  describe('a response that Lua sends', () => {
    it('ends the snippet, later snippets and later plugins, also inside pcall', async () => {
      const spoil = 'kong.response.set_header("x-spoiled", 1)'
      await pre({
        access: [
          `pcall(kong.response.exit, 401, { message = "né" }, { ["X-Why"] = { "a", "b" } }); ${spoil}`,
          spoil,
        ],
      })
      await post({ access: [spoil], header_filter: ['ngx.header.source = kong.response.get_source()'] })
      const { status, body, headers } = await lua.send()
      expect([status, body]).to.deep.equal([401, '{"message":"né"}'])
      expect(headers).to.include({
        'content-type': 'application/json; charset=utf-8',
        'x-why': 'a, b',
        source: 'exit',
      })
      expect(headers).not.to.have.property('x-spoiled')
    })

    const answers: [
      source: string,
      status: number,
      body: RegExp,
      headers?: Record<string, string | undefined>,
    ][] = [
      ['kong.response.exit(200, "a\\0b")', 200, /^a\0b$/, { 'content-type': undefined }],
      ['kong.response.exit(204)', 204, /^$/],
      ['kong.response.exit(200, {}, { content_type = "a/b" })', 200, /^{}$/, { 'content-type': 'a/b' }],
      ['kong.response.error(403)', 403, /^{\n {2}"message":"Forbidden",\n {2}"request_id":"\w{32}"\n}$/],
      [
        'kong.response.error(429, "slow", { ["Retry-After"] = 3 })',
        429,
        /"message":"slow"/,
        { 'retry-after': '3' },
      ],
      ['ngx.exit(ngx.HTTP_NOT_FOUND)', 404, /"message":"Not found"/],
      ['ngx.status = 418; ngx.say("a", 1, { "b" }); ngx.exit(ngx.HTTP_OK)', 418, /^a1b\n$/],
      ['ngx.header.content_type = "a/b"; ngx.print("x")', 200, /^x$/, { 'content-type': 'a/b' }],
      ['ngx.redirect("/login\\r\\nx: 1")', 302, /^$/, { location: '/login%0D%0Ax: 1' }],
      ['ngx.exit(ngx.OK)', 200, /"method":"GET"/],
    ]
    for (const [source, status, body, headers = {}] of answers)
      it(`can be sent by ${source}`, async () => {
        await pre({ access: [source] })
        const response = await lua.send()
        expect(response.status).to.equal(status)
        expect(response.body).to.match(body)
        for (const [name, value] of Object.entries(headers)) expect(response.headers[name]).to.equal(value)
      })

    it("replaces the upstream's response in header_filter", async () => {
      await post({ header_filter: ['kong.response.exit(404, { was = kong.service.response.get_status() })'] })
      expect(await lua.send()).to.include({ status: 404, body: '{"was":200}' })
    })
  })

  describe('the response', () => {
    it("gets the headers set in access along with the upstream's, also on rejections", async () => {
      lua.upstream.answer = (_, response) => response.setHeader('Set-Cookie', 'theirs=1').end()
      await pre({
        access: [
          'kong.response.add_header("Set-Cookie", "a=1"); kong.response.add_header("Set-Cookie", "b=1")',
        ],
      })
      expect((await lua.send()).headers['set-cookie']).to.deep.equal(['a=1', 'b=1', 'theirs=1'])
      await lua.add('key-auth', {})
      expect((await lua.send()).headers['set-cookie']).to.deep.equal(['a=1', 'b=1'])
    })

    it('is changed by header_filter, except for its length', async () => {
      await post({
        header_filter: [
          `kong.response.set_status(kong.response.get_status() + 1)
           kong.response.set_headers({ ['X-Type'] = kong.response.get_headers().Content_Type, ['Content-Length'] = 1 })
           kong.response.clear_header('Server')`,
        ],
      })
      const { status, headers, body } = await lua.send()
      expect([status, headers['x-type'], headers.server]).to.deep.equal([201, 'application/json', undefined])
      expect(JSON.parse(body).url).to.equal('/')
    })

    it('is collected for body_filter, and decompressed', async () => {
      lua.upstream.answer = (_, response) =>
        response.setHeader('Content-Encoding', 'gzip').end(gzipSync('é'.repeat(40_000)))
      await post({
        body_filter: [
          'local body = kong.response.get_raw_body()\nif body then kong.response.set_raw_body(#body .. body:sub(1, 2)) end',
        ],
      })
      expect((await lua.send()).body).to.equal('80000é')
    })

    it('continues, as in nginx, if body_filter sets ngx.header too late', async () => {
      await post({ body_filter: ['ngx.header.content_length = nil'] })
      expect((await lua.forwarded()).url).to.equal('/')
      expect(lua.gateway.lines[0]?.fields.message).to.contain('ngx.header.content_length after the head')
    })

    it('is truncated if body_filter collects more than the limit', async () => {
      lua.upstream.answer = (_, response) => response.end('x'.repeat(100_001))
      await post({ body_filter: ['kong.response.get_raw_body()'] })
      expect(await lua.send().catch(() => 'cut')).to.equal('cut')
      expect(lua.errors.join()).to.contain('proxy.held_body_max')
    })

    it('ends where body_filter ends it, while the upstream still sends', async () => {
      lua.upstream.answer = (_, response) => response.write('first')
      await post({ body_filter: ['ngx.arg[1] = ngx.arg[1]:upper(); ngx.arg[2] = true'] })
      expect((await lua.send()).body).to.equal('FIRST')
    })

    it('is available in full to header_filter and log after enable_buffering', async () => {
      await pre({
        access: ['kong.service.request.enable_buffering()'],
        header_filter: ['kong.response.exit(201, kong.service.response.get_body().url)'],
        log: ['kong.log.set_serialize_value("start", kong.service.response.get_raw_body():sub(1, 9))'],
      })
      expect(await lua.send('/a')).to.include({ status: 201, body: '/a' })
      expect((await lua.recordOf()).start).to.equal('{"method"')
    })
  })

  describe('a failure', () => {
    it('of a buffered body shows header_filter the error page', async () => {
      lua.upstream.answer = (_, response) => response.end('x'.repeat(2 ** 23 + 1))
      await pre({
        access: ['kong.service.request.enable_buffering(); ngx.header.early = 1'],
        header_filter: ['ngx.header.seen = ngx.status'],
      })
      expect((await lua.send()).headers).to.include({ early: '1', seen: '502' })
    })

    const failures: [config: JsonObject, message: string][] = [
      [{ access: ['return', '\nerror("no")'] }, 'pre-function.access[2]:2: no'],
      [
        { access: ['kong.request.get_moon()'] },
        "pre-function.access[1]:1: attempt to call a nil value (field 'get_moon')",
      ],
      [{ access: ['\n\nkong.db.routes:select()'] }, 'access[1]:3: kong.db.routes does not exist in Troop'],
      [
        { access: ['local _ = ngx.var.ssl_session_id'] },
        'access[1]:1: ngx.var.ssl_session_id does not exist',
      ],
      [{ access: ['ngx.re.find("a", "(?!b)")'] }, 'access[1]:1: ngx.re cannot run "(?!b)"'],
      [{ access: ['kong.response.get_status()'] }, 'access[1]:1: function cannot be called in access phase'],
      [{ access: ['kong.service.request.set_header("a", nil)'] }, 'invalid header value for "a": got nil'],
      [
        { access: ['require "cjson"\nrequire "resty.redis"'] },
        ":2: module 'resty.redis' accesses the network",
      ],
      [{ access: ['ngx.re.gmatch(("a"):rep(30000), "a")'] }, 'access[1]:1: the code ran more than'],
      [{ access: ['pcall(ngx.decode_args, ("&"):rep(5e5))'] }, 'cannot decode more than 500000 values'],
      [{ access: ['require("cjson.safe").decode("[" .. ("1,"):rep(5e5))'] }, 'more than 500000 values'],
      [{ access: ['ngx.sleep(61)'] }, 'Lua may sleep for 60 s'],
      [{ access: ['while true do pcall(function() while true do end end) end'] }, 'instructions'],
      [{ access: ['local t = {} while true do t[#t + 1] = string.rep("x", 2^20) .. #t end'] }, 'memory'],
      [
        { header_filter: ['ngx.sleep(0)'] },
        'header_filter[1]:1: API disabled in the context of header_filter',
      ],
    ]
    for (const [config, message] of failures)
      it(`responds with 500, is logged as "${message}", and leaves the next request alone`, async () => {
        await pre(config)
        expect((await lua.send()).status).to.equal(500)
        const { fields } = lua.gateway.lines.find(({ fields }) => fields.error) ?? expect.fail('no line')
        expect(fields).to.include({ plugin: 'pre-function', route: lua.route.id })
        expect(`${fields.error} ${(fields.error as Error).cause}`).to.contain(message)
        lua.reset()
        await pre({ access: ['kong.response.exit(202)'] })
        expect((await lua.send()).status).to.equal(202)
      })

    it('is logged for each route, although another route has just failed', async () => {
      const other = lua.gateway.add('routes', { hosts: ['test'], paths: ['/failing'] })
      await lua.add('pre-function', { access: ['error(kong.request.get_path(), 0)'] }, {})
      for (const target of ['/', '/', '/failing']) await lua.send(target)
      expect(lua.gateway.lines.map(({ fields }) => fields.route)).to.deep.equal([lua.route.id, other.id])
    })

    it("leaves a request's tables intact when another request has filled the memory", async () => {
      const filling = 'local s = ("x"):rep(1e5) for i = 1, 1e4 do string[i] = s .. i end'
      await pre({ access: [`if ngx.var.arg_fill then ${filling} end kong.ctx.shared.denied = true`] })
      await post({ access: ['if kong.ctx.shared.denied then kong.response.exit(403) end'] })
      gate = () => lua.send('/?fill=1').then(() => undefined)
      expect((await lua.send()).status).to.equal(403)
      gate = undefined
      expect((await lua.send()).status).to.equal(403)
    })

    it('lets no request reach the upstream while lua.enabled is false', async () => {
      const off = await LuaGateway.start({ lua: luaOptions({ isEnabled: false }) })
      try {
        await off.add('post-function', { log: ['return'] })
        expect([(await off.send()).status, off.upstream.requests]).to.deep.equal([500, 0])
        expect(off.errors.join()).to.contain('lua.enabled')
      } finally {
        await off.stop()
      }
    })
  })

  it('call another service once, and start with empty tables, when access runs again', async () => {
    const calling = `
      local client = require('resty.http').new()
      for _ = 1, 2 do ngx.ctx.steps = ngx.ctx.steps .. client:request_uri('${lua.upstream.url}/asked').body end
      kong.response.add_header('x-steps', ngx.ctx.steps)`
    let asked = 0
    lua.upstream.answer = ({ url }, response) => response.end(url === '/asked' ? String(++asked) : '')
    await pre({ access: [step('run'), calling] })
    let runs = 0
    gate = async (tools) => {
      if (++runs === 1) await lua.add('correlation-id', {})
      return lookUpAnyRow(tools)
    }
    expect([(await lua.send()).headers['x-steps'], runs, asked]).to.deep.equal(['run 12', 2, 2])
  })

  for (const [method, status, calls] of [
    ['POST', 503, 1],
    ['GET', 200, 2],
  ] as const)
    it(`respond with ${status} if access runs again and its ${method} has a new nonce`, async () => {
      let asked = 0
      lua.upstream.answer = ({ url }, response) => response.end(url === '/asked' ? String(++asked) : '')
      const options = `{ method = '${method}', headers = { nonce = require('kong.tools.uuid').uuid() } }`
      await pre({
        access: [`require('resty.http').new():request_uri('${lua.upstream.url}/asked', ${options})`],
      })
      let runs = 0
      gate = async (tools) => {
        if (++runs === 1) await lua.add('correlation-id', {})
        return lookUpAnyRow(tools)
      }
      expect([(await lua.send()).status, asked]).to.deep.equal([status, calls])
    })
})
