// Parses the JSON of a body within the memory budget. See DESIGN.md.
import { type Json, tryParseJson } from '../json.ts'
import { exactNumbersCost, tryParseExact } from './exact-json.ts'
import { jsonCost } from './json-cost.ts'
import { type ParseMemory, reserveToParse } from './parse-memory.ts'

/**
 * Returns undefined only for a string that is not JSON.
 * @throws {ParseRejected}
 */
export function parseJsonBody(text: string, memory: ParseMemory): Json | undefined {
  using _reservation = reserveToParse(memory, text, jsonCost)
  return tryParseJson(text)
}

/**
 * Like `parseJsonBody`, but keeps the digits of long numbers, as `tryParseExact` does.
 * @throws {ParseRejected}
 */
export function parseExactBody(text: string, memory: ParseMemory): Json | undefined {
  using _reservation = reserveToParse(memory, text, exactJsonCost)
  return tryParseExact(text)
}

export function exactJsonCost(text: string): number {
  return jsonCost(text) + exactNumbersCost(text)
}
