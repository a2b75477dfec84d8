// Checks a piece of Lua that is embedded in a configuration.
import { parseLua } from '../runtime/compiler.ts'
import { type CheckContext, findUnsupportedUses } from './unsupported-uses.ts'
import { findUses } from './uses.ts'

/**
 * Lists the names that the source uses and Troop lacks. They are only a warning: their lines may
 * never run.
 * @param source  Lua without syntax errors
 */
export function warnOfLua(source: string, context?: CheckContext): string | undefined {
  const unsupported = findUnsupportedUses(findUses(parseLua(source, 'source')), context)
  const lineOf = (line: number) => (source.trim().includes('\n') ? `line ${line}: ` : '')
  return unsupported.map(({ line, message }) => lineOf(line) + message).join('; ') || undefined
}
