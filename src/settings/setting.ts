// Describes how a setting is declared. The declarations are in topics/, and settings.ts joins them.

export interface CommonSettingFields {
  /** The help text, in complete sentences, including the effect of raising the value. */
  readonly help: string
  /** Describes the behaviour without a value, if there is no `default`. */
  readonly defaultText?: string
  /** True if `troop reload` applies a change; else it needs a restart. */
  readonly reload?: boolean
  /** Masked as `******` in all output. */
  readonly secret?: true
  /**
   * Marks a security setting: it decides which requests, peers or readers a running node rejects. Timeouts
   * and capacities do not count. Each such setting needs a case in test/system/everyday/guards.test.ts.
   */
  readonly guard?: true
  /** Name in older configurations. */
  readonly alias?: string
  /** Kong's keyword that selects the default. In a list, this element is left out. */
  readonly defaultWord?: string
  /** Kong's names for the `choices`. */
  readonly synonyms?: Readonly<Record<string, string>>
}

/** A default is written and parsed as in a file. Without one, the setting is undefined until given. */
export type Setting = CommonSettingFields &
  (
    | { type: 'text'; default?: string; choices?: readonly string[]; form?: ValueFormat }
    | {
        type: 'number'
        default?: number
        unit?: string
        minimum: number
        maximum?: number
        /** Default: whole numbers only. */
        fractional?: true
      }
    | { type: 'boolean'; default?: boolean }
    /** A number with its unit (`250ms`, `1s`, `2m`, `1h`), parsed to ms. */
    | { type: 'duration'; default?: string; minimum: string }
    /**
     * A list of `host:port` with flags, or `off`. Port 0 lets the system choose. With `ssl`, all entries
     * accept HTTPS. With `allowsUdp`, an entry can have the flag `udp`.
     */
    | { type: 'listeners'; default?: string; ssl?: true; allowsUdp?: true }
    /** `IPv4:port` or `[IPv6]:port`. */
    | { type: 'ip-address'; default?: string }
    /**
     * A file or directory. `~/` is the home directory; other relative paths start at the current directory.
     */
    | { type: 'path'; default?: string }
    | { type: 'paths'; default: readonly string[] }
    /** Where lines are written: a path, `/dev/stdout`, `/dev/stderr`, or `off`. */
    | { type: 'output'; default?: string }
    /** A path to a file that is readable at load time. */
    | { type: 'file' }
    /** A path to a file with the value of the secret setting `holds`. A running node reads it again. */
    | { type: 'secret-file'; holds: string }
    /** A list, or one comma-separated string. `items` is the format of each element. */
    | { type: 'list'; default: readonly string[]; items?: ValueFormat }
    /** A mapping, or its JSON, with the fields defined in sign-in-conf.ts. */
    | { type: 'sign-in' }
    /** A mapping from the names of zones to lists of addresses and ranges. */
    | { type: 'zones' }
    /** A mapping from the names of plugin servers to the options defined in plugin-servers.ts. */
    | { type: 'servers' }
    /** Accepted without effect, and not parsed. */
    | { type: 'ignored'; noEffectReason: string }
  )

/** Text formats, see value.ts. */
export type ValueFormat =
  | 'ip-or-cidr'
  | 'host'
  | 'address'
  | 'header'
  | 'response-header'
  | 'upstream-header'
  | 'port-map'
  | 'shared-dict'
  | 'media-type'
  | 'gzip-condition'
  | 'retry-condition'
  | 'name-server'
  | 'ciphers'
  | 'origin'
  | 'proxy-url'
  | 'domain-or-range'
  | 'key'
  | 'keyring-key'
  | 'token'
  | 'postgres-url'
  | 'replica-url'
  | 'schema'
  | 'zone'
