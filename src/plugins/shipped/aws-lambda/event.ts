// Builds the event that a Lambda function receives, in Kong's three formats
// (kong/plugins/aws-lambda/request-util.lua).
import { isUtf8 } from 'node:buffer'
import { decodeBytes, decodeHeader } from '../../../base/http/header-text.ts'
import { parseQuery } from '../../../base/http/query.ts'
import type { Json } from '../../../base/json.ts'
import { rewriteCost } from '../../../base/parsing/json-cost.ts'
import { multipartCost } from '../../../base/parsing/multipart-cost.ts'
import {
  type ParseMemory,
  ParseRejected,
  reserveBytes,
  reserveToParse,
  tooComplexMessage,
} from '../../../base/parsing/parse-memory.ts'
import { formCost, quotingCost } from '../../../base/parsing/text-cost.ts'
import { parseMemoryOf, type TypedRowsRequest } from '../../api/internal-request.ts'
import { Refusal } from '../../api/plugin.ts'
import { withoutHiddenParameters } from '../../kit/auth/hidden-credentials.ts'
import { clientUrl } from '../../kit/client-url.ts'
import { readParts } from '../../kit/editing/multipart.ts'
import type { Forwarded } from '../../kit/functions/function-phases.ts'
import { parseLenientBody } from '../../kit/lenient-json.ts'
import { pathAndQuery } from '../../kit/request-target.ts'
import { hasHostOfService } from '../../kit/service-change.ts'
import type { LambdaConfig } from './schema.ts'

const textType = /^(?:text\/(?:plain|html|xml)|application\/(?:soap\+)?xml)$/

/** Returns undefined for a malformed body. */
type Parser = (body: Buffer, type: string, memory: ParseMemory) => object | undefined

const parsers: readonly (readonly [RegExp, Parser])[] = [
  [/^application\/json/i, parseJson],
  [/^application\/x-www-form-urlencoded/i, parseForm],
  [/^multipart\/form-data/i, parseParts],
]

/** @throws {ParseRejected}, and {Refusal} with 413 for a body that could never fit in memory */
export function serializeEvent(
  request: TypedRowsRequest,
  forwarded: Forwarded,
  config: LambdaConfig,
): string {
  try {
    const event = eventOf(request, forwarded, config)
    const type = request.headers.get('content-type') ?? ''
    using _reservation = reserveToParse(parseMemoryOf(request), forwarded.body, (body) =>
      serializationCost(body, type, config),
    )
    return JSON.stringify(event)
  } catch (error) {
    // JSON.stringify overflows the stack at a few thousand levels.
    const isTooComplex = error instanceof RangeError || (error instanceof ParseRejected && !error.isTemporary)
    throw isTooComplex ? new Refusal(413, tooComplexMessage) : error
  }
}

/** An event can have the body as a string, as parsed values, or as both. */
function serializationCost(body: Buffer, type: string, config: LambdaConfig): number {
  const stringBytes = isUtf8(body) ? quotingCost(body) : 6 * body.length
  const parse = parserOf(type)
  if (config.awsgateway_compatible || !parse) return stringBytes
  const valuesBytes = parse === parseJson ? rewriteCost(decodeBytes(body)) : 2 * quotingCost(body)
  return valuesBytes + (config.forward_request_body ? stringBytes : 0)
}

function eventOf(
  request: TypedRowsRequest,
  { headers: lines, body }: Forwarded,
  config: LambdaConfig,
): object {
  const headers = headersOf(request, lines)
  if (config.awsgateway_compatible) return gatewayEvent(request, { headers, body }, config)
  const type = request.headers.get('content-type') ?? ''
  const query = queryOf(request)
  const memory = parseMemoryOf(request)
  const forwarded = {
    ...(config.forward_request_method && { request_method: request.method }),
    ...(config.forward_request_headers && { request_headers: mapValues(headers, oneOrAll) }),
    ...(config.forward_request_uri && {
      request_uri: withoutHiddenParameters(request, pathAndQuery(request.incoming.target)),
      request_uri_args: query,
    }),
    ...(config.forward_request_body && forwardedBody(body, type, config, memory)),
  }
  if (Object.keys(forwarded).length > 0) return forwarded
  const values = parserOf(type)?.(body, type, memory) ?? {}
  if (!request.query) return values
  // Each element of a list becomes a member.
  using _reservation = reserveBytes(memory, Array.isArray(values) ? values.length * 150 : 0)
  return { ...query, ...values }
}

