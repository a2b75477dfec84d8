// Errors and warnings found in a configuration file, each with its location. The class determines whether an
// issue is fatal, skippable or a warning.

import { TroopError } from '../../base/errors.ts'
import { escapeControls } from '../../base/text.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'

export interface IssueLocation {
  readonly file: string
  /** Absent if the issue applies to the entire file. The message must then include the file name. */
  readonly line?: number
  readonly column?: number
  /** The entity's label, such as `route orders-write`. */
  readonly entity?: string
  /** For example `paths[1]`. */
  readonly field?: string
}

export abstract class FileFault extends TroopError {
  readonly place: IssueLocation

  constructor(code: string, message: string, place: IssueLocation, hint?: string) {
    super(code, message, { hint })
    this.place = place
  }

  toJSON(): ReportedError {
    const { code, message, hint = null } = this
    const { file, line = null, column, entity = null, field = null } = this.place
    return { code, message, hint, file, line, ...(column !== undefined && { column }), entity, field }
  }

  override toString(): string {
    return describeFileIssue(this.toJSON())
  }
}

/**
 * Formats an issue as `kong.yml:14: service orders, port: expected an integer`. Control characters are
 * escaped to keep it on one line.
 */
export function describeFileIssue({ file, line, entity, field, message }: ReportedError): string {
  const subject = [entity, field].filter(Boolean).join(', ')
  const text =
    line === null ? message : [`${file}:${line}`, ...(subject ? [subject] : []), message].join(': ')
  return escapeControls(text)
}

export class FileInvalid extends FileFault {
  constructor(message: string, place: IssueLocation, hint?: string) {
    super('file-invalid', message, place, hint)
  }
}

/**
 * The file uses a plugin, vault or list that this gateway lacks. `--skip-unknown` applies the rest of the
 * file.
 */
export class NotSupported extends FileFault {
  constructor(message: string, place: IssueLocation, hint?: string) {
    super('not-supported', message, place, hint)
  }
}

/** A likely mistake that may be intended, so it does not prevent applying the file. */
export abstract class FileWarning extends FileFault {}

/**
 * The target of a reference is not in the files. This is only a warning, because the datastore may have it.
 */
export class NotInFile extends FileWarning {
  constructor(message: string, place: IssueLocation, hint?: string) {
    super('not-in-file', message, place, hint)
  }
}

/**
 * A service's host resembles the name of an upstream. If it is a typo, requests would look the host up in
 * DNS.
 */
export class HostSuspicious extends FileWarning {
  constructor(message: string, place: IssueLocation, hint: string) {
    super('host-suspicious', message, place, hint)
  }
}

/**
 * A path looks like a pattern but is matched literally, so the route would not match the intended requests.
 */
export class PathLiteral extends FileWarning {
  constructor(message: string, place: IssueLocation, hint: string) {
    super('path-literal', message, place, hint)
  }
}

/** A value is valid, but probably does not have the intended effect. */
export class ValueDoubtful extends FileWarning {
  constructor(message: string, place: IssueLocation, hint?: string) {
    super('value-doubtful', message, place, hint)
  }
}

/** A plugin rejects requests that Kong 3.9 admits with the same configuration. */
export class StricterCheck extends FileWarning {
  constructor(place: IssueLocation, hint: string) {
    super('stricter-check', 'stricter than in Kong 3.9', place, hint)
  }
}

/** An entity uses TLS, but accepts any certificate. */
export class UnverifiedTls extends FileWarning {
  constructor(place: IssueLocation, hint: string) {
    super('unverified-tls', 'TLS without verification', place, hint)
  }
}

/** A plan with tags affects routes that lack these tags. */
export class OutsideTags extends FileWarning {
  constructor(message: string, place: IssueLocation, hint: string) {
    super('outside-tags', message, place, hint)
  }
}

/** A plan can move requests to a route with weaker security plugins. */
export class RouteOpens extends FileWarning {
  constructor(message: string, place: IssueLocation) {
    super('route-opens', message, place, 'if this is not intended, give both routes the same plugins')
  }
}

/** A plan gives a credential an expiry in the past. */
export class ExpiryPassed extends FileWarning {
  constructor(message: string, place: IssueLocation) {
    super('expiry-passed', message, place, 'if this is not intended, set a later expires_at')
  }
}

/** A credential would live longer if its file were applied to a new database. */
export class ExpiryNotInFile extends FileWarning {
  constructor(message: string, place: IssueLocation, hint: string) {
    super('expiry-not-in-file', message, place, hint)
  }
}

/** A plan removes the response token limit of ai-budget, or resets its counters. */
export class BudgetLoosened extends FileWarning {
  constructor(message: string, place: IssueLocation, hint: string) {
    super('budget-loosened', message, place, hint)
  }
}

/** A variable such as `$X` was not substituted. Its name would be stored as the value, even as a password. */
export class NotFilled extends FileWarning {
  constructor(variable: string, place: IssueLocation) {
    super(
      'not-filled',
      `${variable} was not substituted`,
      place,
      'use --env to substitute it from the environment',
    )
  }
}

/** Only an import writes the rows under `_rows`. */
export class RowsLeftOut extends FileWarning {
  constructor(counts: string, place: IssueLocation) {
    super(
      'rows-left-out',
      `_rows is skipped: ${counts}`,
      place,
      'use "troop config import" to write these entities as well',
    )
  }
}

export class FileMissing extends TroopError {
  constructor(message: string, hint?: string) {
    super('file-missing', message, { hint })
  }
}
