// The rarer arguments and phases of Kong's PDK. The expected values follow the source of Kong 3.9.3.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { Json } from '../../../../src/base/json.ts'
import { loadPlugins } from '../../../../src/node/host/plugins.ts'
import type { Plugin } from '../../../../src/plugins/api/plugin.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

const schema = 'return { name = "mine", fields = { { config = { type = "record", fields = {} } } } }'
const handler = `return {
  PRIORITY = 1,
  access = function() kong.service.request.set_header("X-Plugin", kong.request.get_method() .. tostring(kong.extra)) end,
  response = function() if ngx.var.arg_empty then kong.response.set_header("X-Ran", "yes") end end,
}`

type Request = Parameters<LuaGateway['send']>

describe("the details of Kong's PDK", () => {
  let lua: LuaGateway
  let folder: string
  let consumer: string
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-lua-parity-'))
    await writeFile(join(folder, 'schema.lua'), schema)
    await writeFile(join(folder, 'handler.lua'), handler)
    const mine = (await loadPlugins([folder], undefined)).at(-1) as Plugin
    lua = await LuaGateway.start({ plugins: [mine], heldBytesMax: 100_000 })
    consumer = lua.gateway.add('consumers', { id: 'abcdef00-0000-4000-8000-000000000001', username: 'ann' })
      .id as string
  })
  beforeEach(() => lua.reset())
  after(async () => {
    await lua?.stop()
    await rm(folder, { recursive: true })
  })

  const access = (source: string) => lua.add('pre-function', { access: [source] })

  /** @param source  returns values, and nil among them becomes null */
  async function resultsOf(source: string, request: Request = [], on = lua): Promise<Json> {
    on.reset()
    const answering = `
      local results = table.pack((function() ${source} end)())
      for i = 1, results.n do if results[i] == nil then results[i] = ngx.null end end
      kong.response.exit(200, { unpack(results, 1, results.n) })`
    await on.add('pre-function', { access: [answering] })
    const { status, body } = await on.send(...request)
    expect(status, on.errors.join()).to.equal(200)
    return JSON.parse(body)
  }

  const posting = (type: string, body: string): Request => [
    '/',
    ['Content-Type', type],
    { method: 'POST', body },
  ]

  describe('in kong.request', () => {
    it('give the host without a trailing dot', async () => {
      await access('ngx.say(kong.request.get_host(), " ", kong.request.get_forwarded_host())')
      const { body } = await ask(lua.gateway.port, '/', { headers: ['Host', 'Test.:80'] })
      expect(body).to.equal('test test\n')
    })

    it('give the host that Lua has set', async () => {
      const source = 'kong.service.request.set_header("Host", "Inner:81"); return kong.request.get_host()'
      expect(await resultsOf(source)).to.deep.equal(['inner'])
    })

    it('join repeated Cookie headers', async () => {
      const request: Request = ['/', ['Cookie', 'a=1', 'Cookie', 'b=2']]
      expect(await resultsOf('return kong.request.get_header("Cookie")', request)).to.deep.equal(['a=1; b=2'])
    })

    it('give the unnamed captures as a list', async () => {
      const source = 'local unnamed = kong.request.get_uri_captures().unnamed; return unnamed, unnamed[0]'
      expect(await resultsOf(source, ['/items/7/a'])).to.deep.equal([['7', 'a'], '/items/7/a'])
      expect(await resultsOf(source)).to.deep.equal([[], null])
    })

    it('give a security plugin a body above the size that its call specifies, and warn about that', async () => {
      const source = 'return #kong.request.get_raw_body(10), kong.request.get_body(nil, nil, 10).role'
      const padded = posting('application/json', '{"role":"admin"}'.padEnd(9000))
      expect(await resultsOf(source, padded)).to.deep.equal([9000, 'admin'])
      expect(JSON.stringify(lua.gateway.lines)).to.contain('ignore max_allowed_file_size')
    })

    const largeUpload = posting('application/zip', 'x'.repeat(100_001))

    it('let a large upload pass whose type get_body cannot parse', async () => {
      await access('kong.request.get_body()')
      expect((await lua.forwarded(...largeUpload)).body).to.have.length(100_001)
    })

    for (const reading of [
      'ngx.req.get_body_data()',
      'ngx.var.request_body',
      'next(ngx.req.get_post_args())',
    ])
      it(`hide no body from ${reading} after get_body has declined its type`, async () => {
        await access(`if not kong.request.get_body() and ${reading} == "drop" then ngx.exit(403) end`)
        expect((await lua.send(...posting('text/plain', 'drop'))).status).to.equal(403)
        expect((await lua.send(...largeUpload)).status).to.equal(413)
      })

    it('give the whole of a part in which a boundary follows a bare line feed', async () => {
      const content = 'safe\n--b\ndrop'
      const body = `--b\r\nContent-Disposition: form-data; name="sql"\r\n\r\n${content}\r\n--b--\r\n`
      const request = posting('multipart/form-data; boundary=b', body)
      expect(await resultsOf('return kong.request.get_body().sql', request)).to.deep.equal([content])
    })

    const part = (name: string, end: string) =>
      `--b${end}Content-Disposition: form-data; name="${name}"${end}${end}admin${end}`
    for (const [flaw, body] of Object.entries({
      'bare line feeds': `${part('role', '\n')}--b--\n`,
      'mixed line ends': `${part('a', '\r\n').trimEnd()}\n${part('role', '\n')}--b\r\n\r\n\r\n--b--`,
      'no last boundary': `${part('role', '\r\n')}--b\r\n`,
    }))
      it(`find a part of a multipart body with ${flaw}`, async () => {
        const request = posting('multipart/form-data; boundary=b', body)
        expect(await resultsOf('return kong.request.get_body().role', request)).to.deep.equal(['admin'])
      })
  })

  describe('behind a trusted proxy', () => {
    let behind: LuaGateway
    before(async () => {
      // The listener's port is not known yet.
      const portMaps = Array.from({ length: 65_535 }, (_, index) => `443:${index + 1}`)
      behind = await LuaGateway.start({ trustedIps: ['127.0.0.1'], headers: { portMaps } })
    })
    after(() => behind?.stop())

    it('give the public port of the listener if the proxy sends no port', async () => {
      expect(await resultsOf('return kong.request.get_forwarded_port()', [], behind)).to.deep.equal([443])
    })

    it('drop the user from X-Forwarded-Host', async () => {
      const source = 'return kong.request.get_forwarded_host(), kong.request.get_forwarded_port()'
      const request: Request = ['/', ['X-Forwarded-Host', 'a:b@Front:81']]
      expect(await resultsOf(source, request, behind)).to.deep.equal(['front', 81])
    })

    it('give http or https as the protocol', async () => {
      const protocolFor = (claim: string) =>
        resultsOf('return kong.client.get_protocol(true)', ['/', ['X-Forwarded-Proto', claim]], behind)
      expect(await protocolFor('HTTPS')).to.deep.equal(['https'])
      expect(await protocolFor('wss')).to.deep.equal(['http'])
      expect(await protocolFor('https, http')).to.deep.equal([
        null,
        'Only one X-Forwarded-Proto header allowed',
      ])
    })
  })

  describe('in kong.service.request', () => {
    it("do not forward an untrusted client's X-Forwarded-Host among the headers that Lua copies or adds", async () => {
      for (const [call, host] of [
        ['set_headers(kong.request.get_headers())', 'test'],
        ['add_header("X-Forwarded-Host", "own")', 'own'],
      ]) {
        lua.reset()
        await access(`kong.service.request.${call}`)
        const { headers } = await lua.forwarded('/', ['X-Forwarded-Host', 'lie'])
        expect(headers['x-forwarded-host'], call).to.equal(host)
      }
    })

    it('send a value that Lua has set although an untrusted client has sent the same value', async () => {
      await access('kong.service.request.set_headers({ ["x-forwarded-proto"] = "https", ["x-own"] = "1" })')
      const { headers } = await lua.forwarded('/', ['X-Forwarded-Proto', 'https'])
      expect(headers['x-forwarded-proto']).to.equal('https')
    })

    it('keep the bytes of a raw query', async () => {
      await access('kong.service.request.set_raw_query(kong.request.get_raw_query() .. "&b= #")')
      expect((await lua.forwarded('/?a={x|y}')).url).to.equal('/?a={x|y}&b=%20%23')
    })

    it('decline :authority for a service that is not gRPC', async () => {
      expect(await resultsOf('return kong.service.request.set_header(":authority", "a")')).to.deep.equal([
        null,
        'cannot set :authority pseudo-header on non-grpc requests',
      ])
    })
  })

  describe('in kong.response', () => {
    it('keep one value of a header that cannot have two', async () => {
      lua.upstream.answer = (_, response) => void response.writeHead(302, { Location: '/old' }).end()
      await lua.add('pre-function', { header_filter: ['kong.response.add_header("Location", "/new")'] })
      expect((await lua.send()).headers.location).to.equal('/new')
    })

    it('write an error in the content type that the call specifies', async () => {
      const source = 'kong.response.error(494, nil, { ["Content-Type"] = "text/plain" })'
      for (const phase of ['access', 'header_filter']) {
        lua.reset()
        await lua.add('pre-function', { [phase]: [source] })
        const { body, headers } = await lua.send('/', ['Accept', 'application/json'])
        expect(body, phase).to.match(/^Request header or cookie too large\nrequest_id: \w+\n$/)
        expect(headers['content-type'], phase).to.match(/^text\/plain/)
      }
    })

    it('write an error of header_filter in the content type that the client accepts', async () => {
      await lua.add('pre-function', { header_filter: ['kong.response.error(403, "<")'] })
      expect((await lua.send('/', ['Accept', 'text/html'])).body).to.contain('<p>&#60;.</p>')
    })

    it('report "exit" as the response\'s source once Lua has replaced the response', async () => {
      await lua.add('pre-function', { header_filter: ['kong.response.exit(403)'] })
      await lua.add('post-function', {
        header_filter: ['ngx.header.seen = kong.response.get_source() .. kong.service.response.get_status()'],
      })
      expect((await lua.send()).headers.seen).to.equal('exit200')
    })

    it('report no Content-Encoding for a body that the gateway has decompressed', async () => {
      lua.upstream.answer = (_, response) =>
        void response.writeHead(200, { 'Content-Encoding': 'gzip' }).end(gzipSync('plain'))
      await lua.add('pre-function', {
        access: ['kong.service.request.enable_buffering()'],
        header_filter: [
          `local body = kong.service.response.get_raw_body()
          if kong.service.response.get_header("Content-Encoding") or kong.response.get_headers().content_encoding then
            body = require("kong.tools.gzip").inflate_gzip(body)
          end
          ngx.header.seen = body`,
        ],
      })
      expect((await lua.send()).headers).to.include({ seen: 'plain', 'content-encoding': 'gzip' })
    })
  })

  describe('in kong.client and kong.router', () => {
    it('load a consumer by an id in upper case', async () => {
      const source = `return kong.client.load_consumer("${consumer.toUpperCase()}").username`
      expect(await resultsOf(source)).to.deep.equal(['ann'])
    })

    for (const phase of ['header_filter', 'body_filter', 'log']) {
      const loading = `
        local found, failure = kong.client.load_consumer("ann", true)
        kong.log.set_serialize_value("found", found and found.id or failure)`

      it(`load a consumer in ${phase}`, async () => {
        await lua.add('post-function', { [phase]: [loading] })
        expect((await lua.recordOf()).found).to.equal(consumer)
      })

      it(`report in ${phase} that they cannot load a consumer for a request that was rejected before any Lua`, async () => {
        await lua.add('key-auth', {})
        await lua.add('post-function', { [phase]: [loading] })
        expect((await lua.recordOf()).found).to.contain('cannot load a consumer')
      })
    }

    it('fail in header_filter if the consumer is not in memory, and wait for it in access', async () => {
      const { catalog } = lua.gateway
      const before = catalog.onLookup
      catalog.onLookup = async () => {}
      try {
        await lua.add('pre-function', { header_filter: ['kong.client.load_consumer("bob", true)'] })
        expect((await lua.send()).status).to.equal(500)
        expect(await resultsOf('return kong.client.load_consumer("eve", true)')).to.deep.equal([null])
      } finally {
        catalog.onLookup = before
      }
    })

    it('give no protocol without a route', async () => {
      await lua.add(
        'pre-function',
        { header_filter: ['ngx.header.seen = select(2, kong.client.get_protocol())'] },
        {},
      )
      const { headers } = await ask(lua.gateway.port, '/', { headers: ['Host', 'unknown'] })
      expect(headers.seen).to.equal('No active route found')
    })

    it("let code index a route's sets by value, and expose the workspace", async () => {
      const service = lua.route.service as string
      lua.gateway.add('routes', { service, hosts: ['test'], paths: ['/sets'], protocols: ['http', 'https'] })
      const source = `
        local route = kong.router.get_route()
        local sets = { not not route.protocols.https, not not ngx.ctx.route.protocols.http, not not route.protocols.grpc }
        kong.response.exit(200, { sets, route.protocols, route.ws_id == ngx.ctx.service.ws_id and #route.ws_id })`
      await lua.add('pre-function', { access: [source] }, {})
      expect(JSON.parse((await lua.send('/sets')).body)).to.deep.equal([
        [true, true, false],
        ['http', 'https'],
        36,
      ])
    })

    it('have the scheme and the target in ngx.ctx', async () => {
      expect(await resultsOf('return ngx.ctx.scheme, ngx.ctx.request_uri', ['/a?b'])).to.deep.equal([
        'http',
        '/a?b',
      ])
    })
  })

  describe('in kong.log', () => {
    it('write any value, and let code turn inspect off', async () => {
      await access(`
        local cycle = {}; cycle.self = cycle
        kong.log.emerg(setmetatable({}, { __tostring = function() return "own" end }))
        kong.log.debug(cycle)
        kong.log.inspect.off(); kong.log.inspect("hidden"); kong.log.inspect.on(); kong.log.inspect("a", { 1 })`)
      await lua.forwarded()
      const messages = lua.gateway.lines.map(({ fields }) => fields.message)
      expect(messages.join('|')).to.match(/^own\|table: \w+\|a \[1\]$/)
    })
  })

  it("show plugins a snippet's changes to the global kong table", async () => {
    await access(`
      local get_method = kong.request.get_method
      kong.extra = 1
      function kong.request.get_method()
        kong.request.get_method = get_method
        return "OWN"
      end`)
    await lua.add('post-function', { access: ['kong.extra = nil'] })
    lua.use('mine')
    expect((await lua.forwarded()).headers['x-plugin']).to.equal('OWN1')
  })

  describe('that public bug reports about Kong mention', () => {
    // https://github.com/Kong/kong/issues/4141
    it('keep the message of a 503', async () => {
      await access('kong.response.exit(503, { message = "Scheduled Maintenance" })')
      expect(await lua.send()).to.include({ status: 503, body: '{"message":"Scheduled Maintenance"}' })
    })

    // https://github.com/Kong/kong/issues/4848
    it('add a header to the response in access', async () => {
      await access('kong.response.add_header("X-A", "1"); kong.response.add_header("X-A", "2")')
      expect((await lua.send()).headers['x-a']).to.equal('1, 2')
    })

    // https://github.com/Kong/kong/pull/7757
    it('write an error for a malformed Accept', async () => {
      await access('kong.response.error(403)')
      for (const accept of ['', ';', ',;q=,', 'text/;q=x'])
        expect((await lua.send('/', ['Accept', accept])).status, accept).to.equal(403)
    })

    // https://github.com/Kong/kong/issues/9016
    it('leave If-Match to the service if a plugin has a response phase', async () => {
      lua.use('mine')
      const { status, headers } = await lua.send('/?empty=1', ['If-Match', '22'])
      expect([status, headers['x-ran']]).to.deep.equal([200, 'yes'])
    })

    // https://github.com/Kong/kong/issues/5945
    it('send a Host that is set after set_target', async () => {
      await access(`
        kong.service.set_target("127.0.0.1", ${lua.upstream.port})
        kong.service.request.set_header("Host", "a:81")`)
      expect((await lua.forwarded()).headers.host).to.equal('a:81')
    })
  })
})
