// Lua that protects a route in Kong must protect it here too.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { loadPlugins } from '../../../../src/node/host/plugins.ts'
import { definePlugin, type Plugin } from '../../../../src/plugins/api/plugin.ts'
import { BenchClock } from '../../../../src/testing/bench-clock.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'

const schema = `
  local paths = require("kong.db.schema.typedefs").router_paths
  return { name = "mine", fields = { { config = { type = "record", fields = { { paths = paths } } } } } }`
const handler = `
  left_behind = "secret"
  return {
    PRIORITY = 1,
    access = function()
      kong.service.request.set_header("X-Path", os.getenv("PATH") .. loadstring("return left_behind")())
      kong.service.request.set_header("X-Cached", (kong.cache:get("k", nil, function() return ngx.var.arg_v end)) or "")
    end,
    response = function()
      ngx.sleep(0)
      kong.response.set_header("X-Sent", kong.request.get_raw_body() or "too large")
      if ngx.var.arg_exit then kong.response.exit(200, "replaced") end
    end,
  }`

describe('security plugins in Lua', () => {
  let lua: LuaGateway
  let folder: string
  const clock = new BenchClock()
  const signIn = definePlugin({
    name: 'sign-in',
    priority: 1000,
    phases: {
      access(request) {
        request.authenticatedGroups = ['staff']
        return undefined
      },
    },
  })
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-lua-guards-'))
    await writeFile(join(folder, 'schema.lua'), schema)
    await writeFile(join(folder, 'handler.lua'), handler)
    const mine = (await loadPlugins([folder], undefined)).at(-1) as Plugin
    lua = await LuaGateway.start({ plugins: [mine, signIn], pluginClock: clock })
  })
  beforeEach(() => lua.reset())
  after(async () => {
    await lua?.stop()
    await rm(folder, { recursive: true })
  })

  const pre = (...access: string[]) => lua.add('pre-function', { access })
  const statusOf = async (...request: Parameters<LuaGateway['send']>) => (await lua.send(...request)).status

  describe('that identify the caller', () => {
    for (const source of [
      'kong.ctx.shared.authenticated_groups = { "bad" }',
      'kong.ctx.shared.authenticated_groups = { "bad" }; ngx.ctx.authenticated_groups = { "staff" }',
      'ngx.ctx.authenticated_groups = { "bad" }; kong.ctx.shared.authenticated_groups = "no table"',
      'ngx.ctx.authenticated_groups = {}; table.insert(ngx.ctx.authenticated_groups, "bad")',
      'local g = { "staff" }; ngx.ctx.authenticated_groups = g; g[#g + 1] = "bad"; ngx.exit(ngx.OK)',
    ])
      it(`give acl the group of ${source}`, async () => {
        for (const [list, status] of [
          ['deny', 403],
          ['allow', 200],
        ] as const) {
          lua.reset()
          await pre(source)
          await lua.add('acl', { [list]: ['bad'] })
          expect(await statusOf(), lua.errors.join()).to.equal(status)
        }
      })

    it('see the groups of an authentication plugin in both tables', async () => {
      await pre('ngx.ctx.authenticated_groups = { "early" }')
      lua.use('sign-in')
      const answer = 'ngx.say(kong.ctx.shared.authenticated_groups, ngx.ctx.authenticated_groups)'
      await lua.add('post-function', { access: [answer] })
      expect((await lua.send()).body).to.equal('staffstaff\n')
    })

    it('can make up a consumer whose id is not a UUID, and which is in no group', async () => {
      // Postgres would reject the lookup, so this row must not be found.
      lua.gateway.add('acls', { consumer: 'ext-1', group: 'staff' })
      await pre('kong.client.authenticate({ id = "ext-1" }, { id = "x" })')
      await lua.add('acl', { allow: ['staff'] })
      expect(await statusOf()).to.equal(403)
    })

    it('change the consumer and the credential after they have set them', async () => {
      await pre(
        'local c = { id = "a" }; kong.client.authenticate(c, { id = "x" }); c.username = "ann"',
        'kong.client.get_consumer().custom_id = "7"; ngx.ctx.authenticated_credential.id = "y"',
      )
      expect(await lua.recordOf()).to.nested.include({
        'consumer.username': 'ann',
        'consumer.custom_id': '7',
        'authenticated_entity.id': 'y',
      })
    })
  })

  it('see a header in every spelling that a service may treat as the same header', async () => {
    await pre(
      'if kong.request.get_header("X-Is-Internal") and ngx.var.http_x_is_internal then ngx.exit(403) end',
    )
    for (const name of ['X-Is-Internal', 'X_Is_Internal', 'x-is_internal'])
      expect(await statusOf('/', [name, '1']), name).to.equal(403)
    expect(await statusOf('/', ['X-Internal', '1'])).to.equal(200)
  })

  it("forget a snippet's cached value after 30 seconds and a nil after 5, but not a plugin's value", async () => {
    await pre(
      'ngx.req.set_header("X-Own", (kong.cache:get("k", nil, function() return ngx.var.arg_own end)))',
    )
    lua.use('mine')
    const cachedAfter = async (ms: number, query: string) => {
      clock.advance(ms)
      const { headers } = await lua.forwarded(`/?${query}`)
      return `${headers['x-own']} ${headers['x-cached']}`
    }
    expect(await cachedAfter(0, 'v=1')).to.equal('undefined 1')
    expect(await cachedAfter(1000, 'own=a&v=2')).to.equal('undefined 1')
    expect(await cachedAfter(4001, 'own=b&v=2')).to.equal('b 1')
    expect(await cachedAfter(20_000, 'own=c&v=2')).to.equal('b 1')
    expect(await cachedAfter(10_001, 'own=d&v=2')).to.equal('d 1')
  })

  it('hide the environment and the globals of plugins from snippets', async () => {
    lua.use('mine')
    await lua.add('post-function', {
      access: ['ngx.req.set_header("X-Seen", tostring(left_behind or _G.left_behind or os.getenv))'],
    })
    expect((await lua.forwarded()).headers).to.include({
      'x-path': `${process.env.PATH}secret`,
      'x-seen': 'nil',
    })
  })

  it('read JSON as deep as cjson does, and a path as nginx does', async () => {
    await pre('ngx.say(kong.request.get_body().role, " ", ngx.var.uri)')
    const body = `{"role":"admin","a":${'['.repeat(999)}1${']'.repeat(999)}}`
    const response = await lua.send('/a%2f..%2fadmin', ['Content-Type', 'application/json'], {
      method: 'POST',
      body,
    })
    expect(response.body, lua.errors.join()).to.equal('admin /admin\n')
  })

  it("read the service's own header after they have hidden it", async () => {
    lua.upstream.answer = (_, response) => void response.writeHead(200, { 'X-A': '1' }).end()
    const source =
      'ngx.header.x_a = nil; ngx.header.seen = ngx.var.upstream_http_x_a .. kong.service.response.get_header("X-A")'
    await lua.add('pre-function', { header_filter: [source] })
    const { headers } = await lua.send()
    expect([headers['x-a'], headers.seen]).to.deep.equal([undefined, '11'])
  })

  it('close the connection with ngx.exit(444), and log that status @slow', async () => {
    const alone = await LuaGateway.start()
    try {
      await alone.add('pre-function', { access: ['ngx.exit(444)'] })
      expect(await alone.send().then(({ status }) => status, String)).to.match(/hang up|ECONNRESET/)
      expect(await alone.gateway.record(1)).to.nested.include({ 'response.status': 444 })
      expect(alone.upstream.requests).to.equal(0)
    } finally {
      await alone.stop()
    }
  })

  it('set the Content-Encoding of a response that they replace', async () => {
    await lua.add('pre-function', {
      header_filter: ['kong.response.exit(200, "x", { ["Content-Encoding"] = "br" })'],
    })
    expect((await lua.send()).headers['content-encoding']).to.equal('br')
  })

  it('fail a request whose decompressed body exceeds the limit', async () => {
    await pre('pcall(require("kong.tools.gzip").inflate_gzip, kong.request.get_raw_body())')
    const post = (bytes: number) => statusOf('/', [], { method: 'POST', body: gzipSync(Buffer.alloc(bytes)) })
    expect([await post(100_000), await post(100_001)]).to.deep.equal([200, 500])
  })

  for (const access of ['return', 'kong.service.request.enable_buffering()'])
    it(`compress a response themselves after ${access}`, async () => {
      lua.upstream.answer = (_, response) => void response.end('plain')
      await lua.add('pre-function', {
        access: [access],
        header_filter: ['kong.response.set_header("Content-Encoding", "gzip")'],
        body_filter: [
          `local body = kong.response.get_raw_body()
          if body then kong.response.set_raw_body(ngx.encode_base64(require("kong.tools.gzip").deflate_gzip(body))) end`,
        ],
      })
      const { headers, body } = await lua.send()
      expect([headers['content-encoding'], String(gunzipSync(Buffer.from(body, 'base64')))]).to.deep.equal([
        'gzip',
        'plain',
      ])
    })

  describe('in the response phase', () => {
    beforeEach(() => lua.use('mine'))

    for (const [method, status] of [
      ['POST', 204],
      ['GET', 304],
      ['HEAD', 200],
    ] as const)
      it(`wait for a ${status} to ${method}`, async () => {
        lua.upstream.answer = (_, response) => void response.writeHead(status).end()
        const response = await lua.send('/', [], { method })
        expect([response.status, response.headers['x-sent']]).to.deep.equal([status, ''])
      })

    it('replace a response that has no body', async () => {
      lua.upstream.answer = (_, response) => void response.writeHead(204).end()
      expect(await lua.send('/?exit=1')).to.include({ status: 200, body: 'replaced' })
    })

    it("read the request's body, and let a body pass that is too large to buffer", async () => {
      const sent = async (body: string | string[]) =>
        (await lua.send('/', [], { method: 'POST', body })).headers['x-sent']
      expect(await sent('abc')).to.equal('abc')
      expect(await sent(['a', 'bc'])).to.equal('abc')
      expect(await sent('x'.repeat(100_001))).to.equal('too large')
    })
  })
})
