// The subset of Lua expressions that templates support: request values, strings and numbers, with operators
// and the common string methods. Expressions are compiled to JavaScript functions, so they need no Lua
// runtime. This subset must not grow, because migrations/gateway/0011_lua_fields.ts describes it too.
//
// Wherever Lua returns a value, the subset returns the same value, except as documented at `Tables`. It also
// accepts some expressions that Lua rejects, such as `headers.x-user`.
import { parseString } from '../../lua/literals.ts'
import { functions, isTrue, luaToString, requireString, type Value } from './lua-functions.ts'

/**
 * Parts of a request that expressions can read, by name. Names and values have one character for each byte.
 * Where Lua has a table, a repeated header is one list here, and a repeated parameter is its first value.
 * The headers that the gateway removes are missing, such as an untrusted client's `X-Forwarded-Proto`.
 */
export interface Tables {
  readonly headers: (name: string) => Value
  readonly query_params: (name: string) => Value
  readonly uri_captures: (name: string) => Value
}

export interface Expression {
  (tables: Tables): Value
  /** The value of a literal. */
  readonly constant?: Value
  /** All results of a call. They are used only if the call is the last argument of another call. */
  readonly results?: (tables: Tables) => Value[]
}

/** The maximum nesting of parentheses and `not`, which prevents a stack overflow. */
const depthMax = 50

export interface ParsedExpression {
  readonly expression: Expression
  /** The index after its closing bracket. */
  readonly end: number
  /** Warnings about parts that are valid, but never return a value. */
  readonly warnings: readonly string[]
}

/**
 * Reads the expression that starts at `from`, up to the bracket that closes it.
 * @throws {SyntaxError}
 */
export function parseExpression(text: string, from: number): ParsedExpression {
  const parser = new Parser(text, from)
  const expression = parser.parse()
  parser.expect(')')
  return { expression, end: parser.at, warnings: parser.warnings }
}

const tokens =
  /\s*(?:(?<text>"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|(?<number>-?\d+(?:\.\d+)?)|(?<word>\w+)|(?<sign>\.\.|[=~<>]=|\$\(|[^\s]))/suy

/** Names after a dot may have hyphens, as headers do: there is no subtraction. */
const member = /\s*([\w-]+)/y

type TokenKind = 'text' | 'number' | 'word' | 'sign'

class Parser {
  at: number
  readonly warnings: string[] = []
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
    const left = this.#concatenation()
    const operator = Object.keys(comparisons).find((operator) => this.#take(operator))
    if (operator === undefined) return left
    const right = this.#concatenation()
    const compare = comparisons[operator] as (left: Value, right: Value) => boolean
    return (tables) => compare(left(tables), right(tables))
  }

  #concatenation(): Expression {
    return this.#chain(
      () => this.#operand(),
      '..',
      (left, right) => (tables) => requireString(left(tables)) + requireString(right(tables)),
    )
  }

  #operand(): Expression {
    if (++this.#depth > depthMax)
      throw new SyntaxError(`a template is nested more than ${depthMax} levels deep`)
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
      return (tables) => requireString(operand(tables)).length
    }
    let operand = this.#primary()
    for (;;) {
      if (this.#take(':')) {
        const name = this.#next('word')
        this.expect('(')
        operand = this.#call(name, [operand, ...this.#arguments()])
      } else if (this.#take('.')) {
        const name = this.#next('word')
        this.warnings.push(
          `.${name} reads a member of a string, which returns nothing, or causes a 500 if the string is missing; write names that contain a dot like headers["a.b"]`,
        )
        operand = memberOfString(operand, name)
      } else {
        return operand
      }
    }
  }

  #primary(): Expression {
    // Users nest templates: `$(headers.a or $(headers.b))`.
    if (this.#take('(') || this.#take('$(')) {
      const inner = this.parse()
      this.expect(')')
      return inner.results ? (tables) => inner(tables) : inner
    }
    const text = this.#read('text')
    if (text !== undefined) return literal(parseString(text))
    const number = this.#read('number')
    if (number !== undefined) return literal(Number(number))
    const start = this.at
    const word = this.#next('word')
    if (Object.hasOwn(constants, word)) return literal(constants[word])
    if (word === 'tostring' && this.#take('(')) {
      const value = this.parse()
      this.expect(')')
      return (tables) => luaToString(value(tables))
    }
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
      return (tables) => {
        const key = name(tables)
        return key === undefined || typeof key === 'boolean' ? undefined : tables[table](requireString(key))
      }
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

  #call(name: string, args: readonly Expression[]): Expression {
    const [subject, ...others] = args
    const createApply = Object.hasOwn(functions, name) ? functions[name] : undefined
    if (!createApply || !subject) throw new SyntaxError(`${name} is not supported`)
    const apply = createApply(others.map(({ constant }) => constant))
    const results = (tables: Tables) => {
      const [text, ...values] = args.flatMap((one, i) =>
        one.results && i === args.length - 1 ? one.results(tables) : [one(tables)],
      )
      return apply(requireString(text), ...values)
    }
    return Object.assign((tables: Tables) => results(tables)[0], { results })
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
    return new SyntaxError(`unsupported syntax at position ${this.at}`)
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

/** In Lua, indexing a string gives nil, and indexing another value is an error. */
function memberOfString(subject: Expression, name: string): Expression {
  return (tables) => {
    const value = subject(tables)
    if (typeof value === 'string') return undefined
    throw new TypeError(`a template reads the member ${name} of ${value ?? 'nil'}`)
  }
}

function literal(value: Value): Expression {
  return Object.assign(() => value, { constant: value })
}

/** @throws {TypeError} as Lua does */
function order(left: Value, right: Value): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right
  if (typeof left !== 'string' || typeof right !== 'string')
    throw new TypeError(`a template compares ${typeof left} with ${typeof right}`)
  return left < right ? -1 : Number(left > right)
}
