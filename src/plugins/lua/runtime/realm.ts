// A realm is one set of Lua globals and modules. As in Kong, plugins and snippets (Lua code from a
// configuration) normally share a realm. If plugins read files or credentials, snippets get a second realm,
// which shares no table with the first. Snippets can then neither reach those functions nor replace a
// function that plugins call.
import type { Clock } from '../../../base/clock.ts'
import type { ParseMemory } from '../../../base/parsing/parse-memory.ts'
import { systemRandom } from '../../../base/random.ts'
import { toBytes, toText } from '../strings.ts'
import type { Thread } from './c-api.ts'
import { translate } from './compiler.ts'
import { LuaFault, LuaSyntaxError } from './errors.ts'
import { type HostFunction, type HostResult, type LuaLibrary, namesOf, results, sourceOf } from './library.ts'
import type { Machine } from './machine.ts'
import { patternFunctions } from './pattern-functions.ts'
import { PluginVariables } from './plugin-variables.ts'
import { missingModuleMessage, standardLibraries } from './standard-library.ts'
import { type HostValue, type LuaRef, type LuaValue, stringArgument } from './values.ts'

export interface RealmOptions<Context> {
  /** The standard library is always included. */
  readonly libraries: readonly LuaLibrary<Context>[]
  /** For `os.time` and `os.date`. */
  readonly clock: Clock
  /**
   * Called at every `require` in a snippet. If it returns a string, the module is rejected with that error
   * message.
   */
  moduleRejectionReason?(name: string): string | undefined
  /**
   * Finds a user module, at every `require`. The runtime runs it once, and keeps its result
   * under the name.
   */
  findModule?(name: string, context: Context): { source: string; chunk: string } | undefined
  /**
   * Returns the name of the installed plugin whose call this is. Code that a plugin loads with `loadstring`
   * sees the global variables of modules.
   */
  pluginOf?(context: Context): string | undefined
  /** Gives snippets a realm of their own, and plugins the libraries with `forPlugins`. */
  readonly isolatesSnippets?: boolean
}

/** The results of the prelude's `new_realm`. */
type RealmParts = [
  openGlobal: LuaRef,
  seal: LuaRef,
  require: LuaRef,
  ownGlobals: LuaRef,
  metatable: LuaRef,
  moduleGlobals: LuaRef,
  moduleMetatable: LuaRef,
  unload: LuaRef,
  listAddedTables: LuaRef,
]

export class Realm<Context> {
  /** The `require` function for user code. */
  readonly require: LuaRef
  readonly #machine: Machine<Context>
  readonly #options: RealmOptions<Context>
  readonly #isIsolated: boolean
  readonly #modules: ReadonlyMap<string, LuaLibrary<Context>>
  readonly #internalGlobals: LuaRef
  readonly #metatable: LuaRef
  readonly #moduleGlobals: LuaRef
  readonly #moduleMetatable: LuaRef
  readonly #unload: LuaRef
  readonly #listAddedTables: LuaRef
  readonly #variables = new PluginVariables()

