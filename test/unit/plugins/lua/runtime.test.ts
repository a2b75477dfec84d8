import { expect } from 'chai'
import { luaModules } from '../../../../src/plugins/lua/modules/modules.ts'
import { LuaFault, LuaSyntaxError } from '../../../../src/plugins/lua/runtime/errors.ts'
import { endCall, type LuaLibrary, namesOf, results } from '../../../../src/plugins/lua/runtime/library.ts'
import { checkSyntax, LuaRuntime } from '../../../../src/plugins/lua/runtime/runtime.ts'
import { standardLibraries } from '../../../../src/plugins/lua/runtime/standard-library.ts'
import type { LuaRef } from '../../../../src/plugins/lua/runtime/values.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'

const refusal = new Error('a refusal of the host')

const host: LuaLibrary<unknown> = {
  name: 'test.host',
  kind: 'global',
  functions: {
    echo: (_, ...values) => results(...values),
    wait: async (_, value) => value,
    exit: () => endCall,
    fault: () => Promise.reject(new LuaFault('a fault')),
    refuse() {
      throw refusal
    },
  },
  source: `
local M, host = ...
M.hold = host.hold
function M.complain() error("a complaint") end
`,
}

const userModules: Readonly<Record<string, string>> = {
  counter: 'loads = (loads or 0) + 1 return { waited = test.host.wait(7) }',
  broken: 'local a\nlocal = 1',
}

