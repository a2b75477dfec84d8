// The facts that a shipped plugin declares for masks, undo, files and the import from Kong. Custom plugins
// get the defaults, unless they replace a shipped one (node/host/plugins.ts).
import type { Json, JsonObject } from '../base/json.ts'

export interface PluginTraits extends EditionDefaults {
  /** Default: `unknown`. Read it with `declaredRole`. */
  readonly role?: PluginRole | ((config: JsonObject) => PluginRole)
  /**
   * Fields that every stored configuration of this plugin has. A row that lacks one was written for a custom
   * plugin that had the name before Troop shipped it, so its role is `unknown`.
   */
  readonly distinctiveFields?: readonly string[]
  /**
   * The texts of `config` that are no secrets. All other free texts are masked, so a new field stays hidden
   * until it is listed. Paths have dots between records, and the path of a record stands for all its fields.
   *
   * A text is plain if it names something, such as a header or a host, or if the gateway sends it to clients.
   * A text that goes only to another service can be a key for that service.
   */
  readonly plainFields?: readonly string[]
  /** True if the secrets of `config` let callers in. Default: they are for servers that Troop calls. */
  readonly admitsBySecret?: boolean
  /**
   * Returns the headers, query parameters and body fields in which a plugin that identifies callers looks for
   * credentials, so that no AI provider gets them. Default: those of HTTP authentication, OAuth and sessions.
   */
  readonly credentialNames?: (config: JsonObject) => readonly string[]
  /** True if the plugin runs code that the operator has written. */
  readonly isCustomCode?: boolean
  /** True if earlier requests decide its answer, as with a limit or a cache. A shadow run skips it. */
  readonly dependsOnTraffic?: boolean
  /** Returns the number of requests that a limit lets one caller make within `seconds`. */
  readonly allowance?: (config: JsonObject, seconds: number) => number
  /** The kind of stand-in that its `access` sets (plugins/api/stand-in.ts). Forecasts skip that phase. */
  readonly standIn?: 'function' | 'providers'
  /** True if its edits of a request depend on chance. A shadow run compares its settings instead. */
  readonly usesChance?: boolean
  /**
   * Returns the headers of a service's response that `headers` removes or replaces. With this member, that
   * phase changes nothing but the response, and a shadow run calls it.
   */
  readonly editedResponseHeaders?: (config: JsonObject) => readonly string[]
  /** True if `access` sets `NotedRequest.validation`. A shadow run that changes it copies request bodies. */
  readonly validatesRequests?: boolean
  /** Lua can log and count, so a shadow run does not judge a configuration with it. */
  readonly runsLua?: (config: JsonObject) => boolean
}

/** Says how a plugin bears on who is let in. */
export type PluginRole =
  /** The plugin decides about no request. */
  | 'harmless'
  /** The plugin refuses nothing, but edits or answers a request before guards of a lower priority see it. */
  | 'intercepts'
  /** The guard can only refuse, so adding it admits no further request. */
  | 'refuses'
  /** The guard identifies the caller. It reads only credentials and the rows that its settings name. */
  | 'identifies'
  /** The guard identifies the caller, and can take it for a consumer that has no credential. */
  | 'finds-consumers'
  /** The plugin can do anything, as the code of users can. */
  | 'unknown'

export function declaredRole(traits: PluginTraits | undefined, config: JsonObject): PluginRole {
  const { role = 'unknown', distinctiveFields } = traits ?? {}
  if (distinctiveFields?.some((field) => !(field in config))) return 'unknown'
  return typeof role === 'function' ? role(config) : role
}

/** A guard is a plugin that can refuse a request. */
export function isGuardRole(role: PluginRole): boolean {
  return role !== 'harmless' && role !== 'intercepts'
}

/** The values of Kong's other editions that edition-defaults.ts drops, by their path in the row. */
export interface EditionDefaults {
  /** Each of these fields is also dropped while it is null or empty. */
  readonly harmlessValues?: Readonly<Record<string, IsHarmless>>
  readonly spareElements?: Readonly<Record<string, SpareElements>>
}

/** Tells whether a value that is set has no effect. `record` holds the value. */
export type IsHarmless = (value: Json, record: JsonObject) => boolean

interface SpareElements {
  /** Tells whether a list can do without one of its elements. */
  readonly isSpare: (name: Json, list: readonly Json[]) => boolean
  /** With an effect, the element is dropped with a warning. */
  readonly effect?: string
}
