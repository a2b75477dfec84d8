// Lua 5.4's C API, using the WebAssembly binary from the wasmoon package without that package's JavaScript.
// The binary's imports and exports are not a public interface, so package.json pins its version, and only
// this file depends on how it is built.
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { discardPages } from '../../../base/os/allocator.ts'
import { once } from '../../../base/packages.ts'

/** The address of a `lua_State`. */
export type Thread = number

/** The functions that Troop calls, as section 4 of Lua's manual describes them. */
export interface CApi {
  luaL_newstate(): Thread
  luaL_loadbufferx(L: Thread, text: number, length: number, name: number, mode: number): number
  luaL_ref(L: Thread, index: number): number
  luaL_unref(L: Thread, index: number, ref: number): void
  lua_atpanic(L: Thread, panic: number): number
  lua_checkstack(L: Thread, slots: number): number
  lua_createtable(L: Thread, items: number, fields: number): void
  lua_error(L: Thread): never
  lua_getinfo(L: Thread, fields: number, record: number): number
  lua_getmetatable(L: Thread, index: number): number
  lua_getstack(L: Thread, level: number, record: number): number
  lua_gettop(L: Thread): number
  lua_isyieldable(L: Thread): number
  lua_newthread(L: Thread): Thread
  lua_next(L: Thread, index: number): number
  lua_pcallk(L: Thread, args: number, results: number, handler: 0, context: 0, continuation: 0): number
  lua_pushboolean(L: Thread, value: number): void
  lua_pushcclosure(L: Thread, fn: number, upvalues: number): void
  lua_pushlightuserdata(L: Thread, address: number): void
  lua_pushlstring(L: Thread, text: number, length: number): number
  lua_pushnil(L: Thread): void
  lua_pushnumber(L: Thread, value: number): void
  lua_pushvalue(L: Thread, index: number): void
  lua_rawgeti(L: Thread, index: number, key: bigint): number
  lua_rawset(L: Thread, index: number): void
  lua_resume(L: Thread, from: Thread, args: number, resultCount: number): number
  lua_rotate(L: Thread, index: number, by: number): void
  lua_sethook(L: Thread, hook: number, mask: number, count: number): void
  lua_setmetatable(L: Thread, index: number): number
  lua_settop(L: Thread, index: number): void
  lua_setupvalue(L: Thread, index: number, upvalue: number): number
  lua_toboolean(L: Thread, index: number): number
  lua_tolstring(L: Thread, index: number, length: number): number
  lua_tonumberx(L: Thread, index: number, isNumber: number): number
  lua_topointer(L: Thread, index: number): number
  lua_type(L: Thread, index: number): number
  lua_yieldk(L: Thread, results: number, context: number, continuation: number): number
}

const openers = ['base', 'string', 'table', 'math', 'coroutine'] as const

type Exports = CApi & {
  readonly [name in `luaopen_${(typeof openers)[number]}`]: (L: Thread) => number
} & {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number }
  readonly __indirect_function_table: {
    get(index: number): (a: number, b: number) => void
    grow(by: number, value: unknown): number
  }
  __wasm_call_ctors(): void
  emscripten_stack_init(): void
  malloc(bytes: number): number
  free(address: number): void
  setThrew(threw: number, value: number): void
  stackSave(): number
  stackRestore(pointer: number): void
}

// TypeScript declares this global only together with the globals of a browser.
declare const WebAssembly: {
  Module: { new (bytes: Uint8Array): object; imports(module: object): { module: string; name: string }[] }
  Instance: new (module: object, imports: object) => { exports: unknown }
}

export const Type = { nil: 0, boolean: 1, lightUserdata: 2, number: 3, string: 4, table: 5 } as const
export const typeNames = 'nil boolean userdata number string table function userdata thread'.split(' ')
export const Status = { ok: 0, yielded: 1, outOfMemory: 4 } as const
export const registryIndex = -1_001_000

