// Lua security plugins that look consumers up and cache them, as jwt-keycloak does.
import type { ServerResponse } from 'node:http'
import { expect } from 'chai'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'

const id = '5d0c3a52-7f0e-4b8e-9a51-0c2f6a1d7e11'

describe('consumers in Lua', () => {
  let lua: LuaGateway
  let keys = 0
  before(async () => {
    lua = await LuaGateway.start({ lua: luaOptions({ modules: ['socket.http'] }) })
  })
  afterEach(() => {
    lua.reset()
    removeConsumer()
  })
  after(() => lua.stop())

  const addConsumer = () => lua.gateway.add('consumers', { id, username: 'jörg', custom_id: 'c1' })
  const removeConsumer = () => lua.gateway.catalog.remove('gateway_consumers', (row) => row.id === id)
  const answer = async (path = '/') => (await lua.send(path)).body
  const handleWith = (code: string) =>
    lua.add('pre-function', {
      access: [
        `local cache, consumers, key = kong.cache, kong.db.consumers, "key ${++keys}"
        local function find() return consumers:select_by_custom_id("c1") end
        local function run() ${code} end
        local value, err = run()
        kong.response.exit(200, err or type(value) == "table" and value.custom_id or tostring(value))`,
      ],
    })

  for (const [way, code] of Object.entries({
    'its custom id': 'return cache:get(key, nil, find)',
    'its id': `return cache:get(key, nil, consumers.select, consumers, { id = "${id.toUpperCase()}" })`,
    'its name': 'return cache:get(key, nil, consumers.select_by_username, consumers, "jörg")',
    load_consumer:
      'return cache:get(consumers:cache_key("jörg"), nil, kong.client.load_consumer, "jörg", true)',
    'a nested entry': `local function inner() return (cache:get(key .. "inner", nil, find)) end
      inner() return cache:get(key, { ttl = 0, neg_ttl = 0 }, inner)`,
    'a coroutine': 'return cache:get(key, nil, coroutine.wrap(find))',
    get_bulk: 'return cache:get_bulk({ key, false, find, false, n = 1 })[1]',
    renew: 'return cache:get(key) or cache:renew(key, nil, find)',
  }))
    it(`immediately sees a consumer's creation and deletion if it caches the consumer by ${way}`, async () => {
      await handleWith(code)
      expect(await answer()).to.equal('nil')
      addConsumer()
      expect(await answer()).to.equal('c1')
      removeConsumer()
      expect(await answer()).to.equal('nil')
    })

  it('keeps a cache entry that depends on no lookup, also if it is loaded within an entry that does', async () => {
    await handleWith(`return cache:get(key, nil, function()
      find()
      return (cache:get(key .. "inner", nil, kong.request.get_path))
    end)`)
    expect(await answer('/first')).to.equal('/first')
    addConsumer()
    expect(await answer('/second')).to.equal('/first')
  })

  it('tracks the lookups of each overlapping cache load separately', async () => {
    addConsumer()
    await handleWith(`local path = kong.request.get_path()
      return cache:get(key .. path, nil, function()
        local consumer = path == "/consumer" and find()
        local body = require("socket.http").request("${lua.upstream.url}")
        return consumer or body
      end)`)
    const held: ServerResponse[] = []
    const answers: Promise<string>[] = []
    for (const path of ['/keys', '/consumer', '/consumer'])
      await new Promise((resolve) => {
        lua.upstream.answer = (_, response) => resolve(held.push(response))
        answers.push(answer(path))
      })
    removeConsumer()
    lua.upstream.answer = (_, response) => response.end('new')
    for (const response of held) response.end('old')
    await Promise.all(answers)
    expect([await answer('/keys'), await answer('/consumer')]).to.deep.equal(['old', 'new'])
  })

  for (const [call, message] of [
    ['assert(consumers:select { id = "x" })', 'invalid primary key'],
    ['consumers:select_by_username()', 'username must be a string'],
    ['consumers:insert {}', 'kong.db.consumers.insert does not exist'],
    ['require "ssl.https"', 'add it to the lua.modules setting'],
    ['ngx.var.session_secret = ("x"):rep(5000)', 'up to 4096 bytes'],
  ])
    it(`rejects ${call}`, async () => {
      await handleWith(`return pcall(function() ${call} end)`)
      expect(await answer()).to.include(message)
    })

  it("warns that a snippet's event handler is never called", async () => {
    await handleWith(`kong.worker_events.register(find, "crud", "consumers")
      require("ngx.errlog").raw_log(ngx.ERR, "done")`)
    await answer()
    expect(lua.gateway.lines.flatMap(({ fields }) => fields.message ?? [])).to.deep.equal([
      'Troop sends worker events only to installed plugins',
      'done',
    ])
  })
})
