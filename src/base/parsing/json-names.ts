// Works around a bug in V8. `JSON.parse` compares the source of an escaped name with the names that it has
// seen before. After `{"\\u006":0}`, it reads `{"\u0061dmin":1}` as that object again, so a client could
// hide a member from a check. See https://github.com/nodejs/node/issues/63785
import { endOfString, isBeforeColon } from './json-syntax.ts'

/** Each piece costs more memory than its text, so pieces are joined early. */
const piecesMax = 1000

/** True if `text` has an escape that can stand for an ordinary character. */
export function hasOptionalEscape(text: string): boolean {
  return text.includes('\\u') || text.includes('\\/')
}

/**
 * Returns the same JSON, with only the necessary escapes in the names of members.
 * @throws {SyntaxError} for a name that is not a valid string
 */
export function withPlainNames(text: string): string {
  if (!hasOptionalEscape(text)) return text
  const joined: string[] = []
  const pieces: string[] = []
  let copied = 0
  for (let start = text.indexOf('"'), end = 0; start >= 0; start = text.indexOf('"', end)) {
    end = endOfString(text, start) + 1
    const name = isBeforeColon(text, end) ? text.slice(start, end) : ''
    if (!hasOptionalEscape(name)) continue
    pieces.push(text.slice(copied, start), JSON.stringify(JSON.parse(name)))
    copied = end
    if (pieces.length >= piecesMax) joined.push(pieces.splice(0).join(''))
  }
  return [...joined, ...pieces, text.slice(copied)].join('')
}
