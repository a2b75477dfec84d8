// Finds installed programs that tests use.
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'

/** Directories of servers, which PATH often lacks. */
const besides = ['/usr/local/sbin', '/usr/sbin']

/**
 * This environment variable lists the programs that the running test may use, if it belongs to a part of
 * `.ci/release`.
 */
export const declaredVariable = 'TEST_DECLARED_PROGRAMS'

/** Returns the path of a program. Prints a notice and returns undefined if it is missing or undeclared. */
export function findProgram(name: string): string | undefined {
  if (!isDeclared(name)) {
    console.warn(`      ${undeclared(name)}`)
    return undefined
  }
  const folders = [...(process.env.PATH ?? '').split(delimiter), ...besides]
  const path = folders.map((folder) => join(folder, name)).find(isProgram)
  if (path === undefined) console.warn(`      no ${name} on this machine`)
  return path
}

/** Skips the tests of `context` if the program is missing, or fails if TEST_SKIPS is `none`. */
export function requireProgram(context: Mocha.Context, name: string): string {
  assertDeclared(name)
  return findProgram(name) ?? skipWithout(context, name)
}

/** Fails if the test's part of `.ci/release` would not install the program, even if this machine has it. */
export function assertDeclared(name: string): void {
  if (!isDeclared(name)) throw new Error(`${undeclared(name)}: declare it in test/runner/release-parts.ts`)
}

/** Skips the tests of `context` since the machine lacks something, or fails if TEST_SKIPS is `none`. */
export function skipWithout(context: Mocha.Context, name: string): never {
  if (process.env.TEST_SKIPS === 'none') throw new Error(`${name} is missing, and nothing may be skipped`)
  return context.skip()
}

function isDeclared(name: string): boolean {
  return process.env[declaredVariable]?.split(' ').includes(name) ?? true
}

function undeclared(name: string): string {
  return `${name} is not a dependency of this test's part`
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