/**
 * Lua exits a C function with `longjmp`, which is implemented as this exception. Every `catch` that it passes
 * through must rethrow it.
 */
export const longJump = Symbol('longjmp')
/** Thrown when memory runs out while no Lua call is running that could report the error. */
export const panic = Symbol('panic')

/** The functions that Lua calls. */
export interface Callbacks {
  /** The C function behind `pushFunction`. It returns the number of its results. */
  call(L: Thread, id: number): number
  /** The continuation of a function that yielded with `suspend`. Called when its thread is resumed. */
  resume(L: Thread, id: number): number
  hook(L: Thread): void
}

const pageBytes = 65_536
/** Strings up to this size are passed to Lua through a shared scratch buffer. */
const scratchBytes = 16_384
/** Free blocks that are smaller than this keep their pages. */
const discardedBlockBytes = 256 * 1024
const countMask = 8
/**
 * The size of `lua_Debug`, rounded up, and the offsets of its fields `source`, `srclen` and `currentline`.
 */
const debugRecord = { bytes: 128, source: 16, sourceLength: 20, line: 24 }

/** One instance of the binary, with one Lua state. */
export class LuaInstance {
  readonly api: CApi
  readonly main: Thread
  /** The address of four bytes for the output parameters of the API. */
  readonly output: number
  /** The instance's memory. It is replaced when it grows, so it must be read again after each allocation. */
  bytes: Buffer
  /** Set whenever the memory could not grow. */
  growthFailed = false
  #hasGrown = false
  #mayGrow = true
  readonly #exports: Exports
  readonly #memoryBytesMax: number
  readonly #pointers: Record<'call' | 'resume' | 'hook' | 'panic', number>
  readonly #scratch: number
  readonly #cStrings: { readonly textOnly: number; readonly sourceAndLine: number }

