// Tests features that only installed Lua plugins have, and snippets lack: files, credentials, and the names
// of shipped plugins.
import { createHmac } from 'node:crypto'
import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { describeError } from '../../../../src/base/errors.ts'
import type { Row } from '../../../../src/base/json.ts'
import { loadPlugins } from '../../../../src/node/host/plugins.ts'
import { warnOfLua } from '../../../../src/plugins/lua/check/source-check.ts'
import { checkLuaPlugin, loadLuaPlugin } from '../../../../src/plugins/lua/lua.ts'
import { startBench } from '../../../../src/testing/testing.ts'
import { writeLuaPlugin } from '../../../support/plugins/lua-folder.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'

/** Responds with the results of the code in its configuration. */
const runner = `local db, open = kong.db.keyauth_credentials, io.open
  function Plugin:access(conf)
    local results = table.pack(pcall(assert(load(conf.key))))
    for i = 1, results.n do results[i] = tostring(results[i]) end
    kong.response.exit(200, table.concat(results, "|", 2))
  end`

describe('an installed Lua plugin', () => {
  let dir: string
  let lua: LuaGateway
  let file: string
  let consumer: string

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-lua-installed-'))
    file = join(dir, 'file')
    await writeFile(file, 'hush\n\n12.5 rest\nlast')
    const plugin = await loadLuaPlugin(await writeLuaPlugin(dir, 'runner', runner), '1')
    lua = await LuaGateway.start({ plugins: [plugin] })
    consumer = lua.gateway.add('consumers', { username: 'ann' }).id as string
  })
  afterEach(() => lua.reset())
  after(async () => {
    await lua.stop()
    await rm(dir, { recursive: true })
  })

  const addRow = (entity: string, row: Row) => lua.gateway.add(entity, { consumer, ...row })

  async function send(code: string) {
    const row = lua.gateway.add('plugins', { name: 'runner', config: { key: code } })
    return lua.send().finally(() => lua.gateway.catalog.remove('gateway_plugins', ({ id }) => id === row.id))
  }

  const run = async (code: string) => (await send(code)).body

  it("lists a consumer's groups with the acl plugin's module, which grants access by itself", async () => {
    const code = `function Plugin:access()
        local groups = require("kong.plugins.acl.groups").get_consumer_groups(kong.request.get_header("id"))
        kong.response.exit(200, table.concat(groups) .. "|" .. tostring(groups.gold))
      end`
    const plugin = await loadLuaPlugin(await writeLuaPlugin(dir, 'plans', code), '1')
    const plans = await LuaGateway.start({ plugins: [plugin] })
    try {
      plans.use('plans')
      const id = plans.gateway.add('consumers', { username: 'bob' }).id as string
      expect((await plans.send('/', ['id', id])).body).to.equal('|nil')
      plans.gateway.add('acls', { consumer: id, group: 'gold' })
      expect((await plans.send('/', ['id', id])).body).to.equal('gold|gold')
    } finally {
      await plans.stop()
    }
  })

  describe('reads credentials', () => {
    for (const [entity, field] of Object.entries({
      keyauth_credentials: 'key',
      basicauth_credentials: 'username',
      hmacauth_credentials: 'username',
      jwt_secrets: 'key',
      oauth2_credentials: 'client_id',
    }))
      it(`of ${entity}, and sees through kong.cache when one is created and deleted`, async () => {
        const find = `local db = kong.db.${entity}
          local row = kong.cache:get(db:cache_key("ä"), nil, db.select_by_${field}, db, "ä")
          return row and db:select({ id = row.id }).consumer.id`
        expect(await run(find)).to.equal('nil')
        const { id } = addRow(entity, { [field]: 'ä' })
        expect(await run(find)).to.equal(consumer)
        lua.gateway.catalog.remove(`gateway_${entity}`, (row) => row.id === id)
        expect(await run(find)).to.equal('nil')
      })

    it('and the groups of a consumer', async () => {
      for (const group of ['a', 'b']) addRow('acls', { group })
      const code = `local all = ""
        for row in kong.db.acls:each_for_consumer { id = "${consumer}" } do all = all .. row.group end
        return all`
      expect(await run(code)).to.equal('ab')
    })

    it('but no expired ones', async () => {
      addRow('keyauth_credentials', { key: 'old', expires_at: 1 })
      addRow('oauth2_tokens', { access_token: 'new', credential: 'app', expires_at: Date.now() + 1e9 })
      const code = `local token = kong.db.oauth2_tokens:select_by_access_token("new")
        return kong.db.keyauth_credentials:select_by_key("old"), token.ttl > 9e5, token.credential.id`
      expect(await run(code)).to.equal('nil|true|app')
    })

    it('with the value of a vault reference, and never with its text', async () => {
      const find = (key: string) => send(`return kong.db.jwt_secrets:select_by_key("${key}").secret`)
      addRow('jwt_secrets', { key: 'set', secret: '{vault://env/lua-test-secret}' })
      addRow('jwt_secrets', { key: 'unset', secret: '{vault://env/lua-test-unset}' })
      addRow('jwt_secrets', { key: 'unused', secret: '{vault://env/lua-test-unset}', algorithm: 'RS256' })
      process.env.LUA_TEST_SECRET = 'hush'
      const [set, unset, unused] = [await find('set'), await find('unset'), await find('unused')]
      delete process.env.LUA_TEST_SECRET
      expect([set.body, unset.status, unused.body]).to.deep.equal(['hush', 503, 'nil'])
    })

    it('or responds with 503 if they cannot be looked up, despite pcall and kong.cache', async () => {
      const db = 'local db = kong.db.keyauth_credentials'
      const restore = lua.gateway.catalog.makeUnreachable()
      const { status } = await send(`${db} return kong.cache:get("k", nil, db.select_by_key, db, "k")`)
      restore()
      expect(status).to.equal(503)
    })
  })

  describe('reads files', () => {
    for (const [code, result] of Object.entries({
      'return f:read("*a"), f:read("*a"), f:read()': 'hush\n\n12.5 rest\nlast||nil',
      'return f:read("*l", "L", "*n", 3)': 'hush|\n|12.5| re',
      'return f:seek("end"), f:seek("set", 2), f:read(2), f:seek()': '20|2|sh|4',
      'local all = {} for line in io.lines(path) do all[#all + 1] = line end return unpack(all)':
        'hush||12.5 rest|last',
      'f:close() return f:read()': 'attempt to use a closed file',
      'return require("io").open(path .. "s")': 'files: no such file or directory|2',
      'return io.open(path, "r+")': 'cannot write files in Troop|30',
      'return io.open(path:sub(1, -6))': 'not a regular file|nil',
    }))
      it(`with ${code}`, async () => {
        const output = await run(`local path = "${file}" local f = io.open(path, "rb") ${code}`)
        expect(output.slice(-result.length)).to.equal(result)
      })

    it('but none that would fill the memory', async () => {
      await writeFile(`${file}.large`, '')
      await truncate(`${file}.large`, 2 ** 23)
      expect(await run(`return io.open("${file}.large")`)).to.include('an eighth of lua.memory_max')
    })
  })

  it('can rewrite a cache hit in the response phase @slow', async () => {
    const code = `function Plugin:response()
      kong.response.exit(200, (kong.service.response.get_raw_body():gsub("%d", "*")))
    end`
    const mask = await loadLuaPlugin(await writeLuaPlugin(dir, 'mask', code), '1')
    await using resources = new AsyncDisposableStack()
    const own = resources.adopt(await LuaGateway.start({ plugins: [mask] }), (made) => made.stop())
    own.upstream.answer = (_, response) => response.setHeader('Content-Type', 'text/plain').end('card 4111')
    own.use('mask')
    await own.add('proxy-cache', { strategy: 'memory' })
    const bodies = [(await own.send()).body, (await own.send()).body]
    expect([bodies, own.upstream.requests]).to.deep.equal([['card ****', 'card ****'], 1])
  })

  it('runs a longer pattern than a snippet may', async () => {
    const code = `return ngx.re.find("bot 150", "${Array.from({ length: 300 }, (_, n) => `bot ${n}$`).join('|')}")`
    expect(await run(code)).to.match(/^1\|7/)
    expect(warnOfLua(code)).to.include('longer than 500 characters')
  })

  it('has kong.tools.sha256', async () => {
    const code = `local sha = require "kong.tools.sha256"
      return sha.sha256_hex("abc"), sha.sha256_base64("abc"), sha.sha256_base64url("abc"), #sha.sha256_bin("abc")`
    // The digest of "abc" is the first example of FIPS 180.
    expect((await run(code)).split('|')).to.deep.equal([
      'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad',
      'ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=',
      'ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0',
      '32',
    ])
  })

  it('has resty.hmac, inspect, kong.deprecation and _KONG', async () => {
    const code = `local hmac = require "resty.hmac"
      local mac = hmac:new("key", hmac.ALGOS.SHA256)
      mac:update("a")
      require("kong.deprecation")("old", { after = "3.0" })
      return mac:final("b", true), _KONG._NAME, require("inspect") { 1, "a", b = { c = true }, [9] = {} }`
    const mac = createHmac('sha256', 'key').update('ab').digest('hex')
    expect(await run(code)).to.equal(`${mac}|kong|{ 1, "a",\n  [9] = {},\n  b = {\n    c = true\n  }\n}`)
    expect(lua.gateway.lines.map(({ fields }) => fields.message)).to.include('old (deprecated after 3.0)')
  })

  describe('hides its files and credentials from a snippet', () => {
    /** Passes the secrets through the functions and tables that a snippet might watch. */
    const handling = () => `local cjson, shared = require "cjson", kong.ctx.shared
      local text = io.open("${file}"):read()
      local row = kong.cache:get("row", nil, function() return kong.db.keyauth_credentials:select_by_key("hush") end)
      kong.ctx.plugin.text = text
      shared.leaked_open, shared.leaked_db = io.open, kong.db.keyauth_credentials
      setmetatable({}, cjson.array_mt)[1] = text
      cjson.encode { text, row.key, text:upper():lower(), tostring(text), string.len(text) }
      pcall(function() return text:absent() end)
      pcall(function() return shared.user:lower() end)
      pcall(function() return shared.absent end)
      return "ran"`
    const grab = `local function note(...)
        for _, value in ipairs { ... } do
          if value == "hush" or type(value) == "table" and (value.key or value[1]) == "hush" then _G.seen = true end
        end
      end
      local function watch(holder, name)
        local original = holder[name]
        holder[name] = function(...) note(...) return original(...) end
      end
      local function grab(shared)
        for _, way in ipairs {
          function() return io.open(path):read() end,
          function() return require("io").open(path):read() end,
          function() return load("return io")().open(path):read() end,
          function() return kong.db.keyauth_credentials:select_by_key("hush") end,
          function() return kong.ctx.plugin.text end,
          function() return os.getenv and "hush" end,
        } do note(select(2, pcall(way))) end
      end`
    const attempts = {
      'that names them': 'grab()',
      'that replaces functions': `watch(string, "len") watch(string, "upper") watch(_G, "tostring")
        watch(require "cjson", "encode") string.absent = note
        function kong.cache.get(_, _, _, load) note(load()) return {} end`,
      'that leaves a function in kong.ctx.shared': 'kong.ctx.shared.user = { lower = grab }',
      'that changes metatables': `setmetatable(kong.ctx.shared, { __index = grab })
        rawset(require("cjson").array_mt, "__newindex", note)
        rawset(getmetatable(require("cjson").empty_array), "__newindex", note)`,
    }

    before(() => addRow('keyauth_credentials', { key: 'hush' }))

    async function expectUnseen(code: string): Promise<void> {
      await lua.add('post-function', {
        header_filter: [
          `local shared = kong.ctx.shared
          local reads = pcall(shared.leaked_open, "${file}")
          local selects = pcall(function() return shared.leaked_db:select_by_key("hush") end)
          kong.response.set_header("seen", tostring(seen or reads or selects))`,
        ],
      })
      const { body, headers } = await send(code)
      expect([body, headers.seen]).to.deep.equal(['ran', 'false'])
    }

    for (const [kind, attempt] of Object.entries(attempts))
      it(kind, async () => {
        await lua.add('pre-function', { access: [`local path = "${file}" ${grab} ${attempt}`] })
        await expectUnseen(handling())
      })

    it('that it runs in the sandbox or as a template', async () => {
      const attempt = 'pcall(function() kong.db.keyauth_credentials:select_by_key("hush") kong.seen = 1 end)'
      const patch = 'kong.patched = true'
      const code = `require("kong.tools.sandbox").sandbox([[${attempt} ${patch}]], { env = { kong = kong } })()
        require("resty.template").process([[{% ${attempt} kong.log.patched = true %}]])
        return kong.seen, kong.patched, rawget(kong.log, "patched")`
      expect(await run(code)).to.equal('nil|nil|nil')
    })

    it('and still shares request tables, arrays and string methods with the snippet', async () => {
      const code = `function string.twice(text) return text .. text end
        kong.ctx.shared.word, kong.ctx.shared.list = ("a"):twice(), setmetatable({}, require("cjson").array_mt)`
      await lua.add('pre-function', { access: [code] })
      expect(
        await run('return kong.ctx.shared.word, require("cjson").encode(kong.ctx.shared.list)'),
      ).to.equal('aa|[]')
    })

    it('and the static check of a snippet reports that', () => {
      expect(warnOfLua('return io.open("a")')).to.include('only installed plugins can read files')
      expect(warnOfLua('return kong.db.jwt_secrets')).to.include(
        'only installed plugins can read credentials',
      )
    })
  })

  it('gets no static check warnings for these names', async () => {
    const code = `return io.lines, require("io").open("a", "rb"), kong.db.acls:each_for_consumer(), _KONG._VERSION,
      kong.db.jwt_secrets:select_by_key(), require("resty.hmac").ALGOS.MD5, require "inspect", require "kong.deprecation"`
    const folder = await writeLuaPlugin(dir, 'checked', `function Plugin:access() ${code} end`)
    expect((await checkLuaPlugin(folder)).findings).to.deep.equal([])
  })

  describe('with the name of a shipped plugin', () => {
    const own = `function Plugin:access(conf)
      local row = kong.db.keyauth_credentials:select_by_key(kong.request.get_header(conf.key) or "")
      kong.response.exit(row and 418 or 403)
    end`

    for (const name of ['key-auth', 'redirect'])
      it(`replaces ${name} if its path requests that, and the credentials remain`, async () => {
        const folder = await writeLuaPlugin(dir, name, own)
        const entry = (await loadPlugins([`replace:${folder}`], undefined)).slice(-1)
        const bench = await startBench({ plugins: entry, routes: true })
        try {
          await bench.configure(name, { key: 'token' })
          await bench.consumer('joe')
          await bench.admin('POST', '/consumers/joe/key-auth', { key: 'k' })
          const statusOf = async (token: string) => (await bench.fetch('/', { headers: { token } })).status
          expect([await statusOf('k'), await statusOf('other')]).to.deep.equal([418, 403])
        } finally {
          await bench.stop()
        }
      })

    it('is otherwise rejected with a hint, and only a Lua plugin can replace a shipped one', async () => {
      const folder = await writeLuaPlugin(dir, 'acl', '')
      expect(await loadPlugins([folder], undefined).catch(describeError)).to.include(
        `write replace:${folder}`,
      )
      const refusal = await loadPlugins([`replace:${file}`], undefined).catch((error) => error)
      expect(refusal.hint).to.include('a directory that contains handler.lua')
    })
  })
})
