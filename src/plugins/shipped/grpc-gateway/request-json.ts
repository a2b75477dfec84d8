// Gathers the message of a call from the body, the query and the path of a request, as JSON.
import type { Field, Type } from 'protobufjs'
import { parseQuery } from '../../../base/http/query.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { parseWithRawNumbers, rawNumbersCost } from '../../kit/grpc/json-numbers.ts'

export interface RequestParts {
  /** By the names of fields. */
  readonly variables: ReadonlyMap<string, string>
  /** Each character is one byte. */
  readonly query: string | undefined
  readonly body: Buffer
}

type Message = Record<string, unknown>

/** Bounds the work for a name in the query, as messages can contain themselves. */
const depthMax = 32

/**
 * The path wins over the body and the query: a route may admit a caller to `/users/ada` alone.
 * @param bodyField  takes the body: `*` stands for the whole message, and undefined ignores the body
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
  const given = text === undefined ? undefined : parseBody(text)
  const message = bodyField === '*' ? asMessage(given ?? {}) : {}
  if (bodyField !== '*') addQuery(message, type, query)
  if (bodyField !== '*' && given !== undefined)
    set(message, fieldsAlong(type, bodyField as string) as Field[], given)
  for (const [name, text] of variables) setTexts(message, fieldsAlong(type, name) as Field[], [text])
  return JSON.stringify(message)
}

/**
 * Returns the fields that a name such as `book.author.id` passes, or undefined if the message has no such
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
    setTexts(message, fields, texts)
  }
}

function setTexts(message: Message, fields: readonly Field[], texts: readonly string[]): void {
  const field = fields.at(-1) as Field
  if (!field.repeated && texts.length > 1) throw new Error(`${field.name} takes one value`)
  const values = texts.map((text) => typed(field, text))
  set(message, fields, field.repeated ? values : values[0])
}

/** JSON of Protocol Buffers takes text for every type but booleans and the numbers of an enum. */
function typed(field: Field, text: string): unknown {
  const { resolvedType } = field
  if (isBoolean(field)) return booleans.get(text.toLowerCase()) ?? text
  // JSON has the names of a mask in lowerCamelCase alone, but clients also write them as the file does.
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
  const before = [name, jsonName].find((key) => Object.hasOwn(message, key))
  const inner = rest.length === 0 ? undefined : asMessage((before && message[before]) ?? {})
  if (inner) set(inner, rest, value)
  delete message[jsonName]
  message[name] = inner ?? value
}

function asMessage(value: unknown): Message {
  if (Object.getPrototypeOf(value) !== Object.prototype)
    throw new Error('a message must be an object of JSON')
  return value as Message
}
