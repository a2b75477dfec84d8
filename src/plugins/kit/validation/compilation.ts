// Turns the outcome of compiling a document into the error or warning of a write.
import { type Json, tryParseJson } from '../../../base/json.ts'
import { jsonCost } from '../../../base/parsing/json-cost.ts'
import { checkMemory, type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import type { CompileResult } from '../../../model/entities/plugins.ts'
import { UnsupportedSchema } from './schema/errors.ts'

/** 98% of public OpenAPI documents are smaller, once they are minified. */
const jsonBytesMax = 2 * 2 ** 20
const compilerHeadroomBytes = 4 * 2 ** 20
const listedPartsMax = 5

/** @param compile  returns the parts of requests that are not checked */
export async function compileField(
  field: string,
  compile: () => Promise<readonly string[]>,
): Promise<CompileResult> {
  try {
    const unchecked = await compile()
    if (unchecked.length === 0) return []
    const rest = unchecked.length > listedPartsMax ? `; and ${unchecked.length - listedPartsMax} more` : ''
    const message = `these parts are not checked: ${unchecked.slice(0, listedPartsMax).join('; ')}${rest}`
    return [{ field, message, isError: false }]
  } catch (error) {
    if (!(error instanceof UnsupportedSchema)) throw error
    return [{ field, message: error.pointer === '#' ? error.reason : error.message, isError: true }]
  }
}

/**
 * Compiled schemas stay in memory, and a dense document needs 25 times its size. So compiling stops before
 * the node runs out of memory, and the request gets 503.
 * @throws {ParseRejected}
 */
export function checkMemoryToCompile(memory: ParseMemory): void {
  checkMemory(memory, compilerHeadroomBytes)
}

/** An error that concerns a document as a whole. */
export function unusableDocument(reason: string): UnsupportedSchema {
  return new UnsupportedSchema('#', reason)
}

/** @throws {UnsupportedSchema}, {ParseRejected} */
export function parseJsonDocument(source: string, memory: ParseMemory): Json {
  const text = source.replace(/^\ufeff/, '')
  if (Buffer.byteLength(text) > jsonBytesMax)
    throw unusableDocument('the JSON is larger than 2 MiB; minify it, or remove descriptions and responses')
  using _reservation = reserveToParse(memory, text, jsonCost)
  const value = tryParseJson(text)
  if (value === undefined) throw unusableDocument(`invalid JSON${describeSyntaxError(text)}`)
  return value
}

/** V8's other messages quote the text, which read-only users may not see. */
function describeSyntaxError(text: string): string {
  try {
    JSON.parse(text)
  } catch (error) {
    const [, reason, location] =
      /^([^"]*?)(?: in JSON)? at position \d+ \((.*)\)$/.exec((error as Error).message) ?? []
    if (reason) return ` at ${location}: ${reason}`
  }
  return '; look for comments, trailing commas and missing brackets'
}
