// Lua's phase `rewrite` runs before the route is chosen.
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { CallerTables } from '../../../../src/plugins/lua/pdk/caller-tables.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { eventually } from '../../../support/wait.ts'

describe("Lua's phase rewrite", () => {
  let lua: LuaGateway
  let meanwhile: (() => Promise<void>) | undefined
  const waiting = definePlugin({
    name: 'waiting',
    phases: {
      async access(_request, _config, tools) {
        const act = meanwhile
        meanwhile = undefined
        await act?.()
        return lookUpAnyRow(tools)
      },
    },
  })

  /** The upstream's path shows which route has matched a request. */
  function addRoute(name: string, conditions: Row): void {
    const service = lua.gateway.add('services', {
      name,
      host: '127.0.0.1',
      port: lua.upstream.port,
      path: `/${name}`,
    })
    lua.gateway.add('routes', {
      name,
      service: service.id as string,
      hosts: ['test'],
      paths: ['/'],
      ...conditions,
    })
  }

  before(async () => {
    lua = await LuaGateway.start({ plugins: [waiting] })
    lua.gateway.add('plugins', { name: 'waiting', config: {} })
    addRoute('internal', { headers: { 'x-internal': ['yes'] } })
    addRoute('claimed', { headers: { 'x-consumer-id': ['admin'] } })
    addRoute('put', { methods: ['PUT'] })
    addRoute('other', { hosts: ['other'], preserve_host: true })
    addRoute('beside', { hosts: ['old'], paths: ['/new'], headers: { 'x-internal': ['yes'] } })
    lua.gateway.addApi({
      name: 'old',
      request_host: 'old',
      upstream_url: `http://127.0.0.1:${lua.upstream.port}/api`,
    })
  })
  beforeEach(() => lua.reset())
  after(() => lua?.stop())

  const rewrite = (source: string, more = {}) => lua.add('pre-function', { rewrite: [source], ...more }, {})

  const cases: [source: string, headers: string[], url: string][] = [
    ['kong.service.request.clear_header("X-Internal")', ['X-Internal', 'yes'], '/a'],
    ['kong.service.request.clear_header("X-Internal")', ['X_Internal', 'yes'], '/a'],
    ['ngx.req.set_header("X-Internal", "no")', ['x_internal', 'yes'], '/a'],
    ['ngx.req.clear_header("X_Internal")', ['X-Internal', 'yes'], '/internal/a'],
    ['ngx.req.clear_header("X-Consumer-ID")', ['X-Consumer-ID', 'admin'], '/a'],
    ['ngx.req.set_header("X-Other", "1")', ['X-Consumer-ID', 'admin'], '/claimed/a'],
    ['ngx.sleep(0); kong.service.request.set_header("X-Internal", "yes")', [], '/internal/a'],
    ['kong.service.request.set_method("PUT"); ngx.req.set_uri_args("q=1")', [], '/put/a?q=1'],
    ['kong.service.request.set_header("Host", "other")', [], '/other/a'],
    ['kong.service.request.set_path("/b")', [], '/a'],
  ]
  for (const [source, headers, url] of cases)
    it(`sends a request with [${headers}] to ${url} after ${source}`, async () => {
      await rewrite(source)
      expect((await lua.forwarded('/a', headers)).url).to.equal(url)
    })

  it('keeps its tables, its body and the id of the request for the route', async () => {
    await rewrite(
      'ngx.ctx.id = ngx.var.request_id; kong.service.request.set_raw_body(kong.request.get_raw_body() .. "b")',
      {
        access: ['ngx.say(ngx.ctx.id, " ", ngx.ctx.route.name, " ", kong.request.get_raw_body())'],
      },
    )
    const { body, headers } = await lua.send('/', [], { method: 'POST', body: 'a' })
    expect(body).to.equal(`${headers['x-kong-request-id']} all ab\n`)
  })

  it('runs the security plugins of the route that it has chosen, and ends the request if it fails', async () => {
    await rewrite('assert(not ngx.var.arg_fail); ngx.req.clear_header("X-Internal")')
    await lua.add('key-auth', {})
    expect((await lua.send('/', ['X-Internal', 'yes'])).status).to.equal(401)
    expect((await lua.send('/?fail=1', ['X-Internal', 'yes'])).status).to.equal(500)
  })

  const bearer = { issuer: 'http://127.0.0.1:1', auth_methods: ['bearer'], audience_required: ['api'] }
  for (const [guard, config] of Object.entries({ 'key-auth': {}, jwt: {}, 'openid-connect': bearer }))
    it(`lets no request bypass ${guard} if it was a preflight only before rewrite changed its method`, async () => {
      await rewrite('if ngx.var.arg_method then kong.service.request.set_method(ngx.var.arg_method) end')
      await lua.add(guard, { ...config, run_on_preflight: false })
      expect((await lua.send('/', [], { method: 'OPTIONS' })).status).to.equal(200)
      expect((await lua.send('/?method=DELETE', [], { method: 'OPTIONS' })).status).to.equal(401)
    })

  for (const [phase, status] of [
    ['rewrite', 503],
    ['access', 200],
  ] as const)
    it(`responds with ${status} on a route with its own configuration if the global one with ${phase} is unusable`, async () => {
      const config = { certificate: ['return'], [phase]: ['kong.response.exit(403)'] }
      const row = lua.gateway.add('plugins', { name: 'pre-function', config })
      try {
        await lua.add('pre-function', { access: ['return'] })
        expect((await lua.send('/')).status).to.equal(status)
      } finally {
        lua.gateway.catalog.remove('gateway_plugins', ({ id }) => id === row.id)
      }
    })

  it('runs again if its code changes before a lookup', async () => {
    await rewrite('ngx.req.set_header("X-Internal", "yes")')
    meanwhile = async () => {
      lua.reset()
      await rewrite('ngx.req.set_method(ngx.HTTP_PUT)')
    }
    expect((await lua.forwarded('/a')).url).to.equal('/put/a')
  })

  it('releases its tables exactly once, whether an API or a route matches the request', async () => {
    await rewrite('ngx.ctx.seen = true; ngx.req.clear_header("X-Internal")')
    const released: unknown[] = []
    const { release } = CallerTables.prototype
    CallerTables.prototype.release = function () {
      released.push(this)
      release.call(this)
    }
    try {
      await ask(lua.gateway.port, '/new', { headers: ['Host', 'old', 'X-Internal', 'yes'] })
      await lua.forwarded('/a')
      await eventually(() => expect(released.length).to.be.at.least(2))
      expect([released.length, new Set(released).size]).to.deep.equal([2, 2])
    } finally {
      CallerTables.prototype.release = release
    }
  })

  it('changes no request that an API matches', async () => {
    await rewrite(
      'assert(ngx.var.http_x_internal); ngx.req.clear_header("X-Internal"); ngx.req.set_uri_args("q=1")',
    )
    for (const more of [[], ['X-Internal', 'yes']]) {
      const { body } = await ask(lua.gateway.port, '/new', { headers: ['Host', 'old', ...more] })
      expect(JSON.parse(body).url).to.equal('/api/new')
    }
  })
})
