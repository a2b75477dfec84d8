// Kong accepts two forms that the Protocol Buffers JSON mapping lacks (kong/tools/grpc.lua): a time without a
// zone, which Kong also sends, and `{}` for an empty list, as Lua writes it.
import type { Type } from 'protobufjs'
import { isObject } from '../../../base/json.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { convertMember, parseWithRawNumbers, rawNumbersCost } from './json-numbers.ts'

const mayBeLenient = /\{\s*\}|T[\d:.]+"/
const withoutZone = /^\d{4}-\d\d-\d\dT[\d:.]+$/

/** @throws {SyntaxError} if it is not JSON, {ParseRejected} */
export function toStrictJson(type: Type, json: string, memory: ParseMemory): string {
  if (!mayBeLenient.test(json)) return json
  using _reservation = reserveToParse(memory, json, rawNumbersCost)
  return JSON.stringify(toStrict(type, parseWithRawNumbers(json)))
}

function toStrict(type: Type, message: unknown): unknown {
  if (type.fullName === '.google.protobuf.Timestamp')
    return typeof message === 'string' && withoutZone.test(message) ? `${message}Z` : message
  if (!isObject(message) || type.fullName.startsWith('.google.protobuf.')) return message
  for (const field of type.fieldsArray) {
    const inner = field.resolvedType
    for (const name of new Set([field.name, field.jsonName])) {
      if (field.repeated && isEmptyObject(message[name])) Reflect.set(message, name, [])
      else if (inner && 'fieldsArray' in inner)
        convertMember(message, name, field, (value) => toStrict(inner, value))
    }
  }
  return message
}

function isEmptyObject(value: unknown): boolean {
  return isObject(value) && Object.keys(value).length === 0
}
