// The settings of one source, such as the file or the environment, before their values are parsed.
import type { ConfigIssue } from './errors.ts'
import type { SettingName } from './settings.ts'

export interface Refusal {
  readonly reason: string
  readonly remedy: string
}

/** A setting with its unparsed value. */
export interface RawSetting {
  readonly name: SettingName
  readonly raw: unknown
  /** `/etc/troop/troop.yml:12` or `TROOP_WORKERS`. */
  readonly origin: string
  /** True if messages must hide the value, although the setting is no secret. */
  readonly isSecret?: boolean
  /** Set if a template or a vault has left the value unfilled. */
  readonly refusal?: Refusal
}

/** A setting that is named without a value, as a template leaves it if its variable is not set. */
export type BlankSetting = Pick<RawSetting, 'name' | 'origin'>

export interface ParsedSource {
  readonly given: readonly RawSetting[]
  readonly blanks?: readonly BlankSetting[]
  readonly faults: readonly ConfigIssue[]
  readonly notices: readonly ConfigIssue[]
}
