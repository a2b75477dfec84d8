// Decides which parts of a client's request a provider gets. A client's credential can have any name, so the
// lists here name the headers and parameters that are harmless.
import { connectionHeadersAnd } from '../../../base/http/connection-headers.ts'
import { encodePath } from '../../../base/http/request-path.ts'
import { type Json, type JsonObject, mapObject } from '../../../base/json.ts'
import type { TypedRequest } from '../../api/shipped.ts'
import { apiKeyOf } from '../../kit/ai/key-filter.ts'
import type { Provider, RouteType } from '../../kit/ai/llm-fields.ts'
import { badPrompt, readPrompt } from '../../kit/ai/prompt-body.ts'
import type { ProviderRequest } from '../../kit/ai/provider-call.ts'
import { hasHiddenParent } from '../../kit/client-url.ts'
import { queryValues } from '../../kit/query.ts'

const passedHeaders =
  /^(?:accept|content-type|user-agent|idempotency-key|trace(?:parent|state)|(?:openai|anthropic)-beta)$/

/** These describe the connection or the body, and each attempt has its own. */
const framing = connectionHeadersAnd('content-.*', 'expect', 'host', 'te', 'trailer')

/** These choose a version or the form of a stream, or page through a list. */
const passedParameters =
  /^(?:api-version|alt|beta|stream|include(?:\[\])?|limit|order|purpose|(?:after|before)(?:_id)?|page(?:Size|Token))$/

/** @throws {Refusal} with 400 */
export function clientPath({ matchedPath = '/' }: TypedRequest): string {
  const path = encodePath(matchedPath)
  if (hasHiddenParent(path)) throw badPrompt('the path has a hidden .. segment')
  return path
}

/** @throws {Refusal} with 400 */
export async function readQuestion(
  request: TypedRequest,
  { auth }: Provider,
  routeType: RouteType,
): Promise<ProviderRequest> {
  const key = apiKeyOf(request)
  const prompt = await readPrompt(request)
  const isKey = (value: Json, name: string) =>
    name === 'access_token' || name === auth?.param_name || (value === key && name !== 'model')
  const body = prompt
    ? mapObject(prompt, (value, name) => (isKey(value, name) ? undefined : value))
    : await request.readBody()
  if (key && Buffer.isBuffer(body) && body.includes(`\r\n\r\n${key}\r\n`))
    throw badPrompt('the API key must not be a part of an upload: send it in a header')
  return {
    routeType,
    body,
    path: clientPath(request),
    query: [...new URLSearchParams(request.query)].filter(([name]) => passedParameters.test(name)),
    headers: Object.fromEntries(
      Object.entries(request.headers.toObject()).filter(([name]) => passedHeaders.test(name)),
    ),
  }
}

/** Returns the headers that no fallback gets, since they can name an account or hold a key. */
export function firstProviderHeaders(request: TypedRequest): Record<string, string> {
  const { replace = [], add = [], append = [] } = request.headerEdits ?? {}
  const written = Map.groupBy([...replace, ...add, ...append], ([name]) => name.toLowerCase())
  const headers = Object.entries(request.headers.toObject()).flatMap(([name, present]) => {
    if (/^openai-(?:organization|project)$/.test(name)) return [[name, present]]
    if (passedHeaders.test(name) || framing.test(name)) return []
    const value = [...new Set(written.get(name)?.map(([, text]) => text))].join(', ')
    return value && !isForGateway(request, name, value) ? [[name, value]] : []
  })
  return Object.fromEntries(headers)
}

/** Returns `auth` with the client's own key for the provider, or the same object if there is none to use. */
export function overriddenAuth(
  auth: Provider['auth'],
  request: TypedRequest,
  prompt: JsonObject | undefined,
): Provider['auth'] {
  if (!auth?.allow_override) return auth
  const { header_name, param_name, param_location } = auth
  const usable = (name: string, value: Json | undefined) =>
    typeof value === 'string' && !isForGateway(request, name, value) ? value : undefined
  const header = header_name && usable(header_name, request.headers.get(header_name))
  const parameter =
    param_name &&
    usable(
      param_name,
      param_location === 'query' ? queryValues(request.query, param_name)[0] : prompt?.[param_name],
    )
  if (!header && !parameter) return auth
  return { ...auth, header_value: header || auth.header_value, param_value: parameter || auth.param_value }
}

/** Of other plugins than key-auth and jwt, it is only known that they may have read `Authorization`. */
function isForGateway(request: TypedRequest, name: string, value: string): boolean {
  const known = request.verifiedJwt ?? apiKeyOf(request)
  if (known) return value.includes(known)
  return Boolean(request.credential ?? request.callerToken) && /^(?:authorization|access_token)$/i.test(name)
}
