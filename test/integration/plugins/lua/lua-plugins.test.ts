// Plugins in Lua: their folders, their schemas, and the static check of the functions that they use.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { expect } from 'chai'
import { describeError } from '../../../../src/base/errors.ts'
import type { JsonObject } from '../../../../src/base/json.ts'
import { mask } from '../../../../src/model/tables/masks.ts'
import { loadPlugins } from '../../../../src/node/host/plugins.ts'
import type { Plugin } from '../../../../src/plugins/api/plugin.ts'
import { pluginTypeOf } from '../../../../src/plugins/api/plugin-type.ts'
import { checkLuaPlugin } from '../../../../src/plugins/lua/lua.ts'
import { maskedConfig } from '../../../../src/proxy/dry-run/masked-config.ts'
import { formatLine } from '../../../../src/testing/captured-lines.ts'
import { type Bench, startBench } from '../../../../src/testing/testing.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'

type Files = Readonly<Record<string, string>>

const schemaOf = (fields: string, more = '') => `
  local typedefs = require "kong.db.schema.typedefs"
  return { name = "mine", fields = { { config = { type = "record", fields = { ${fields} } } } }, ${more} }`

const plain: Files = { 'schema.lua': schemaOf(''), 'handler.lua': 'return { PRIORITY = 1, VERSION = "1" }' }

const stamp: Files = {
  'kong/plugins/Team_stamp/schema.lua': `
    local typedefs = require "kong.db.schema.typedefs"
    local words = require "kong.plugins.Team_stamp.words"
    return {
      name = "another-name",
      fields = {
        { consumer = typedefs.no_consumer },
        { protocols = typedefs.protocols_http },
        { config = {
          type = "record",
          fields = {
            { header = typedefs.header_name { required = true, default = "X-Team", description = "The header to set." } },
            { team = { type = "string", default = "grün", not_match = "^_", custom_validator = words.allow } },
            { methods = typedefs.methods { default = { "GET" } } },
            { tags = { type = "array", elements = { type = "string" }, default = {} } },
            { url = typedefs.url },
            { mode = { type = "string", one_of = { "near", "far" }, default = "near" } },
            { range = { type = "record", fields = {
              { low = typedefs.port { default = 1 } },
              { high = typedefs.port { default = 9 } },
            } } },
            { code = { type = "string", match = "^%d+$", err = "a code has digits" } },
            { word = { type = "string", custom_validator = require("kong.tools.utils").validate_header_name } },
          },
          shorthand_fields = { { squad = { type = "string", func = function(value) return { team = value } end } } },
          entity_checks = { { mutually_exclusive_sets = { set1 = { "code" }, set2 = { "word" } } } },
        } },
      },
      entity_checks = {
        { conditional = {
          if_field = "config.mode", if_match = { eq = "far" }, then_field = "config.url", then_match = { required = true },
        } },
        { custom_entity_check = {
          field_sources = { "config.range" },
          fn = function(entity)
            assert(entity.config.mode == nil)
            return entity.config.range.low <= entity.config.range.high, "low is above high"
          end,
        } },
      },
    }`,
  'kong/plugins/Team_stamp/words/init.lua': `
    return { allow = function(word)
      if word == "crash" then error("no luck") end
      if word == "rot" then return nil, "rot is taken" end
      return true
    end }`,
  'kong/plugins/Team_stamp/handler.lua': `
    local shout = require "text.shout"
    local headers = require("kong.constants").HEADERS
    local Stamp = { PRIORITY = 900, VERSION = require("kong.meta").version, starts = 0 }
    function Stamp:init_worker() self.starts = self.starts + 1 end
    function Stamp:configure(all) self.newest = all and all[#all] end
    function Stamp:access(conf)
      if not conf.methods[kong.request.get_method()] then return kong.response.exit(405, { first = conf.methods[1] }) end
      if kong.request.get_path() == "/fail" then kong.db.routes:select() end
      kong.ctx.plugin.caller = kong.request.get_header(headers.CONSUMER_USERNAME)
      kong.service.request.set_header(conf.header, shout(type(conf.url)) .. " " .. self.starts .. " " .. #conf.team)
    end
    function Stamp:header_filter(conf)
      kong.response.set_header("X-Row", self.newest.__plugin_id .. " " .. conf.route_id)
      kong.response.set_header("X-Caller", kong.ctx.plugin.caller or "none")
      kong.response.clear_header("Content-Length")
    end
    function Stamp:body_filter(conf)
      if ngx.arg[2] then ngx.arg[1] = ngx.arg[1] .. conf.team end
    end
    return Stamp`,
  'text/shout.lua': 'return function(text) return text:upper() end',
}

