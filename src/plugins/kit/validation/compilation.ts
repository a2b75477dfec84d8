// Turns the outcome of compiling a document into the error or warning of a write.
import { type Json, tryParseJson } from '../../../base/json.ts'
import { jsonCost } from '../../../base/parsing/json-cost.ts'
import { checkMemory, lasting, type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import type { CompileResult } from '../../../model/entities/plugins.ts'
import { UnsupportedSchema } from './schema/errors.ts'
import type { Unchecked } from './schema/schema-compiler.ts'

/** 98% of public OpenAPI documents are smaller, once they are minified. */
const jsonBytesMax = 2 * 2 ** 20
const compilerHeadroomBytes = 4 * 2 ** 20
const listedPartsMax = 5
/** An operator who skips patterns needs all of them, but a warning has to stay readable. */
const listedPatternsMax = 50

export interface Compiled extends Unchecked {
  readonly warnings?: Iterable<string>
}

export async function compileField(field: string, compile: () => Promise<Compiled>): Promise<CompileResult> {
  try {
    const { parts, patterns, warnings = [] } = await compile()
    return [
      ...describeList('these patterns are not checked', [...patterns], listedPatternsMax),
      ...describeList('these parts are not checked', [...new Set(parts)], listedPartsMax),
      ...warnings,
    ].map((message) => ({ field, message, isError: false }))
  } catch (error) {
    if (!(error instanceof UnsupportedSchema)) throw error
    return [{ field, message: error.pointer === '#' ? error.reason : error.message, isError: true }]
  }
}

function describeList(title: string, items: readonly string[], listedMax: number): string[] {
  if (items.length === 0) return []
  const rest = items.length > listedMax ? `; and ${items.length - listedMax} more` : ''
  return [`${title}: ${items.slice(0, listedMax).join('; ')}${rest}`]
}

/**
 * Compiled schemas stay in memory, and a dense document needs 16 times its size. So compiling stops before
 * the node runs out of memory, and the request gets 503.
 * @throws {ParseRejected}
 */
export function checkMemoryToCompile(memory: ParseMemory): void {
  checkMemory(lasting(memory), compilerHeadroomBytes)
}

/** An error that concerns a document as a whole. */
export function unusableDocument(reason: string): UnsupportedSchema {
  return new UnsupportedSchema('#', reason)
}

/**
 * A tool that reads UTF-16 as UTF-8 finds a NUL beside each ASCII character.
 * @throws {UnsupportedSchema}
 */
export function checkEncoding(text: string): void {
  if (text.slice(0, 16).includes('\0')) throw unusableDocument('the text is in UTF-16; save it as UTF-8')
}

/** @throws {UnsupportedSchema}, {ParseRejected} */
export function parseJsonDocument(source: string, memory: ParseMemory): Json {
  checkEncoding(source)
  const text = source.replace(/^\ufeff/, '')
  if (Buffer.byteLength(text) > jsonBytesMax)
    throw unusableDocument('the JSON is larger than 2 MiB; minify it, or remove descriptions and responses')
  using _reservation = reserveToParse(lasting(memory), text, jsonCost)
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
