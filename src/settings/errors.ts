// Errors of a configuration. All issues are collected before an error is thrown.
import { TroopError } from '../base/errors.ts'

export interface ConfigIssue {
  /** Name of the setting, or of the unknown property. */
  readonly property: string
  /** The expected value, e.g. `must be a number`. */
  readonly reason: string
  /** The given value; masked if it is secret. Undefined if `reason` contains it, or nothing was given. */
  readonly value?: string | undefined
  /**
   * The origin of the value: `/etc/troop/troop.yml:12` or `TROOP_WORKERS`. `troop check --json` prints
   * this field, so its name must stay.
   */
  readonly place?: string | undefined
  /** Omitted if `reason` implies it. */
  readonly remedy?: string | undefined
}

export class ConfigurationMissing extends TroopError {
  /** @param cause  undefined if the file does not exist */
  constructor(path: string, cause?: unknown) {
    super('configuration-missing', `No configuration file at: ${path}`, {
      cause,
      hint: 'specify an existing file with --config, or omit it to use the defaults',
    })
  }
}

export class ConfigurationUnparsable extends TroopError {
  constructor(path: string, why: string) {
    super('configuration-unparsable', `Could not parse configuration at: ${path}`, { hint: why })
  }
}

export class ConfigurationInvalid extends TroopError {
  readonly faults: readonly ConfigIssue[]
  /**
   * True unless an error comes from an environment variable. If true, the errors are printed in Kong 0.8's
   * format, which scripts parse.
   */
  readonly isOfFile: boolean

  constructor(faults: readonly ConfigIssue[]) {
    const isOfFile = !faults.some(({ place = '' }) => /^(?:(?:TROOP|KONG)_\w+|environment)$/.test(place))
    super(
      'configuration-invalid',
      isOfFile ? 'Invalid properties in given configuration file' : 'Invalid settings',
      {
        hint: 'correct the settings above; docs/reference/configuration.md lists all of them',
      },
    )
    this.faults = faults
    this.isOfFile = isOfFile
  }
}

/** An issue as printed by commands. */
export interface IssueReport {
  /**
   * For example `workers: must be a number (got "two", troop.yml:3)`. Several reasons are joined by a comma.
   */
  readonly cause: string
  readonly remedies: readonly string[]
}

export function describeIssues(faults: readonly ConfigIssue[]): IssueReport[] {
  const byProperty = Map.groupBy(faults, (issue) => issue.property)
  return [...byProperty].map(([property, propertyIssues]) => ({
    cause: `${property}: ${propertyIssues.map(describeIssue).join(', ')}`,
    remedies: propertyIssues.flatMap(({ remedy }) => (remedy === undefined ? [] : [remedy])),
  }))
}

export function describeIssue({ reason, value, place }: ConfigIssue): string {
  const got = value === undefined ? [] : [`got ${value}`]
  const details = place === undefined ? got : [...got, place]
  return details.length === 0 ? reason : `${reason} (${details.join(', ')})`
}
