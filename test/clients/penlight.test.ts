// Lua plugins that use Penlight, from Debian's package. The expected values are those of LuaJIT.
import { existsSync } from 'node:fs'
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { describeError } from '../../src/base/errors.ts'
import { checkLuaPlugin, loadLuaPlugin } from '../../src/plugins/lua/lua.ts'
import { writeLuaPlugin } from '../support/plugins/lua-folder.ts'
import { LuaGateway } from '../support/plugins/lua-gateway.ts'
import { skipWithout } from '../support/programs/program.ts'

const installed = '/usr/share/lua/5.1/pl'

const results: Readonly<Record<string, string>> = {
  'require("pl.stringx").split(" a b  c "):join("+")': 'a+b+c',
  'require("pl.text").Template("$a!"):substitute({ a = 1 })': '1!',
  'require("pl.tablex").deepcopy({ a = { 7 } }).a[1]': '7',
  'require("pl.tablex").map("|n| n * 2", { 1, 2 })[2]': '4',
  'select(2, ipairs(require("pl.tablex").readonly({ "a" }))(require("pl.tablex").readonly({ "a" }), 0))': 'a',
  'require("pl.types").type({})': 'table',
  'require("pl.array2d").column({ { 1, 2 }, { 3, 4 } }, 2)[2]': '4',
  'require("pl.pretty").write({ 1, 2.5, a = "b" }, "")': '{1,2.5,a="b"}',
  'require("pl.template").substitute("$(a + 1) $(type)", { a = 1 })': '2 ',
}

describe('Penlight', () => {
  let dir: string
  let lua: LuaGateway | undefined

  before(function () {
    if (!existsSync(installed)) skipWithout(this, 'lua-penlight')
  })
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-penlight-'))
  })
  afterEach(async () => {
    await lua?.stop()
    lua = undefined
    await rm(dir, { recursive: true })
  })

  /** Starts a gateway whose plugin responds with the values of these expressions, one on each line. */
  async function respondWith(...expressions: readonly string[]): Promise<LuaGateway> {
    const values = expressions.map((expression) => `tostring((${expression}))`)
    const code = `function Plugin:access() kong.response.exit(200, table.concat({ ${values} }, "\\n")) end`
    const folder = await writeLuaPlugin(dir, 'mine', code)
    expect((await checkLuaPlugin(folder)).findings).to.deep.equal([])
    lua = await LuaGateway.start({ plugins: [await loadLuaPlugin(folder, '1')] })
    lua.use('mine')
    return lua
  }

  async function linesOf(gateway: LuaGateway): Promise<string[]> {
    const { status, body } = await gateway.send()
    expect(status, String(gateway.errors)).to.equal(200)
    return body.split('\n')
  }

  const addSnippet = (gateway: LuaGateway, code: string) => gateway.add('pre-function', { access: [code] })

  it('runs unchanged, and passes the check', async () => {
    expect(await linesOf(await respondWith(...Object.keys(results)))).to.deep.equal(Object.values(results))
  })

  it("prefers a copy in the plugin's tree, whose pl.tablex replaces Troop's", async () => {
    await cp(installed, join(dir, 'pl'), { recursive: true })
    await writeFile(join(dir, 'pl/url.lua'), 'return "copied"')
    const gateway = await respondWith('require("pl.url")', 'require("pl.tablex").size({ a = 1 })')
    expect(await linesOf(gateway)).to.deep.equal(['copied', '1'])
  })

  it('leaves snippets in the realm of plugins, where neither can read files', async () => {
    const gateway = await respondWith(
      'require("pl.utils").choose(true, rawget(kong, "seen"))',
      '_G["i" .. "o"].open',
    )
    await addSnippet(gateway, 'rawset(kong, "seen", type(io) .. #require("pl.tablex").readonly({ 1 }))')
    expect(await linesOf(gateway)).to.deep.equal(['nil1', 'nil'])
  })

  for (const read of ['require("pl.file").read', 'require("pl.utils").readfile'])
    it(`reads files with ${read}, but not in a snippet`, async () => {
      await writeFile(join(dir, 'key'), 'hush')
      const gateway = await respondWith(
        `${read}("${dir}/key")`,
        `select(2, ${read}("${dir}/none"))`,
        'rawget(kong, "seen")',
      )
      await addSnippet(gateway, 'rawset(kong, "seen", true)')
      expect(await linesOf(gateway)).to.deep.equal(['hush', `${dir}/none: no such file or directory`, 'nil'])
      gateway.reset()
      await addSnippet(gateway, 'kong.response.exit(200, select(2, pcall(require, "pl.file")))')
      expect(String(await linesOf(gateway))).to.include('only installed plugins can read files')
    })

  it('gives string lambdas, which a snippet can pass to a shared list, no access to plugins', async () => {
    const lambda = '"|x| math.abs(x) .. type(io) .. type(kong) .. type(load) .. type(require)"'
    const gateway = await respondWith(`require("pl.List")({ -1 }):map(${lambda})[1]`, 'type(io.open)')
    expect(await linesOf(gateway)).to.deep.equal(['1nilnilnilnil', 'function'])
  })

  it("has a check that reports the plugin's uses of functions that cannot work", async () => {
    const code = `local utils = require "pl.utils"
      function Plugin:access()
        utils.writefile("a", utils.escape("b"))
        utils.executeex("ls")
        require("pl.file").delete("a")
        if require("pl.path").exists("a") then require("pl.dir").rmtree("a") end
        require "pl"
      end`
    const { findings } = await checkLuaPlugin(await writeLuaPlugin(dir, 'mine', code))
    expect(findings.map(({ line, message }) => `${line} ${message}`)).to.deep.equal([
      '3 Troop does not support pl.utils.writefile: Lua cannot write files in Troop',
      '4 Troop does not support pl.utils.executeex: Lua cannot start or end processes in Troop',
      '5 Troop does not support pl.file.delete',
      '6 Troop does not support pl.path: it needs lfs',
      '6 Troop does not support pl.dir: it needs lfs',
      '7 Troop does not support the module pl: require each Penlight module by its name',
    ])
  })

  it('says where to copy a module that is missing', async () => {
    const folder = await writeLuaPlugin(dir, 'mine', 'require "pl.newer"')
    const hint = /pl\.newer.*copy Penlight's pl directory to \/usr\/local\/share\/lua\/5\.1/
    expect((await checkLuaPlugin(folder)).findings[0]?.message).to.match(hint)
    expect(await loadLuaPlugin(folder, '1').catch(describeError)).to.match(hint)
  })
})
