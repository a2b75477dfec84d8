// Lets browsers call gRPC services: translates gRPC-Web
// (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-WEB.md).

import { ParseRejected } from '../../../base/parsing/parse-memory.ts'
import { described, record, text } from '../../../model/fields.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { exposeStatus } from '../../kit/grpc/call-outcome.ts'
import { readableCodings } from '../../kit/grpc/frames.ts'
import { type JsonMethods, readMethods } from '../../kit/grpc/json-methods.ts'
import { checkProto, protoNeeded, readOnce } from '../../kit/grpc/proto-field.ts'
import { isOriginDecided } from '../../kit/origin-decision.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { pathAndQuery } from '../../kit/request-target.ts'
import { forAllProtocols } from '../../kit/schema-fields.ts'
import { removeType, withoutType } from '../../kit/untyped-responses.ts'
import { WebCall, type WebFormat } from './web-call.ts'

export const grpcWeb = defineShippedPlugin({
  name: 'grpc-web',
  about: { group: 'Change requests and responses', purpose: 'Lets browsers call a gRPC service.' },
  priority: 3,
  traits: { role: 'harmless', plainFields: ['proto', 'allow_origin_header'] },
  streams: 'skips',
  foresees: true,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        proto: described(
          text({ required: false }),
          "The path to the `.proto` file that defines the service, either absolute or relative to the node's working directory. Required for JSON calls.",
        ),
        pass_stripped_path: described(
          { type: 'boolean', required: false },
          "Sends the path without the part that the route strips. Otherwise the service receives the client's full path.",
        ),
        allow_origin_header: described(
          text({ required: false, default: '*' }),
          'The value of `Access-Control-Allow-Origin` in responses, unless the cors plugin also runs.',
        ),
      }),
    },
  },
  checkFiles: checkProto(readMethods),
  phases: {
    access(request, config): undefined | PluginAnswer | Promise<undefined | PluginAnswer> {
      const { incoming, headers } = request
      if (incoming.method === 'OPTIONS') return preflight(request)
      const type = incoming.headers.get('content-type')?.split(';', 1)[0]?.trim().toLowerCase() ?? ''
      // The route may serve other clients as well.
      if (type === 'application/grpc' || type === 'application/grpc+proto') return undefined
      const format = formats.get(type)
      if (!format) return badRequest(request, unknownType)
      if (format.isJson && config.proto === null) return badRequest(request, protoNeeded)
      headers.set('Content-Type', 'application/grpc')
      headers.set('TE', 'trailers')
      // Without `pass_stripped_path`, the service gets the client's full path, whatever the route strips.
      if (!config.pass_stripped_path) request.path = pathAndQuery(incoming.target).replace(/\?.*/s, '')
      if (format.isJson) return callWithJson(request, type, format, methodsOf(config))
      const call = begin(request, new WebCall(type, format, request))
      return format.isText ? decodeBody(request, call) : undefined
    },
    headers(response, config, request) {
      const { headers } = response
      if (!isOriginDecided(request))
        headers.set('Access-Control-Allow-Origin', config.allow_origin_header ?? '*')
      removeType(response, config, request)
      const call = calls.get(request)
      if (call?.outcome.takeResponse()) call.translate(response)
      else if (request.incoming.method !== 'OPTIONS') exposeStatus(headers)
    },
  },
})

const calls = new PerRequest<WebCall>()

const formats: ReadonlyMap<string, WebFormat> = new Map([
  ...['', '-text'].flatMap((text) =>
    ['', '+proto', '+json'].map((messages) => {
      const format = { isText: text !== '', isJson: messages === '+json', hasFrames: true }
      return [`application/grpc-web${text}${messages}`, format] as const
    }),
  ),
  ['application/json', { isText: false, isJson: true, hasFrames: false }],
])

const unknownType =
  'unknown Content-Type: expected application/grpc-web, application/grpc-web-text or application/json'

const methodsOf = readOnce(readMethods)

async function callWithJson(
  request: PluginRequest,
  type: string,
  format: WebFormat,
  methods: Promise<JsonMethods>,
): Promise<undefined | PluginAnswer> {
  const method = (await methods).get(request.path)
  if (!method) return badRequest(request, `the .proto file has no method ${request.path}`)
  request.headers.set('grpc-accept-encoding', readableCodings)
  return decodeBody(request, begin(request, new WebCall(type, format, request, method)))
}

function begin(request: PluginRequest, call: WebCall): WebCall {
  calls.set(request, call)
  request.observeResponse(call.outcome)
  return call
}

async function decodeBody(request: PluginRequest, call: WebCall): Promise<undefined | PluginAnswer> {
  const body = await request.readBody()
  try {
    request.setBody(await call.decode(body))
    return undefined
  } catch (error) {
    if (error instanceof ParseRejected) throw error
    // The message is truncated, since it may quote a large value.
    return badRequest(request, (error as Error).message.slice(0, 500))
  }
}

function badRequest(request: PluginRequest, body: string): PluginAnswer {
  return withoutType(request, { status: 400, body })
}

/** Calls have their metadata in headers, such as `authorization` and `grpc-timeout`. */
function preflight({ incoming }: PluginRequest): PluginAnswer {
  const requested = incoming.headers.get('access-control-request-headers')
  return {
    status: 200,
    body: 'OK',
    headers: {
      'Content-Type': 'application/grpc-web-text+proto',
      'Access-Control-Allow-Methods': 'POST',
      'Access-Control-Allow-Headers': requested || 'content-type,x-grpc-web,x-user-agent',
      'grpc-status': '0',
      'grpc-message': 'OK',
    },
  }
}
