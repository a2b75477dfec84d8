// Rewrites an ECMA-262 pattern in the syntax of RE2 (https://github.com/google/re2/wiki/Syntax). What has no
// translation, such as look-around and back-references, is left as it is for RE2 to reject.
import { concatenate, type Piece, repeat } from './pattern-repetition.ts'

const escapeSyntax = String.raw`\\(?:u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|u\w{4}|[upPx]\{[^}]*\}|x\w\w|c[a-zA-Z]|.)`
const classPart = new RegExp(`${escapeSyntax}|.`, 'gsu')
const classSyntax = String.raw`\[(?:\\.|[^\\\]])*\]`
const groupStartSyntax = String.raw`\((?:\?:|\?<[\p{L}_$][^>]*>|\?)?`
const countSyntax = String.raw`\{(\d+)(,?)(\d*)\}\??`
/** An atom or an operator, with the count that follows it. */
const token = new RegExp(`(${classSyntax}|${groupStartSyntax}|${escapeSyntax}|.)(?:${countSyntax})?`, 'gsu')

const anyChar = String.raw`\x00-\x{10ffff}`
/** RE2's own `\s` is limited to ASCII. */
const spaces = String.raw`\t-\r \xa0\x{1680}\x{2000}-\x{200a}\x{2028}\x{2029}\x{202f}\x{205f}\x{3000}\x{feff}`
const nonSpaces =
  String.raw`\x00-\x08\x0e-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027}\x{202a}-\x{202e}` +
  String.raw`\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff}`

/** RE2 accepts general categories only by their short names. */
const categories = new Map(
  Object.entries({
    Letter: 'L',
    Lowercase_Letter: 'Ll',
    Uppercase_Letter: 'Lu',
    Mark: 'M',
    Number: 'N',
    Decimal_Number: 'Nd',
    digit: 'Nd',
    Punctuation: 'P',
    Symbol: 'S',
    Currency_Symbol: 'Sc',
    Separator: 'Z',
    Space_Separator: 'Zs',
    Control: 'Cc',
  }),
)

/** @throws {SyntaxError} */
export function translatePattern(source: string): string {
  const dotMatchesAll = /^\^?\(\?[im]*s[im]*\)/.test(source)
  const pieces: Piece[] = []
  const groupStarts: number[] = []
  for (const [, atom = '', min, comma, max] of source.matchAll(token)) {
    if (atom.startsWith('(')) groupStarts.push(pieces.length)
    const text = atom === '.' && dotMatchesAll ? atom : translateAtom(atom)
    pieces.push({ text, size: /^[()|^$*+?]/.test(atom) ? 0 : 1, product: 1 })

    const piece = concatenate(pieces.splice(atom === ')' ? (groupStarts.pop() ?? 0) : -1))
    const upperLimit = comma ? Number(max || Infinity) : Number(min)
    pieces.push(min === undefined ? piece : repeat(piece, Number(min), upperLimit))
  }
  return concatenate(pieces).text
}

function translateAtom(atom: string): string {
  if (atom === '.') return String.raw`[^\n\r\x{2028}\x{2029}]`
  if (atom === '[]') return `[^${anyChar}]`
  if (atom === '[^]') return `[${anyChar}]`
  if (atom === '\\s' || atom === '\\S') return `[${translateEscape(atom)}]`
  if (atom === '(' || atom.startsWith('(?<')) return '(?:'
  if (atom.startsWith('[') && atom.length > 1) return translateClass(atom.slice(1, -1))
  return atom.startsWith('\\') ? translateEscape(atom) : atom
}

function translateClass(content: string): string {
  const parts = content.match(classPart) ?? []
  const isSet = (index: number) => /^\\[dDsSwWpP]/.test(parts[index] ?? '')
  const translated = parts.map((part, index) => {
    if (part === '\\b') return '\\x08'
    if (part === '[' || (part === '-' && (isSet(index - 1) || isSet(index + 1)))) return `\\${part}`
    return part.startsWith('\\') ? translateEscape(part) : part
  })
  return `[${translated.join('')}]`
}

function translateEscape(sequence: string): string {
  const [, letter = '', ...rest] = sequence
  const argument = rest.join('').replace(/[{}]/g, '')
  if (letter === 's') return spaces
  if (letter === 'S') return nonSpaces
  if (letter > '\x7f') return letter
  if (argument === '') return sequence
  if (letter === 'c') return hexEscape(argument.charCodeAt(0) % 32)
  if (letter === 'u') return translateUnicodeEscape(argument)
  if (letter === 'x') return sequence
  const property = argument.replace(/^(General_Category|gc|Script|sc)=/, '')
  return `\\${letter}{${categories.get(property) ?? property}}`
}

/** Two escapes that form a surrogate pair stand for one character. */
function translateUnicodeEscape(digits: string): string {
  const units = digits.split('\\u').map((unit) => Number(`0x${unit}`))
  if (units.length === 1) return `\\x{${digits}}`
  return hexEscape(String.fromCharCode(...units).codePointAt(0) as number)
}

function hexEscape(codePoint: number): string {
  return `\\x{${codePoint.toString(16)}}`
}
