// Prints the errors in configuration files, for people, editors and CI systems.

import { describeFileIssue } from '../../admin/declarative/errors.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import type { Printer } from '../printer.ts'

/** @param outcome  begins the last line, for example `Nothing was changed: ` */
export function printErrors(
  printer: Printer,
  errors: readonly ReportedError[],
  subject: string,
  outcome = '',
): void {
  const [first] = errors
  if (first && errors.length === 1 && first.line === null) {
    printer.line('error', outcome + describeFileIssue(first), first.hint === null ? [] : [first.hint])
    return
  }
  printErrorLines(printer, errors)
  printer.plain('')
  printer.line(
    'error',
    `${outcome}${errors.length} ${errors.length === 1 ? 'error' : 'errors'} in ${subject}`,
  )
}

/**
 * Prints each error with its location and its hint. Consecutive errors with the same hint print it only once.
 */
export function printErrorLines(printer: Printer, errors: readonly ReportedError[]): void {
  for (const [at, error] of errors.entries()) {
    printer.plain(describeFileIssue(error))
    if (error.hint !== null && error.hint !== errors[at + 1]?.hint) printer.plain(`  ${error.hint}`)
  }
}

/** Adds a hint about `--skip-unknown`, a CLI flag that the Admin API's own hints do not mention. */
export function withSkipUnknownHint(error: ReportedError): ReportedError {
  const hint = '--skip-unknown applies the rest and lists the affected routes'
  return error.code === 'not-supported'
    ? { ...error, hint: error.hint ? `${error.hint}; ${hint}` : hint }
    : error
}
