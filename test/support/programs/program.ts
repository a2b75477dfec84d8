// Finds installed programs that tests use.
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'

/** Directories of servers, which PATH often lacks. */
const besides = ['/usr/local/sbin', '/usr/sbin']

/** Returns the path of a program. Prints a notice and returns undefined if it is missing. */
export function findProgram(name: string): string | undefined {
  const folders = [...(process.env.PATH ?? '').split(delimiter), ...besides]
  const path = folders.map((folder) => join(folder, name)).find(isProgram)
  if (path === undefined) console.warn(`      no ${name} on this machine`)
  return path
}

/** Skips the tests of `context` if the program is missing, or fails if TEST_SKIPS is `none`. */
export function requireProgram(context: Mocha.Context, name: string): string {
  const path = findProgram(name)
  return path ?? skipWithout(context, name)
}

/** Skips the tests of `context` since the machine lacks something, or fails if TEST_SKIPS is `none`. */
export function skipWithout(context: Mocha.Context, name: string): never {
  if (process.env.TEST_SKIPS === 'none') throw new Error(`${name} is missing, and nothing may be skipped`)
  return context.skip()
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
