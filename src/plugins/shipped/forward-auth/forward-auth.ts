// Lets another service decide about each request, as oauth2-proxy and Authelia do.

import { connectionHeadersAnd } from '../../../base/http/connection-headers.ts'
import { Fault } from '../../../model/fault.ts'
import {
  added,
  described,
  flag,
  integer,
  list,
  notForConsumers,
  record,
  required,
  text,
} from '../../../model/fields.ts'
import type { Format } from '../../../model/schema.ts'
import { abortSignalOf } from '../../api/internal-request.ts'
import { Refusal } from '../../api/plugin.ts'
import { skipsAsPreflight } from '../../api/preflight.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { withoutHiddenParameters } from '../../kit/auth/hidden-credentials.ts'
import { removeClientCopies } from '../../kit/auth/identity.ts'
import { clientUrl, hasHiddenParent } from '../../kit/client-url.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { isGrpcCall } from '../../kit/grpc-call.ts'
import { addLine } from '../../kit/header-field.ts'
import { type HttpCall, HttpClient, type HttpResult } from '../../kit/http/http-client.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { fieldName, forHttp, httpUrl } from '../../kit/schema-fields.ts'

/** These describe one connection or the length of one body, so they cannot be copied to another message. */
const framingHeaders = connectionHeadersAnd('content-length', 'expect', 'host', 'te', 'trailer')

const copiedName: Format = (value) =>
  framingHeaders.test(value) ? new Fault('plugin', `the header ${value} cannot be copied`) : fieldName(value)

const names = (defaults: readonly string[]) =>
  list(text({ format: copiedName }), { ...required, default: defaults })

export const forwardAuth = defineShippedPlugin({
  name: 'forward-auth',
  about: {
    group: 'Allow or refuse',
    purpose: 'Asks your authorization service whether to allow each request.',
    usualFields: ['uri', 'request_headers', 'upstream_headers'],
  },
  priority: 1020,
  traits: {
    role: 'identifies',
    guardsHeaders: () => true,
    credentialNames: ({ request_headers }) => request_headers as string[],
    plainFields: ['request_headers', 'upstream_headers', 'client_headers'],
  },
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        uri: described(
          text({ ...required, referenceable: true, format: httpUrl }),
          'The URL of the authorization service.',
        ),
        preserve_method: described(
          added(flag(false)),
          "Uses the request's method instead of `GET`, still without a body. oauth2-proxy needs this for method-based rules.",
        ),
        request_headers: described(
          names(['Authorization', 'Cookie', 'Accept', 'X-Requested-With']),
          'The client headers to send to the authorization service.',
        ),
        upstream_headers: described(
          names([]),
          "The headers to copy from an approval to the request for the route's service. Client headers with the same names are removed.",
        ),
        client_headers: described(
          names([]),
          'The headers to copy from a denial to the client, in addition to those needed to sign in.',
        ),
        timeout: described(
          integer(1, 60_000, { ...required, default: 3000 }),
          "The timeout for the authorization service's response, in milliseconds.",
        ),
      }),
    },
  },
  open(host) {
    const client = new HttpClient(host)
    const failures = new FailureLog(
      host,
      'requests answered 503: the service of forward-auth gives no decision',
      (requests) => ({ requests }),
    )

    async function requestDecision(call: HttpCall): Promise<HttpResult> {
      try {
        const result = await client.send({ ...call, isRepeatable: true })
        if (result.status >= 200 && result.status < 500) return result
        throw new Error(`status ${result.status}`)
      } catch (cause) {
        if (cause instanceof Refusal) throw cause
        // The path can contain a token, which must not be logged.
        failures.add(1, new Error(`${call.url.origin}: ${(cause as Error).message}`, { cause }))
        throw new Refusal(503, 'The authorization service is unavailable')
      }
    }

    return {
      async access(request, config, { once }) {
        const reported = reportedMethod(request)
        const headers = authorizationHeaders(request, reported, config.request_headers)
        const method = config.preserve_method ? reported : 'GET'
        const call = {
          url: new URL(config.uri),
          method,
          headers,
          timeoutMs: config.timeout,
          signal: abortSignalOf(request),
        }
        const decision = await once(JSON.stringify([call.url, method, headers]), () => requestDecision(call))
        const isApproved = decision.status < 300
        const forClient = isApproved ? ['Set-Cookie'] : [...alwaysForClient, ...config.client_headers]
        clientFields.set(request, fieldsOf(decision, forClient))
        if (!isApproved) return denialResponse(request, decision)
        approve(request, decision, config.upstream_headers)
        // A cache must not give the response to a caller that the authorization service might treat
        // differently.
        request.callerToken = JSON.stringify([
          request.callerToken,
          config.request_headers.map((name) => headers[name.toLowerCase()]),
          fieldsOf(decision, config.upstream_headers),
        ])
        return undefined
      },
      headers({ headers }, _config, request) {
        for (const [name, value] of clientFields.get(request) ?? []) addLine(headers, 'response', name, value)
      },
      stop: () => client.close(),
    }
  },
})

type Fields = readonly (readonly [name: string, value: string])[]

const alwaysForClient = ['Location', 'Set-Cookie', 'WWW-Authenticate', 'Retry-After', 'Cache-Control']

/**
 * Headers from the authorization service for the client. They are kept here because they may be repeated,
 * which the headers of a plugin's own response cannot be.
 */
const clientFields = new PerRequest<Fields>()

/**
 * Builds the headers for the authorization service. The gateway's `X-Forwarded-*` headers come last, so they
 * override a client's.
 * @throws {Refusal}
 */
function authorizationHeaders(
  request: PluginRequest,
  method: string,
  copied: readonly string[],
): Record<string, string | string[]> {
  const { scheme, host, path, search } = clientUrl(request)
  if (hasHiddenParent(path)) throw new Refusal(400, 'The path is ambiguous: it has a hidden .. segment')
  const fromClient = copied.map((name) => [name.toLowerCase(), request.headers.all(name)] as const)
  return {
    ...Object.fromEntries(fromClient.filter(([, values]) => values.length > 0)),
    'x-forwarded-method': method,
    'x-forwarded-proto': scheme,
    'x-forwarded-host': host,
    'x-forwarded-uri': path + withoutHiddenParameters(request, search),
    'x-forwarded-for': request.clientAddress,
  }
}

/**
 * The authorization service may let preflights pass, as oauth2-proxy does with `--skip-auth-preflight`. An
 * `OPTIONS` request that would not leave as a preflight is therefore reported as a POST.
 */
function reportedMethod(request: PluginRequest): string {
  return request.method === 'OPTIONS' && !skipsAsPreflight(request) ? 'POST' : request.method
}

function approve({ headers }: PluginRequest, decision: HttpResult, copied: readonly string[]): void {
  removeClientCopies(headers, copied)
  for (const [name, value] of fieldsOf(decision, copied)) headers.append(name, value)
}

function denialResponse(request: PluginRequest, decision: HttpResult): PluginAnswer {
  const { status, body } = decision
  if (status < 400 && isGrpcCall(request)) return { status: 401, body: { message: 'Unauthorized' } }
  const headers = Object.fromEntries(fieldsOf(decision, ['Content-Type', 'Content-Encoding']))
  return { status, headers, body: body.length > 0 ? body : undefined }
}

function fieldsOf({ headers }: HttpResult, copied: readonly string[]): Fields {
  const spellings = new Map(copied.map((name) => [name.toLowerCase(), name]))
  return [...spellings].flatMap(([lower, name]) =>
    (headers[lower] ?? []).map((value) => [name, value] as const),
  )
}