describe('the Lua runtime', () => {
  let lua: LuaBench

  before(() => {
    lua = new LuaBench({
      libraries: [host],
      moduleRejectionReason: (name) =>
        name === 'resty.http' || name === 'resty.jwt-validators' ? 'not allowed' : undefined,
      findModule: (name) =>
        userModules[name] ? { source: userModules[name], chunk: `${name}.lua` } : undefined,
    })
  })

  describe('values', () => {
    it('keeps every byte of short and long strings', () => {
      const bytes = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte))
      const echo = lua.runtime.compile('return test.host.echo(...)', 'code')
      const values = [bytes, bytes.repeat(1000), '']
      expect(lua.runtime.call(echo, values, lua.context)).to.deep.equal(values)
    })

    it('copies nested tables, and distinguishes null from nil', async () => {
      const data = { list: [1, 2.5, 'a'], nothing: null, inner: { yes: true } }
      expect(await lua.run('return test.host.echo(..., nil, "ä")', data)).to.deep.equal([
        data,
        undefined,
        'ä',
      ])
    })

    it('passes a table that the host holds by reference', async () => {
      const table = lua.runtime.hold({ count: 1 })
      const count =
        'local t = ... t.count = t.count + 1 return t.count, test.host.echo(test.host.hold(t)) == t'
      await lua.run(count, table)
      expect(await lua.run(count, table)).to.deep.equal([3, true])
    })

    it('raises an error for a table that contains itself', async () => {
      const { message } = await lua.failureOf('local t = {} t.t = t test.host.echo(t)')
      expect(message).to.equal('code:1: a table is nested more than 1000 deep, or contains itself')
    })

    it('gives each compiled chunk its own globals', async () => {
      expect(await lua.run('mine = 1 return mine')).to.deep.equal([1])
      expect(await lua.run('return mine')).to.deep.equal([undefined])
    })
  })

  describe('waits', () => {
    it('waits inside pcall, coroutines and the callback of gsub', async () => {
      const source = `
        local wait = test.host.wait
        local numbers = coroutine.wrap(function()
          coroutine.yield(select(2, pcall(wait, 1)))
          coroutine.yield(coroutine.wrap(function() return wait(2) end)())
        end)
        return numbers(), numbers(), (("ab"):gsub(".", function(letter) return wait(letter:upper()) end))`
      expect(await lua.run(source)).to.deep.equal([1, 2, 'AB'])
    })

    it('keeps the context of each of 100 calls that end in the reverse order @slow', async () => {
      const gates = Array.from({ length: 100 }, () => Promise.withResolvers<void>())
      const functions = { id: (id: number) => id, wait: (id: number) => gates[id]?.promise }
      const runtime = new LuaRuntime<number>({
        clock: new ManualClock(),
        libraries: [{ name: 'call', kind: 'global', functions }],
      })
      const fn = runtime.compile('local before = call.id() call.wait() return before, call.id()', 'code')
      const calls = gates.map((_, id) => runtime.call(fn, [], id))
      for (const gate of gates.toReversed()) gate.resolve()
      expect(await Promise.all(calls)).to.deep.equal(gates.map((_, id) => [id, id]))
    })

    it('raises an error where it cannot wait, and stays usable', async () => {
      const sort = 'table.sort({ 1, 2 }, function() return coroutine.wrap(test.host.wait)(true) end)'
      expect((await lua.failureOf(sort)).message).to.include('has to wait')
      const fn = lua.runtime.compile('return (pcall(test.host.wait, 1))', 'code')
      expect(lua.runtime.callSync(fn, [], lua.context)).to.deep.equal([false])
    })

    it('terminates a call irrevocably, even inside pcall, a coroutine and a callback of C', async () => {
      const places = [
        'pcall(exit)',
        'coroutine.resume(coroutine.create(exit))',
        'pcall(table.sort, { 1, 2 }, exit)',
      ]
      for (const place of places)
        expect(await lua.run(`local exit = test.host.exit ${place} return "went on"`), place).to.deep.equal(
          [],
        )
    })
  })

  describe('errors', () => {
    it("reports the user's line for an error in a host function or in Troop's own Lua", async () => {
      const messages = {
        'test.host.fault()': 'code:2: a fault',
        'test.host.complain()': 'code:2: a complaint',
        'string.rep("a", {})': "code:2: bad argument #2 to 'rep' (number expected, got table)",
        'test.host.missing()': "code:2: attempt to call a nil value (field 'missing')",
        'error({})': 'code:2: the error is a table value',
        'coroutine.yield()': 'code:2: attempt to yield from outside a coroutine',
      }
      for (const [source, message] of Object.entries(messages))
        expect(await lua.failureOf(`\n${source}`)).to.deep.include({
          message,
          place: { chunk: 'code', line: 2 },
        })
    })

    it('lets pcall catch a Lua error from a host function, but no other exception of the host', async () => {
      expect(await lua.run('return pcall(test.host.fault)')).to.deep.equal([false, 'code:1: a fault'])
      expect(await lua.run('pcall(test.host.refuse)').catch((error) => error)).to.equal(refusal)
    })

    it('rejects source that the parser or the compiler rejects, with its line', () => {
      const manyLocals = `\n${'local a '.repeat(201)}`
      for (const source of [
        '\nlocal = 1',
        '\ngoto nowhere',
        '\nlocal a = 1ULL',
        '\nlocal a <close> = nil',
        manyLocals,
      ])
        expect(() => checkSyntax(source, 'code'), source).to.throw(LuaSyntaxError, /^code:2: /)
      expect(() => checkSyntax('\uFEFF#!/usr/bin/lua\nreturn "ä" .. 1 .. 0x10', 'code')).to.not.throw()
    })

    it('rejects bytecode', async () => {
      expect(await lua.run('return (loadstring("\\27Lua"))')).to.deep.equal([undefined])
    })
  })

  describe('require', () => {
    it("runs a user's module once, which may wait and keeps its globals", async () => {
      const source = 'return require("counter").waited, require("counter") == require("counter"), loads'
      expect(await lua.run(source)).to.deep.equal([7, true, undefined])
    })

    it("denies a forbidden module to users' code, even after one of Troop's modules has loaded it", async () => {
      await lua.run('require "resty.jwt"')
      for (const source of ['require "resty.jwt-validators"', 'loadstring("require \'resty.http\'")()'])
        expect((await lua.failureOf(source)).message).to.match(/:1: not allowed$/)
    })

    it('hides a loaded module from code that cannot find it, since it may hold a module that is forbidden there', () => {
      const runtime = new LuaRuntime<'plugin' | 'snippet'>({
        clock: new ManualClock(),
        libraries: [],
        findModule: (_, owner) => (owner === 'plugin' ? { source: 'return 1', chunk: 'own.lua' } : undefined),
      })
      expect(runtime.call(runtime.plugins().require, ['own'], 'plugin')).to.deep.equal([1])
      expect(() => runtime.call(runtime.plugins().require, ['own'], 'snippet')).to.throw(
        "module 'own' not found",
      )
    })

    it('reports why a module is missing', async () => {
      expect((await lua.failureOf('require "ffi"')).message).to.include(
        "'ffi' is not available: Lua cannot call C",
      )
      expect((await lua.failureOf('require "other"')).message).to.equal("code:1: module 'other' not found")
      expect((await lua.failureOf('require "broken"')).message).to.include('broken.lua:2: ')
    })
  })

  it('gives no access to files, processes, bytecode or the garbage collector', async () => {
    const source = `return io, package, dofile, loadfile, collectgarbage, os.execute, os.getenv, os.exit,
      string.dump, debug.sethook, getmetatable("") or nil`
    expect(await lua.run(source)).to.deep.equal(Array(11).fill(undefined))
  })

  it('has exactly the members that its libraries declare', async () => {
    const open = new LuaBench()
    const members = open.runtime.compile(
      `local library, names = require(...), {}
      for name in pairs(type(library) == "table" and library or {}) do names[name] = true end
      return names`,
      'code',
    ) as LuaRef
    for (const library of [...standardLibraries, ...luaModules].filter(({ name }) => name !== '_G')) {
      const [found] = await open.run('return (...)(select(2, ...))', members, library.name)
      const declared = [...new Set(namesOf(library).map((name) => name.replace(/^:|\..*/g, '')))]
      expect(Object.keys(found as object), library.name).to.have.members(declared)
    }
  })

  it('reads the time from its clock', async () => {
    lua.clock.advance(Date.parse('2024-02-29T13:04:05.900Z') - lua.clock.now())
    expect(await lua.run('return os.time(), os.date("!%F %T")')).to.deep.equal([
      1709211845,
      '2024-02-29 13:04:05',
    ])
  })
})
