// Links from the messages about settings into the manual. They point to its files on disk, since a node with
// wrong settings does not start, and so cannot serve them.
import { packageFile } from '../base/package-file.ts'
import { manualPathOf } from '../settings/config.ts'
import type { Printer } from './printer.ts'

export function printManualLinks(printer: Printer, issues: readonly { readonly property: string }[]): void {
  const links = new Set(
    issues.map(({ property }) => packageFile(`dist/manual/${manualPathOf(property)}`).href),
  )
  if (links.size > 0)
    printer.line('info', 'See the manual, which the Admin API also serves at /manual/:', [...links])
}
