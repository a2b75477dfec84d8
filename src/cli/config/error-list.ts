// Prints what is wrong in files, for people, editors and CI systems.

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
  printFaults(printer, errors)
  printer.plain('')
  printer.line(
    'error',
    `${outcome}${errors.length} ${errors.length === 1 ? 'error' : 'errors'} in ${subject}`,
  )
}

/** Each with its place and its remedy, which is told once for several in a row. */
export function printFaults(printer: Printer, faults: readonly ReportedError[]): void {
  for (const [at, fault] of faults.entries()) {
    printer.plain(describeFileIssue(fault))
    if (fault.hint !== null && fault.hint !== faults[at + 1]?.hint) printer.plain(`  ${fault.hint}`)
  }
}

/** The Admin API does not know the flag. */
export function withRemedy(error: ReportedError): ReportedError {
  const hint = '--skip-unknown applies the rest and lists the affected routes'
  return error.code === 'not-supported'
    ? { ...error, hint: error.hint ? `${error.hint}; ${hint}` : hint }
    : error
}
