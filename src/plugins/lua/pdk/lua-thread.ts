// The Lua environment of one thread: its runtime, and the state that the calls of all plugins share.
import { memoize } from '../../../base/memoize.ts'
import { SharedDictionary, sharedDictionaryBuffer } from '../../../base/threads/shared-dictionary.ts'
import type { LuaOptions } from '../../api/host.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { LogRecord, PluginRequest } from '../../api/request.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { backgroundsOf, renewBackgrounds, shedBackground } from '../background/background.ts'
import { luaLibraries } from '../libraries.ts'
import { defaultBounds } from '../runtime/budget.ts'
import { LuaRuntime } from '../runtime/runtime.ts'
import { type LuaOwner, type LuaPhase, PdkContext, type ThreadServices } from './context.ts'
import { stateOf } from './request-state.ts'
import { RowEvents } from './row-events.ts'

export type LuaHost = ThreadServices['host']

/**
 * Each replaced runtime holds up to `lua.memory_max` until its last request ends, which a WebSocket can delay
 * for days.
 */
const retiredMax = 3

export class LuaThread implements ThreadServices {
  readonly host: LuaHost
  readonly options: LuaOptions
  readonly dictionary: SharedDictionary
  /** See `RealmOptions`. It must be set before any Lua runs. */
  isolatesSnippets = false
  #runtime: LuaRuntime<PdkContext> | undefined
  readonly #events = new WeakMap<LuaRuntime<PdkContext>, RowEvents>()
  /** True once a reload has replaced this thread's plugins. */
  #isRetired = false
  /** The oldest comes first. */
  #retired: WeakRef<LuaRuntime<PdkContext>>[] = []

  constructor(host: LuaHost) {
    this.host = host
    this.options = host.lua ?? defaultLuaOptions()
    const { sharedMemory, sharedSizes: sizes = new Map() } = this.options
    const log = new FailureLog(host, 'ngx.shared is full, so entries were evicted', (evicted) => ({
      evicted,
    }))
    const onEvicted = (name: string, entries: number) => {
      host.pluginCounters?.add('sharedEvictions', entries)
      log.add(entries, `the dictionary ${name || 'of kong.cache'} exceeds its size in lua.shared_dicts`)
    }
    this.dictionary = new SharedDictionary(sharedMemory, host.clock, { sizes, onEvicted })
    const stopWatchingMemory = host.memory?.onPressure(() => this.#runtime?.releaseMemory())
    void host.retired?.then(() => {
      stopWatchingMemory?.()
      this.#isRetired = true
      if (this.#runtime) this.#events.get(this.#runtime)?.stop()
    })
  }

  eventsOf(runtime: LuaRuntime<PdkContext>): RowEvents {
    let events = this.#events.get(runtime)
    if (!events) {
      events = new RowEvents({
        host: this.host,
        restart: (reason) => this.#restart(runtime, reason),
        restartPlugin: (name) => this.#restartPlugin(runtime, name),
      })
      this.#events.set(runtime, events)
      if (runtime !== this.#runtime || this.#isRetired) events.stop()
    }
    return events
  }

  /** The runtime is replaced if its memory stays full, so references must be kept by their runtime. */
  get runtime(): LuaRuntime<PdkContext> {
    if (this.#runtime && !this.#runtime.exhausted) return this.#runtime
    if (this.#runtime) this.#retire(this.#runtime, 'the memory of Lua stayed full')
    this.#runtime = new LuaRuntime<PdkContext>({
      libraries: luaLibraries,
      clock: this.host.clock,
      bounds: this.options.bounds,
      memory: this.host.memory,
      moduleRejectionReason: (name) => this.#reasonToRejectModule(name),
      findModule: (name, { modules }) => modules?.(name),
      isolatesSnippets: this.isolatesSnippets,
      shed: () => shedBackground(this, 2),
      pluginOf: ({ modules, owner }) => modules && owner.name,
    })
    return this.#runtime
  }

  /** @throws {Error} if the code is part of a configuration, and `lua.enabled` is false */
  context(owner: LuaOwner, phase: LuaPhase, request?: PluginRequest, record?: LogRecord): PdkContext {
    this.requireEnabled(owner)
    if (this.#runtime) this.#events.get(this.#runtime)?.deliver()
    const state = request && stateOf(request)
    if (state && record) state.record = record
    return new PdkContext(this, owner, phase, state)
  }

  requireEnabled({ modules }: LuaOwner): void {
    if (!modules && !this.options.isEnabled)
      throw new Error('Lua is disabled on this node by the lua.enabled setting')
  }

  #restart(runtime: LuaRuntime<PdkContext>, reason: string): void {
    if (runtime !== this.#runtime) return
    runtime.retire()
    this.#retire(runtime, `Lua restarts because ${reason}`)
  }

  #restartPlugin(runtime: LuaRuntime<PdkContext>, name: string): void {
    if (runtime.exhausted) {
      this.#restart(runtime, 'an event handler could not finish')
      return
    }
    const plugins = runtime.plugins().unload(name)
    this.host.logger
      .scope('plugins')
      .warn('Lua plugins restart with empty variables, because an event handler could not finish', {
        plugins,
      })
    this.eventsOf(runtime).forget(plugins)
    renewBackgrounds(this, plugins)
    // They start in their original order, since one can need a table that another creates.
    for (const [plugin, { lifecycle }] of backgroundsOf(this))
      if (plugins.includes(plugin)) lifecycle?.restart(runtime)
  }

  #retire(runtime: LuaRuntime<PdkContext>, cause: string): void {
    const logger = this.host.logger.scope('plugins')
    logger.warn(`${cause}, so its variables and caches start empty`)
    this.#runtime = undefined
    this.#events.get(runtime)?.stop()
    renewBackgrounds(this)
    this.#retired = [...this.#retired.filter((old) => old.deref()), new WeakRef(runtime)]
    const inUse = this.#retired.flatMap((old) => old.deref() ?? []).filter(({ tenants }) => tenants.size > 0)
    for (const { tenants } of inUse.slice(0, -retiredMax)) {
      logger.warn('too many old Lua runtimes are in use, so the requests in the oldest lose their tables', {
        requests: tenants.size,
      })
      for (const tenant of tenants) tenant.evict()
    }
  }

  #reasonToRejectModule(name: string): string | undefined {
    const { modules } = this.options
    if (modules.includes(name) || modules.includes('*')) return undefined
    const reachesNetwork = luaLibraries.some((library) => library.name === name && library.network)
    return reachesNetwork
      ? `module '${name}' accesses the network: add it to the lua.modules setting`
      : undefined
  }
}

const threads = memoize((_key: object): { thread?: LuaThread } => ({}))

/** All plugins that were opened together share one `LuaThread`. */
export function threadOf(host: NodeHost): LuaThread {
  const holder = threads(host.lua)
  holder.thread ??= new LuaThread(host)
  return holder.thread
}

/** Most hosts run no Lua, so the shared memory is allocated on first use. */
export function defaultLuaOptions(): LuaOptions {
  let sharedMemory: SharedArrayBuffer | undefined
  return {
    isEnabled: true,
    modules: [],
    bounds: defaultBounds,
    heldBytesMax: 8 * 2 ** 20,
    get sharedMemory() {
      sharedMemory ??= sharedDictionaryBuffer()
      return sharedMemory
    },
  }
}
