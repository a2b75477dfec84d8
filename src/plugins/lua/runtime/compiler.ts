// Parses user code, which was written for LuaJIT, and translates it for Lua 5.4.
import type { Chunk, Node } from 'luaparse'
import { loadLuaparse } from '../../../base/packages.ts'
import { checkMemory, type ParseMemory, ParseRejected } from '../../../base/parsing/parse-memory.ts'
import { LuaSyntaxError } from './errors.ts'

/** The source is copied for its translation, as UTF-8, into Lua's memory, and into the compiled function. */
const bytesPerCharacter = 12

/** The syntax tree of dense code takes a hundred times its size, so memory is checked as the tree grows. */
const nodesPerCheck = 8000
const bytesPerNode = 500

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
    if (error instanceof ParseRejected) throw error
    const { line = 1, message } = error as Error & { line?: number }
    throw new LuaSyntaxError(chunk, line, message.replace(/^\[\d+:\d+\] /, ''))
  }
}

/**
 * Makes every number in the source a float. LuaJIT has no integers, so its products never wrap around, and
 * `n % 0` is not an error. Line numbers do not change.
 * @throws {LuaSyntaxError}, {ParseRejected}
 */
export function translate(source: string, chunk: string, memory?: ParseMemory): string {
  checkMemory(memory, source.length * bytesPerCharacter)
  let nodes = 0
  const text = withoutPreamble(source)
  const ends = new Set<number>()
  parseLua(text, chunk, (node) => {
    if (++nodes % nodesPerCheck === 0) checkMemory(memory, nodesPerCheck * bytesPerNode)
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
