// JSON strings for comparing a scanner with `JSON.parse`.
import fc from 'fast-check'

export const validJson = fc
  .tuple(fc.jsonValue({ stringUnit: 'binary' }), fc.constantFrom('', ' ', '\t'))
  .map(([value, indent]) => JSON.stringify(value, undefined, indent))

const characters = '{}[]:,"\\ \n\t\0\ufeff-+.eE01u'.split('')
const words = '"a" "\\u00e4" "\\x" true null nul -0 1e5 01 12345678901234567891 1e400'.split(' ')
const token = fc.constantFrom(...characters, ...words)

/** Mostly invalid, and close to valid. */
export const nearJson = fc.oneof(
  fc.array(token, { maxLength: 8 }).map((tokens) => tokens.join('')),
  fc
    .tuple(validJson, fc.nat(), fc.nat(1), fc.oneof(token, fc.constant('')))
    .map(([text, place, removed, added]) => {
      const at = place % (text.length + 1)
      return text.slice(0, at) + added + text.slice(at + removed)
    }),
)
