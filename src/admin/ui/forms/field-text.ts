// Converts between field values and the text that users type. A list has one element per line, and a map has
// one `name: value` per line. Other structures use JSON.
//
// A form stores what it shows, so a value is shown in a notation only if parsing that text gives the same
// value.
import { isObject, type Json } from '../../../base/json.ts'
import type { FieldSchema, FormField } from './form-field.ts'

/**
 * With `boxes`, each member of a list or map has a control of its own. The other notations use a single text
 * input.
 */
export type Notation = 'line' | 'block' | 'list' | 'addresses' | 'map' | 'boxes' | 'json'

/** A member of a map, or of a list, where it has no name. */
export interface Box {
  readonly name: string
  readonly text: string
}

export class TextInvalid extends Error {}

/** No member of these lists can have a comma, so commas separate them, too. */
const commaLists = /(^|\.)(hosts|snis|tags|methods|ca_certificates|scopes|\w*_names)$/

/**
 * These lists hold header names, but in a custom plugin they can hold entire header lines such as `Accept: a,
 * b`.
 */
const headerLists = /_headers$/

/** Returns the simplest notation that preserves the value. JSON preserves every value. */
export function notationOf(field: FormField, value: Json): Notation {
  // Booleans and references have controls of their own.
  if (field.type === 'boolean' || field.type === 'foreign') return 'line'
  const isEmpty = ['null', '""', '[]', '{}'].includes(JSON.stringify(value))
  return notationsOf(field).find((notation) => isEmpty || roundTrips(notation, field, value)) ?? 'json'
}

function notationsOf({ type, elements, values, hasCode, hasLines }: FormField): readonly Notation[] {
  const isScalar = (field: FieldSchema | undefined) =>
    ['string', 'integer', 'number'].includes(field?.type ?? '')
  if (hasCode) return ['boxes']
  if (elements?.fields?.flatMap(Object.keys).join() === 'ip,port') return ['addresses']
  const boxes = (elements ?? values)?.type === 'string' ? (['boxes'] as const) : []
  if (type === 'array' || type === 'set') return isScalar(elements) ? ['list', ...boxes] : []
  if (type === 'map') return isScalar(values?.elements ?? values) ? ['map', ...boxes] : []
  return hasLines ? ['block'] : ['line', 'block']
}

function roundTrips(notation: Notation, field: FormField, value: Json): boolean {
  try {
    return JSON.stringify(readBack(notation, field, value)) === JSON.stringify(value)
  } catch (error) {
    if (error instanceof TextInvalid) return false
    throw error
  }
}

/**
 * Simulates a round trip through the form. Browsers drop line breaks in a single-line input, and normalize
 * all others to LF.
 */
function readBack(notation: Notation, field: FormField, value: Json): Json {
  const inLine = (text: string) => text.replace(/[\r\n]/g, '')
  const inBlock = (text: string) => withLineEndsOf(text, text.replace(/\r\n?/g, '\n'))
  if (notation === 'boxes')
    return parseBoxes(
      field,
      boxesOf(value).map(({ name, text }) => ({ name: inLine(name), text: inBlock(text) })),
    )
  const text = formatValue(field, value, notation)
  return parseText(field, notation === 'line' ? inLine(text) : inBlock(text), notation)
}

/** Restores Windows line endings in typed text, if the control was filled with them. */
export function withLineEndsOf(before: string, typed: string): string {
  return before.includes('\r\n') ? typed.replaceAll('\n', '\r\n') : typed
}

export function formatValue(field: FormField, value: Json, notation: Notation): string {
  if (value === null) return ''
  switch (notation) {
    case 'list':
      return [value].flat().join(field.elements?.type === 'string' ? '\n' : ', ')
    case 'addresses':
      return [value].flat().map(formatAddress).join('\n')
    case 'map':
      return Object.entries(isObject(value) ? value : {})
        .flatMap(([name, values]) => [values].flat().map((one) => `${name}: ${one}`))
        .join('\n')
    case 'boxes':
      return boxesOf(value)
        .map(({ name, text }) => (name === '' ? text : `${name}: ${text}`))
        .join('\n\n')
    case 'json':
      return JSON.stringify(value, null, 2)
    default:
      return String(value)
  }
}

export function boxesOf(value: Json): readonly Box[] {
  if (Array.isArray(value)) return value.map((text) => ({ name: '', text: String(text) }))
  return Object.entries(isObject(value) ? value : {}).map(([name, text]) => ({ name, text: String(text) }))
}

