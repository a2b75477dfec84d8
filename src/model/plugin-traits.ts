// The facts that a built-in plugin declares about itself, for secret masking, undo, configuration files and
// the import from Kong. Custom plugins get the defaults, unless they replace a built-in one
// (node/host/plugins.ts). A shadow run compares live requests with a planned change.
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
   * The string fields of `config` that are not secrets. All other free-form strings are masked, so a new
   * field stays hidden until it is listed. Paths are field names joined by dots, and the path of a record
   * covers all its fields.
   *
   * A string is plain if it identifies something, such as a header or a host, or if the gateway sends it to
   * clients. A string that goes only to another service can be a key for that service.
   */
  readonly plainFields?: readonly string[]
  /** True if the secrets of `config` let callers in. Default: they are for servers that Troop calls. */
  readonly admitsBySecret?: boolean
  /**
   * Returns the headers, query parameters and body fields in which a plugin that identifies callers looks for
   * credentials, so that no log or AI provider gets them. Default: those of HTTP authentication, OAuth and
   * sessions.
   */
  readonly credentialNames?: (config: JsonObject) => readonly string[]
  /**
   * Returns the headers and query parameters in which the plugin may send a secret to the service, so that
   * logs mask them.
   * @param isSecret  true for a name under which a client may send a credential
   */
  readonly sentSecretNames?: (config: JsonObject, isSecret: (name: string) => boolean) => readonly string[]
  /**
   * Returns why a configuration would admit too much. Writes reject it. If it is stored anyway, the plugin
   * must run it safely, and `troop status` reports it.
   */
  readonly findUnsafe?: (
    config: JsonObject,
  ) => { readonly field: string; readonly reason: string } | undefined
  /**
   * Returns which requests a configuration rejects although Kong 3.9 admits them, and the remedy.
   * `troop config validate` and the import report it.
   */
  readonly describeStricterCheck?: (config: JsonObject) => string | undefined
  /** True if the plugin responds to every request itself, so that its route's service is irrelevant. */
  readonly endsAllRequests?: (config: JsonObject) => boolean
  /** True if the plugin runs code that the operator has written. */
  readonly isCustomCode?: boolean
  /** True if earlier requests determine its result, as with a limit or a cache. A shadow run skips it. */
  readonly dependsOnTraffic?: boolean
  /** Returns the number of requests that a limit lets one caller make within `seconds`. */
  readonly allowance?: (config: JsonObject, seconds: number) => number
  /**
   * The kind of substitute for the upstream that its `access` phase sets (plugins/api/substitute.ts). Dry
   * runs skip that phase.
   */
  readonly standIn?: 'function' | 'providers'
  /** True if the substitute cannot see the request's method, and so cannot recognize a preflight. */
  readonly hidesMethod?: (config: JsonObject) => boolean
  /**
   * True if a service may rely on the plugin's check or edit of headers, which then limits the trailers that
   * it gets. Implied by `authenticates`, `validatesRequests` and custom code.
   */
  readonly guardsHeaders?: (config: JsonObject) => boolean
  /** True if its edits of a request are random. A shadow run compares its settings instead. */
  readonly usesChance?: boolean
  /**
   * Returns the headers of a service's response that `headers` removes or replaces. With this member, that
   * phase changes nothing but the response, and a shadow run calls it.
   */
  readonly editedResponseHeaders?: (config: JsonObject) => readonly string[]
  /**
   * True if `access` sets `InternalRequest.validation`. A shadow run that changes it copies request bodies.
   */
  readonly validatesRequests?: boolean
  /** Returns a service path that the plugin removes from requests, although its document expects it. */
  readonly findRepeatedServicePath?: (
    config: JsonObject,
    paths: readonly string[],
  ) => Promise<string | undefined>
  /**
   * Lua can have side effects such as logging and counting, so a shadow run does not evaluate a configuration
   * that runs it.
   */
  readonly runsLua?: (config: JsonObject) => boolean
}

/**
 * Describes how a plugin affects which requests are admitted. A security plugin is one that can reject a
 * request.
 */
export type PluginRole =
  /** The plugin never affects whether a request is admitted. */
  | 'harmless'
  /**
   * The plugin rejects nothing, but edits or responds to a request before security plugins of a lower
   * priority see it.
   */
  | 'intercepts'
  /** The plugin can only reject, so adding it admits no further request. */
  | 'refuses'
  /** The plugin identifies the caller. It reads only credentials and the rows that its settings refer to. */
  | 'identifies'
  /** The plugin identifies the caller, and can map it to a consumer that has no credential. */
  | 'finds-consumers'
  /** The plugin can do anything, like user-written code. */
  | 'unknown'

export function declaredRole(traits: PluginTraits | undefined, config: JsonObject): PluginRole {
  const { role = 'unknown', distinctiveFields } = traits ?? {}
  if (distinctiveFields?.some((field) => !(field in config))) return 'unknown'
  return typeof role === 'function' ? role(config) : role
}

/** Returns true for a security plugin: one that can reject a request. */
export function isSecurityRole(role: PluginRole): boolean {
  return role !== 'harmless' && role !== 'intercepts'
}

/** The values of Kong's other editions that edition-defaults.ts drops, by their path in the row. */
export interface EditionDefaults {
  /** Each of these fields is also dropped while it is null or empty. */
  readonly harmlessValues?: Readonly<Record<string, IsHarmless>>
  readonly spareElements?: Readonly<Record<string, SpareElements>>
}

/** Returns true if a value that is set has no effect. `record` holds the value. */
export type IsHarmless = (value: Json, record: JsonObject) => boolean

interface SpareElements {
  /** Returns true if a list can do without one of its elements. */
  readonly isSpare: (name: Json, list: readonly Json[]) => boolean
  /** With an effect, the element is dropped with a warning. */
  readonly effect?: string
}
