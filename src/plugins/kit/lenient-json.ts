// Kong's JSON parser, lua-cjson, accepts line breaks and tabs inside strings.
import type { Json } from '../../base/json.ts'
import { parseExactBody } from '../../base/parsing/json-body.ts'
import { type ParseMemory, reserveToParse } from '../../base/parsing/parse-memory.ts'
import { bytesPerMatch, countOf, stringBytesOf } from '../../base/parsing/text-cost.ts'

/**
 * Like `parseExactBody`, but accepts line breaks and tabs inside strings.
 * @throws {ParseRejected}
 */
export function parseLenientBody(text: string, memory: ParseMemory): Json | undefined {
  return parseExactBody(text, memory) ?? parseExactBody(escapeBreaksWithin(text, memory), memory)
}

function escapeBreaksWithin(text: string, memory: ParseMemory): string {
  const costOf = () => 2 * stringBytesOf(text) + countOf(text, '"\\\t\n\r') * bytesPerMatch
  using _reservation = reserveToParse(memory, text, costOf)
  return withEscapedBreaks(text)
}

export function withEscapedBreaks(json: string): string {
  let isInString = false
  return json.replace(/\\.|["\t\n\r]/gs, (token) => {
    if (token === '"') isInString = !isInString
    return isInString && token < ' ' ? JSON.stringify(token).slice(1, -1) : token
  })
}
