// Reads the fields of the access log from a request head that the gateway has rejected, or that node:http has
// parsed.
import type { IncomingMessage } from 'node:http'
import { http2Version } from '../http/request.ts'
import type { HeaderSection } from '../http2/header-section.ts'
import type { AccessEntry } from './line-formats.ts'

export type RequestHead = Pick<
  AccessEntry,
  'method' | 'target' | 'httpVersion' | 'host' | 'referer' | 'userAgent'
>

/** Fields are truncated to this length, since a rejected head may be of any length. */
const charsMax = 2048

export function parsedHead({ method, url, httpVersion, headers }: IncomingMessage): RequestHead {
  const { host, referer, 'user-agent': userAgent } = headers
  return { method, httpVersion, ...shortened({ target: url, host, referer, userAgent }) }
}

export function http2Head({ method, path: target, authority: host, fields }: HeaderSection): RequestHead {
  const get = (wanted: string) => fields.find(({ name }) => name === wanted)?.value
  return {
    httpVersion: http2Version,
    ...shortened({ method, target, host, referer: get('referer'), userAgent: get('user-agent') }),
  }
}

/**
 * Returns the request line of a head that node:http could not parse, if the packet that caused the error
 * begins with it. Other bytes are not logged, since they may belong to a header with a secret.
 */
export function unparsedHead(error: Error | undefined): RequestHead {
  const { rawPacket, bytesParsed = 0 } = (error ?? {}) as { rawPacket?: Buffer; bytesParsed?: number }
  const read = rawPacket?.toString('latin1') ?? ''
  // A head that ends before the error belongs to another request.
  const parsed = read.slice(0, Math.min(bytesParsed, read.length - 1))
  if (parsed.includes('\r\n\r\n')) return {}
  const [, method, target, httpVersion] = /^([A-Za-z-]{1,32}) (.+) HTTP\/(\d\.\d)\r?\n/.exec(read) ?? []
  return { method, httpVersion, ...shortened({ target }) }
}

function shortened(fields: RequestHead): RequestHead {
  return Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, text?.slice(0, charsMax)]))
}
