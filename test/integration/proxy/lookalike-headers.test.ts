// Many servers treat `X_User` as `X-User`. test/system/proxy/combinations forges these beside all plugins.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { LuaGateway } from '../../support/plugins/lua-gateway.ts'

describe("a client's header with underscores", () => {
  let lua: LuaGateway

  before(async () => {
    lua = await LuaGateway.start()
  })
  afterEach(() => lua.reset())
  after(() => lua.stop())

  async function namesFor(...sent: string[]): Promise<string[]> {
    const { headers } = await lua.forwarded(
      '/',
      sent.flatMap((name) => [name, 'client']),
    )
    return Object.entries(headers).flatMap(([name, value]) => (/user/.test(name) ? `${name}: ${value}` : []))
  }

  const edits: Record<string, JsonObject> = {
    remove: { headers: ['X-User-Id'] },
    rename: { headers: ['X-Absent:X-User-Id'] },
    replace: { headers: ['X-User-Id:own'] },
    add: { headers: ['X-User-Id:own'] },
    append: { headers: ['X-User-Id:own'] },
  }
  for (const [action, edit] of Object.entries(edits))
    it(`is not forwarded if request-transformer has the name in ${action}`, async () => {
      await lua.add('request-transformer', { [action]: edit })
      for (const own of [[], ['X-User-Id']]) {
        const names = await namesFor('X_User_Id', 'x-user_id', 'Other_User', ...own)
        expect(names.filter((name) => name.includes('_'))).to.deep.equal(['other_user: client'])
      }
    })

  it('is forwarded if the configuration mentions neither spelling', async () => {
    await lua.add('request-transformer', { add: { headers: ['X-Other:own'] } })
    expect(await namesFor('X_User')).to.deep.equal(['x_user: client'])
  })

  it('does not cause the header with hyphens to be dropped too', async () => {
    await lua.add('request-transformer', { remove: { headers: ['X_User'] } })
    expect(await namesFor('X_User', 'X-User')).to.deep.equal(['x-user: client'])
  })

  it('stays readable for plugins, also after the request has been forwarded', async () => {
    await lua.add('request-transformer', { add: { headers: ['X-User:from $(headers.x_user)'] } })
    await lua.add('post-function', {
      header_filter: ['kong.response.set_header("Seen", rawget(kong.request.get_headers(), "x_user"))'],
    })
    expect(await namesFor('X_User')).to.deep.equal(['x-user: from client'])
    expect((await lua.send('/', ['X_User', 'client'])).headers.seen).to.equal('client')
  })

  for (const phase of ['rewrite', 'access'])
    it(`is dropped in favour of Lua's header in ${phase}, and Lua's own header with underscores is kept`, async () => {
      const code = `kong.service.request.clear_header("X-User")
        kong.service.request.set_header("Y-User", "own") kong.service.request.set_header("Y_User", "client")`
      await lua.add('pre-function', { [phase]: [code] }, {})
      expect(await namesFor('X_User', 'Y_User')).to.have.members(['y-user: own', 'y_user: client'])
    })

  it("still counts as the client's after Lua has copied all headers", async () => {
    const code = `local headers = kong.request.get_headers() headers["x-user"] = "own"
      kong.service.request.set_headers(headers)`
    await lua.add('pre-function', { access: [code] })
    expect(await namesFor('X_User')).to.deep.equal(['x-user: own'])
  })
})
