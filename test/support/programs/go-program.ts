// Builds the Go modules of test/clients/programs.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../sources.ts'

/** As in .ci/programs.sh. Without inlining and debug information, a first build takes a third less time. */
const flags = ['-buildvcs=false', '-gcflags=all=-l -dwarf=false', '-ldflags=-w']

/** Lets any `go build` use the packages that the builds of this file have compiled. */
export const sharedBuildCache = { GOFLAGS: flags.map((flag) => `'${flag}'`).join(' ') }

/**
 * Resolves with the path of the program. The first build on a machine downloads the modules and takes
 * minutes. Later ones use Go's cache.
 * @param go      path of the Go command
 * @param name    of the module's folder
 * @param folder  where to put the program
 */
export async function buildGoProgram(go: string, name: string, folder: string): Promise<string> {
  const program = join(folder, name)
  // A script of .ci has built it there. Go does not link again if it finds a copy that is up to date.
  const built = join(root, 'node_modules', '.cache', 'programs', 'go', name)
  if (existsSync(built) && !existsSync(program)) await copyFile(built, program)
  await promisify(execFile)(go, ['build', ...flags, '-o', program], {
    cwd: join(root, 'test', 'clients', 'programs', name),
    env: { ...process.env, CGO_ENABLED: '0' },
  })
  return program
}
