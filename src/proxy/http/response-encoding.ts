// Headers and body of a response that the gateway or a plugin generates.
import { Headers } from './headers.ts'
import type { GatewayResponse } from './request.ts'

/** @param product  for `Server`; undefined leaves that header out */
export function encodeResponse(
  { body, headers: responseHeaders = {} }: GatewayResponse,
  product: string | undefined,
): { body: Buffer; headers: Headers } {
  const headers = Headers.from(product === undefined ? [] : ['Server', product])
  const isJson = typeof body === 'object' && !(body instanceof Uint8Array)
  const content = isJson ? `${JSON.stringify(body)}\n` : ((body ?? '') as string | Uint8Array)
  if (isJson) headers.set('Content-Type', 'application/json; charset=utf-8')
  else if (typeof body === 'string') headers.set('Content-Type', 'text/plain; charset=utf-8')
  for (const [name, value] of Object.entries(responseHeaders)) headers.set(name, value)
  return { body: Buffer.from(content), headers }
}

/** Such a response has neither a body nor a Content-Length (RFC 9110, 6.4.1 and 8.6). */
export function isBodilessStatus(status: number): boolean {
  return status < 200 || status === 204 || status === 304
}