function forwardedBody(body: Buffer, type: string, config: LambdaConfig, memory: ParseMemory): object {
  const parse = parserOf(type)
  const request_body_args = parse ? parse(body, type, memory) : {}
  if (!isUtf8(body) || (!parse && !textType.test(type) && config.base64_encode_body))
    return { request_body: body.toString('base64'), request_body_args, request_body_base64: true }
  return { request_body: body.toString() || undefined, request_body_args }
}

function gatewayEvent(request: TypedRowsRequest, { headers, body }: Forwarded, config: LambdaConfig): object {
  const query = mapValues(queryOf(request), (value): Json[] => (Array.isArray(value) ? value : [value]))
  const namedCaptures = Object.entries(request.captures ?? {}).filter(([name]) => !/^\d+$/.test(name))
  const isBase64Encoded = config.base64_encode_body !== false || !isUtf8(body)
  return {
    version: '1.0',
    resource: request.routePath?.replace(/^~/, ''),
    path: request.path,
    httpMethod: request.method,
    headers: mapValues(headers, ([first]) => first),
    multiValueHeaders: headers,
    pathParameters: Object.fromEntries(namedCaptures),
    queryStringParameters: mapValues(query, ([first]) => first),
    multiValueQueryStringParameters: query,
    body: isBase64Encoded ? body.toString('base64') : body.toString() || undefined,
    isBase64Encoded,
    requestContext: contextOf(request),
  }
}

function contextOf(request: TypedRowsRequest): object {
  const { httpVersion, remoteAddress, receivedAt } = request.incoming
  const domainName = clientUrl(request).host.replace(/:\d*$/, '')
  const [, day, month, year, time] = new Date(receivedAt).toUTCString().split(' ')
  return {
    path: request.path,
    resourcePath: request.path,
    protocol: `HTTP/${Number(httpVersion)}`,
    httpMethod: request.method,
    domainName,
    domainPrefix: domainName.split('.')[0],
    identity: { sourceIp: remoteAddress, userAgent: request.headers.get('user-agent') },
    requestId: request.id,
    requestTime: `${day}/${month}/${year}:${time} +0000`,
    requestTimeEpoch: Math.floor(receivedAt),
  }
}

/** A function has no use for the service's host, so it gets the client's unless a plugin has set another. */
function headersOf(request: TypedRowsRequest, lines: Forwarded['headers']): Forwarded['headers'] {
  const host = hasHostOfService(request) ? request.incoming.headers.all('host') : [request.host]
  return { ...mapValues(lines, (values) => values.map(decodeHeader)), host }
}

function queryOf({ query = '' }: TypedRowsRequest): Record<string, Json> {
  return parseQuery(decodeHeader(query))
}

function parserOf(type: string) {
  return parsers.find(([pattern]) => pattern.test(type))?.[1]
}

/** Returns undefined unless the body is an object or a list in JSON. */
function parseJson(body: Buffer, _type: string, memory: ParseMemory): object | undefined {
  const value = parseLenientBody(decodeBytes(body), memory)
  return typeof value === 'object' && value !== null ? value : undefined
}

function parseForm(body: Buffer, _type: string, memory: ParseMemory): object {
  const text = decodeBytes(body)
  using _reservation = reserveToParse(memory, text, formCost)
  return parseQuery(text)
}

function parseParts(body: Buffer, type: string, memory: ParseMemory): object | undefined {
  using _reservation = reserveToParse(memory, body, () => multipartCost(body, type))
  const parts = readParts(body, type)
  if (!parts) return undefined
  const byName = Object.groupBy(parts, ([name]) => name)
  return mapValues(byName, (named = []) => oneOrAll(named.map(([, bytes]) => decodeHeader(bytes))))
}

function oneOrAll(values: readonly string[]) {
  return values.length > 1 ? values : values[0]
}

function mapValues<From, To>(values: Record<string, From>, map: (value: From) => To): Record<string, To> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, map(value)]))
}
