// Patterns of Lua (its 5.1 manual, 5.4.1), as Kong's schemas have them (kong/db/schema/init.lua). Field
// tables keep them in this form, since the schema documents are generated from those tables.

const classes: Readonly<Record<string, string>> = {
  a: 'A-Za-z',
  c: '\\x00-\\x1f\\x7f',
  d: '0-9',
  l: 'a-z',
  p: '!-\\/:-@\\[-`{-~',
  s: '\\t-\\r ',
  u: 'A-Z',
  w: '0-9A-Za-z',
  x: '0-9A-Fa-f',
}

export class LuaPattern {
  readonly source: string
  readonly #regExp: RegExp

  /** @throws {SyntaxError} for `%b`, `%f`, back-references and negated classes in a set */
  constructor(source: string) {
    this.source = source
    this.#regExp = new RegExp(regexOf(source), 's')
  }

  /** Whether it is found anywhere in `text`. */
  isIn(text: string): boolean {
    return this.#regExp.test(text)
  }
}

/** A bracket of a capture, or the anchor at the end, or an item and how often it is repeated. */
const parts = /([()]|\$$)|(%.|\[\^?(?:%.|[^%])(?:%.|[^%\]])*\]|.)([*+?-])?/gs

/** A class, a range, or one character. The first member of a set can be its closing bracket. */
const setMembers = /%.|([^%])-(.)|./gs

/**
 * Returns a regular expression in which `.` has to match line breaks. It has brackets only for
 * captures.
 * @throws {SyntaxError} as `LuaPattern`
 * @throws {RangeError} for a set without an end
 */
export function regexOf(source: string): string {
  const start = source.startsWith('^') ? '^' : ''
  const translated = source
    .slice(start.length)
    .replace(parts, (_, sign?: string, item = '', repeated = '') => {
      return sign ?? translateItem(item) + (repeated === '-' ? '*?' : repeated)
    })
  return start + translated
}

function translateItem(item: string): string {
  if (item === '[') throw new RangeError("malformed pattern (missing ']')")
  if (item.length === 1) return item === '.' ? item : quote(item)
  if (item.startsWith('%')) return translateClass(item, false)
  const [, not = '', members = ''] = /^\[(\^?)(.+)\]$/s.exec(item) ?? []
  const translated = members.replace(setMembers, (member, low?: string, high = '') => {
    if (low !== undefined) return low <= high ? `${quote(low)}-${quote(high)}` : ''
    return member.length > 1 ? translateClass(member, true) : quote(member)
  })
  // A range that runs backwards is empty.
  return translated === '' ? `[${not ? '' : '^'}\\s\\S]` : `[${not}${translated}]`
}

/** `%d` is a class, `%.` the character itself. */
function translateClass(item: string, isInSet: boolean): string {
  const char = item.slice(1)
  const members = classes[char.toLowerCase()]
  if (members !== undefined && char === char.toLowerCase()) return isInSet ? members : `[${members}]`
  if (members !== undefined && !isInSet) return `[^${members}]`
  if (/\w/.test(char)) throw new SyntaxError(`${item} is not supported`)
  return quote(char)
}

function quote(char: string): string {
  return /\w/.test(char) || char > '\x7f' ? char : `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`
}
