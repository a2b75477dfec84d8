import { execFileSync } from 'node:child_process'
import { assertDeclared } from './program.ts'

/** Debian's packages belong to /usr/bin/python3, which need not be the first in PATH. */
const pythons = ['python3', '/usr/bin/python3']

/**
 * Returns a Python with `module`. Skips the tests of `context` if there is none, or fails if TEST_SKIPS is
 * `none`.
 */
export function requirePython(context: Mocha.Context, module: string): string {
  for (const name of module.split(', ')) assertDeclared(`python:${name.split('.')[0]}`)
  for (const python of pythons) {
    try {
      execFileSync(python, ['-c', `import ${module}`], { stdio: 'ignore' })
      return python
    } catch {}
  }
  if (process.env.TEST_SKIPS === 'none')
    throw new Error(`no Python has ${module}, and nothing may be skipped`)
  console.warn(`      no Python with ${module} on this machine`)
  return context.skip()
}
