// Decides which responses of the gateway get the body of an error template.
import type { ErrorTemplates } from '../../base/http/error-templates.ts'
import type { Headers } from './headers.ts'
import type { GatewayResponse, IncomingRequest } from './request.ts'
import { addVary } from './vary.ts'

/**
 * Returns the template's body and sets its type, or returns undefined if the response keeps its body.
 * @param headers  the headers of the encoded response
 */
export function templatedBody(
  templates: ErrorTemplates,
  response: GatewayResponse,
  headers: Headers,
  { incoming, id }: { readonly incoming: IncomingRequest; readonly id?: string | undefined },
): Buffer | undefined {
  const message = messageOf(response)
  if (message === undefined || headers.has('grpc-status')) return undefined
  // Even if this client gets the default body, another client may get a template.
  addVary(headers, 'Accept')
  const defaultType = headers.get('content-type')
  // As in Kong (kong/error_handlers.lua), the type of the request comes before the default type.
  const sentType = defaultType?.startsWith('application/json')
    ? undefined
    : incoming.headers.get('content-type')
  const accept = incoming.headers.get('accept') ?? sentType
  const page = templates.render({
    message,
    id: headers.get('x-kong-request-id') ?? id,
    accept,
    originalType: defaultType,
  })
  if (!page) return undefined
  headers.set('Content-Type', page.type)
  return Buffer.from(page.body)
}

/** Applies the templates to the response to a request that a parser has rejected. */
export function templatedRejection(
  templates: ErrorTemplates,
  response: GatewayResponse,
  accept: string | undefined,
): GatewayResponse {
  const headers: Record<string, string> = { ...response.headers, Vary: 'Accept' }
  const { 'X-Kong-Request-Id': id, 'Content-Type': defaultType } = headers
  const message = messageOf(response) ?? ''
  const page = templates.render({ message, id, accept, originalType: defaultType })
  if (!page) return { ...response, headers }
  const { status } = response
  return { status, body: page.body, headers: { ...headers, 'Content-Type': page.type }, errorText: message }
}

/**
 * A body with members other than `message` keeps its format, because it is a format that clients depend on,
 * such as the errors of OAuth.
 */
function messageOf({ status, body, errorText }: GatewayResponse): string | undefined {
  if (status < 400) return undefined
  if (errorText !== undefined) return errorText
  const { message } = (body ?? {}) as { readonly message?: unknown }
  return typeof message === 'string' && Object.keys(body as object).length === 1 ? message : undefined
}
