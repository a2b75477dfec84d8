// Values with `$(expression)` in them.
import { Refusal } from '../../plugin-api/plugin.ts'
import { type ParsedExpression, parseExpression, type Tables } from './lua-expression.ts'
import type { Value } from './lua-functions.ts'

/** Returns the text for a request. @throws {TypeError} for an expression that fails */
export type Template = (tables: Tables) => string

/** Encodes what an expression gives. @param before  the fixed text of the template up to the expression */
type Encode = (value: string, before: string) => string

/** @throws {SyntaxError} */
export function parseTemplate(text: string, encode: Encode = String): Template {
  const parts = partsOf(text)
  if (parts.length === 1) return () => text
  let fixed = ''
  const templates = parts.map((part): Template => {
    const before = fixed
    if (typeof part !== 'string') return (tables) => encode(textOf(part.expression(tables)), before)
    fixed += part
    return () => part
  })
  return (tables) => templates.map((template) => template(tables)).join('')
}

/** @param text  a valid template */
export function warnOfTemplate(text: string): string | undefined {
  return partsOf(text).flatMap((part) => (typeof part === 'string' ? [] : part.warnings))[0]
}

function partsOf(text: string): (string | ParsedExpression)[] {
  const parts: (string | ParsedExpression)[] = []
  let at = 0
  for (let start = text.indexOf('$('); start >= 0; start = text.indexOf('$(', at)) {
    const parsed = parseExpression(text, start + 2)
    parts.push(text.slice(at, start), parsed)
    at = parsed.end
  }
  return [...parts, text.slice(at)]
}

function textOf(value: Value): string {
  return value === undefined || value === false ? '' : String(value)
}

/**
 * Encodes a value for `replace.uri`. In the path it must not start a query or leave its directory, and as the value of
 * a parameter it must not add another one.
 * @throws {Refusal} for `..` between slashes
 */
export function encodeForUri(value: string, before: string): string {
  const isInQuery = before.includes('?')
  if (!isInQuery && dotSegment.test(value)) throw new Refusal(400, 'Bad request')
  const encoded = value.replace(/%(?![\da-f]{2})|[?#]/gi, encodeURIComponent)
  return isInQuery && /=[^&?]*$/.test(before) ? encoded.replace(/[&;+]/g, encodeURIComponent) : encoded
}

/** In each way to write it: some services decode slashes and backslashes, and servlet containers drop text after `;`. */
const dotSegment = /(?:^|[/\\]|%2f|%5c)(?:\.|%2e){1,2}(?:$|[/\\;]|%2f|%5c|%3b)/i
