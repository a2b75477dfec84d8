// Timers and queues of Lua, and the other names that loggers need.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import type { JsonObject } from '../../../../src/base/json.ts'
import type { LuaOptions } from '../../../../src/plugins/api/host.ts'
import type { Plugin } from '../../../../src/plugins/api/plugin.ts'
import { checkLuaPlugin, loadLuaPlugin } from '../../../../src/plugins/lua/lua.ts'
import { startBench } from '../../../../src/testing/testing.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'

const schema = `return { name = "mine", fields = { { config = { type = "record", fields = {
  { queue = require "kong.tools.queue_schema" },
  { fields = require("kong.db.schema.typedefs").lua_code },
  { user = { type = "string", custom_validator = require("kong.tools.sandbox").validate_safe } },
} } } } }`

const handler = `
  local Mine, sandbox = { PRIORITY = 1 }, require("kong.tools.sandbox").sandbox
  local env = require("pl.tablex").readonly { word = "given" }
  assert(ngx.timer.at(0, function() end))
  function Mine:init_worker() ngx.timer.every(10, function(premature) print("tick ", premature) end) end
  function Mine:access()
    local code = kong.request.get_header("code")
    if code then ngx.say((select(2, pcall(sandbox(code, { env = env }))))) end
  end
  return Mine`

const prelude = `
  local Queue = require "kong.tools.queue"
  local function show(_, entries) print(entries) return true end
  local function hang() ngx.sleep(50) end
`

