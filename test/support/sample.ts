// Loads recordings and test cases that are stored outside the checkout, because they are too large or come
// from third parties.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

/**
 * Returns the values of a JSON Lines file. If the file is missing, skips the tests of `context` with a
 * notice.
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