  constructor(memoryBytesMax: number, callbacks: Callbacks) {
    this.#memoryBytesMax = memoryBytesMax
    this.#exports = new WebAssembly.Instance(luaModule(), this.#imports()).exports as Exports
    this.api = this.#exports
    this.bytes = Buffer.from(this.#exports.memory.buffer)
    this.#exports.emscripten_stack_init()
    this.#exports.__wasm_call_ctors()
    this.#formatIntegersLikeLuaJit()
    this.#pointers = this.#addCallbacks(callbacks)
    this.output = this.#exports.malloc(4)
    this.#scratch = this.#exports.malloc(scratchBytes)
    this.#cStrings = { textOnly: this.#constant('t'), sourceAndLine: this.#constant('Sl') }
    this.main = this.api.luaL_newstate()
    this.api.lua_atpanic(this.main, this.#pointers.panic)
  }

  /** Leaves the tables of the base, string, table, math and coroutine libraries on the main thread. */
  openLibraries(): number {
    for (const name of openers) this.#exports[`luaopen_${name}`](this.main)
    return openers.length
  }

  /** The value of the last output parameter. */
  readOutput(): number {
    return this.bytes.readInt32LE(this.output)
  }

  stringLength(L: Thread, index: number): number {
    this.api.lua_tolstring(L, index, this.output)
    return this.readOutput()
  }

  readString(L: Thread, index: number): string {
    const start = this.api.lua_tolstring(L, index, this.output)
    return this.bytes.toString('latin1', start, start + this.readOutput())
  }

  pushString(L: Thread, value: string | Uint8Array): void {
    if (value.length > scratchBytes) {
      // Lua does not intern a long string, so it can be created from any bytes and then overwritten. That
      // saves a second copy.
      this.#write(value, this.api.lua_pushlstring(L, 0, value.length))
      return
    }
    this.#write(value, this.#scratch)
    this.api.lua_pushlstring(L, this.#scratch, value.length)
  }

  /** Pushes a function that calls `Callbacks.call` with this id. */
  pushFunction(L: Thread, id: number): void {
    this.api.lua_pushnumber(L, id)
    this.api.lua_pushcclosure(L, this.#pointers.call, 1)
  }

  /**
   * Pushes the compiled function, or else the error. Bytecode is rejected.
   * @returns the status
   */
  load(L: Thread, source: string, name: string): number {
    this.pushString(L, source)
    this.pushString(L, name)
    const [text, nameText] = [this.api.lua_tolstring(L, -2, 0), this.api.lua_tolstring(L, -1, 0)]
    const status = this.api.luaL_loadbufferx(L, text, source.length, nameText, this.#cStrings.textOnly)
    this.#keepTop(L, 2)
    return status
  }

  /**
   * Calls `Callbacks.hook` after every `count` instructions of the thread, and of the threads that it
   * creates.
   */
  setHook(L: Thread, count: number): void {
    this.api.lua_sethook(L, this.#pointers.hook, countMask, count)
  }

  /** Yields from a C function. `Callbacks.resume` receives the id. */
  suspend(L: Thread, id: number): number {
    return this.api.lua_yieldk(L, 0, id, this.#pointers.resume)
  }

  /** The function that runs at a level of a thread's stack, where 0 is the innermost. */
  frameAt(L: Thread, level: number): { source: string; line: number } | undefined {
    const record = this.#scratch + scratchBytes - debugRecord.bytes
    if (!this.api.lua_getstack(L, level, record)) return undefined
    this.api.lua_getinfo(L, this.#cStrings.sourceAndLine, record)
    const start = this.bytes.readInt32LE(record + debugRecord.source)
    const end = start + this.bytes.readInt32LE(record + debugRecord.sourceLength)
    return {
      source: this.bytes.toString('utf8', start, end),
      line: this.bytes.readInt32LE(record + debugRecord.line),
    }
  }

  /**
   * Gives the pages of free blocks back to the system, since a WebAssembly memory cannot shrink. Only the
   * allocator knows these blocks, so they are allocated for a moment.
   */
  discardFreePages(): void {
    // Most of the initial memory is untouched. Allocating it would leave less room for one very long string.
    if (!this.#hasGrown) return
    const blocks: number[] = []
    this.#mayGrow = false
    for (;;) {
      const start = this.#exports.malloc(discardedBlockBytes)
      if (start === 0) break
      blocks.push(start)
      discardPages(this.bytes.subarray(start, start + discardedBlockBytes))
    }
    this.#mayGrow = true
    for (const start of blocks) this.#exports.free(start)
  }

  #write(value: string | Uint8Array, start: number): void {
    if (typeof value === 'string') this.bytes.write(value, start, 'latin1')
    else this.bytes.set(value, start)
  }

  /** Removes values from below the top of the stack. */
  #keepTop(L: Thread, removed: number): void {
    this.api.lua_rotate(L, -removed - 1, 1)
    this.api.lua_settop(L, -removed - 1)
  }

  /** Every import that is not listed here throws, so Lua cannot access files or processes. */
  #imports(): object {
    const provided: Record<string, unknown> = {
      invoke_vii: (fn: number, a: number, b: number) => this.#invoke(fn, a, b),
      _emscripten_throw_longjmp: () => raise(longJump),
      emscripten_resize_heap: (bytes: number) => this.#grow(bytes >>> 0),
      // Lua reads the time only for seeds.
      emscripten_date_now: () => 0,
      _emscripten_get_now_is_monotonic: () => 1,
      environ_sizes_get: (count: number, size: number) => {
        this.bytes.writeInt32LE(0, count)
        this.bytes.writeInt32LE(0, size)
        return 0
      },
      environ_get: () => 0,
    }
    const imports: Record<string, Record<string, unknown>> = {}
    for (const { module, name } of WebAssembly.Module.imports(luaModule())) {
      imports[module] ??= {}
      imports[module][name] = provided[name] ?? (() => assert.fail(`Lua called ${name}`))
    }
    return imports
  }

  /** Emscripten's `setjmp`. */
  #invoke(fn: number, a: number, b: number): void {
    const stack = this.#exports.stackSave()
    try {
      this.#exports.__indirect_function_table.get(fn)(a, b)
    } catch (thrown) {
      this.#exports.stackRestore(stack)
      if (thrown !== longJump) throw thrown
      this.#exports.setThrew(1, 0)
    }
  }

  #grow(neededBytes: number): boolean {
    if (!this.#mayGrow) return false
    if (neededBytes > this.#memoryBytesMax) {
      this.growthFailed = true
      return false
    }
    const wantedBytes = Math.min(Math.max(neededBytes, this.bytes.length * 1.25), this.#memoryBytesMax)
    this.#exports.memory.grow(Math.ceil((wantedBytes - this.bytes.length) / pageBytes))
    this.bytes = Buffer.from(this.#exports.memory.buffer)
    this.#hasGrown = true
    return true
  }

  /**
   * Lua 5.4 writes `6 / 2` as `3.0`, and LuaJIT as `3`. Lua adds the `.0` if the string consists of the
   * characters of one constant (`tostringbuff` in lobject.c). Emptying that constant fixes `..`, `tostring`,
   * `%s` and `table.concat`.
   */
  #formatIntegersLikeLuaJit(): void {
    const constant = this.bytes.indexOf('\0-0123456789\0', 0, 'latin1')
    assert(constant >= 0, 'the binary of Lua is not the pinned one')
    this.bytes[constant + 1] = 0
  }

  #addCallbacks(callbacks: Callbacks) {
    const functions = {
      call: (L: Thread) => callbacks.call(L, this.api.lua_tonumberx(L, registryIndex - 1, 0)),
      resume: (L: Thread, _status: number, id: number) => callbacks.resume(L, id),
      hook: (L: Thread) => callbacks.hook(L),
      panic: () => raise(panic),
    }
    const typed = new WebAssembly.Instance(adapterModule(), { f: functions }).exports as typeof functions
    const add = (fn: unknown) => this.#exports.__indirect_function_table.grow(1, fn)
    return {
      call: add(typed.call),
      resume: add(typed.resume),
      hook: add(typed.hook),
      panic: add(typed.panic),
    }
  }

  #constant(text: string): number {
    const start = this.#exports.malloc(text.length + 1)
    this.bytes.write(`${text}\0`, start, 'latin1')
    return start
  }
}

const luaModule = once(() => {
  const path = createRequire(import.meta.url).resolve('wasmoon/dist/glue.wasm')
  return new WebAssembly.Module(readFileSync(path))
})

/**
 * A WebAssembly function table accepts only WebAssembly functions. This minimal module re-exports its
 * imports, which wraps JavaScript functions as WebAssembly functions.
 */
const adapterModule = once(() => {
  const i32 = 0x7f
  const signatures = [
    { name: 'call', parameters: [i32], results: [i32] },
    { name: 'resume', parameters: [i32, i32, i32], results: [i32] },
    { name: 'hook', parameters: [i32, i32], results: [] },
    { name: 'panic', parameters: [i32], results: [i32] },
  ]
  const sized = (items: readonly number[]) => [items.length, ...items]
  const text = (name: string) => sized([...Buffer.from(name)])
  const section = (id: number, entries: number[][]) => [id, ...sized([entries.length, ...entries.flat()])]
  const types = signatures.map(({ parameters, results }) => [0x60, ...sized(parameters), ...sized(results)])
  const imports = signatures.map(({ name }, i) => [...text('f'), ...text(name), 0, i])
  const exports = signatures.map(({ name }, i) => [...text(name), 0, i])
  const header = [...Buffer.from('\0asm'), 1, 0, 0, 0]
  return new WebAssembly.Module(
    Uint8Array.from([...header, ...section(1, types), ...section(2, imports), ...section(7, exports)]),
  )
})

function raise(thrown: symbol): never {
  throw thrown
}
