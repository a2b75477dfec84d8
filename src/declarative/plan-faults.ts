// What prevents a plan, with its place in the files.
import { labelOf } from './entry.ts'
import { type FileFault, FileInvalid } from './errors.ts'
import { placeOf } from './places.ts'
import type { Conflict } from './plan.ts'

/** @param file  for a conflict that no entry causes */
export function conflictFault({ entry, field, message }: Conflict, file: string): FileFault {
  if (!entry) return new FileInvalid(message, { file })
  return new FileInvalid(message, {
    ...placeOf(entry.source),
    entity: labelOf(entry),
    ...(field && { field }),
  })
}
