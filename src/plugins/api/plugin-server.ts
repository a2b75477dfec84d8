// A plugin server as a source of plugins. The loader treats it as the entry `server:<name>`, whose version is
// a `QueryResult` in JSON. So the main thread alone runs the query, and all threads load the same plugins.
import { TroopError } from '../../base/errors.ts'
import type { Plugin } from './plugin.ts'

export interface PluginServer {
  readonly name: string
  /** A program and its arguments. Undefined if something else runs the server. */
  readonly start: readonly string[] | undefined
  readonly socket: string
  /** The longest time for one phase of one request. */
  readonly timeoutMs: number
  readonly protocol: 'ProtoBuf:1' | 'MsgPack:1'
  readonly plugins: readonly ServedPlugin[]
  /** The query command's messages about plugins that the server could not load. */
  readonly loadErrors: readonly string[]
  /** Changes with the server's code. Undefined if the files of that code are not known. */
  readonly codeVersion: string | undefined
}

export interface ServedPlugin {
  readonly name: string
  readonly priority: number
  readonly phases: readonly string[]
  readonly schema: unknown
}

export type QueryResult = PluginServer | { readonly failure: string }

export const serverPrefix = 'server:'

export function isServerEntry(entry: string): boolean {
  return entry.startsWith(serverPrefix)
}

/** A symbol, since a custom plugin may have members of any name. */
export const serverKey = Symbol('plugin server')

export function serverOf(plugin: Plugin & { readonly [serverKey]?: PluginServer }): PluginServer | undefined {
  return plugin[serverKey]
}

export function serversOf(plugins: readonly Plugin[]): PluginServer[] {
  return [...new Set(plugins.flatMap((plugin) => serverOf(plugin) ?? []))]
}

export class ServerUnusable extends TroopError {
  constructor(name: string, reason: string) {
    super('plugin-broken', `the plugin server ${name} cannot be used: ${reason}`)
  }
}
