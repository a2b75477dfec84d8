// Lua's resty.redis against a real server.
import { expect } from 'chai'
import { LuaBench } from '../support/plugins/lua-bench.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'

const connected = 'local red = require("resty.redis"):new() assert(red:connect("127.0.0.1", (...))) '
const loggedIn = `${connected} assert(red:auth "secret") `

describe('resty.redis', () => {
  let server: ServerProcess
  let lua: LuaBench

  before(async function () {
    const options = ['--save', '', '--bind', '127.0.0.1', '--requirepass', 'secret']
    server = await ServerProcess.start(requireProgram(this, 'redis-server'), (port) => [
      '--port',
      `${port}`,
      ...options,
    ])
    lua = new LuaBench()
  })
  after(() => server?.stop())

  const run = (source: string) => lua.run(source, server.port)

  it('returns replies as lua-resty-redis does', async () => {
    const source = `${loggedIn}
      red:hmset("hash", { field = "ä" })
      return red:set("text", "\\255"), red:get "text" == "\\255", red:get "missing", red:incrby("count", 4 / 2),
        red:hgetall "hash", red:incr "text"`
    expect(await run(source)).to.deep.equal([
      'OK',
      true,
      null,
      2,
      ['field', 'ä'],
      false,
      'ERR value is not an integer or out of range',
    ])
  })

  it('shares neither the login nor the selected database between client objects', async () => {
    await run(`${loggedIn} assert(red:select(1)) red:set("place", "one") red:set_keepalive()`)
    expect(await run(`${loggedIn} return red:get "place", red:select(1), red:get "place"`)).to.deep.equal([
      null,
      'OK',
      'one',
    ])
    expect((await run(`${connected} return red:get "place"`))[1]).to.match(/^NOAUTH/)
    expect((await run(`${connected} return red:auth "wrong"`))[1]).to.match(/^WRONGPASS/)
  })

  it('runs pipelines, and keeps concurrent transactions apart', async () => {
    const pipeline = `${loggedIn} red:init_pipeline() red:set("p", "a") red:incr "p" return red:commit_pipeline()`
    expect(await run(pipeline)).to.deep.equal([
      ['OK', [false, 'ERR value is not an integer or out of range']],
    ])
    const transaction = `${loggedIn} red:multi() red:incr "t" red:incr "t" local r = red:exec() return r[2] - r[1], #r`
    expect(await Promise.all([run(transaction), run(transaction)])).to.deep.equal([
      [1, 2],
      [1, 2],
    ])
  })
})
