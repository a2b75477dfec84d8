// Finds `{ ...{ a, b }, c }` and `[...[a, b], c]`, which only keep the formatter from breaking a line.
import { withoutComments } from './sources.ts'

/** Returns the numbers of the lines in which a literal is spread. `...[a, b].map(f)` spreads a result. */
export function linesWithSpreadLiterals(text: string): number[] {
  if (!/\.\.\.[[{]/.test(text)) return []
  const code = withoutComments(text).replace(/(['"`])(?:\\.|(?!\1)[^\\\n])*\1/g, '')
  return [...code.matchAll(/(?<=\.\.\.)[[{]/g)]
    .filter(({ index }) => /^\s*(,|[\]}]|\)(?!:| =>| \{))/.test(code.slice(endOfLiteral(code, index))))
    .map(({ index }) => code.slice(0, index).split('\n').length)
}

/** Returns the index after the bracket that closes the one at `start`. */
function endOfLiteral(code: string, start: number): number {
  let depth = 0
  for (const { 0: bracket, index } of code.slice(start).matchAll(/[[\]{}]/g)) {
    depth += '[{'.includes(bracket) ? 1 : -1
    if (depth === 0) return start + index + 1
  }
  return code.length
}