  /** @param snippets  returns the realm for snippets. Omitted if this is the isolated snippet realm itself */
  constructor(
    machine: Machine<Context>,
    newRealm: LuaRef,
    options: RealmOptions<Context>,
    snippets?: () => Realm<Context>,
  ) {
    this.#machine = machine
    this.#options = options
    this.#isIsolated = snippets === undefined
    const includesPluginLibraries = options.isolatesSnippets && !this.#isIsolated
    const libraries = options.libraries.filter(({ forPlugins }) => includesPluginLibraries || !forPlugins)
    const modules = [...standardLibraries, ...libraries].filter(({ kind }) => kind === 'module')
    this.#modules = new Map(modules.map((one) => [one.name, one]))
    const parts = machine.callInternal(newRealm, [this.#core(snippets ?? (() => this))]) as RealmParts
    const [openGlobal, seal, require, internalGlobals, metatable, moduleGlobals, moduleMetatable] = parts
    this.#unload = parts[7]
    this.#listAddedTables = parts[8]
    this.require = require
    this.#internalGlobals = internalGlobals
    this.#moduleGlobals = moduleGlobals
    this.#moduleMetatable = moduleMetatable
    this.#metatable = metatable
    this.#openGlobals(standardLibraries, openGlobal)
    this.#seal(seal)
    this.#openGlobals(libraries, openGlobal)
  }

  /**
   * Returns a function that has global variables of its own. Names that it has not set are read from the
   * realm.
   * @param source  text, not bytes
   * @param chunk   the name in error messages
   * @throws {LuaSyntaxError}
   */
  compile(
    source: string,
    chunk: string,
    globals: Readonly<Record<string, HostValue>> = {},
    memory?: ParseMemory,
  ): LuaRef {
    return this.#compile(source, chunk, globals, this.#metatable, memory)
  }

  /**
   * Drops the modules and global variables of a plugin, so that its files run again at the next `require`.
   * Returns the plugins that have lost theirs. No call may be running.
   */
  unload(plugin: string): readonly string[] {
    this.#variables.addTables(this.#machine.callInternal(this.#listAddedTables, []) as string[])
    const { plugins, places } = this.#variables.remove(plugin)
    this.#machine.callInternal(this.#unload, [places])
    return plugins
  }

  #compile(
    source: string,
    chunk: string,
    globals: HostValue,
    metatable: LuaRef,
    memory?: ParseMemory,
  ): LuaRef {
    const { instance, stack } = this.#machine
    const translated = translate(source, chunk, memory)
    return this.#machine.keep((L) => {
      this.#machine.load(L, translated, `@${chunk}`)
      stack.pushAll(L, [globals, metatable])
      instance.api.lua_setmetatable(L, -2)
      instance.api.lua_setupvalue(L, -2, 1)
    })
  }

  /** The members that the `host` table of every library has. */
  #core(snippets: () => Realm<Context>): Record<string, HostValue> {
    const machine = this.#machine
    const natives = {
      ...patternFunctions(machine.instance, machine.memory),
      relay: (L: Thread) => machine.relay(L),
      where: (L: Thread) => machine.stack.pushAll(L, [machine.where(L)]),
    }
    return {
      null: null,
      is_isolated: this.#isIsolated,
      array_mt: machine.stack.arrayMetatable,
      hold_mt: machine.stack.holdMetatable,
      seed: Number.parseInt(systemRandom.hex(6), 16),
      ...Object.fromEntries(Object.entries(natives).map(([name, fn]) => [name, machine.native(fn)])),
      ...this.#functionsOf({
        now: () => this.#options.clock.now(),
        runs_plugin: (context) => context === undefined || this.#options.pluginOf?.(context) !== undefined,
        add_global: (context, name) => this.#addPlace(`_G ${name}`, context),
        snippet_globals: () => snippets().#internalGlobals,
        is_installed: (context) => this.#isInstalled(context),
        check_module: (context, name) => this.#checkModule(stringArgument(name, 1, 'require'), context),
        library: (_, name) => this.#library(name as string),
        user_module: (context, name) => this.#userModule(toText(name as string), context),
        compile: (context, source, chunk) => this.#compileString(source, chunk, context),
      }),
    }
  }

  /** The code of an isolated realm gets no rights from the plugin in whose call it runs. */
  #isInstalled(context: Context): boolean {
    return !this.#isIsolated && this.#options.pluginOf?.(context) !== undefined
  }

  #addPlace(place: string, context: Context): undefined {
    const plugin = context === undefined ? undefined : this.#options.pluginOf?.(context)
    if (plugin !== undefined) this.#variables.add(plugin, place)
  }

  #functionsOf(functions: Readonly<Record<string, HostFunction<Context>>> = {}): Record<string, LuaRef> {
    return Object.fromEntries(
      Object.entries(functions).map(([name, fn]) => [name, this.#machine.hostFunction(fn)]),
    )
  }

  #openGlobals(libraries: readonly LuaLibrary<Context>[], open: LuaRef): void {
    for (const library of libraries.filter(({ kind }) => kind === 'global'))
      this.#machine.callInternal(open, [library.name.split('.'), ...this.#setUpArguments(library)])
  }

  #seal(seal: LuaRef): void {
    const globals = standardLibraries.filter(({ kind }) => kind === 'global')
    for (const library of globals) {
      const tables = library.name === '_G' ? globals.map(({ name }) => name) : []
      const declared = new Map([...namesOf(library), ...tables].map((name) => [name, true]))
      this.#machine.callInternal(seal, [library.name, declared])
    }
  }

  /** The arguments of the prelude's `set_up`. */
  #setUpArguments({ name, functions, constants, internals, source }: LuaLibrary<Context>): HostValue[] {
    const members = { ...constants, ...this.#functionsOf(functions) }
    const setUp = source && this.#load(sourceOf(source), `=[${name}]`, this.#internalGlobals)
    return [members, this.#functionsOf(internals), setUp]
  }

  #load(source: string, name: string, globals: LuaRef): LuaRef {
    return this.#machine.keep((L) => {
      this.#machine.load(L, source, name)
      this.#machine.stack.push(L, globals)
      this.#machine.instance.api.lua_setupvalue(L, -2, 1)
    })
  }

  /** Returns true for a user module, and false for a built-in module. */
  #checkModule(name: string, context: Context): boolean {
    const rejection = this.#isInstalled(context)
      ? undefined
      : this.#options.moduleRejectionReason?.(toText(name))
    if (rejection !== undefined) throw new LuaFault(toBytes(rejection))
    const builtIn = this.#modules.get(name) ?? standardLibraries.find((library) => library.name === name)
    if (builtIn && !builtIn.replaceable) return false
    // A plugin's module stays hidden from other code once it is loaded, because it may reach the network.
    const isUserModule = !this.#isIsolated && this.#options.findModule?.(toText(name), context) !== undefined
    if (!isUserModule && !builtIn) throw new LuaFault(toBytes(missingModuleMessage(toText(name))))
    if (isUserModule) this.#addPlace(name, context)
    return isUserModule
  }

  #library(name: string): HostResult {
    const library = this.#modules.get(name)
    return library && results(...this.#setUpArguments(library))
  }

  /**
   * Modules share their global variables, because some plugins define a function in one file and call it in
   * another.
   */
  #userModule(name: string, context: Context): LuaRef {
    const { source = '', chunk = name } = this.#options.findModule?.(name, context) ?? {}
    this.#variables.addSource(name, source)
    try {
      return this.#load(translate(source, chunk), `@${chunk}`, this.#moduleGlobals)
    } catch (error) {
      throw error instanceof LuaSyntaxError ? new LuaFault(toBytes(error.message)) : error
    }
  }

  #compileString(source: LuaValue, chunk: LuaValue, context: Context): HostResult {
    const metatable = this.#isInstalled(context) ? this.#moduleMetatable : this.#metatable
    try {
      return this.#compile(toText(source as string), toText(chunk as string), {}, metatable)
    } catch (error) {
      if (error instanceof LuaSyntaxError) return results(undefined, toBytes(error.message))
      throw error
    }
  }
}
