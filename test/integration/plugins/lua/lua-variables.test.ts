import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { checkLuaPlugin } from '../../../../src/plugins/lua/lua.ts'
import { parseLuaVariables } from '../../../../src/settings/lua-variables.ts'
import { writeLuaPlugin } from '../../../support/plugins/lua-folder.ts'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'

describe('the setting lua.variables', () => {
  let lua: LuaGateway
  before(async () => {
    const variables = parseLuaVariables(
      'Session_Secret=a+b%26&city=Köln&empty=&host=forged&http_x_user=admin',
    )
    lua = await LuaGateway.start({ lua: luaOptions({ variables }) })
  })
  afterEach(() => lua.reset())
  after(() => lua.stop())

  const run = async (code: string) => {
    await lua.add('pre-function', { access: [`local var = ngx.var ${code}`] })
    return [(await lua.send()).body, (await lua.send()).body]
  }

  it('gives ngx.var further variables, but replaces no built-in one', async () => {
    const [body] = await run(`kong.response.exit(200, table.concat({
      var.session_secret, var.CITY, var.empty, var.host, tostring(var.http_x_user), tostring(var.session_name) }, "|"))`)
    expect(body).to.equal('a+b&|Köln||test|nil|nil')
  })

  it('lets Lua replace a value for one request', async () => {
    const bodies = await run(`var.session_secret = var.session_secret .. "!" var.city = nil
      kong.response.exit(200, var.session_secret .. tostring(var.city))`)
    expect(bodies).to.deep.equal(['a+b&!nil', 'a+b&!nil'])
  })

  it('does not make a built-in variable writable', async () => {
    await run('var.host = "other"')
    expect(lua.errors[0]).to.include('ngx.var.host cannot be set')
  })

  it('has names that the check of a plugin accepts', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'troop-variables-'))
    try {
      const code = 'function Plugin:access() print(ngx.var.city, ngx.var.town) end'
      const { findings } = await checkLuaPlugin(await writeLuaPlugin(dir, 'places', code), ['city'])
      expect(findings.map(({ message }) => message)).to.deep.equal(['Troop does not support ngx.var.town'])
    } finally {
      await rm(dir, { recursive: true })
    }
  })
})
