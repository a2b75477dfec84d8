// Builds the gRPC request message from the body, the query and the path of a request, as JSON.
import type { Field, Type } from 'protobufjs'
import { parseQuery } from '../../../base/http/query.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { parseWithRawNumbers, rawNumbersCost } from '../../kit/grpc/json-numbers.ts'

export interface RequestParts {
  /** The values of the path template's variables, by field name. */
  readonly variables: ReadonlyMap<string, string>
  /** Each character is one byte. */
  readonly query: string | undefined
  readonly body: Buffer
}

type Message = Record<string, unknown>

/** Limits the depth of a dotted name in the query, as messages can contain themselves. */
const depthMax = 32

/**
 * The path takes precedence over the body and the query: a route may allow a caller to access only
 * `/users/ada`.
 * @param bodyField  the field that receives the body: `*` means the entire message, and undefined ignores the
 *   body
 * @throws {Error} with the reason for the client, {ParseRejected}
 */
export function requestJson(
  type: Type,
  bodyField: string | undefined,
  { variables, query, body }: RequestParts,
  memory: ParseMemory,
): string {
  const text = bodyField === undefined || body.length === 0 ? undefined : new TextDecoder().decode(body)
  using _reservation = reserveToParse(memory, text ?? '', rawNumbersCost)
  const parsedBody = text === undefined ? undefined : parseBody(text)
  const message = bodyField === '*' ? asMessage(parsedBody ?? {}) : {}
  if (bodyField !== '*') addQuery(message, type, query)
  if (bodyField !== '*' && parsedBody !== undefined)
    set(message, fieldsAlong(type, bodyField as string) as Field[], parsedBody)
  for (const [name, text] of variables) setFromStrings(message, fieldsAlong(type, name) as Field[], [text])
  return JSON.stringify(message)
}

/**
 * Returns the fields along a path such as `book.author.id`, or undefined if the message has no such
 * field.
 */
export function fieldsAlong(type: Type, name: string): Field[] | undefined {
  const fields: Field[] = []
  let parent: Type | undefined = type
  for (const part of name.split('.')) {
    const field: Field | undefined = parent?.fieldsArray.find(
      (each) => each.name === part || each.jsonName === part,
    )
    if (!field || fields.push(field) > depthMax) return undefined
    const inner: Field['resolvedType'] = field.repeated || field.map ? null : field.resolvedType
    parent = inner && 'fieldsArray' in inner ? inner : undefined
  }
  return fields
}

function parseBody(text: string): unknown {
  try {
    return parseWithRawNumbers(text)
  } catch (cause) {
    throw new Error(`the body is not JSON: ${(cause as Error).message}`, { cause })
  }
}

/** Other parameters are ignored: they may be meant for plugins, or for caches. */
function addQuery(message: Message, type: Type, query: string | undefined): void {
  const parameters = parseQuery(Buffer.from(query ?? '', 'latin1').toString())
  for (const [name, values] of Object.entries(parameters)) {
    const fields = fieldsAlong(type, name)
    if (!fields) continue
    const bare = isBoolean(fields.at(-1) as Field) ? 'true' : ''
    const texts = [values].flat().map((value) => (value === true ? bare : String(value)))
    setFromStrings(message, fields, texts)
  }
}

function setFromStrings(message: Message, fields: readonly Field[], texts: readonly string[]): void {
  const field = fields.at(-1) as Field
  if (!field.repeated && texts.length > 1) throw new Error(`${field.name} takes one value`)
  const values = texts.map((text) => typed(field, text))
  set(message, fields, field.repeated ? values : values[0])
}

/**
 * Converts a string for a field. The Protocol Buffers JSON format accepts strings for every type except
 * booleans and enum numbers.
 */
function typed(field: Field, text: string): unknown {
  const { resolvedType } = field
  if (isBoolean(field)) return booleans.get(text.toLowerCase()) ?? text
  // In JSON, the names in a field mask must be lowerCamelCase, but clients also send them in the .proto
  // file's snake_case.
  if (resolvedType?.fullName === '.google.protobuf.FieldMask')
    return text.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase())
  return resolvedType && 'valuesById' in resolvedType && /^-?\d+$/.test(text) ? Number(text) : text
}

function isBoolean({ type, resolvedType }: Field): boolean {
  return type === 'bool' || resolvedType?.fullName === '.google.protobuf.BoolValue'
}

const booleans: ReadonlyMap<string, boolean> = new Map([
  ['true', true],
  ['1', true],
  ['false', false],
  ['0', false],
])

/** Replaces the value at the end of `fields`, in either spelling of their names. */
function set(message: Message, [field, ...rest]: readonly Field[], value: unknown): void {
  const { name, jsonName } = field as Field
  const existingKey = [name, jsonName].find((key) => Object.hasOwn(message, key))
  const inner = rest.length === 0 ? undefined : asMessage((existingKey && message[existingKey]) ?? {})
  if (inner) set(inner, rest, value)
  delete message[jsonName]
  message[name] = inner ?? value
}

function asMessage(value: unknown): Message {
  if (Object.getPrototypeOf(value) !== Object.prototype)
    throw new Error('a message must be an object of JSON')
  return value as Message
}
