// A commit stores only changes, but declares whole tables complete. That is true only in the file that has
// all earlier commits.
import type { CopyVersion } from './copy-storage.ts'
import { CopyReplaced } from './errors.ts'

/** Each version is undefined for a file without a commit. */
export function requireVersion(stored: CopyVersion | undefined, expected: CopyVersion | undefined): void {
  if (textOf(stored) !== textOf(expected)) throw new CopyReplaced()
}

function textOf(version: CopyVersion | undefined): string | undefined {
  return version && `${version.id} ${version.stamp.position} ${version.stamp.digest}`
}
