// The JSON reader skips unknown names of enums when it is configured to skip unknown fields. The service
// would then get the default value, so that a filter vanishes or an update resets a field.
import type { Enum, Field, Type } from 'protobufjs'

type Message = Readonly<Record<string, unknown>>

/** These types hold any JSON, whose members are not fields. */
const freeTypes = /^\.google\.protobuf\.(?:Struct|Value|ListValue)$/

/**
 * @param message  JSON that the reader has accepted, so it has the shape of `type` and a bounded depth
 * @throws {Error} for a name that its enum lacks
 */
export function checkEnumNames(type: Type, message: unknown): void {
  if (typeof message !== 'object' || message === null || freeTypes.test(type.fullName)) return
  const members = message as Message
  if (type.fullName === '.google.protobuf.Any') checkPacked(type, members)
  else for (const field of type.fieldsArray) if (field.resolvedType) checkField(field, members)
}

function checkPacked({ root }: Type, message: Message): void {
  const url = message['@type']
  if (typeof url !== 'string') return
  const type = root.lookupType(url.slice(url.lastIndexOf('/') + 1))
  checkEnumNames(type, type.fullName === '.google.protobuf.Any' ? message.value : message)
}

function checkField(field: Field, message: Message): void {
  const type = field.resolvedType as Type | Enum
  for (const value of valuesOf(field, message)) {
    if ('fieldsArray' in type) checkEnumNames(type, value)
    else if (typeof value === 'string' && !Object.hasOwn(type.values, value))
      throw new Error(`${field.name}: expected a name of the enum ${type.name}, got ${JSON.stringify(value)}`)
  }
}

function valuesOf({ name, jsonName, declaringField, repeated, map }: Field, message: Message): unknown[] {
  const keys = declaringField ? [`[${declaringField.fullName.slice(1)}]`] : [name, jsonName]
  const key = keys.find((each) => Object.hasOwn(message, each))
  if (key === undefined) return []
  return repeated || map ? Object.values(message[key] ?? []) : [message[key]]
}
