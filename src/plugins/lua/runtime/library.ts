// The declaration format for Lua libraries: host (JavaScript) functions and Troop's own Lua source. The
// runtime, `troop plugin check` and the manual all read these declarations.
import { readFileSync } from 'node:fs'
import { memoize } from '../../../base/memoize.ts'
import type { HostValue, LuaValue } from './values.ts'

export interface LuaLibrary<Context> {
  /** The path of a global table, such as `kong.request`, or the argument of `require`. */
  readonly name: string
  /**
   * A global library is set up with the runtime, in the order of the list. A module is set up by its first
   * `require`.
   */
  readonly kind: 'global' | 'module'
  /**
   * True if the module accesses the network. A snippet can then use it only if the node's settings allow
   * that.
   */
  readonly network?: boolean
  /** True if the library exists only in a runtime that isolates snippets, and only for plugins. */
  readonly forPlugins?: true
  /**
   * A user's module with the same name takes precedence. Without this flag, adding a library could shadow a
   * user's working file.
   */
  readonly replaceable?: true
  readonly functions?: Readonly<Record<string, HostFunction<Context>>>
  readonly constants?: Readonly<Record<string, HostValue>>
  /** Functions that only `source` sees. */
  readonly internals?: Readonly<Record<string, HostFunction<Context>>>
  /**
   * Lua 5.4, or a `.lua` file, that begins with `local M, host = ...`. `M` is the library's table, with its
   * functions and constants, and `host` has the internals, `hold`, `used_bytes`, `null` and `array_mt`. If
   * the source returns a value, that value replaces `M`. It must not wait. Its `require` is not restricted,
   * and errors name the line of the user's code that called it.
   */
  readonly source?: string | URL
  /** The public names that `source` adds. A method is written with a colon, such as `:request_uri`. */
  readonly names?: readonly string[]
}

/**
 * Throwing a `LuaFault` raises an error in Lua, which `pcall` can catch. Any other exception aborts the
 * entire call, and the caller of `LuaRuntime.call` receives it. A promise suspends the call; its rejection is
 * treated like an exception.
 */
export type HostFunction<Context> = (
  context: Context,
  ...args: LuaValue[]
) => HostResult | Promise<HostResult>

// biome-ignore lint/suspicious/noConfusingVoidType: most setters return nothing
export type HostResult = HostValue | Results | typeof endCall | void

/** A host function returns this to end the call at once and without results. `pcall` cannot prevent that. */
export const endCall = Symbol('endCall')

export class Results {
  readonly values: readonly HostValue[]

  constructor(values: readonly HostValue[]) {
    this.values = values
  }
}

/** Several results, as in `return nil, err`. */
export function results(...values: HostValue[]): Results {
  return new Results(values)
}

const readSource = memoize((file: URL) => readFileSync(file, 'utf8'))

export function sourceOf(source: string | URL): string {
  return typeof source === 'string' ? source : readSource(source)
}

/** The public members of a library, without the library's own name. */
export function namesOf(library: LuaLibrary<never>): string[] {
  const { functions = {}, constants = {}, names = [] } = library
  return [...new Set([...Object.keys(functions), ...Object.keys(constants), ...names])].sort()
}
