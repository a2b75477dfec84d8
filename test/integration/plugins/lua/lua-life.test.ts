// The lifecycle of a Lua plugin between requests: its start, `configure`, and the memory of its timers.
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import type { Row } from '../../../../src/base/json.ts'
import { definePlugin, type Plugin } from '../../../../src/plugins/api/plugin.ts'
import { loadLuaPlugin } from '../../../../src/plugins/lua/lua.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { banList, keyList, timerLogger, writeLuaPlugin } from '../../../support/plugins/lua-folder.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { until } from '../../../support/wait.ts'

describe('the lifecycle of a Lua plugin', () => {
  let dir: string
  let clock: ManualClock
  let lua: LuaGateway
  /** Serves the ban list and receives logs. It responds only when a test allows it. */
  let server: Upstream
  let held: ServerResponse[]

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-lua-life-'))
    clock = new ManualClock()
    held = []
    server = await new Upstream().start()
    server.answer = (_, response) => held.push(response)
  })
  afterEach(async () => {
    await server.stop()
    let isStopped = false
    const stopped = lua.stop().finally(() => {
      isStopped = true
    })
    while (!isStopped) await pass(500)
    await Promise.all([stopped, rm(dir, { recursive: true })])
  })

  async function start(plugins: Record<string, string>, others: Plugin[] = []): Promise<void> {
    const folders = Object.entries(plugins).map(([name, code]) => writeLuaPlugin(dir, name, code))
    const loaded = await Promise.all(folders.map(async (folder) => loadLuaPlugin(await folder, '1')))
    lua = await LuaGateway.start({ pluginClock: clock, plugins: [...loaded, ...others] })
  }

  async function pass(ms: number): Promise<void> {
    clock.advance(ms)
    await yieldToEventLoop()
  }

  async function untilLoading(): Promise<void> {
    await until(async () => {
      await pass(0)
      return held.length > 0
    })
  }

  async function serveList(): Promise<void> {
    await untilLoading()
    held.shift()?.end('eve')
  }

  const statusOf = async (user: string) => (await lua.send('/', ['user', user])).status
  const messages = () => lua.gateway.lines.flatMap(({ fields }) => fields.message ?? [])
  const sentences = () =>
    lua.gateway.lines.map(({ sentence, fields }) => `${sentence} ${fields.reason}`).join()

  /** Returns the status of a request that has reached the plugins, and has to wait there. */
  async function waiting(user: string): Promise<{ status: Promise<number> }> {
    const counters = new ProxyCounters(lua.gateway.counters)
    const arrived = () => counters.get('open') + counters.get('requests')
    const before = arrived()
    const status = statusOf(user)
    await until(() => arrived() > before)
    return { status }
  }

  describe('at its start', () => {
    it('runs without a request, a configuration or a request phase', async () => {
      await start({ beat: 'function Plugin:init_worker() ngx.timer.every(1, print, " beat") end' })
      await pass(1000)
      expect(messages()).to.deep.equal(['false beat'])
    })

    it('delays the first requests until its list is loaded', async () => {
      await start({ ban: banList(server.url) })
      lua.use('ban')
      const [eve, ann] = [await waiting('eve'), await waiting('ann')]
      await serveList()
      expect([await eve.status, await ann.status]).to.deep.equal([403, 200])
    })

    it('responds with 503 once the wait has timed out, until the list is loaded', async () => {
      await start({ ban: banList(server.url) })
      lua.use('ban')
      const first = await waiting('eve')
      await untilLoading()
      await pass(5000)
      expect([await first.status, await statusOf('eve')]).to.deep.equal([503, 503])
      expect(sentences()).to.include('not ready its startup timers have run for more than 5 s')
      await serveList()
      await until(async () => (await statusOf('ann')) === 200)
      expect(await statusOf('eve')).to.equal(403)
    })

    it('treats a timer as a polling loop if it repeats its call and still runs after the wait @slow', async () => {
      await start({ ban: banList(server.url).replace(/banned = assert.*body/, 'while true do $& end') })
      lua.use('ban')
      const [eve, ann] = [await waiting('eve'), await waiting('ann')]
      await serveList()
      await untilLoading()
      await pass(5000)
      expect([await eve.status, await ann.status]).to.deep.equal([403, 200])
      expect(sentences()).to.include('a startup timer keeps running').and.not.include('not ready')
    })

    it('responds with 503 for a minute while a timer waits for a call other than its first', async () => {
      const token = `local client = require("resty.http").new() client:request_uri("${server.url}/token")`
      const watch = `client:set_timeout(600000) banned = client:request_uri("${server.url}/list").body`
      await start({ ban: banList(server.url).replace(/banned = assert.*body/, `${token} ${watch}`) })
      lua.use('ban')
      await serveList()
      await untilLoading()
      await pass(59_000)
      expect(await statusOf('ann')).to.equal(503)
      await pass(1000)
      expect(await statusOf('ann')).to.equal(200)
    })

    it('responds with 503 until the first call of a loop has ended, however late @slow', async () => {
      await start({ ban: banList(server.url).replace(/banned = assert.*body/, 'while true do $& end') })
      lua.use('ban')
      await untilLoading()
      await pass(6000)
      expect(await statusOf('eve')).to.equal(503)
      await serveList()
      await until(async () => (await statusOf('ann')) === 200)
      expect(await statusOf('eve')).to.equal(403)
    })

    it("logs a failed timer, after which the manual's example plugin fails closed until it has its list", async () => {
      const page = await readFile(
        new URL('../../../../docs/reference/lua-plugins.md', import.meta.url),
        'utf8',
      )
      const [, guard = ''] = /must fail closed.*?```lua\n(.*?)```/s.exec(page) ?? []
      await start({ ban: guard.replace('http://bans.internal', server.url) })
      lua.use('ban')
      const login = 'kong.client.authenticate({ id = "1", username = kong.request.get_header("user") })'
      await lua.add('pre-function', { access: [login] })
      const first = await waiting('eve')
      await untilLoading()
      held.shift()?.writeHead(500).end()
      expect(await first.status).to.equal(503)
      expect(sentences()).to.include('a startup timer failed')
      await pass(1000)
      await untilLoading()
      held.shift()?.end('{"eve":true}')
      await until(async () => (await statusOf('ann')) === 200)
      expect(await statusOf('eve')).to.equal(403)
    })

    it('logs that requests no longer wait for a timer that sleeps @slow', async () => {
      await start({ ban: banList(server.url).replace('function() banned', 'function() ngx.sleep(6) banned') })
      await pass(0)
      expect(sentences()).to.include('a startup timer began a long sleep')
    })

    it('delays no request for a plugin that only logs', async () => {
      await start({ slow: banList(server.url).replace('Plugin:access', 'Plugin:log') })
      lua.use('slow')
      expect(await statusOf('ann')).to.equal(200)
    })

    for (const [kind, timer] of Object.entries({
      'a loop that asks whether its worker exits': 'while not ngx.worker.exiting() do load() end',
      'a loop with a long sleep': 'while true do load() ngx.sleep(30) end',
      'a timer that starts another one': 'ngx.timer.at(0, load)',
      'a timer that starts itself again': 'load() ngx.timer.at(0, run)',
    }))
      it(`waits for the first round of ${kind} @slow`, async () => {
        await start({
          ban: `local banned
            local function load() banned = require("resty.http").new():request_uri("${server.url}").body end
            local function run() ${timer} end
            function Plugin:init_worker() ngx.timer.at(0, run) end
            function Plugin:access() kong.response.exit(banned and 403 or 200) end`,
        })
        lua.use('ban')
        const first = await waiting('eve')
        await serveList()
        expect(await first.status).to.equal(403)
      })

    it('waits for the timers of the first configuration @slow', async () => {
      await start({
        ban: banList(server.url).replace('init_worker()', 'configure(all) if not all then return end'),
      })
      await pass(10_000)
      lua.use('ban')
      const first = await waiting('eve')
      await serveList()
      expect(await first.status).to.equal(403)
    })

    it('responds with 503 while init_worker fails, and tries it again', async () => {
      await start({
        shaky: `function Plugin:init_worker() tries = (tries or 0) + 1 assert(tries > 1) end
          function Plugin:access() end`,
      })
      lua.use('shaky')
      expect(await statusOf('ann')).to.equal(503)
      expect(sentences()).to.include('init_worker failed at shaky/handler.lua:1')
      await pass(1000)
      expect(await statusOf('ann')).to.equal(200)
    })

    it('starts again without a request when the Lua runtime is replaced, and delays requests again @slow', async () => {
      await start({
        ban: banList(server.url),
        leak: `function Plugin:init_worker()
          if not ngx.shared.leak:add("once", true) then return end
          ngx.timer.at(9, function() kept = {} for i = 1, 99 do kept[i] = ("x"):rep(2 ^ 20) .. i end end)
        end`,
      })
      lua.use('ban')
      await serveList()
      expect(await statusOf('eve')).to.equal(403)
      await pass(9000)
      await untilLoading()
      expect(sentences()).to.include('the memory of Lua stayed full')
      const next = await waiting('eve')
      await serveList()
      expect(await next.status).to.equal(403)
    })
  })

  describe('with configure', () => {
    const add = (key: string, scope: Row = {}) =>
      lua.gateway.add('plugins', { name: 'keys', config: { key }, ...scope })
    const put = (row: Row) => lua.gateway.catalog.put('gateway_plugins', row)
    const remove = ({ id }: Row) => lua.gateway.catalog.remove('gateway_plugins', (row) => row.id === id)
    const answer = async () => (await lua.send()).body
    const otherId = '5d0c3a52-7f0e-4b8e-9a51-0c2f6a1d7e11'

    for (const scope of ['route', 'service', 'consumer', 'consumer_group'])
      it(`gets each change of a configuration for another ${scope} before the next request @slow`, async () => {
        await start({ keys: keyList })
        add('a')
        const row = add('b', { [scope]: otherId })
        expect(await answer()).to.equal('a b')
        put({ ...row, config: { key: 'c' } })
        expect(await answer()).to.equal('a c')
        put({ ...row, enabled: false })
        expect(await answer()).to.equal('a')
        put(row)
        expect(await answer()).to.equal('a b')
        remove(row)
        expect(await answer()).to.equal('a')
      })

    it("gives a consumer's request the table that configure has seen", async () => {
      await start({ keys: keyList })
      const { id = null } = lua.gateway.add('consumers', { username: 'ann' })
      lua.gateway.add('keyauth_credentials', { key: 'k', consumer: id })
      await lua.add('key-auth', {})
      add('own', { consumer: id })
      expect(await lua.send('/?apikey=k')).to.include({ status: 200, body: 'own' })
    })

    it('gets changes without a request and before its timers run, nil after the last configuration is removed, and no unrelated changes', async () => {
      await start({
        keys: `function Plugin:configure(all) print(all and #all) end
          function Plugin:init_worker() ngx.timer.at(0.1, print, " timer") end`,
      })
      const row = add('a')
      await until(() => messages().length === 2)
      remove(row)
      await pass(100)
      await lua.add('cors', {})
      await pass(5000)
      expect(messages()).to.deep.equal(['nil', '1', 'nil', 'false timer'])
    })

    it('responds with 503 while configure fails, unless the configuration is fault tolerant', async () => {
      await start({ keys: keyList })
      const own = add('a')
      const invalid = add('invalid', { route: otherId })
      expect(await statusOf('ann')).to.equal(503)
      expect(sentences()).to.include('configure failed at keys/handler.lua:5')
      put({ ...own, config: { key: 'a', fault_tolerant: true } })
      expect(await statusOf('ann')).to.equal(200)
      remove(invalid)
      put(own)
      expect(await answer()).to.equal('a')
    })

    it('restarts a request whose configuration was replaced while it waited', async () => {
      const gate = Promise.withResolvers<undefined>()
      const slow = definePlugin({ name: 'slow', priority: 9, phases: { access: () => gate.promise } })
      await start(
        {
          keys: `local bans
            function Plugin:configure(all)
              bans = {}
              for _, conf in ipairs(all or {}) do bans[conf.__plugin_id] = conf.key end
            end
            function Plugin:access(conf) kong.response.exit(bans[conf.__plugin_id] and 403 or 200) end`,
        },
        [slow],
      )
      lua.use('slow')
      const old = add('eve')
      const request = await waiting('eve')
      remove(old)
      add('eve')
      gate.resolve(undefined)
      expect(await request.status).to.equal(403)
    })

    it('fails without affecting other plugins if its configurations do not fit into the memory @slow', async () => {
      await start({ keys: 'function Plugin:configure() end function Plugin:access() end' })
      add('a')
      const rows = Array.from({ length: 1000 }, (_, i) => add(`${i}`.padEnd(25_000), { consumer: `c${i}` }))
      expect(await statusOf('ann')).to.equal(503)
      expect(sentences()).to.include('1001 configurations require a higher lua.memory_max')
      for (const row of rows.slice(300)) remove(row)
      expect(await statusOf('ann')).to.equal(200)
      expect(sentences()).to.not.include('stayed full')
    })
  })

  describe('with timers', () => {
    it('keeps a loop running beyond the limits on sleep and instructions', async () => {
      await start({
        loop: `function Plugin:init_worker()
          ngx.timer.at(0, function()
            for round = 1, 4 do
              for _ = 1, 400000 do end
              ngx.sleep(100)
            end
            print("done")
          end)
        end`,
      })
      for (let step = 0; step < 25; step++) await pass(20_000)
      expect([messages(), lua.errors]).to.deep.equal([['done'], []])
    })

    const counter = `local count = 0
      function Plugin:access()
        count = count + 1
        kong.response.set_header("count", count)
      end`
    const loggers = {
      'many timers': [400, () => timerLogger(server.url, 100_000)],
      'timers that grow later': [
        8,
        () => `local function send() local body = ("x"):rep(3e6) .. math.random() ngx.sleep(50) return #body end
          function Plugin:log() ngx.timer.at(1, send) end`,
      ],
      'many queues': [
        24,
        () => `local function send(_, entries) ngx.sleep(50) return #entries > 0 end
          function Plugin:log()
            local conf = { name = "q" .. math.random() }
            require("kong.tools.queue").enqueue(conf, send, nil, ("x"):rep(1e6) .. math.random())
          end`,
      ],
    } as const
    for (const [kind, [requests, logger]] of Object.entries(loggers))
      it(`keeps its variables while another plugin's receiver hangs, with ${kind} @slow`, async () => {
        await start({ counter, logger: logger() })
        lua.use('counter')
        lua.use('logger')
        for (let count = 1; count <= requests; count++) {
          expect((await lua.send()).headers.count).to.equal(String(count))
          await pass(0)
        }
        await pass(1000)
        // Garbage makes the runtime reach its memory limit, and check how much is in use.
        await lua.add('pre-function', { access: ['for i = 1, 64 do local _ = ("x"):rep(1e6) .. i end'] })
        await lua.send()
        expect((await lua.send()).headers.count).to.equal(String(requests + 2))
      })
  })
})
