// Lets REST clients call gRPC services, using the `google.api.http` options in a .proto file
// (https://google.aip.dev/127).

import { withErrorText } from '../../../base/http/error-templates.ts'
import { ParseRejected } from '../../../base/parsing/parse-memory.ts'
import { described, record, text } from '../../../model/fields.ts'
import { holdBodyOf, parseMemoryOf } from '../../api/internal-request.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { CallOutcome, translateHead } from '../../kit/grpc/call-outcome.ts'
import { frame, readableCodings } from '../../kit/grpc/frames.ts'
import type { JsonMethod } from '../../kit/grpc/json-methods.ts'
import { checkProto, protoNeeded, readOnce } from '../../kit/grpc/proto-field.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { forAllProtocols } from '../../kit/schema-fields.ts'
import { type Binding, findBinding, readBindings } from './bindings.ts'
import { requestJson } from './request-json.ts'

export const grpcGateway = defineShippedPlugin({
  name: 'grpc-gateway',
  about: { group: 'Change requests and responses', purpose: 'Exposes a gRPC service as JSON over HTTP.' },
  priority: 998,
  traits: { role: 'harmless', plainFields: ['proto'] },
  streams: 'skips',
  foresees: true,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        proto: described(
          text({ required: false }),
          "The path to the `.proto` file that defines the service and its HTTP paths, either absolute or relative to the node's working directory. If not set, all calls are rejected.",
        ),
      }),
    },
  },
  checkFiles: checkProto(readBindings),
  phases: {
    async access(request, config): Promise<undefined | PluginAnswer> {
      if (request.incoming.method === 'OPTIONS') return preflight(request)
      if (config.proto === null) return badRequest(protoNeeded)
      return startCall(request, await bindingsOf(config))
    },
    headers(response, _config, request) {
      const call = calls.get(request)
      if (call?.outcome.takeResponse()) translate(response, call)
    },
  },
})

interface Call {
  readonly method: JsonMethod
  readonly outcome: CallOutcome
}

const calls = new PerRequest<Call>()

const bindingsOf = readOnce(readBindings)

async function startCall(
  request: PluginRequest,
  bindings: readonly Binding[],
): Promise<undefined | PluginAnswer> {
  const { incoming, headers, query } = request
  // The route and its security plugins were chosen by this form of the path, so the method must be too.
  const path = request.matchedPath ?? ''
  const found = findBinding(bindings, incoming.method, path)
  if (!found) return badRequest(`the .proto file has no method for ${incoming.method} ${path}`)
  const { binding, variables } = found
  const { method, bodyField, grpcPath } = binding
  const body = await request.readBody()
  const memory = parseMemoryOf(request)
  try {
    const json = requestJson(method.input, bodyField, { variables, query, body }, memory)
    request.setBody(frame(method.encodeRequest(json, memory)))
  } catch (error) {
    if (error instanceof ParseRejected) throw error
    return badRequest((error as Error).message)
  }
  request.method = 'POST'
  request.path = grpcPath
  request.query = undefined
  headers.set('Content-Type', 'application/grpc')
  headers.set('TE', 'trailers')
  headers.set('grpc-accept-encoding', readableCodings)
  const outcome = new CallOutcome(holdBodyOf(request), memory)
  calls.set(request, { method, outcome })
  request.observeResponse(outcome)
  return undefined
}

function translate(response: PluginResponse, { method, outcome }: Call): void {
  translateHead(response.headers, 'application/json', true)
  response.pipeBody((body) => outcome.asJson(body, method, response), {
    holdsHead: true,
    dropsTrailers: true,
  })
}

/** The reason is truncated, since it may quote a large value. */
function badRequest(reason: string): PluginAnswer {
  const body = reason.slice(0, 500)
  return withErrorText({ status: 400, body, headers: { 'Content-Type': 'text/plain; charset=utf-8' } }, body)
}

function preflight({ incoming }: PluginRequest): PluginAnswer {
  return {
    status: 200,
    body: 'OK',
    headers: {
      'Content-Type': 'application/json',
      'Access-Control-Allow-Methods': 'GET,POST,PUT,PATCH,DELETE',
      'Access-Control-Allow-Headers':
        incoming.headers.get('access-control-request-headers') || 'content-type',
    },
  }
}
