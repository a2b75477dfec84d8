// Parses user code, which was written for LuaJIT, and translates it for Lua 5.4.
import type { Chunk, Node } from 'luaparse'
import { loadLuaparse } from '../../../base/packages.ts'
import { LuaSyntaxError } from './errors.ts'

/**
 * Returns the syntax tree, with lines and scopes. String literals have only their `raw` text.
 * @throws {LuaSyntaxError}
 */
export function parseLua(source: string, chunk: string, onCreateNode = (_node: Node) => {}): Chunk {
  try {
    // The parser's LuaJIT mode rejects some code that LuaJIT runs.
    const options = {
      luaVersion: '5.3',
      locations: true,
      ranges: true,
      scope: true,
      comments: false,
    } as const
    return loadLuaparse().parse(withoutPreamble(source), { ...options, onCreateNode })
  } catch (error) {
    const { line = 1, message } = error as Error & { line?: number }
    throw new LuaSyntaxError(chunk, line, message.replace(/^\[\d+:\d+\] /, ''))
  }
}

/**
 * Makes every number in the source a float. LuaJIT has no integers, so its products never wrap around, and
 * `n % 0` is not an error. Line numbers do not change.
 * @throws {LuaSyntaxError}
 */
export function translate(source: string, chunk: string): string {
  const text = withoutPreamble(source)
  const ends = new Set<number>()
  parseLua(text, chunk, (node) => {
    if (node.type === 'NumericLiteral' && /^(\d+|0x[\da-f]+)$/i.test(node.raw))
      ends.add((node as Node & { range: [number, number] }).range[1])
  })
  const starts = [0, ...ends]
  return starts.map((start, i) => text.slice(start, starts[i + 1])).join('.0')
}

/** LuaJIT skips a byte order mark, and a first line that begins with `#`. */
function withoutPreamble(source: string): string {
  return source.replace(/^\uFEFF?(#.*)?/, '')
}
