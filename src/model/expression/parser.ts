// Parses the `expression` of a route, and checks its types. The grammar is Kong's (src/parser.rs of
// atc-router), in which `||` binds tighter than `&&`:
//
//   expression  = choice { "&&" choice }
//   choice      = term { "||" term }
//   term        = [ "!" ] "(" expression ")" | left operator literal
//   left        = field | ( "lower" | "any" ) "(" left ")"
import { normalizeHostName } from '../../base/net/host-name.ts'
import type { Comparison, Expression, Junction, Operator, Test } from './expression.ts'
import { readLiteral } from './literal.ts'
import { Scanner } from './scanner.ts'
import { parseSubject, type Subject, type ValueType } from './subjects.ts'
import { valueRegexOf } from './value-regex.ts'

/**
 * The maximum nesting of parentheses. Parsing and matching recurse, so a deeper expression could exhaust the
 * stack.
 */
const depthMax = 200

const operators: Readonly<Record<ValueType, readonly Operator[]>> = {
  text: ['==', '!=', '^=', '=^', '~', 'contains'],
  integer: ['==', '!=', '<=', '<', '>=', '>'],
  address: ['==', '!=', 'in', 'not in'],
}

const word = /[a-zA-Z][\w.]*/y

/** Returns the tree, or the first error. Regular expressions are compiled later, at their first use. */
export function parseExpression(text: string): Expression | SyntaxError {
  const scanner = new Scanner(text)
  try {
    const expression = readExpression(scanner, 0)
    return scanner.isAtEnd ? expression : scanner.unexpected('&& or ||')
  } catch (error) {
    if (error instanceof SyntaxError) return error
    throw error
  }
}

function readExpression(scanner: Scanner, depth: number): Expression {
  if (depth > depthMax) throw new SyntaxError(`parentheses are nested more than ${depthMax} levels deep`)
  const readChoice = () => readJunction(scanner, 'or', () => readTerm(scanner, depth))
  return readJunction(scanner, 'and', readChoice)
}

function readJunction(scanner: Scanner, kind: Junction['kind'], readPart: () => Expression): Expression {
  const { position } = scanner
  const parts = [readPart()]
  while (scanner.take(kind === 'and' ? '&&' : '||')) parts.push(readPart())
  if (parts.length === 1) return parts[0] as Expression
  return { kind, parts, source: scanner.textSince(position), isEnclosed: false }
}

function readTerm(scanner: Scanner, depth: number): Expression {
  const { position } = scanner
  const isNegated = scanner.take('!') !== undefined
  if (isNegated) scanner.require('(', '( after !')
  else if (!scanner.take('(')) return readComparison(scanner)
  const part = readExpression(scanner, depth + 1)
  scanner.require(')', '&&, || or )')
  const source = scanner.textSince(position)
  if (isNegated) return { kind: 'not', part, source }
  return 'parts' in part ? { ...part, source, isEnclosed: true } : part
}

function readComparison(scanner: Scanner): Comparison {
  const { position } = scanner
  const { subject, isLower, isAny } = readLeft(scanner)
  const test = readTest(scanner, subject)
  return { kind: 'comparison', subject, isLower, isAny, ...test, source: scanner.textSince(position) }
}

function readLeft(scanner: Scanner): Pick<Comparison, 'subject' | 'isLower' | 'isAny'> {
  const functions: string[] = []
  const readName = () => scanner.require(word, 'a field such as http.path')
  let name = readName()
  for (; scanner.take('('); name = readName()) {
    if (name !== 'lower' && name !== 'any')
      throw new SyntaxError(`${name} is not a function: the available functions are lower and any`)
    functions.push(name)
  }
  const subject = parseSubject(name)
  if (subject.name === 'http.headers' && scanner.take('-'))
    throw new SyntaxError('replace each - in a header name with _')
  for (const _ of functions) scanner.require(')', ')')
  const isLower = functions.includes('lower')
  if (isLower && subject.type !== 'text')
    throw new SyntaxError(`lower requires a string, but ${name} is not a string`)
  return { subject, isLower, isAny: functions.includes('any') }
}

function readTest(scanner: Scanner, { name, type }: Subject): Test {
  const possible = operators[type]
  const operator = possible.find((candidate) => scanner.take(candidate))
  if (!operator) throw scanner.unexpected(`one of ${possible.join(', ')}`)
  const literal = readLiteral(scanner, operator === 'in' || operator === 'not in' ? 'range' : type)
  const isName = name === 'http.host' || name === 'tls.sni'
  if (operator === '~')
    return { operator, operand: valueRegexOf(isName ? nameRegex(String(literal)) : String(literal)) }
  return { operator, operand: isName ? nameOperand(operator, String(literal)) : literal } as Test
}

/**
 * Makes the regex for a host name case-insensitive. The flag is only added if it has capitals, since the
 * router's index can't use the literals of an expression with that flag.
 */
function nameRegex(regex: string): string {
  return /[A-Z]/.test(regex.replace(/\\./g, '')) ? `(?i)${regex}` : regex
}

/**
 * A request's host names are compared in lower case and without a trailing dot, so the operand gets the
 * same form.
 */
function nameOperand(operator: Operator, text: string): string {
  return operator === '^=' || operator === 'contains' ? text.toLowerCase() : normalizeHostName(text)
}
