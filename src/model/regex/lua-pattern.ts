// Patterns of Lua (its 5.1 manual, 5.4.1), as Kong's schemas have them (kong/db/schema/init.lua). Tables keep
// them in this form, since the documents are printed from the tables.

const classes: Readonly<Record<string, string>> = {
  a: 'A-Za-z',
  c: '\\x00-\\x1f\\x7f',
  d: '0-9',
  l: 'a-z',
  p: '!-\\/:-@\\[-`{-~',
  s: '\\s',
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

/** Brackets of captures, or an item and how often it is repeated. */
const parts = /([()])|(%.|\[\^?(?:%.|[^%\]])+\]|[^%])([*+?-])?/gs

/**
 * Returns a regular expression in which `.` has to match line breaks.
 * @throws {SyntaxError} as `LuaPattern`
 */
export function regexOf(source: string): string {
  const [, start = '', items = '', end = ''] = /^(\^?)(.*?)((?<!%)\$)?$/s.exec(source) ?? []
  const translated = items.replace(parts, (_, bracket?: string, item = '', repeated = '') => {
    return bracket ?? translateItem(item) + (repeated === '-' ? '*?' : repeated)
  })
  return start + translated + end
}

function translateItem(item: string): string {
  if (item.startsWith('%')) return translateClass(item, false)
  if (item === '.') return item
  if (!item.startsWith('[')) return quote(item)
  const [, not = '', members = ''] = /^\[(\^?)(.*)\]$/s.exec(item) ?? []
  const translated = members.replace(/%.|[[\\]/gs, (member) =>
    member.startsWith('%') ? translateClass(member, true) : quote(member),
  )
  return `[${not}${translated}]`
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
  return /[\w\s]/.test(char) || char > '~' ? char : `\\${char}`
}
