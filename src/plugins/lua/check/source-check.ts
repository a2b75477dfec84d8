// Checks a piece of Lua that stands in a configuration.
import { parseLua } from '../runtime/compiler.ts'
import { findLacks, type Surroundings } from './lacks.ts'
import { findUses } from './uses.ts'

/**
 * Lists the names that the source uses and Troop lacks. They are no reason to refuse it: their lines may
 * never run.
 * @param source  Lua without syntax errors
 */
export function warnOfLua(source: string, around?: Surroundings): string | undefined {
  const lacks = findLacks(findUses(parseLua(source, 'source')), around)
  const lineOf = (line: number) => (source.trim().includes('\n') ? `line ${line}: ` : '')
  return lacks.map(({ line, message }) => lineOf(line) + message).join('; ') || undefined
}
