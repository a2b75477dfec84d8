// Checks that a commit to the local copy follows the expected previous commit. A commit stores only changes,
// but declares entire tables complete, which is only true in the file that has all earlier commits.
import type { CopyVersion } from './copy-storage.ts'
import { CopyReplaced } from './errors.ts'

/** Each version is undefined for a file without a commit. */
export function requireVersion(stored: CopyVersion | undefined, expected: CopyVersion | undefined): void {
  if (versionString(stored) !== versionString(expected)) throw new CopyReplaced()
}

function versionString(version: CopyVersion | undefined): string | undefined {
  return version && `${version.id} ${version.stamp.position} ${version.stamp.digest}`
}
