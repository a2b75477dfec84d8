// What is wrong in a file, each with its place. Callers skip some, and warn of others.

import { TroopError } from '../base/errors.ts'
import type { ReportedError } from '../reports/configuration-change.ts'

export interface FaultPlace {
  readonly file: string
  /** Absent for the file as a whole, which the message then names. */
  readonly line?: number
  readonly column?: number
  /** As people call it: `route orders-write`. */
  readonly entity?: string
  /** For example `paths[1]`. */
  readonly field?: string
}

export abstract class FileFault extends TroopError {
  readonly place: FaultPlace

  constructor(code: string, message: string, place: FaultPlace, hint?: string) {
    super(code, message, { hint })
    this.place = place
  }

  toJSON(): ReportedError {
    const { code, message, hint = null } = this
    const { file, line = null, column, entity = null, field = null } = this.place
    return { code, message, hint, file, line, ...(column !== undefined && { column }), entity, field }
  }

  override toString(): string {
    return describeFault(this.toJSON())
  }
}

/** For example `kong.yml:14: service orders, port: expected an integer`, always on one line. */
export function describeFault({ file, line, entity, field, message }: ReportedError): string {
  const subject = [entity, field].filter(Boolean).join(', ')
  const text =
    line === null ? message : [`${file}:${line}`, ...(subject ? [subject] : []), message].join(': ')
  return text.replace(/\p{Cc}/gu, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

export class FileInvalid extends FileFault {
  constructor(message: string, place: FaultPlace, hint?: string) {
    super('file-invalid', message, place, hint)
  }
}

/** The rest can be applied without it. */
export class NotSupported extends FileFault {
  constructor(message: string, place: FaultPlace, hint?: string) {
    super('not-supported', message, place, hint)
  }
}

/** What may be meant, and can be applied. */
export abstract class FileWarning extends FileFault {}

/** The gateway may have what the file lacks. */
export class NotInFile extends FileWarning {
  constructor(message: string, place: FaultPlace, hint?: string) {
    super('not-in-file', message, place, hint)
  }
}

/** Requests would look for the host in DNS. */
export class HostSuspicious extends FileWarning {
  constructor(host: string, place: FaultPlace, upstream: string) {
    super('host-suspicious', `${host} is no upstream of these files`, place, `did you mean ${upstream}?`)
  }
}

/** The route would match other requests than intended. */
export class PathLiteral extends FileWarning {
  constructor(path: string, place: FaultPlace, meant: string) {
    const remedy = meant.startsWith('~')
      ? 'a regular expression begins with ~'
      : 'it matches all that begins with it'
    super('path-literal', `${path} is compared letter by letter`, place, `write ${meant}: ${remedy}`)
  }
}

/** The value is valid, but will not do what its author means. */
export class ValueDoubtful extends FileWarning {
  constructor(message: string, place: FaultPlace) {
    super('value-doubtful', message, place)
  }
}

/** Would be stored as it is, as a password for instance. */
export class NotFilled extends FileWarning {
  constructor(variable: string, place: FaultPlace) {
    super('not-filled', `${variable} stays as it is`, place, '--env fills it from the environment')
  }
}

/** Only an import writes the rows under `_rows`. */
export class RowsLeftOut extends FileWarning {
  constructor(counts: string, place: FaultPlace) {
    super(
      'rows-left-out',
      `_rows is left out: ${counts}`,
      place,
      '"troop config import" writes these rows, too',
    )
  }
}

export class FileMissing extends TroopError {
  constructor(message: string, hint?: string) {
    super('file-missing', message, { hint })
  }
}
