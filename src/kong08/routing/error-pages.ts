// Responses of Kong 0.8 to requests without an API, and to those whose upstream failed.
import { failureTexts, statusOf } from '../../proxy/http/errors.ts'
import type { GatewayResponse } from '../../proxy/http/request.ts'

/** Returns Kong 0.8's error page in the format that `accept` requests. */
export function upstreamErrorPage(error: unknown, accept: string | undefined): GatewayResponse {
  return errorPage(statusOf(error), accept)
}

/** @param accept  the client's `Accept` header, searched for each type in the order of `formats` */
export function errorPage(status: number, accept: string | undefined): GatewayResponse {
  const text = failureTexts[status] ?? `The upstream server responded with ${status}`
  const [type, body] = formats(text).find(([type]) => accept?.includes(type)) ?? ['text/plain', text]
  return { status, body: `${body}\n`, headers: { 'Content-Type': type }, errorText: text }
}

function formats(text: string): [type: string, body: string][] {
  const title = 'Troop Error'
  return [
    [
      'text/html',
      `<!DOCTYPE html>\n<html>\n<head><title>${title}</title></head>\n<body>\n<h1>${title}</h1>\n<p>${text}.</p>\n</body>\n</html>`,
    ],
    ['application/json', JSON.stringify({ message: text })],
    ['application/xml', `<?xml version="1.0" encoding="UTF-8"?>\n<error><message>${text}</message></error>`],
  ]
}

export function apiNotFound(path: string, hosts: readonly string[]): GatewayResponse {
  const message = 'API not found with these values'
  return { status: 404, body: { request_path: path, message, request_host: hosts }, errorText: message }
}

export const robots: GatewayResponse = {
  status: 200,
  body: 'User-agent: *\nDisallow: /\n',
  headers: { 'Content-Type': 'text/plain' },
}
