import type { IncomingMessage } from 'node:http'

/** True for every chunked request, although its body can be empty. */
export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
}
