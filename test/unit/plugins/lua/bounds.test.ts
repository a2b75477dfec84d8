import { expect } from 'chai'
import { loadLibc } from '../../../../src/base/libc.ts'
import { endCall, type LuaLibrary } from '../../../../src/plugins/lua/runtime/library.ts'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'
import { skipWithout } from '../../../support/programs/program.ts'

const libraries: LuaLibrary<unknown>[] = [
  {
    name: 'host',
    kind: 'global',
    functions: { echo: (_, value) => value, wait: async () => true, exit: () => endCall },
  },
]

const memoryBytes = 16 * 2 ** 20
/** `LUA_CALLS=1000000` gives the longer proof. */
const callCount = Number(process.env.LUA_CALLS ?? 4000)
const forever = 'while true do end'

const endless = {
  'a loop': forever,
  'a loop around pcall': `while true do pcall(function() ${forever} end) end`,
  'a loop around a coroutine': `while true do coroutine.resume(coroutine.create(function() ${forever} end)) end`,
  'a loop in a callback of C': `while true do pcall(table.sort, { 1, 2 }, function() ${forever} end) end`,
  'a loop in the handler of xpcall': `xpcall(table.sort, function() ${forever} end, { 1, 2 }, function() ${forever} end)`,
  'a loop of waits': 'while true do host.wait() end',
  'a tree of short coroutines':
    'local function f(n) if n > 0 then coroutine.wrap(f)(n - 1) coroutine.wrap(f)(n - 1) end end f(14)',
  recursion: 'local function f() return 1 + f() end f()',
  'a pattern that takes quadratic time': 'local _ = ("a" .. (" "):rep(8000) .. "b"):match("^%s*(.-)%s*$")',
  'a pattern that takes exponential time':
    'local _ = ("a"):rep(40):find(("a?"):rep(40) .. ("a"):rep(40) .. "b")',
  'a plain search that takes quadratic time': 'local _ = ("a"):rep(1e5):find(("a"):rep(5e4) .. "b", 1, true)',
  'a replacement that multiplies its text': 'local _ = ("a"):rep(1e5):gsub(".+", ("%0"):rep(1e5))',
  'the copy of a table that holds itself twice at each level':
    'local t = {} for _ = 1, 60 do t = { t, t } end host.echo(t)',
}

describe('the resource limits of Lua', () => {
  let lua: LuaBench

  before(() => {
    lua = new LuaBench({ libraries, bounds: { instructions: 100_000, memoryBytes } })
  })

  for (const [name, source] of Object.entries(endless)) {
    it(`stop ${name}, and leave the runtime usable`, async () => {
      expect(await lua.failureOf(source)).to.deep.include({
        bound: 'instructions',
        place: { chunk: 'code', line: 1 },
      })
      expect(await lua.run('return host.echo(1)')).to.deep.equal([1])
      expect(lua.runtime.exhausted).to.equal(false)
    })
  }

  it('stop recursion through C functions with an error', async () => {
    const source = 'local function f() table.sort({ 1, 2 }, f) end f()'
    expect((await lua.failureOf(source)).message).to.include('stack overflow')
    expect(lua.runtime.exhausted).to.equal(false)
  })

  it('cannot be bypassed by a finalizer or by repeating an empty string', async () => {
    const source = `setmetatable({}, { __gc = function() ${forever} end }) return (""):rep(2^50)`
    expect(await lua.run(source)).to.deep.equal([''])
    expect(lua.runtime.collectGarbage()).to.be.below(memoryBytes)
  })

  it('stop a loop that copies much data at the CPU time limit', async () => {
    const timed = new LuaBench({ bounds: { instructions: Infinity, cpuMs: 10 } })
    const { bound } = await timed.failureOf('local text = ("x"):rep(1e5) while true do text:upper() end')
    expect(bound).to.equal('time')
  })

  for (const garbage of ['uncollected', 'collected'])
    it(`return the pages of ${garbage} garbage, and keep the values and the limit @slow`, function () {
      if (!loadLibc()) skipWithout(this, 'glibc')
      const { runtime, context } = new LuaBench({ bounds: { memoryBytes: 64 * 2 ** 20 } })
      const held = runtime.hold({})
      const run = (source: string) => runtime.callSync(runtime.compile(source, 'code'), [held], context)
      run('local t = ... for i = 1, 30 do t[i], t[-i] = ("x"):rep(2^20), tostring(i):rep(9000) end')
      run('local t = ... for i = 1, 30 do t[i] = nil end')
      if (garbage === 'collected') runtime.collectGarbage()
      const rssBefore = process.memoryUsage.rss()
      runtime.releaseMemory()
      expect(rssBefore - process.memoryUsage.rss()).to.be.above(10 * 2 ** 20)
      run('local t = ... for i = 1, 30 do assert(t[-i] == tostring(i):rep(9000)) end')
      run('local t = ... for i = 1, 200 do t[i] = ("y"):rep(2^18) end')
      expect(runtime.exhausted).to.equal(false)
    })

  it('still admit a very long string after memory pressure @slow', () => {
    const { runtime, context } = new LuaBench({ bounds: { memoryBytes: 64 * 2 ** 20 } })
    const measure = runtime.compile('return #(...)', 'code')
    runtime.releaseMemory()
    expect(runtime.callSync(measure, [Buffer.alloc(55 * 2 ** 20)], context)).to.deep.equal([55 * 2 ** 20])
  })

  it('deny memory beyond the limit, and free it for the next call', async () => {
    for (const source of ['local _ = ("x"):rep(2^30)', 'local s = "x" while true do s = s .. s end']) {
      expect((await lua.failureOf(source)).bound).to.equal('memory')
      expect(await lua.run('return #("x"):rep(2^21)')).to.deep.equal([2 ** 21])
      expect(lua.runtime.exhausted).to.equal(false)
    }
  })

  it('report a runtime as exhausted once a leak has filled it', async () => {
    const leaking = new LuaBench({ bounds: { memoryBytes } })
    const source = 'local s = ("x"):rep(1e5) for i = 1, 1e6 do string[i] = s .. i end'
    expect((await leaking.failureOf(source)).bound).to.equal('memory')
    expect(leaking.runtime.exhausted).to.equal(true)
  })

  it('reject an argument that is larger than the memory', async () => {
    const small = new LuaBench({ bounds: { memoryBytes } })
    expect((await small.failureOf('return 1', Buffer.alloc(memoryBytes))).bound).to.equal('memory')
  })

  it('keep the memory flat over calls that return, wait, fail and exit @slow', async () => {
    const { runtime, context } = lua
    const fn = runtime.compile(
      `local n, held = ...
      held.text = host.echo("request " .. n)
      if n % 4 == 1 then host.wait() elseif n % 4 == 2 then error("failed") elseif n % 4 == 3 then host.exit() end`,
      'code',
    )
    const bytesAfter = async (calls: number) => {
      for (let n = 0; n < calls; n++) {
        const held = runtime.hold({})
        await Promise.resolve()
          .then(() => runtime.call(fn, [n, held], context))
          .catch(() => undefined)
        held.release()
      }
      return runtime.collectGarbage()
    }
    const before = await bytesAfter(100)
    // The smallest leak, one slot of the registry for each call, would be 64 kB.
    expect((await bytesAfter(callCount)) - before).to.be.below(16_000)
  })
})