/**
 * Leaves it to the Admin API to reject values of a wrong type.
 * @throws {TextInvalid}
 */
export function parseText(field: FormField, text: string, notation: Notation): Json {
  if (text.trim() === '') return emptyValueOf(field)
  switch (notation) {
    case 'list': {
      const hasNames = commaLists.test(field.path) || (headerLists.test(field.path) && !text.includes(':'))
      const hasCommas = field.elements?.type !== 'string' || hasNames
      return splitText(text, hasCommas ? /[\n,]/ : /\n/).map((line) => parseScalar(field.elements, line))
    }
    case 'addresses':
      return splitText(text, /[\n,]/).map(parseAddress)
    case 'map':
      return parseMap(field.values, splitText(text, /\n/))
    case 'json':
      return parseJson(text)
    case 'line':
      // Leading and trailing spaces may be part of a secret, but no client could send them around an API key.
      return parseScalar(field, field.encrypted && field.path !== 'key' ? text : text.trim())
    default:
      return text
  }
}

/**
 * Leaves out empty boxes.
 * @throws {TextInvalid}
 */
export function parseBoxes(field: FormField, boxes: readonly Box[]): Json {
  const filled = boxes.filter(({ name, text }) => name !== '' || text.trim() !== '')
  if (filled.length === 0) return emptyValueOf(field)
  if (field.type !== 'map') return filled.map(({ text }) => text)
  const names = filled.map(({ name }) => name)
  if (names.includes('')) throw new TextInvalid('Each value needs a name')
  const repeated = names.find((name, i) => names.indexOf(name) !== i)
  if (repeated) throw new TextInvalid(`The name “${repeated}” is used twice`)
  return Object.fromEntries(filled.map(({ name, text }) => [name, text]))
}

/** A required list may be empty, but not null. */
function emptyValueOf(field: FormField): Json {
  return Array.isArray(field.default) && field.default.length === 0 ? [] : null
}

function splitText(text: string, separator: RegExp): string[] {
  return text.split(separator).flatMap((part) => part.trim() || [])
}

function parseScalar(field: FieldSchema | undefined, text: string): Json {
  return field?.type !== 'string' && Number.isFinite(Number(text)) ? parseNumber(text) : text
}

/**
 * Rejects an integer that is too large to be stored exactly.
 * @throws {TextInvalid}
 */
function parseNumber(text: string): number {
  const number = Number(text)
  const isRounded = /^[+-]?\d+$/.test(text) && !Number.isSafeInteger(number) && String(number) !== text
  if (isRounded) throw new TextInvalid(`${text} has too many digits to be stored exactly`)
  return number
}

/** @throws {TextInvalid} */
function parseJson(text: string): Json {
  // Older browsers do not pass the source of a value.
  const exact = (_name: string, value: Json, { source }: { source?: string } = {}) =>
    typeof value === 'number' && source ? parseNumber(source) : value
  try {
    return JSON.parse(text, exact)
  } catch (error) {
    throw error instanceof TextInvalid ? error : new TextInvalid(`Invalid JSON: ${(error as Error).message}`)
  }
}

function formatAddress(address: Json): string {
  const { ip = null, port = null } = isObject(address) ? address : {}
  if (ip === null || port === null) return String(ip ?? port)
  return String(ip).includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`
}

/** An IPv6 address needs brackets to have a port. */
function parseAddress(text: string): Json {
  const [, ip = text, port] =
    /^\[(.+)\](?::(\d+))?$/.exec(text) ?? /^([^:]*):(\d+)$/.exec(text) ?? /^()(\d+)$/.exec(text) ?? []
  return { ip: ip || null, port: port === undefined ? null : Number(port) }
}

function parseMap(values: FieldSchema | undefined, lines: readonly string[]): Json {
  const map = new Map<string, Json>()
  for (const line of lines) {
    const [, name, text = ''] = /^([^:]+?)\s*:\s*(.*)$/.exec(line) ?? []
    if (name === undefined) throw new TextInvalid(`“${line}” must have the form “name: value”`)
    if (map.has(name) && !values?.elements) throw new TextInvalid(`The name “${name}” is used twice`)
    const value = parseScalar(values?.elements ?? values, text)
    map.set(name, values?.elements ? [...((map.get(name) ?? []) as Json[]), value] : value)
  }
  return Object.fromEntries(map)
}
