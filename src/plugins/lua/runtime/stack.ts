// Copies values between JavaScript and the stack of a Lua thread.
import assert from 'node:assert'
import { checkMemory, type ParseMemory } from '../../../base/parsing/parse-memory.ts'
import type { Budget } from './budget.ts'
import { type CApi, type LuaInstance, registryIndex, type Thread, Type, typeNames } from './c-api.ts'
import { LuaFault } from './errors.ts'
import { type HostValue, type LuaRef, LuaTable, type LuaValue } from './values.ts'

/**
 * Limits the nesting of a copy, since a table can contain itself. The most deeply nested JSON that cjson
 * accepts must fit.
 */
const depthMax = 1000
/**
 * The cost of a copy in instructions. A table may hold one large value many times, so a copy needs a bound.
 */
const instructionsPerEntry = 10
const bytesPerInstruction = 16

/**
 * The cost of a copy is unknown until it is made, so the memory is checked as the copy grows. Each check
 * covers the next entries. For a copy out of Lua, it also covers the string that an encoder later produces
 * from it.
 */
const entriesPerMemoryCheck = 20_000
const bytesPerEntry = { copied: 400, encoded: 80 }
const stringBytesPerMemoryCheck = 2 * 2 ** 20
/** A host function usually copies its argument once more, into a buffer or into its result. */
const copiesOfString = { intoLua: 1, outOfLua: 2 }

class Reference implements LuaRef {
  readonly type: string
  readonly owner: Stack
  /** The index in Lua's registry, until the reference is released. */
  slot: bigint | undefined

  constructor(owner: Stack, slot: number, type: string) {
    this.owner = owner
    this.slot = BigInt(slot)
    this.type = type
  }

  release(): void {
    this.owner.release(this)
  }
}

export class Stack {
  /** The metatable of tables that are arrays even when they are empty. */
  readonly arrayMetatable: LuaRef
  /** The metatable of `{ value }`, which JavaScript gets as a reference to the value, not as a copy. */
  readonly holdMetatable: LuaRef
  readonly #instance: LuaInstance
  readonly #api: CApi
  readonly #addresses: { readonly arrayMetatable: number; readonly holdMetatable: number }
  readonly #unreachable = new FinalizationRegistry<number>((slot) => this.#free(slot))
  readonly #memory: ParseMemory
  #entriesCopied = 0
  #uncheckedStringBytes = 0

