// Kong configurations have regular expressions for the Rust crate `regex`, and Troop runs them with RE2. The
// two are nearly the same; this file has the differences.
import { type Token, tokensOf } from './regex-tokens.ts'

/** Rewrites what RE2 spells in another way: `\u0061`, `\p{Script=Latin}`, `a++`, `a{1, 3}`. */
export function withRe2Spelling(regex: string): string {
  if (!/\\[upPU]|[*+]\+|\{[\d,]* /.test(regex)) return regex
  const tokens = tokensOf(regex)
  return tokens
    .map((token, i) => (isRepeatedRepetition(token, tokens[i - 1]) ? '' : respell(token.text)))
    .join('')
}

/** Rust reads `a++` as `(a+)+`, which matches what `a+` does. */
function isRepeatedRepetition({ text, inClass }: Token, before: Token | undefined): boolean {
  return !inClass && text === '+' && (before?.text === '+' || before?.text === '*')
}

function respell(token: string): string {
  return token
    .replace(/^\\[uU]\{?([\da-fA-F]+)\}?$/, '\\x{$1}')
    .replace(/^(\\[pP]\{)(?:Script|sc|General_Category|gc)[=:]/, '$1')
    .replace(/^\{ *(\d+) *(?:(,) *(\d*) *)?\}$/, '{$1$2$3}')
}

/**
 * Returns an error message for a construct to which RE2 would give a different meaning than Kong does, or
 * than its author can have intended.
 */
export function findOtherMeaning(regex: string): string | undefined {
  const tokens = tokensOf(regex)
  const boundary = tokens.find(({ text, inClass }) => !inClass && (text === '\\<' || text === '\\>'))
  if (boundary) return `${boundary.text} is not supported: use \\b for a word boundary`
  if (tokens.some((_, i) => isClassOperator(tokens, i)))
    return 'the operators &&, -- and ~~ are not supported in character classes: list the characters instead'
  const openStart = tokens.find(({ text }) => /^\{ *, *\d+ *\}$/.test(text))
  if (openStart)
    return `${openStart.text} is not a valid repetition: write {0,${openStart.text.replace(/\D/g, '')}}`
  if (/\\b\{[a-z]/.test(regex)) return '\\b{…} is not supported: write \\b'
  return hasNestedClass(tokens)
    ? 'nested character classes are not supported: merge them, or write \\['
    : undefined
}

function isClassOperator(tokens: readonly Token[], i: number): boolean {
  const [first, second, after] = [tokens[i], tokens[i + 1], tokens[i + 2]]
  if (!first?.inClass || !'&-~'.includes(first.text)) return false
  return second?.text === first.text && after?.text !== ']'
}

/** RE2 reads the inner `[` of `[[a-c][x-z]]` as a literal character, and so leaves the last `]` over. */
function hasNestedClass(tokens: readonly Token[]): boolean {
  const opened = tokens.findIndex(({ text, inClass }) => inClass && text === '[')
  return opened >= 0 && tokens.some(({ text, inClass }, i) => i > opened && !inClass && text === ']')
}

const wordChars = '\\p{L}\\p{M}\\p{Nd}\\p{Pc}'
const unicodeClasses: Readonly<Record<string, string>> = {
  '\\d': '\\p{Nd}',
  '\\D': '\\P{Nd}',
  '\\w': `[${wordChars}]`,
  '\\W': `[^${wordChars}]`,
  '\\s': '[\\s\\v\\x{85}\\p{Z}]',
  '\\S': '[^\\s\\v\\x{85}\\p{Z}]',
}

/**
 * Widens `\d`, `\w` and `\s` from ASCII to Unicode, as in Kong (`Regex::new` in src/parser.rs of atc-router).
 * `\b`, and `\W` and `\S` between brackets, remain those of ASCII.
 */
export function withUnicodeClasses(regex: string): string {
  return tokensOf(regex)
    .map(({ text, inClass }) => {
      const wide = unicodeClasses[text] ?? text
      if (!inClass || wide === text || !wide.startsWith('[')) return wide
      return wide.startsWith('[^') ? text : wide.slice(1, -1)
    })
    .join('')
}
