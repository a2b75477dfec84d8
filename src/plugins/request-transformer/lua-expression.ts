// Lua expressions as templates have them: values of the request, texts and numbers, with operators and the usual methods
// of strings. They become functions; no Lua runs.
import { regexOf } from '../../gateway/lua-pattern.ts'
import { compileProgram } from '../pattern.ts'

/** Undefined is Lua's nil. */
export type Value = string | number | boolean | undefined

/** Parts of a request that expressions can read, by name. */
export interface Tables {
  readonly headers: (name: string) => Value
  readonly query_params: (name: string) => Value
  readonly uri_captures: (name: string) => Value
}

export interface Expression {
  (tables: Tables): Value
  /** The value of a literal. */
  readonly constant?: Value
}

const supported =
  'supported are headers, query_params and uri_captures, such as headers["x-user"] or "none", the operators and, or, not, .. and comparisons, and the methods lower, upper, len, sub, match, find and gsub'

/** Brackets and `not` within each other, as the stack bears them. */
const depthMax = 50

/**
 * Reads the expression that starts at `from`, up to the bracket that closes it.
 * @returns  the expression, and the index after the bracket
 * @throws {SyntaxError}
 */
export function parseExpression(text: string, from: number): [expression: Expression, end: number] {
  const parser = new Parser(text, from)
  const expression = parser.parse()
  parser.expect(')')
  return [expression, parser.at]
}

const tokens =
  /\s*(?:(?<text>"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|(?<number>-?\d+(?:\.\d+)?)|(?<word>\w+)|(?<sign>\.\.|[=~<>]=|\$\(|[^\s]))/suy

/** Names after a dot may have hyphens, as headers do: there is no subtraction. */
const member = /\s*([\w-]+)/y

type TokenKind = 'text' | 'number' | 'word' | 'sign'

class Parser {
  at: number
  readonly #text: string
  #depth = 0

  constructor(text: string, at: number) {
    this.#text = text
    this.at = at
  }

  parse(): Expression {
    return this.#chain(
      () =>
        this.#chain(
          () => this.#comparison(),
          'and',
          (left, right) => (tables) => {
            const value = left(tables)
            return isTrue(value) ? right(tables) : value
          },
        ),
      'or',
      (left, right) => (tables) => {
        const value = left(tables)
        return isTrue(value) ? value : right(tables)
      },
    )
  }

  expect(sign: string): void {
    if (!this.#take(sign)) throw this.#unexpected()
  }

  #chain(
    operand: () => Expression,
    operator: string,
    join: (left: Expression, right: Expression) => Expression,
  ): Expression {
    let left = operand()
    while (this.#take(operator)) left = join(left, operand())
    return left
  }

  #comparison(): Expression {
    const left = this.#joined()
    const operator = Object.keys(comparisons).find((operator) => this.#take(operator))
    if (operator === undefined) return left
    const right = this.#joined()
    const compare = comparisons[operator] as (left: Value, right: Value) => boolean
    return (tables) => compare(left(tables), right(tables))
  }

  #joined(): Expression {
    return this.#chain(
      () => this.#operand(),
      '..',
      (left, right) => (tables) => textOf(left(tables)) + textOf(right(tables)),
    )
  }

  #operand(): Expression {
    if (++this.#depth > depthMax) throw new SyntaxError(`a template has more than ${depthMax} levels`)
    const operand = this.#operandWithin()
    this.#depth--
    return operand
  }

  #operandWithin(): Expression {
    if (this.#take('not')) {
      const operand = this.#operand()
      return (tables) => !isTrue(operand(tables))
    }
    if (this.#take('#')) {
      const operand = this.#operand()
      return (tables) => textOf(operand(tables)).length
    }
    let operand = this.#primary()
    for (;;) {
      if (this.#take(':')) {
        const name = this.#next('word')
        this.expect('(')
        operand = this.#call(name, [operand, ...this.#arguments()])
      } else if (this.#take('.')) {
        operand = memberOfText(operand, this.#next('word'))
      } else {
        return operand
      }
    }
  }

  #primary(): Expression {
    // People nest templates: `$(headers.a or $(headers.b))`.
    if (this.#take('(') || this.#take('$(')) {
      const inner = this.parse()
      this.expect(')')
      return inner
    }
    const text = this.#read('text')
    if (text !== undefined) return literal(unquoted(text))
    const number = this.#read('number')
    if (number !== undefined) return literal(Number(number))
    const start = this.at
    const word = this.#next('word')
    if (Object.hasOwn(constants, word)) return literal(constants[word])
    if (word === 'tostring' && this.#take('(')) return this.#call(word, this.#arguments())
    if (word === 'string' && this.#take('.')) {
      const name = this.#next('word')
      this.expect('(')
      return this.#call(name, this.#arguments())
    }
    if (word === 'headers' || word === 'query_params' || word === 'uri_captures') return this.#member(word)
    this.at = start
    throw this.#unexpected()
  }

  #member(table: keyof Tables): Expression {
    if (this.#take('[')) {
      const name = this.parse()
      this.expect(']')
      return (tables) => tables[table](textOf(name(tables)))
    }
    this.expect('.')
    member.lastIndex = this.at
    const name = member.exec(this.#text)?.[1]
    if (name === undefined) throw this.#unexpected()
    this.at = member.lastIndex
    return (tables) => tables[table](name)
  }

  /** Reads up to the closing bracket. */
  #arguments(): Expression[] {
    const all: Expression[] = []
    while (!this.#take(')')) {
      if (all.length > 0) this.expect(',')
      all.push(this.parse())
    }
    return all
  }

  #call(name: string, [subject, ...others]: readonly Expression[]): Expression {
    const make = Object.hasOwn(functions, name) ? functions[name] : undefined
    if (!make || !subject) throw new SyntaxError(`${name} is not supported; ${supported}`)
    const apply = make(others)
    return (tables) => apply(textOf(subject(tables)), ...others.map((other) => other(tables)))
  }

  #take(token: string): boolean {
    const [end, found] = this.#peek()
    if (found.sign !== token && found.word !== token) return false
    this.at = end
    return true
  }

  #read(kind: TokenKind): string | undefined {
    const [end, { [kind]: found }] = this.#peek()
    if (found !== undefined) this.at = end
    return found
  }

  #next(kind: TokenKind): string {
    const found = this.#read(kind)
    if (found === undefined) throw this.#unexpected()
    return found
  }

  #peek(): [end: number, Partial<Record<TokenKind, string>>] {
    tokens.lastIndex = this.at
    const groups = tokens.exec(this.#text)?.groups ?? {}
    return [tokens.lastIndex, groups]
  }

  #unexpected(): SyntaxError {
    const found = Object.values(this.#peek()[1]).find((text) => text !== undefined)
    const fault = found === undefined ? 'a closing bracket is missing' : `'${found}' is not expected`
    return new SyntaxError(`${fault}; ${supported}`)
  }
}