describe('a plugin in Lua', () => {
  let root: string
  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'troop-lua-plugins-'))
  })
  after(() => rm(root, { recursive: true }))

  async function write(files: Files, folder?: string): Promise<string> {
    const target = folder ?? (await mkdtemp(join(root, 'plugin-')))
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(join(target, name)), { recursive: true })
      await writeFile(join(target, name), text)
    }
    return target
  }

  const load = async (folder: string) => (await loadPlugins([folder], undefined)).at(-1) as Plugin

  describe("with files that are named like Troop's built-in modules", () => {
    async function answerOf(expression: string, files: Files): Promise<string> {
      const tree = await write({
        ...files,
        'kong/plugins/mine/schema.lua': schemaOf(''),
        'kong/plugins/mine/handler.lua': `return { PRIORITY = 1, access = function() ngx.print(${expression}) end }`,
      })
      const folder = join(tree, 'kong/plugins/mine')
      expect((await checkLuaPlugin(folder)).findings).to.deep.equal([])
      const bench = await startBench({ plugins: [await load(folder)], routes: true, print: () => {} })
      try {
        await bench.configure('mine')
        return await (await bench.fetch('/')).text()
      } finally {
        await bench.stop()
      }
    }

    it('loads its own files for the modules that 0.6.0 lacked @slow', async () => {
      const names = [
        'ffi-zlib',
        'ltn12',
        'ngx.errlog',
        'pl.tablex',
        'resty.openssl',
        'resty.openssl.kdf',
        'string.buffer',
      ]
      const files = names.map((name) => [
        `${name.replaceAll('.', '/')}.lua`,
        'pcall(require, "ffi") return { own = ... }',
      ])
      const expression = names.map((name) => `require("${name}").own`).join()
      expect(await answerOf(expression, Object.fromEntries(files))).to.equal(names.join(''))
    })

    it("does not replace the modules that Troop's own modules require @slow", async () => {
      const expression = 'require("ltn12"), (select(2, require("socket.http").request("nowhere")))'
      expect(await answerOf(expression, { 'ltn12.lua': 'return "own, "' })).to.equal('own, bad uri: nowhere')
    })

    it("loads Troop's version of older modules, and of originals that call C @slow", async () => {
      const files = { 'cjson.lua': 'return {}', 'resty/openssl.lua': 'local ffi = require "ffi"' }
      const expression = 'require("cjson").encode(require("resty.openssl").get_fips_mode())'
      expect(await answerOf(expression, files)).to.equal('false')
    })
  })

  describe('with libraries like those of kong-oidc', () => {
    let bench: Bench
    let folder: string
    before(async () => {
      const tree = await write({
        'kong/plugins/mine/schema.lua': schemaOf(''),
        'kong/plugins/mine/handler.lua':
          'return { PRIORITY = 1, access = function() kong.response.exit(200, require("resty.openidc")()) end }',
        'resty/openidc.lua': `return function()
          local before, shared = tostring(ngx.var.session_storage), ngx.shared
          ngx.var.session_storage = "cookie"
          return {
            before = before, store = require("resty.session")(),
            keys = type(shared.jwks), verdicts = type(shared.jwt_verification or shared.introspection),
          }
        end`,
        'resty/session.lua':
          'return function() return require("resty.session.storage." .. ngx.var.session_storage) end',
        'resty/session/storage/cookie.lua': 'return require "jar"',
        'resty/session/storage/mysql.lua': 'return require "resty.mysql"',
        'resty/session/storage/postgres.lua': 'return require "pgmoon"',
        'pgmoon/init.lua': 'return ngx.socket.tcp',
        'jar.lua': 'return "a jar"',
      })
      folder = join(tree, 'kong/plugins/mine')
      bench = await startBench({ plugins: [await load(folder)], routes: true, print: () => {} })
      await bench.configure('mine')
    })
    after(() => bench.stop())

    const answer = async () => (await bench.fetch('/')).json()

    it('finds a module whose name comes from a variable of the request', async () => {
      await answer()
      expect(await answer()).to.include({ before: 'nil', store: 'a jar' })
    })

    it('has a shared dictionary for keys, but none for token validation results', async () => {
      expect(await answer()).to.include({ keys: 'table', verdicts: 'nil' })
    })

    it('gets no static check warnings for the other session stores, or for their libraries', async () => {
      expect((await checkLuaPlugin(folder)).findings).to.deep.equal([])
    })
  })

  describe('with files that the static check could report', () => {
    async function reportedFiles(access: string): Promise<string[]> {
      const tree = await write({
        'kong/plugins/mine/schema.lua': schemaOf(''),
        'kong/plugins/mine/handler.lua': `return { PRIORITY = 1, access = function(_, conf) ${access} end }`,
        'kong/plugins/mine/store.lua': 'return require "pgmoon", jit.version',
        'resty/session.lua': 'return require "pgmoon"',
        'pgmoon.lua': 'return ngx.socket.tcp',
      })
      const { findings } = await checkLuaPlugin(join(tree, 'kong/plugins/mine'))
      return findings.map(({ file }) => basename(file))
    }

    it('gets no findings for a file that nothing requires', async () => {
      expect(await reportedFiles('')).to.deep.equal([])
    })

    it('gets findings for a library that both it and a skipped library require', async () => {
      expect(await reportedFiles('require "resty.session" require "pgmoon"')).to.deep.equal(['pgmoon.lua'])
    })

    it('gets findings for the files that a literal or a computed name can load', async () => {
      for (const name of ['"kong.plugins.mine.store"', '"kong.plugins.mine." .. conf.policy'])
        expect(await reportedFiles(`require(${name})`)).to.deep.equal(['store.lua', 'pgmoon.lua'])
    })
  })

  describe('in a gateway', () => {
    let bench: Bench
    let plugin: Plugin
    before(async () => {
      plugin = await load(join(await write(stamp), 'kong/plugins/Team_stamp'))
      bench = await startBench({ plugins: [plugin], routes: true, print: () => {} })
    })
    after(() => bench.stop())

    const validate = (config: JsonObject, more = {}) =>
      bench.admin('POST', '/schemas/plugins/validate', { name: 'Team_stamp', config, ...more })

    it('gets the defaults of its schema, and accepts previous field names', async () => {
      expect((await bench.configure('Team_stamp', { squad: 'blau' })).config).to.deep.equal({
        header: 'X-Team',
        team: 'blau',
        methods: ['GET'],
        tags: [],
        url: null,
        mode: 'near',
        range: { low: 1, high: 9 },
        code: null,
        word: null,
      })
    })

    it('has a schema document with the order and the help of its fields', async () => {
      const { fields } = (await bench.admin('GET', '/schemas/plugins/Team_stamp')).body
      const [header, , , tags] = fields[2].config.fields
      const description = 'The header to set.'
      expect(header).to.deep.equal({
        header: { type: 'string', required: true, default: 'X-Team', description },
      })
      expect(tags.tags.default).to.deep.equal([])
    })

    const refusals: readonly (readonly [config: JsonObject, message: string])[] = [
      [{ header: 'a b' }, "config.header: bad header name 'a b'"],
      [{ team: 'rot' }, 'config.team: rot is taken'],
      [{ team: '_a' }, 'config.team: invalid value: _a'],
      [{ team: 'crash' }, 'the schema failed: Team_stamp/words/init.lua:3: no luck'],
      [{ methods: ['get'] }, 'invalid value: get'],
      [{ url: 'orders' }, 'missing host in url'],
      [{ mode: 'other' }, 'expected one of: near, far'],
      [{ mode: 'far' }, 'config.url: required field missing'],
      [{ range: { low: 70_000 } }, 'value should be between 0 and 65535'],
      [{ range: { low: 10 } }, 'low is above high'],
      [{ code: 'x' }, 'a code has digits'],
      [{ code: '1', word: 'a' }, "these sets are mutually exclusive: ('code'), ('word')"],
      [{ word: 'a b' }, "config.word: bad header name 'a b'"],
      [{ other: 1 }, 'config.other: unknown field'],
    ]
    for (const [config, message] of refusals)
      it(`rejects ${JSON.stringify(config)}`, async () => {
        const { status, body } = await validate(config)
        expect(status).to.equal(400)
        expect(body.message).to.include(message)
      })

    it('cannot be configured for a consumer if its schema forbids that', async () => {
      const { id = null } = await bench.consumer('ann')
      expect((await validate({}, { consumer: { id } })).body.fields).to.have.keys('consumer')
    })

    it('runs its phases with its modules and its configuration, after one init_worker', async () => {
      await bench.configure('Team_stamp', {})
      await (await bench.fetch('/')).text()
      const text = await (await bench.fetch('/')).text()
      expect(text).to.match(/grün$/)
      expect(JSON.parse(text.replace(/grün$/, '')).headers['x-team']).to.equal('NIL 1 5')
      expect(await (await bench.fetch('/', { method: 'POST' })).text()).to.include('{"first":"GET"}')
    })

    it('has configure called with each new configuration, which identifies its row', async () => {
      for (const _ of [1, 2]) {
        const { id, route } = await bench.configure('Team_stamp', {})
        expect((await bench.fetch('/')).headers.get('x-row')).to.equal(`${id} ${(route as JsonObject).id}`)
      }
    })

    it('fails a request that reaches a missing function, and logs the line', async () => {
      await bench.configure('Team_stamp', {})
      expect((await bench.fetch('/fail')).status).to.equal(500)
      expect(bench.lines.map(formatLine).join()).to.include('Team_stamp/handler.lua:9:')
    })

    it('runs after a plugin with a higher priority', async () => {
      await bench.configure('Team_stamp', {})
      const guard = await bench.configure('key-auth')
      await bench.consumer('joe')
      await bench.admin('POST', '/consumers/joe/key-auth', { key: 'k' })
      expect((await bench.fetch('/?apikey=k')).headers.get('x-caller')).to.equal('joe')
      await bench.admin('DELETE', `/plugins/${guard.id}`)
    })

    it('is rejected for an API', async () => {
      const old = await startBench({ plugins: [plugin] })
      const error = await old.configure('Team_stamp').catch(describeError)
      await old.stop()
      expect(error).to.include('only work with services and routes')
    })
  })

  it('keeps its code until it is loaded again, and then has the new code of its modules', async () => {
    const folder = await write({
      ...plain,
      'handler.lua': `return { PRIORITY = 1, access = function() kong.response.exit(200, (require("kong.plugins.mine." .. "word"))) end }`,
      'word.lua': 'return "old"',
    })
    const first = await load(folder)
    expect(await load(folder)).to.equal(first)
    await write({ 'word.lua': 'return "new"' }, folder)
    const answers: string[] = []
    for (const plugin of [first, await load(folder)]) {
      const bench = await startBench({ plugins: [plugin], routes: true })
      await bench.configure('mine')
      answers.push(await (await bench.fetch('/')).text())
      await bench.stop()
    }
    expect(answers).to.deep.equal(['old', 'new'])
  })

  const broken: readonly (readonly [what: string, files: Files, message: string | RegExp])[] = [
    ['a syntax error', { 'handler.lua': '\nreturn {' }, /failed to load: [\w-]+\/handler.lua:2:/],
    ['no priority', { 'handler.lua': 'return {}' }, 'PRIORITY must be a number'],
    ['a refused module', { 'handler.lua': 'require "ffi"' }, 'ffi'],
    [
      'a phase that never runs',
      { 'handler.lua': 'return { PRIORITY = 1, certificate = type }' },
      'certificate',
    ],
    [
      'an unknown typedef',
      { 'schema.lua': schemaOf('{ a = typedefs.run_on }') },
      'typedefs.run_on does not exist',
    ],
    [
      'an unknown attribute',
      { 'schema.lua': schemaOf('{ a = { type = "string", enum = {} } }') },
      'config.a.enum is not',
    ],
    ['the type json', { 'schema.lua': schemaOf('{ a = { type = "json" } }') }, 'config.a has the type json'],
    [
      'a list without elements',
      { 'schema.lua': schemaOf('{ a = { type = "array" } }') },
      'config.a requires elements',
    ],
    [
      'transformations',
      { 'schema.lua': schemaOf('', 'transformations = {}') },
      'transformations is not supported',
    ],
    [
      "a shipped plugin's name",
      { 'schema.lua': schemaOf('').replace('mine', 'acl') },
      'a plugin named acl already exists',
    ],
  ]
  for (const [what, files, message] of broken)
    it(`does not load with ${what} @slow`, async () => {
      const error = await load(await write({ ...plain, ...files })).catch((error) => error)
      expect(error.code).to.equal('plugin-broken')
      expect(describeError(error)).to.match(new RegExp(message))
    })

  it("keeps its vault values out of the node's log", async () => {
    const folder = await write({
      'schema.lua': schemaOf('{ url = { type = "string", referenceable = true } }'),
      'handler.lua': `return { PRIORITY = 1, access = function(_, conf)
        local _, err = require("resty.http").new():request_uri(conf.url)
        kong.log.err(err)
        error(err)
      end }`,
    })
    await using resources = new AsyncDisposableStack()
    process.env.TROOP_TEST_URL = 'hush is no URL'
    resources.defer(() => void delete process.env.TROOP_TEST_URL)
    const lua = resources.adopt(await LuaGateway.start({ plugins: [await load(folder)] }), (made) =>
      made.stop(),
    )
    lua.gateway.add('plugins', { name: 'mine', config: { url: '{vault://env/troop-test-url}' } })
    expect((await lua.send()).status).to.equal(500)
    const logged = [...lua.errors, ...lua.gateway.lines.map(({ fields }) => fields.message)].join()
    expect(logged)
      .to.match(/bad uri: REDACTED.*bad uri: REDACTED/s)
      .and.not.include('hush')
  })

  it("keeps the secret masks of the shipped plugin that it replaces, but not that plugin's role @slow", async () => {
    const schema = schemaOf('{ realm = { type = "string" } }, { client_secret = { type = "string" } }')
    const folder = await write({ ...plain, 'schema.lua': schema.replace('mine', 'oidc') })
    const plugin = await load(folder)
    const shown = maskedConfig(plugin, { realm: 'shop', client_secret: 'hush' }, false)
    expect(shown).to.deep.equal({ realm: 'shop', client_secret: mask })
    expect(pluginTypeOf(plugin).traits?.role).to.equal('unknown')
    expect(await load(folder)).to.equal(plugin)
  })

  describe('under the static check', () => {
    async function findingsOf(files: Files): Promise<string[]> {
      const handler = 'return { PRIORITY = 1, access = function() require "kong.plugins.mine.later" end }'
      const folder = await write({ ...plain, 'handler.lua': handler, 'later.lua': '', ...files })
      const { findings } = await checkLuaPlugin(folder)
      return findings.map(({ file, line, message }) => `${file.slice(folder.length + 1)}:${line}: ${message}`)
    }

    it('has its name, priority and phases reported', async () => {
      const { plugin, findings } = await checkLuaPlugin(join(await write(stamp), 'kong/plugins/Team_stamp'))
      const phases = ['init_worker', 'configure', 'access', 'header_filter', 'body_filter']
      expect(plugin).to.deep.equal({ name: 'Team_stamp', priority: 900, phases })
      expect(findings.map(({ line }) => line)).to.deep.equal([9])
    })

    it('has the missing names of all its files listed, also behind local variables', async () => {
      const findings = await findingsOf({
        'later.lua': `local request, json = kong.request, require "cjson"
          local function run()
            request.get_weather(json.encode(1), json.shrink)
            return io.open("a"), io.open("a", "w"), io.popen, require("resty.unknown").new(), ngx["thread"].spawn
          end`,
        'daos.lua': 'return {}',
        'spec/a_spec.lua': 'require "spec.helpers"',
      })
      expect(findings.map((text) => text.split(': ', 2).join(': '))).to.deep.equal([
        'later.lua:3: Troop does not support kong.request.get_weather',
        'later.lua:3: Troop does not support cjson.shrink',
        'later.lua:4: Troop does not support io.open for writing',
        'later.lua:4: Troop does not support io.popen',
        'later.lua:4: Troop does not support the module resty.unknown',
        'later.lua:4: Troop does not support ngx.thread',
        'daos.lua:null: Troop does not read this file',
      ])
    })

    it('gets no warnings for its own names, open tables and optional modules', async () => {
      const source = `-- kong.db
        function string.trim(text) return text end
        local function run(io, kong) return io.open("kong.db"), kong.db, { debug = 1 } end
        for _, ngx in ipairs {} do run(ngx.thread) end
        return string.trim(ngx.var.http_a), ngx.ctx.a.b, kong.ctx.shared.a, pcall(require, "ffi"), require("kong.plugins.mine.own").a`
      expect(await findingsOf({ 'later.lua': source, 'own.lua': 'return {}' })).to.deep.equal([])
    })

    it('gets no warnings for the members of a library that it tests first @slow', async () => {
      const source = `local str = require "resty.string"
        if str.to_base64 and str.to_hex then return str.to_base64("a") end
        return str.to_base32("a")`
      expect(await findingsOf({ 'later.lua': source })).to.deep.equal([
        'later.lua:3: Troop does not support resty.string.to_base32',
      ])
    })

    it('has the events listed that Troop does not send', async () => {
      const source = `kong.worker_events.register(print, "crud", "consumers:delete", "acls")
        kong.worker_events.register(print, "crud", "consumers", "routes")
        kong.worker_events.register(print, "dao:crud")`
      expect((await findingsOf({ 'later.lua': source })).map((text) => text.split(': it ')[0])).to.deep.equal(
        [
          'later.lua:2: Troop does not support the worker event crud routes',
          'later.lua:3: Troop does not support the worker event dao:crud',
        ],
      )
    })

    for (const [name, files, expected] of [
      ['key-auth', {}, []],
      ['jwt', { 'jwt_parser.lua': 'return {}' }, ['jwt_parser.lua']],
      ['basic-auth', { 'crypto.lua': 'return require "resty.sha1"' }, ['crypto.lua']],
    ] as const)
      it(`has only the files listed that fail in a copy of ${name}`, async () => {
        const schema = plain['schema.lua']?.replace('mine', name) as string
        const findings = await findingsOf({ ...files, 'schema.lua': schema, 'daos.lua': '', 'api.lua': '' })
        expect(findings.map((text) => text.split(':')[0])).to.deep.equal(expected)
      })

    it('has the reason reported for which it does not load', async () => {
      expect(await findingsOf({ 'handler.lua': 'return {}' })).to.deep.equal([
        ':null: handler.lua: PRIORITY must be a number',
      ])
    })
  })
})
