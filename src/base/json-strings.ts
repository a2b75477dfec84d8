// Finds the strings in JSON text without parsing it.

/** Each string piece has a memory overhead, so pieces are joined once there are this many. */
const maxPieces = 1000

/** Returns the index of the closing quote, or the length of `text` if it is missing. Validates nothing. */
export function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0
    while (text[at - backslashes - 1] === '\\') backslashes++
    if (backslashes % 2 === 0) return at
  }
  return text.length
}

/** True if the string that ends before `from` is the name of a member. */
export function isBeforeColon(text: string, from: number): boolean {
  let at = from
  while (text.charCodeAt(at) <= 0x20) at++
  return text[at] === ':'
}

/** True if `text` has an escape that can stand for an ordinary character. */
export function hasOptionalEscape(text: string): boolean {
  return text.includes('\\u') || text.includes('\\/')
}

/**
 * Returns the same JSON, with only the necessary escapes in the names of members.
 *
 * This works around a bug in V8, which compares the source of an escaped name with names that it has seen
 * before. After `{"\\u006":0}`, it reads `{"\u0061dmin":1}` as that object again, so a client could hide a
 * member from a check. See https://github.com/nodejs/node/issues/63785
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
    if (pieces.length >= maxPieces) joined.push(pieces.splice(0).join(''))
  }
  return [...joined, ...pieces, text.slice(copied)].join('')
}
