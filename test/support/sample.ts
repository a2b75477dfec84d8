// Recordings and cases that lie beside the checkout, too large or too foreign to be part of it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

/**
 * The values of a file of JSON lines; the tests of `context` are skipped, with a notice, where it is missing.
 */
export function requireSample<T>(context: Mocha.Context, path: string): T[] {
  let text: string
  try {
    text = readFileSync(join(root, '../shared', path), 'utf8')
  } catch {
    console.warn(`      no ${path} beside this checkout`)
    return context.skip()
  }
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}
