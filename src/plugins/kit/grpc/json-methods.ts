// Translates the messages of a service between JSON and Protocol Buffers.
import type {
  IConversionOptions,
  Method,
  NamespaceBase,
  ReflectionObject,
  Root,
  Service,
  Type,
} from 'protobufjs'
import { parseJsonBody } from '../../../base/parsing/json-body.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { checkEnumNames } from './enum-names.ts'
import { quoteLongIntegers, shortenFloats } from './json-numbers.ts'
import { toStrictJson } from './lenient-json.ts'
import { encodingCost, MessageCosts } from './message-costs.ts'
import { readProto } from './proto-file.ts'

export interface JsonMethod {
  readonly definition: Method
  /** The type of its request. */
  readonly input: Type
  /** True if it can respond with several messages. */
  readonly isStream: boolean
  /** @throws {Error} if it is not JSON of the method's request, {ParseRejected} */
  encodeRequest(json: string, memory: ParseMemory): Uint8Array
  /** @throws {Error} if it is not a response of the method, {ParseRejected} */
  decodeResponse(message: Uint8Array, memory: ParseMemory): string
}

/** By path, e.g. `/helloworld.Greeter/SayHello`. */
export type JsonMethods = ReadonlyMap<string, JsonMethod>

type ProtoJson = typeof import('protobufjs/ext/protojson.js')

/** @throws {Error} as `readProto`, and for a file without services */
export async function readMethods(path: string): Promise<JsonMethods> {
  const root = await readProto(path)
  const { default: protoJson } = await import('protobufjs/ext/protojson.js')
  const definitions = definitionsIn(root)
  const types = definitions.filter((each) => 'fieldsArray' in each) as Type[]
  const costs = new MessageCosts(types)
  for (const type of types) writeFloats(type)
  writeGoogleTypes(root, protoJson)
  const readMessage = (type: Type, json: string, memory: ParseMemory) => {
    using _reservation = reserveToParse(memory, json, () => costs.readingCost(json))
    return protoJson.fromJsonString(type, json, fromJson)
  }
  const services = definitions.filter((each) => 'methodsArray' in each) as Service[]
  const methods = services.flatMap((service) =>
    service.methodsArray.map((method) => {
      const [input, output] = [method.resolvedRequestType as Type, method.resolvedResponseType as Type]
      const translator: JsonMethod = {
        definition: method,
        input,
        isStream: method.responseStream === true,
        encodeRequest: (given, memory) => {
          const json = toStrictJson(input, given, memory)
          const message = readMessage(input, quoteLongIntegers(input, json, memory), memory)
          checkEnumNames(input, parseJsonBody(json, memory))
          using _reservation = reserveToParse(memory, json, encodingCost)
          return input.encode(message).finish()
        },
        decodeResponse: (message, memory) => {
          using _reservation = costs.reserveToDecode(output, message, memory)
          return JSON.stringify(output.toObject(output.decode(message), asJson), keepPrecision)
        },
      }
      return [`/${service.fullName.slice(1)}/${method.name}`, translator] as const
    }),
  )
  if (methods.length === 0) throw new Error(`${path} has no service with methods`)
  return new Map(methods)
}

/** Clients may be newer than the file. */
const fromJson = { ignoreUnknownFields: true }

/**
 * The JSON format that Kong's clients expect (lua-protobuf with the options of kong/globalpatches.lua):
 * fields have their names from the .proto file, and are present even with their default value.
 */
const asJson: IConversionOptions = { defaults: true, enums: String, bytes: String, longs: BigInt, json: true }

/** 64-bit integers become strings if a JavaScript number would round them. */
function keepPrecision(_name: string, value: unknown): unknown {
  if (typeof value !== 'bigint') return value
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
}

function definitionsIn(parent: NamespaceBase): ReflectionObject[] {
  return parent.nestedArray.flatMap((child) =>
    'nestedArray' in child ? [child, ...definitionsIn(child as NamespaceBase)] : [child],
  )
}

function writeFloats(type: Type): void {
  if (!type.fieldsArray.some((field) => field.type === 'float')) return
  const plain = type.setup().toObject
  type.toObject = (message, options) => shortenFloats(type, plain.call(type, message, options))
}

const customJsonTypes = ['Duration', 'FieldMask', 'ListValue', 'Struct', 'Timestamp', 'Value']
const wrapperTypes = ['Bool', 'Bytes', 'Double', 'Float', 'Int32', 'Int64', 'String', 'UInt32', 'UInt64']

/** Types that have a form of their own in JSON (https://protobuf.dev/programming-guides/json/). */
function writeGoogleTypes(root: Root, { toJson }: ProtoJson): void {
  const replace = (name: string, convert: (type: Type, plain: Type['toObject']) => Type['toObject']) => {
    const type = root.lookup(`google.protobuf.${name}`) as Type | null
    if (type) type.toObject = convert(type, type.setup().toObject)
  }
  for (const name of customJsonTypes) replace(name, (type) => (message) => toJson(type, message))
  for (const name of wrapperTypes)
    replace(
      `${name}Value`,
      (type, plain) => (message, options) => shortenFloats(type, plain(message, options)).value,
    )
  replace('Any', (type, plain) => (message, options) => {
    try {
      return plain(message, options)
    } catch {
      // It has one of the types above, whose JSON need not be an object.
      return toJson(type, message)
    }
  })
}
