// Determines whether an unhandled error belongs to a custom plugin. Such an error is logged and the thread
// continues. Any other error must terminate the thread: if Troop's own code stops halfway through a change,
// the thread could serve stale configuration.
import { AsyncLocalStorage } from 'node:async_hooks'
import { codeOf } from '../../base/errors.ts'
import { packageFile } from '../../base/package-file.ts'
import { sourceLocations } from '../../base/source-locations.ts'
import type { AdminRoute } from './admin.ts'
import { type Phases, type Plugin, Refusal } from './plugin.ts'

/** Holds the name of the running plugin, also in the promises, timers and sockets that its code creates. */
const scope = new AsyncLocalStorage<string>()

/** Other plugins run without a scope, and so without its cost. */
const customPlugins = new WeakSet<object>()

/** Errors that Troop has passed to a plugin through `handOver`. */
const handedOver = new WeakSet<object>()

const sourceRoot = packageFile('src/').href

/**
 * A frame remains in the bundle if its source map cannot be read. It then counts as Troop's own, and not as a
 * tool.
 */
const bundleRoot = packageFile('dist/').href

/** The folders with the tools that plugins call. These keep no configuration. */
const toolFolders: readonly string[] = ['base', 'plugins/api', 'plugins/kit']

/**
 * These subfolders are classified separately from their parent folder, since their errors have another
 * meaning.
 */
const separateFolders: readonly string[] = ['base/rpc', 'plugins/api', 'plugins/kit', 'proxy/balancing']

/**
 * Error codes that plugins are expected to handle: from lookups, `writer`, `counters`, `readBody` and
 * parsing.
 */
const expectedCodes: readonly unknown[] = [
  'unknown',
  'write-failed',
  'counters-away',
  'body-budget',
  'parse-memory',
]

/** Calls `load`, whose module can start timers, in the scope of `name`. */
export async function loadInScope(name: string, load: () => Promise<unknown>): Promise<unknown> {
  const plugin = await scope.run(name, load)
  if (typeof plugin === 'object' && plugin !== null) customPlugins.add(plugin)
  return plugin
}

export function runInScope<T>(plugin: Plugin, run: () => T): T {
  return customPlugins.has(plugin) ? scope.run(plugin.name, run) : run()
}

export function scopedRoute(plugin: Plugin, route: AdminRoute): AdminRoute {
  if (!customPlugins.has(plugin)) return route
  const handle: AdminRoute['handle'] = (...args) => scope.run(plugin.name, () => route.handle(...args))
  // A route can be an instance of a class, whose members a copy would lose.
  return Object.create(route, { handle: { value: handle } })
}

/**
 * Returns a promise for a plugin. If it rejects, the error is the plugin's to handle, wherever Troop has
 * created it.
 */
export function handOver<T>(work: Promise<T>): Promise<T> {
  return work.catch((error) => {
    if (error instanceof Error) handedOver.add(error)
    throw error
  })
}

/**
 * Returns a signal that runs its listeners in the scope of the calling plugin. These would otherwise run in
 * the scope that aborts `signal`.
 */
export function scopedSignal(signal: AbortSignal): AbortSignal {
  const plugin = scope.getStore()
  if (plugin === undefined || signal.aborted) return signal
  const controller = new AbortController()
  signal.addEventListener('abort', () => scope.run(plugin, () => controller.abort()), { once: true })
  return controller.signal
}

/** Calls `open`, and returns phases that run in the scope of the plugin. */
export function openInScope(plugin: Plugin, open: () => Phases): Phases {
  if (!customPlugins.has(plugin)) return open()
  const phases = scope.run(plugin.name, open)
  const scoped = <Args extends unknown[], Result>(phase: ((...args: Args) => Result) | undefined) => {
    const bound = phase?.bind(phases)
    return bound && ((...args: Args) => scope.run(plugin.name, bound, ...args))
  }
  return {
    certificate: scoped(phases.certificate),
    preread: scoped(phases.preread),
    rewrite: scoped(phases.rewrite),
    access: scoped(phases.access),
    headers: scoped(phases.headers),
    logs: scoped(phases.logs),
    log: scoped(phases.log),
    stop: scoped(phases.stop),
  } satisfies Record<keyof Phases, unknown> as Phases
}

/**
 * Returns the custom plugin that is to blame, or undefined if the error may be Troop's own. Call it in the
 * handler of `uncaughtException`, which runs in the scope of the error.
 */
export function culpritOf(error: unknown, isRejection: boolean): { readonly plugin?: string } | undefined {
  const plugin = scope.getStore()
  const folders = foldersOf(error)
  const isFromPlugin = folders.includes(undefined)
  if (plugin === undefined) {
    // The proxy calls the functions that change bodies outside of the scope.
    const isFromBodyTransform = folders.every((folder) => folder === undefined || folder === 'proxy')
    return isRejection && isFromPlugin && isFromBodyTransform ? {} : undefined
  }
  // Work that Troop begins for a plugin, such as loading a row, inherits the scope. The stack distinguishes
  // its errors.
  const isExpected =
    error instanceof Refusal || handedOver.has(error as object) || expectedCodes.includes(codeOf(error))
  const isFromTools = folders.every((folder) => folder !== undefined && toolFolders.includes(folder))
  return isFromPlugin || isExpected || isFromTools ? { plugin } : undefined
}

/**
 * Returns Troop's folder for each frame of the stack, and undefined for a plugin's file. It leaves out Node
 * and libraries.
 */
function foldersOf(error: unknown): (string | undefined)[] {
  const stack = error instanceof Error ? sourceLocations.inStack(String(error.stack)) : ''
  return [...stack.matchAll(/^ +at (?:async )?(?:.*? \()?((?:file:)?\/.*)$/gm)].flatMap(([, file = '']) => {
    if (file.startsWith(sourceRoot)) return [folderOf(file.slice(sourceRoot.length))]
    if (file.startsWith(bundleRoot)) return ['dist']
    return file.includes('/node_modules/') ? [] : [undefined]
  })
}

/** @param path  of a file, below `src` */
function folderOf(path: string): string | undefined {
  return separateFolders.find((folder) => path.startsWith(`${folder}/`)) ?? path.split('/')[0]
}