  constructor(instance: LuaInstance, memory: ParseMemory) {
    this.#memory = memory
    const { api, main } = instance
    this.#instance = instance
    this.#api = api
    api.lua_createtable(main, 0, 0)
    api.lua_createtable(main, 0, 0)
    this.#addresses = {
      arrayMetatable: api.lua_topointer(main, -1),
      holdMetatable: api.lua_topointer(main, -2),
    }
    this.arrayMetatable = this.popReference(main)
    this.holdMetatable = this.popReference(main)
  }

  /** Copies all values of the thread's current frame. */
  readAll(L: Thread, budget: Budget): LuaValue[] {
    const values: LuaValue[] = []
    const count = this.#api.lua_gettop(L)
    for (let index = 1; index <= count; index++) values.push(this.read(L, index, budget))
    return values
  }

  /** @param index  counted from the bottom */
  read(L: Thread, index: number, budget: Budget, depth = 0): LuaValue {
    switch (this.#api.lua_type(L, index)) {
      case Type.string: {
        const length = this.#instance.stringLength(L, index)
        budget.spend(length / bytesPerInstruction)
        this.#countString(length, copiesOfString.outOfLua, depth)
        return this.#instance.readString(L, index)
      }
      case Type.number:
        return this.#api.lua_tonumberx(L, index, 0)
      case Type.nil:
        return undefined
      case Type.boolean:
        return this.#api.lua_toboolean(L, index) !== 0
      case Type.lightUserdata:
        return null
      case Type.table:
        return this.#readTable(L, index, budget, depth)
      default:
        this.reserve(L, 3)
        this.#api.lua_pushvalue(L, index)
        return this.popReference(L)
    }
  }

  pushAll(L: Thread, values: readonly HostValue[]): number {
    this.reserve(L, values.length + 2)
    for (const value of values) this.push(L, value)
    return values.length
  }

  /** Every number becomes a float, as in LuaJIT. */
  push(L: Thread, value: HostValue, depth = 0): void {
    if (typeof value === 'string' || value instanceof Uint8Array) this.#pushString(L, value, depth)
    else if (value === undefined) this.#api.lua_pushnil(L)
    else if (typeof value === 'number') this.#api.lua_pushnumber(L, value)
    else if (typeof value === 'boolean') this.#api.lua_pushboolean(L, value ? 1 : 0)
    else if (value === null) this.#api.lua_pushlightuserdata(L, 0)
    else if (value instanceof Reference) this.#pushReference(L, value)
    else this.#pushTable(L, value, depth)
  }

  popReference(L: Thread): LuaRef {
    const type = typeNames[this.#api.lua_type(L, -1)] as string
    const slot = this.#api.luaL_ref(L, registryIndex)
    const reference = new Reference(this, slot, type)
    this.#unreachable.register(reference, slot, reference)
    return reference
  }

  release(reference: Reference): void {
    if (reference.slot === undefined) return
    this.#unreachable.unregister(reference)
    this.#free(Number(reference.slot))
    reference.slot = undefined
  }

  reserve(L: Thread, slots: number): void {
    if (!this.#api.lua_checkstack(L, slots)) throw new LuaFault('stack overflow')
  }

  #free(slot: number): void {
    this.#api.luaL_unref(this.#instance.main, registryIndex, slot)
  }

  #readTable(L: Thread, index: number, budget: Budget, depth: number): LuaValue {
    if (depth >= depthMax)
      throw new LuaFault(`a table is nested more than ${depthMax} deep, or contains itself`)
    this.reserve(L, 4)
    const metatable = this.#metatableOf(L, index)
    if (metatable === this.#addresses.holdMetatable) {
      this.#api.lua_rawgeti(L, index, 1n)
      return this.popReference(L)
    }
    if (depth === 0) this.#beginCopy()
    const table = new LuaTable()
    table.markedAsArray = metatable === this.#addresses.arrayMetatable
    this.#api.lua_pushnil(L)
    const key = this.#api.lua_gettop(L)
    while (this.#api.lua_next(L, index)) {
      budget.spend(instructionsPerEntry)
      this.#countEntry(bytesPerEntry.encoded)
      table.set(this.read(L, key, budget, depth + 1), this.read(L, key + 1, budget, depth + 1))
      this.#api.lua_settop(L, key)
    }
    return table
  }

  #beginCopy(): void {
    this.#entriesCopied = 0
    this.#uncheckedStringBytes = 0
  }

  #countString(length: number, copies: number, depth: number): void {
    if (depth === 0) this.#beginCopy()
    this.#uncheckedStringBytes += length
    if (this.#uncheckedStringBytes < stringBytesPerMemoryCheck) return
    checkMemory(this.#memory, this.#uncheckedStringBytes * copies)
    this.#uncheckedStringBytes = 0
  }

  /** @param laterBytes  the memory that each entry of this copy will need once the copy is complete */
  #countEntry(laterBytes: number): void {
    if (++this.#entriesCopied % entriesPerMemoryCheck !== 0) return
    checkMemory(this.#memory, entriesPerMemoryCheck * bytesPerEntry.copied + this.#entriesCopied * laterBytes)
  }

  #metatableOf(L: Thread, index: number): number | undefined {
    if (!this.#api.lua_getmetatable(L, index)) return undefined
    const address = this.#api.lua_topointer(L, -1)
    this.#api.lua_settop(L, -2)
    return address
  }

  #pushString(L: Thread, value: string | Uint8Array, depth: number): void {
    this.#countString(value.length, copiesOfString.intoLua, depth)
    this.#instance.pushString(L, value)
  }

  #pushReference(L: Thread, { owner, slot }: Reference): void {
    assert(owner === this && slot !== undefined, 'the reference is released, or belongs to another runtime')
    this.#api.lua_rawgeti(L, registryIndex, slot)
  }

  #pushTable(L: Thread, table: object, depth: number): void {
    if (depth >= depthMax) throw new LuaFault(`a value is nested more than ${depthMax} deep`)
    if (depth === 0) this.#beginCopy()
    this.reserve(L, 4)
    if (Array.isArray(table)) {
      this.#api.lua_createtable(L, table.length, 0)
      for (let i = 0; i < table.length; i++) this.#pushEntry(L, i + 1, table[i], depth)
      return
    }
    this.#api.lua_createtable(L, 0, table instanceof Map ? table.size : 0)
    for (const [key, value] of table instanceof Map ? table : Object.entries(table))
      this.#pushEntry(L, key, value, depth)
    if (table instanceof LuaTable && table.markedAsArray) {
      this.push(L, this.arrayMetatable)
      this.#api.lua_setmetatable(L, -2)
    }
  }

  #pushEntry(L: Thread, key: HostValue, value: HostValue, depth: number): void {
    this.#countEntry(0)
    this.push(L, key, depth + 1)
    this.push(L, value, depth + 1)
    this.#api.lua_rawset(L, -3)
  }
}