describe('Lua in the background', () => {
  let folder: string
  let plugin: Plugin
  let clock: ManualClock
  let lua: LuaGateway
  let isRunning = false

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-lua-'))
    await writeFile(join(folder, 'schema.lua'), schema)
    await writeFile(join(folder, 'handler.lua'), handler)
    plugin = await loadLuaPlugin(folder, '1')
  })
  after(() => rm(folder, { recursive: true }))
  afterEach(stop)

  async function start(options: Partial<LuaOptions> = {}, plugins: Plugin[] = []): Promise<void> {
    clock = new ManualClock()
    lua = await LuaGateway.start({
      pluginClock: clock,
      plugins,
      lua: luaOptions({ modules: ['*'], ...options }),
    })
    isRunning = true
  }

  async function startMine(options: Partial<LuaOptions> = {}): Promise<void> {
    await start(options, [plugin])
    lua.use('mine')
    await pass(0)
  }

  async function stop(): Promise<void> {
    if (!isRunning) return
    const stopped = lua.stop().finally(() => {
      isRunning = false
    })
    while (isRunning) await pass(100)
    await stopped
  }

  /** Runs a snippet for one request. */
  async function run(code: string, phase = 'access'): Promise<void> {
    if (!isRunning) await start()
    await lua.add('pre-function', { [phase]: [prelude + code] })
    await lua.recordOf()
  }

  async function pass(ms: number): Promise<void> {
    clock.advance(ms)
    await yieldToEventLoop()
  }

  const messages = () => lua.gateway.lines.flatMap(({ fields }) => fields.message ?? [])

  async function expectMessages(expected: string[], stepMs = 0): Promise<void> {
    do await pass(stepMs)
    while (isRunning && messages().length < expected.length)
    expect(messages()).to.deep.equal(expected)
  }

  describe('ngx.timer', () => {
    for (const phase of ['access', 'header_filter', 'body_filter', 'log']) {
      it(`calls the network from a timer of ${phase}, with its arguments and without the request`, async () => {
        await start()
        await run(
          `ngx.ctx.secret = 1
          once = once or ngx.timer.at(0, function(premature, gap, url)
            local status = require("resty.http").new():request_uri(url).status
            kong.log.inspect(premature, gap, status, ngx.get_phase(), ngx.ctx.secret, (pcall(kong.request.get_path)))
          end, nil, "http://127.0.0.1:${lua.upstream.port}")`,
          phase,
        )
        await expectMessages(['false nil 200 timer nil false'])
      })
    }

    it('repeats a timer of init_worker, and calls it a last time at a stop', async () => {
      await startMine()
      await lua.send()
      await pass(9999)
      expect(messages()).to.deep.equal([])
      await pass(1)
      await pass(10_000)
      await stop()
      await expectMessages(['tick false', 'tick false', 'tick true'], 60_000)
    })

    it('accepts only timers without a delay during shutdown, and flushes their entries', async () => {
      await run(`ngx.timer.at(1e9, function(premature)
        kong.log.inspect(premature, ngx.worker.exiting(), ngx.timer.at(1, hang))
        ngx.timer.at(0, function(early)
          Queue.enqueue({ name = "q", max_batch_size = 9, max_coalescing_delay = 3600 }, show, nil, early)
        end)
      end)`)
      await stop()
      await expectMessages(['true true nil process exiting', '[false]'])
    })

    it("cancels the timers at a reload while a request is open, and still accepts that request's log record", async () => {
      await startMine()
      await lua.add('pre-function', { log: [`${prelude} Queue.enqueue({ name = "q" }, show, nil, "late")`] })
      const arrived = Promise.withResolvers<() => void>()
      lua.upstream.answer = (_, response) => arrived.resolve(() => response.end())
      const answered = lua.send()
      const answer = await arrived.promise
      const replaced = lua.gateway.gateway.stop()
      await yieldToEventLoop()
      await expectMessages(['tick true'], 10_000).finally(answer)
      await Promise.all([answered, replaced])
      await expectMessages(['tick true', '["late"]'], 10_000)
    })

    it('shuts down despite a hanging timer, which is not allowed to wait again', async () => {
      await run('ngx.timer.at(0, function() hang() print((pcall(hang))) end)')
      await stop()
      expect(lua.errors.join()).to.include('did not finish in time')
      await expectMessages(['false'], 50_000)
    })

    it('limits the number of timers of each plugin, and runs those of others @slow', async () => {
      await run(`local refusal
        for i = 1, 4097 do refusal = select(2, ngx.timer.at(i <= 260 and 0 or 1e6, hang)) end
        kong.log.inspect(ngx.timer.running_count(), ngx.timer.pending_count(), refusal)`)
      await pass(0)
      await lua.add('post-function', { access: ['ngx.timer.at(0, print, " other")'] })
      await lua.send()
      await expectMessages([
        '0 4096 too many pending timers',
        '256 3840 too many pending timers',
        'false other',
      ])
      expect(lua.gateway.pluginCounters.get('timersRefused')).to.equal(1 + 4097)
      // The manual clock would take seconds to run so many timers.
      clock.after = (ms, call) =>
        ms === 0 ? { cancel() {} } : ManualClock.prototype.after.call(clock, ms, call)
    })

    it('ends a timer at ngx.exit without an error', async () => {
      await run('ngx.timer.at(0, function() print("before") ngx.exit(0) print("after") end)')
      await stop()
      expect([messages(), lua.errors]).to.deep.equal([['before'], []])
    })

    it('aborts an endless loop, and runs its recurring timer again @slow', async () => {
      await run('ngx.timer.every(1, function() print("run") while true do end end)')
      await expectMessages(['run', 'run'], 1000)
      await stop()
      expect(lua.errors.join()).to.include('more than 1000000 instructions')
    })

    it('cancels the timers of a runtime that is replaced @slow', async () => {
      await startMine()
      await lua.send()
      await run('kept = { ("x"):rep(2 ^ 20) } for i = 2, 99 do kept[i] = kept[1] .. i end')
      lua.reset()
      await run('')
      await expectMessages(['tick true', 'tick false'], 10_000)
    })
  })

  describe('kong.tools.queue', () => {
    it('sends full batches after the call, and the rest after the delay', async () => {
      await run(`local conf = Queue.get_plugin_params("mine", { queue_size = 2, flush_timeout = 5 }, "q")
        for _, entry in ipairs { "ä", { a = 1 }, 3 } do Queue.enqueue(conf, show, nil, entry) end
        print(Queue.exists("q"), Queue.exists("other"))`)
      await expectMessages(['truefalse', '["ä",{"a":1}]'], 4999)
      await expectMessages(['truefalse', '["ä",{"a":1}]', '[3]'], 1)
    })

    it('retries after a failure or an error, in order and with the newest configuration', async () => {
      await run(`local tries = 0
        local function send(conf, entries)
          tries = tries + 1
          print(conf.id, entries[1])
          return assert(tries > 1) and tries > 2, "busy"
        end
        for id, entry in ipairs { "a", "b" } do Queue.enqueue({ name = "q" }, send, { id = id }, entry) end`)
      await expectMessages(['2a', '2a', '2a', '2b'], 10)
    })

    it('drops the oldest entries of a full queue', async () => {
      await run(`local conf = { name = "q", max_entries = 2, max_batch_size = 9, max_bytes = 5 }
        for i = 1, 3 do
          print(Queue.is_full(conf), Queue.can_enqueue(conf, "12345"))
          Queue.enqueue(conf, show, nil, i)
        end`)
      await expectMessages(['falsetrue', 'falsefalse', 'truefalse', '[2,3]'], 1000)
    })

    it('applies new options once it is empty @slow', async () => {
      await run(`local function add(_, size)
          for i = 1, size do Queue.enqueue({ name = "q", max_batch_size = size }, show, nil, i) end
        end
        add(nil, 1)
        ngx.timer.at(5, add, 2)`)
      await expectMessages(['[1]', '[1,2]'], 1000)
    })

    it('limits the total bytes of all queues, and still serves a short queue', async () => {
      await start({ bounds: { instructions: 1e7, memoryBytes: 2 ** 24, cpuMs: 60_000 } })
      await run(`local entry, refusal = { ("x"):rep(2 ^ 20) }
        for i = 1, 16 do refusal = select(2, Queue.enqueue({ name = "q" .. i % 2 }, hang, nil, entry)) end
        Queue.enqueue({ name = "short" }, show, nil, refusal)`)
      await expectMessages(['["the queues of the plugin hold more than lua.memory_max"]'])
    })

    it("shuts down despite a hanging handler, and reports the lost entries without the queue's name", async () => {
      await run('for i = 1, 3 do Queue.enqueue({ name = "secret", log_tag = "tag" }, hang, nil, i) end')
      await stop()
      expect(lua.gateway.lines.find(({ fields }) => fields.dropped)?.fields).to.include({
        queue: 'tag',
        dropped: 3,
      })
    })
  })

  it('reports what is wrong with an invalid call', async () => {
    const faults = {
      'ngx.timer.at(-1, hang)': 'must be 0 or more',
      'ngx.timer.at("soon", hang)': 'number expected',
      'ngx.timer.at(1)': 'Lua function expected',
      'ngx.timer.every(0, hang)': 'delay cannot be zero',
      'Queue.enqueue({}, show, nil, 1)': 'must include a name',
      'Queue.enqueue({ name = "q" }, show)': 'non-nil',
      'Queue.enqueue({ name = "q", max_entries = "x" }, show, nil, 1)': 'max_entries must be a number',
      'Queue.enqueue({ name = "q", max_bytes = 1 }, show, nil, "ab")': 'longer (2 bytes)',
      'require("kong.tools.sandbox").sandbox("return 1")()': 'only installed plugins',
      'ngx.var.request_length': 'only in: log',
    }
    await run(
      Object.keys(faults)
        .map((call) => `print(pcall(function() assert(${call}) end))`)
        .join('\n'),
    )
    for (const [index, fault] of Object.values(faults).entries()) expect(messages()[index]).to.include(fault)
  })

  it('provides the latencies and the tries in ngx.ctx in the log phase', async () => {
    await run(
      `local ctx, data = ngx.ctx, ngx.ctx.balancer_data
      kong.log.set_serialize_value("seen", {
        kong = ctx.KONG_PROXY_LATENCY, proxy = ctx.KONG_WAITING_TIME, receive = ctx.KONG_RECEIVE_TIME,
        own = ctx.KONG_RESPONSE_LATENCY, start = ctx.KONG_PROCESSING_START,
        target = data.host .. ":" .. data.port, tries = #data.tries,
      })`,
      'log',
    )
    const target = `127.0.0.1:${lua.upstream.port}`
    const { seen, latencies, started_at: start } = await lua.recordOf()
    const { kong, proxy, receive } = latencies as JsonObject
    expect(seen).to.deep.equal({ kong, proxy, receive, start, target, tries: 1 })
    await lua.add('request-termination', {})
    expect((await lua.recordOf()).seen)
      .to.include({ target, tries: 0 })
      .and.have.keys('own', 'start', 'target', 'tries')
  })

  for (const phase of ['header_filter', 'log'])
    it(`provides the upstream address in ${phase}`, async () => {
      await run('print(ngx.var.upstream_addr)', phase)
      await expectMessages([`127.0.0.1:${lua.upstream.port}`])
    })

  it('provides the request and response sizes in the log phase', async () => {
    await run(
      `local record, var = kong.log.serialize(), ngx.var
      print(var.request_length / record.request.size, var.bytes_sent / record.response.size, var.ssl_client_v_end)`,
      'log',
    )
    await expectMessages(['11nil'])
  })

  for (const [code, result, isEnabled] of [
    ['return word .. kong.request.get_method() .. type(os.getenv)', 'givenGETnil', true],
    ['require "resty.http"', 'add it to the lua.modules setting', true],
    ['return 1', 'disabled on this node by the lua.enabled setting', false],
  ] as const) {
    it(`gives code in the sandbox only the permissions of a snippet: ${code}`, async () => {
      await startMine({ modules: [], isEnabled })
      expect((await lua.send('/', ['code', code])).body).to.include(result)
    })
  }

  it('checks and validates a plugin with a queue and with fields in Lua @slow', async () => {
    expect((await checkLuaPlugin(folder)).findings).to.deep.equal([])
    const bench = await startBench({ plugins: [plugin], routes: true, print: () => {} })
    try {
      expect(await bench.configure('mine', {})).to.nested.include({ 'config.queue.max_entries': 10_000 })
      const config = { queue: { max_batch_size: 0 }, fields: { a: 'return (' } }
      const refusal = JSON.stringify(
        await bench.admin('POST', '/schemas/plugins/validate', { name: 'mine', config }),
      )
      expect(refusal).to.include('between 1 and 1000000').and.include('Error parsing function')
      const user = 'error("validation must not run this")'
      expect(await bench.configure('mine', { user })).to.nested.include({ 'config.user': user })
      const invalid = { name: 'mine', config: { user: 'return (' } }
      expect(JSON.stringify(await bench.admin('POST', '/schemas/plugins/validate', invalid))).to.include(
        'Error parsing function: sandbox:1:',
      )
    } finally {
      await bench.stop()
    }
  })
})