const constants: Readonly<Record<string, Value>> = { true: true, false: false, nil: undefined }

const comparisons: Readonly<Record<string, (left: Value, right: Value) => boolean>> = {
  '==': (left, right) => left === right,
  '~=': (left, right) => left !== right,
  '<=': (left, right) => order(left, right) <= 0,
  '>=': (left, right) => order(left, right) >= 0,
  '<': (left, right) => order(left, right) < 0,
  '>': (left, right) => order(left, right) > 0,
}

type Apply = (text: string, ...others: Value[]) => Value

/** Each gets the arguments behind the text, since patterns are compiled once. */
const functions: Readonly<Record<string, (others: readonly Expression[]) => Apply>> = {
  tostring: () => String,
  lower: () => (text) => text.toLowerCase(),
  upper: () => (text) => text.toUpperCase(),
  len: () => (text) => text.length,
  sub: () => (text, from, to) => part(text, Number(from ?? 1), Number(to ?? -1)),
  match([pattern]) {
    const program = programOf(pattern)
    return (text) => {
      const matcher = program.matcher(text)
      if (!matcher.find()) return undefined
      return matcher.group(matcher.groupCount() > 0 ? 1 : 0) ?? undefined
    }
  },
  find([pattern, , isPlain]) {
    const plain = isPlain?.constant === true ? String(pattern?.constant) : undefined
    const program = plain === undefined ? programOf(pattern) : undefined
    return (text) => {
      if (!program) return text.indexOf(plain as string) + 1 || undefined
      const matcher = program.matcher(text)
      return matcher.find() ? matcher.start() + 1 : undefined
    }
  },
  gsub([pattern]) {
    const program = programOf(pattern)
    return (text, _, replacement) => {
      const matcher = program.matcher(text)
      // Without groups, `%1` is the whole match as well.
      const group = (found: readonly string[], digit: number) =>
        found[digit <= matcher.groupCount() ? digit : 0] ?? ''
      return matcher.replaceAll((...found: string[]) =>
        textOf(replacement).replace(/%(.)/gs, (_, char) => (/\d/.test(char) ? group(found, +char) : char)),
      )
    }
  },
}

/** Clients choose the text, so patterns have to run in linear time. */
function programOf(pattern: Expression | undefined): ReturnType<typeof compileProgram> {
  if (typeof pattern?.constant !== 'string') throw new SyntaxError('a pattern has to be a text in quotes')
  return compileProgram(`(?s)${regexOf(pattern.constant)}`)
}

/** In Lua, indexing a string gives nil, and indexing another value is an error. */
function memberOfText(subject: Expression, name: string): Expression {
  return (tables) => {
    const value = subject(tables)
    if (typeof value === 'string') return undefined
    throw new TypeError(`a template reads the member ${name} of ${value ?? 'nil'}`)
  }
}

function literal(value: Value): Expression {
  return Object.assign(() => value, { constant: value })
}

function unquoted(text: string): string {
  return text
    .slice(1, -1)
    .replace(/\\(.)/gs, (_, char) => ({ n: '\n', r: '\r', t: '\t' })[char as 'n'] ?? char)
}

function isTrue(value: Value): boolean {
  return value !== undefined && value !== false
}

/** @throws {TypeError} as Lua does */
function textOf(value: Value): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number') return String(value)
  throw new TypeError(`a template needs a text, got ${value === undefined ? 'nil' : value}`)
}

/** @throws {TypeError} as Lua does */
function order(left: Value, right: Value): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right
  if (typeof left !== 'string' || typeof right !== 'string')
    throw new TypeError(`a template compares ${typeof left} with ${typeof right}`)
  return left < right ? -1 : Number(left > right)
}

/** Counts from 1, and from -1 at the end. */
function part(text: string, from: number, to: number): string {
  const start = from < 0 ? Math.max(text.length + from, 0) : Math.max(from - 1, 0)
  return text.slice(start, to < 0 ? Math.max(text.length + to + 1, 0) : to)
}
