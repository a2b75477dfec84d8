// The settings of one source, such as the file or the environment, before their values are parsed.
import type { ConfigIssue } from './errors.ts'
import type { SettingName } from './settings.ts'

/** Why a value is rejected, and how to fix it. */
export interface SettingRejection {
  readonly reason: string
  readonly remedy: string
}

/** A setting with its unparsed value. */
export interface RawSetting {
  readonly name: SettingName
  readonly raw: unknown
  /** `/etc/troop/troop.yml:12` or `TROOP_WORKERS`. */
  readonly origin: string
  /** True if messages must hide the value, although the setting is not a secret. */
  readonly isSecret?: boolean
  /** Set if the value has an unresolved template placeholder or vault reference. */
  readonly refusal?: SettingRejection
}

/** A setting that is given with an empty value, as happens when a template's variable is not set. */
export type EmptySetting = Pick<RawSetting, 'name' | 'origin'>

export interface ParsedSource {
  readonly given: readonly RawSetting[]
  readonly blanks?: readonly EmptySetting[]
  /** The errors that prevent startup. */
  readonly faults: readonly ConfigIssue[]
  readonly notices: readonly ConfigIssue[]
}
