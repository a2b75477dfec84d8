// Samples and recordings that are stored next to the repository. Tests read them in place. test/README.md
// lists their sources.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

/** The path of a file or folder below `../shared/contract`. */
export function requireContract(context: Mocha.Context, name: string): string {
  return requireShared(context, join('contract', name))
}

/**
 * The path of a file or folder below `../shared`. The tests of `context` are skipped, with a notice, where it
 * is missing. TEST_SKIPS does not forbid that, because a clone has no way to get these files.
 */
export function requireShared(context: Mocha.Context, name: string): string {
  const path = join(root, '..', 'shared', name)
  if (existsSync(path)) return path
  console.warn(`      no ${path} on this machine`)
  return context.skip()
}
