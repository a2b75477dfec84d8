import { expect } from 'chai'
import type { Json } from '../../../../src/base/json.ts'
import { BenchClock } from '../../../../src/testing/bench-clock.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { signedToken } from '../../../support/plugins/token.ts'
import type { RawRequest } from '../../../support/proxy/raw-http.ts'

describe("Kong's functions for Lua", () => {
  let lua: LuaGateway
  const clock = new BenchClock()
  const options = luaOptions()
  before(async () => {
    lua = await LuaGateway.start({ pluginClock: clock, lua: options })
  })
  beforeEach(() => lua.reset())
  after(() => lua?.stop())

  const access = (source: string, on = lua) => on.add('post-function', { access: [source] })

  /**
   * Lua that responds with the results of `source` as JSON. It is an expression, unless it begins with
   * `local` or a new line.
   */
  const answering = (source: string) => `
    local results = table.pack(pcall(function() ${/^(local |\n)/.test(source) ? '' : 'return'} ${source} end))
    for i = 1, results.n do if results[i] == nil then results[i] = ngx.null end end
    kong.response.exit(200, { unpack(results, 2, results.n) })`

  async function resultsOf(source: string, ...request: Parameters<LuaGateway['send']>): Promise<Json> {
    lua.reset()
    await access(answering(source))
    const { status, body } = await lua.send(...request)
    expect(status, lua.errors.join()).to.equal(200)
    return JSON.parse(body)
  }

  function itGives(
    cases: [source: string, ...results: Json[]][],
    ...request: Parameters<LuaGateway['send']>
  ): void {
    for (const [source, ...results] of cases)
      it(`gives ${JSON.stringify(results)} for ${source.replace(/\s+/g, ' ')}`, async () => {
        expect(await resultsOf(source, ...request)).to.deep.equal(results)
      })
  }

  const posting = (type: string, body: string): [string, string[], RawRequest] => [
    '/',
    ['Content-Type', type],
    { method: 'POST', body },
  ]

  describe('that need no request', () => {
    itGives([
      ['ngx.cookie_time(1290079655), #ngx.today(), #ngx.localtime()', 'Thu, 18-Nov-10 11:27:35 GMT', 10, 19],
      ['require("ngx.re").split("a,b,,c,,", ",")', ['a', 'b', '', 'c']],
      ['require("ngx.re").split("a,b,c", "(,)", nil, nil, 2)', ['a', ',', 'b,c']],
      ['require("ngx.re").split("abc", "")', ['a', 'b', 'c']],
      [
        `require("kong.tools.mime_type").parse_mime_type('Text/HTML; Charset="a b"')`,
        'text',
        'html',
        { charset: 'a b' },
      ],
      ['local into = {}; ngx.re.match("ab", "a(b)", "jo", nil, into); return into[1]', 'b'],
      ['#require("kong.tools.table").EMPTY', 0],
      [
        `local url = require "socket.url"
        local u = url.parse("http://a:b@[::1]:80/c;d?e#f")
        return u.host, u.port, u.password, u.path, url.build(u), url.escape("a-b"), url.unescape("%41+")`,
        '::1',
        '80',
        'b',
        '/c',
        'http://a:b@[::1]:80/c;d?e#f',
        'a%2db',
        'A+',
      ],
      [
        `local cache = require("resty.lrucache").new(2)
        cache:set("a", 1); cache:set("b", 2); cache:get("a"); cache:set("c", 3)
        return cache:get_keys(), cache:get("b"), cache:get("a")`,
        ['c', 'a'],
        null,
        1,
        null,
        0,
      ],
    ])
  })

  describe('that read the connection', () => {
    itGives(
      [
        ['ngx.var.server_addr, ngx.var.ssl_server_name, ngx.var.remote_user', '127.0.0.1', null, 'ann'],
        ['ngx.var.binary_remote_addr:byte(1, -1)', 127, 0, 0, 1],
        [
          'kong.client.get_forwarded_port() == kong.client.get_port(), tonumber(ngx.var.request_time) >= 0',
          true,
          true,
        ],
        ['\nngx.req.set_uri("/b"); return ngx.var.uri, ngx.var.upstream_uri', '/b', '/a'],
      ],
      '/a',
      ['Authorization', `Basic ${btoa('ann:x')}`],
    )
  })

  describe('that read the request', () => {
    const target = '/a/../items//7/b%61r?q=1&q=a+%C3%A9&flag&Empty='
    const headers = [
      'X-Two',
      '1',
      'X-Two',
      '2',
      'Cookie',
      'a=1; Sid=x%20y',
      'X-Forwarded-Host',
      'lie',
      'X-Consumer-ID',
      'lie',
    ]
    itGives(
      [
        ['kong.request.get_path(), kong.request.get_raw_path()', '/items/7/bar', '/a/../items//7/b%61r'],
        ['kong.request.get_path_with_query(), ngx.var.request_uri', target, target],
        ['kong.request.get_query()', { q: ['1', 'a é'], flag: true, Empty: '' }],
        ['kong.request.get_query_arg("q"), ngx.var.arg_empty, ngx.var.arg_flag', '1', '', null],
        [
          'kong.request.get_header("x_two"), kong.request.get_headers()["X-TWO"], ngx.var.http_x_two',
          '1',
          ['1', '2'],
          '1, 2',
        ],
        [
          'kong.request.get_header("Host"), kong.request.get_host(), kong.request.get_scheme()',
          'test',
          'test',
          'http',
        ],
        ['kong.request.get_header("x-forwarded-host"), kong.request.get_forwarded_host()', 'lie', 'test'],
        ['kong.request.get_header("x-consumer-id"), ngx.req.get_headers().x_consumer_id', null, null],
        ['kong.request.get_method(), kong.request.get_http_version(), ngx.get_phase()', 'GET', 1.1, 'access'],
        [
          'kong.request.get_uri_captures().named, kong.request.get_uri_captures().unnamed[2]',
          { item: '7' },
          'bar',
        ],
        ['ngx.var.cookie_sid, ngx.var.remote_addr, kong.client.get_ip()', 'x%20y', '127.0.0.1', '127.0.0.1'],
        [
          'kong.router.get_route().name, kong.router.get_route().service.id == ngx.ctx.service.id',
          'all',
          true,
        ],
        ['kong.client.get_consumer(), kong.request.get_raw_body()', null, ''],
      ],
      target,
      headers,
    )

    const form = 'application/x-www-form-urlencoded'
    const parts = '--b\r\nContent-Disposition: form-data; name="a"\r\n\r\né\r\n--b--\r\n'
    const bodies: [type: string, body: string, results: Json[]][] = [
      [
        'application/json; charset=utf-8',
        '{"a":[],"b":null}',
        [{ a: [], b: null }, null, 'application/json'],
      ],
      ['application/json', '1', [null, 'invalid json body', 'application/json']],
      [form, 'a=1&a=2', [{ a: ['1', '2'] }, null, form]],
      ['multipart/form-data; boundary=b', parts, [{ a: 'é' }, null, 'multipart/form-data']],
      ['text/plain', 'a', [null, "unsupported content type 'text/plain'", 'text/plain']],
    ]
    for (const [type, body, results] of bodies)
      it(`parse ${JSON.stringify(body)} as ${type}`, async () => {
        expect(await resultsOf('kong.request.get_body()', ...posting(type, body))).to.deep.equal(results)
      })

    itGives(
      [
        [
          'local before = ngx.req.get_body_data(); ngx.req.read_body(); return before, ngx.req.get_body_data(), ngx.req.get_post_args()',
          null,
          'a=1',
          { a: '1' },
        ],
      ],
      ...posting(form, 'a=1'),
    )
  })

  describe('that change the request', () => {
    it('set method, path, query and headers', async () => {
      await access(`
        local request = kong.service.request
        request.set_method('PUT')
        request.set_path('/a b/%2F')
        request.set_query({ z = { 1, 'é' }, a = true, no = false, gone = 1 })
        request.clear_query_arg('gone')
        request.set_headers({ Host = 'inner', ['X-List'] = { 'a', 'b' }, ['X-Empty'] = '', ['Content-Length'] = 5 })
        request.add_header('X-List', 3)
        request.set_header('X-Line', 'a\\r\\nb')
        request.clear_header('X-Old')
        ngx.req.set_header('X-Other', nil)`)
      const { method, url, headers } = await lua.forwarded('/', ['X-Old', '1', 'X-Other', '1'])
      expect([method, url]).to.deep.equal(['PUT', '/a%20b/%2F?a&z=1&z=%C3%A9'])
      expect(headers).to.include({ host: 'inner', 'x-list': 'a, b, 3', 'x-empty': '', 'x-line': 'a%0D%0Ab' })
      expect(headers).not.to.have.any.keys('x-old', 'x-other')
    })

    it("are also available under nginx's names", async () => {
      await access(
        "ngx.req.set_method(ngx.HTTP_POST); ngx.var.upstream_uri = '/x'; ngx.req.set_uri_args('a=b c'); ngx.req.set_body_data('é')",
      )
      expect(await lua.forwarded()).to.include({ method: 'POST', url: '/x?a=b%20c', body: 'é' })
    })

    const bodies: [type: string, body: string][] = [
      ['application/json', '{"a":"é"}'],
      ['application/x-www-form-urlencoded', 'a=%C3%A9'],
      [
        'multipart/form-data; boundary=b',
        '--b\r\nContent-Disposition: form-data; name="a"\r\n\r\né\r\n--b--\r\n',
      ],
    ]
    for (const [type, body] of bodies)
      it(`encode a table as ${type}`, async () => {
        await access(`kong.service.request.set_body({ a = 'é' }, '${type}')`)
        const seen = await lua.forwarded(...posting('text/plain', 'old'))
        expect([seen.body, seen.headers['content-type']]).to.deep.equal([body, type])
      })

    it('send one request to another target', async () => {
      const other = await new Upstream().start()
      try {
        await access(`if ngx.var.arg_other then kong.service.set_target('127.0.0.1', ${other.port}) end`)
        expect((await lua.forwarded('/?other=1')).headers.host).to.equal('127.0.0.1')
        await lua.forwarded('/')
        expect(other.seen.map(({ url }) => url)).to.deep.equal(['/?other=1'])
      } finally {
        await other.stop()
      }
    })

    it("shorten the service's timeout", async () => {
      lua.upstream.answer = () => {}
      await lua.add('pre-function', {
        access: ['kong.service.set_timeouts(60000, 60000, 1); kong.service.set_retries(0)'],
        header_filter: ['ngx.header.source = kong.response.get_source()'],
      })
      const { status, headers } = await lua.send()
      expect([status, headers.source]).to.deep.equal([504, 'error'])
    })

    itGives([['kong.service.set_upstream("pool")', null, "could not find an Upstream named 'pool'"]])
  })

  describe('that concern the caller', () => {
    let consumer: string
    before(() => {
      consumer = lua.gateway.add('consumers', { username: 'zoë', custom_id: null }).id as string
    })

    it('show the consumer, the credential and the token that jwt has authenticated', async () => {
      lua.gateway.add('jwt_secrets', { consumer, key: 'app', secret: 's', algorithm: 'HS256' })
      const token = signedToken({ iss: 'app' }, 's')
      await lua.add('jwt', {})
      await access(
        answering(
          'kong.client.get_consumer().username, ngx.ctx.authenticated_credential.consumer.id, kong.ctx.shared.authenticated_jwt_token',
        ),
      )
      const { body } = await lua.send('/', ['Authorization', `Bearer ${token}`])
      expect(JSON.parse(body)).to.deep.equal(['zoë', consumer, token])
    })

    it("apply the consumer's plugins after kong.client.authenticate", async () => {
      await lua.add('pre-function', {
        access: ['kong.client.authenticate(kong.client.load_consumer("zoë", true))'],
      })
      await lua.add('request-termination', { status_code: 402 }, { consumer })
      expect((await lua.send()).status).to.equal(402)
    })

    it('look nothing up for a consumer that Lua has made up', async () => {
      await access('kong.client.authenticate({ id = "ann" })')
      const comeBack = lua.gateway.catalog.makeUnreachable()
      const { status } = await lua.send().finally(comeBack)
      expect(status).to.equal(200)
    })

    it('give acl the groups of ngx.ctx', async () => {
      await lua.add('pre-function', { access: ['ngx.ctx.authenticated_groups = { ngx.var.arg_group }'] })
      await lua.add('acl', { allow: ['staff'] })
      expect([(await lua.send('/?group=staff')).status, (await lua.send('/?group=x')).status]).to.deep.equal([
        200, 403,
      ])
    })
  })

  describe('that log', () => {
    it('write messages with the phase and the route', async () => {
      await access('kong.log.err("é ", 6 / 2, nil); kong.log("b"); ngx.log(ngx.WARN, "c"); print({ 1 })')
      await lua.send()
      expect(lua.gateway.lines.map(({ fields }) => fields.message)).to.deep.equal(['é 3nil', 'b', 'c', '[1]'])
      expect(lua.gateway.lines[0]?.fields).to.include({ phase: 'access', route: lua.route.id })
    })

    it('change the log record of one request, also for loggers that run earlier', async () => {
      await access(`
        if not ngx.var.arg_edit then return end
        kong.log.set_serialize_value('route.name', 'other')
        kong.log.set_serialize_value('request.headers.host', nil)
        kong.log.set_serialize_value('client_ip', 'kept', { mode = 'add' })
        kong.log.set_serialize_value('absent', 1, { mode = 'replace' })`)
      const record = await lua.recordOf('/?edit=1')
      expect(record).to.nested.include({ 'route.name': 'other', client_ip: '127.0.0.1' })
      expect(record).not.to.have.nested.property('request.headers.host')
      expect(record).not.to.have.property('absent')
      expect(await lua.recordOf('/')).to.nested.include({ 'route.name': 'all' })
    })

    it('read the log record', async () => {
      await lua.add('pre-function', {
        log: ['kong.log.set_serialize_value("seen", kong.log.serialize().request.uri .. ngx.status)'],
      })
      expect((await lua.recordOf('/a')).seen).to.equal('/a200')
    })
  })

  describe('that encode', () => {
    itGives([
      [
        'ngx.encode_base64("\\255a"), ngx.encode_base64("a", true), ngx.decode_base64("YQ")',
        '/2E=',
        'YQ',
        'a',
      ],
      [
        'ngx.decode_base64("Y-Q_"), ngx.decode_base64("YWJjZ"), require("ngx.base64").decode_base64url("Pj4-")',
        null,
        null,
        '>>>',
      ],
      ['ngx.escape_uri("a b/é"), ngx.unescape_uri("a+%2f%zz")', 'a%20b%2F%C3%A9', 'a /%zz'],
      ['ngx.md5("hello"), ngx.crc32_short("a")', '5d41402abc4b2a76b9719d911017c592', 3904355907],
      [
        'ngx.encode_base64(ngx.hmac_sha1("thisisverysecretstuff", "some string we want to sign"))',
        'R/pvxzHC4NLtj7S+kXFg/NePTmk=',
      ],
      [
        'ngx.http_time(1290079655), ngx.parse_http_time("Thu, 18 Nov 2010 11:27:35 GMT")',
        'Thu, 18 Nov 2010 11:27:35 GMT',
        1290079655,
      ],
      ['kong.table.merge({ a = 1, b = 1 }, { b = 2 })', { a: 1, b: 2 }],
    ])
  })

  describe('of ngx.re', () => {
    itGives([
      [
        'local m = ngx.re.match("é Bearer x", [[(no)?bearer\\s+(?<token>.+)]], "ijo"); return m[0], m[1], m[2], m.token',
        'Bearer x',
        false,
        'x',
        'x',
      ],
      ['ngx.re.match("a", "b"), ngx.re.match("ba", "a", "a")', null, null],
      ['ngx.re.find("hello, 1234", "([0-9])([0-9]+)", "jo", nil, 2)', 9, 11],
      ['ngx.re.find("éé!", "^.{2}", "u")', 1, 4],
      [
        'local state = { pos = 2 }; return ngx.re.match("1234, hello", "[0-9]+", "", state)[0], state.pos',
        '234',
        5,
      ],
      [
        'local words = {} for m in ngx.re.gmatch("a, bc", "[a-z]+") do words[#words + 1] = m[0] end return words',
        ['a', 'bc'],
      ],
      // biome-ignore lint/suspicious/noTemplateCurlyInString: it is a template of nginx
      ['ngx.re.sub("hello, 1234", "([0-9])[0-9]", "[$0][${1}0]$$}")', 'hello, [12][10]$}34', 1],
      ['ngx.re.gsub("a b", "[a-z]", function(m) return m[0]:upper() end)', 'A B', 2],
      ['ngx.re.gsub("ab", "x*", "-")', '-a-b-', 3],
    ])
  })

  describe('that keep values', () => {
    itGives([
      [
        'local d = ngx.shared.a; d:set("k", false, 0, 7); return ngx.shared.b:get("k"), d:get("k")',
        null,
        false,
        7,
      ],
      [
        'local d = ngx.shared.c; d:add("k", "1"); return d:get("k"), d:add("k", 2)',
        '1',
        false,
        'exists',
        false,
      ],
      ['local d = ngx.shared.d; return d:incr("n", 1), d:incr("n", 2, 10), d:incr("n", 0.5)', null, 12, 12.5],
      [
        'local d = ngx.shared.e; d:set("x", 1); d:set("y", 1); d:delete("x"); return d:get_keys(), d:set("t", {})',
        ['y'],
        null,
        'bad value type',
      ],
      [
        'kong.cache:get("failing", nil, function() return nil, "down" end)',
        null,
        'failed to get from node cache: down',
      ],
    ])

    it('let entries expire', async () => {
      const source = `
        ngx.shared.ttl:add('k', ngx.var.arg_v, 3600)
        return ngx.shared.ttl:get('k'), (kong.cache:get('ttl', { ttl = 3600 }, function(v) ngx.sleep(0) return v end, ngx.var.arg_v))`
      await resultsOf(source, '/?v=old')
      expect(await resultsOf(source, '/?v=new')).to.deep.equal(['old', 'old'])
      clock.advance(3_600_000)
      expect(await resultsOf(source, '/?v=new')).to.deep.equal(['new', 'new'])
    })

    it('keep an invalidated value invalid when ngx.shared overflows', async () => {
      const source = `
        kong.cache:get('revoked', nil, function() return 'old' end)
        kong.cache:invalidate('revoked')
        local large = string.rep('x', 900000)
        for key = 1, 10 do ngx.shared.full:set(key, large) end
        return (kong.cache:get('revoked', nil, function() return 'new' end))`
      expect(await resultsOf(source)).to.deep.equal(['new'])
    })

    it("share ngx.shared and the cache's invalidations with another worker", async () => {
      const other = await LuaGateway.start({ lua: { ...options } })
      try {
        const counting =
          '(kong.cache:get("count", nil, function() return ngx.shared.loads:incr("n", 1, 0) end))'
        expect([await resultsOf(counting), await resultsOf(counting)]).to.deep.equal([[1], [1]])
        await access('ngx.shared.loads:incr("n", 10); kong.cache:invalidate("count")', other)
        await other.forwarded()
        expect(await resultsOf(counting)).to.deep.equal([12])
      } finally {
        await other.stop()
      }
    })
  })
})
