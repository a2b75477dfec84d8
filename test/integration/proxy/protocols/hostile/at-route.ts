// The hostile requests state what an API does with them. This file has the differences of a route.
import type { HostileRequest } from './hostile-request.ts'

type Outcome = Partial<Pick<HostileRequest, 'statuses' | 'passed'>>

const gets = (status: number): Outcome => ({ statuses: [status], passed: [] })
const arrivesAs = (path: string): Outcome => ({ statuses: [200], passed: [{ line: `GET ${path}` }] })

/**
 * By the name of the request. Most differ because a route normalizes the path, and matches any path with its
 * prefix.
 */
const outcomes: Readonly<Record<string, Outcome>> = {
  CONNECT: gets(400),
  TE: { passed: [{ line: 'GET /', has: ['TE: trailers'] }] },
  'a name of all that a token may have': { passed: [{ line: 'GET /', lacks: ["!#$%&'*+.^_`|~09az-"] }] },
  'an override twice': gets(404),
  'encoded in the target': arrivesAs('/%0D%0AGET%20/smuggled'),
  up: gets(400),
  'up, encoded': gets(400),
  'up, with backslashes': arrivesAs('/a%5C..%5C..%5Cetc'),
  'up, with encoded backslashes': arrivesAs('/a%5C..%5C'),
  'up, by overlong UTF-8': arrivesAs('/a/%C0%AE%C0%AE/'),
  'up, by wide letters': arrivesAs('/a/%EF%BC%8E%EF%BC%8E/'),
  'an encoded NUL': gets(400),
  'no hexadecimal behind the percent sign': gets(400),
  'an encoded line break': arrivesAs('/a%0D%0AX:%20y'),
  slashes: arrivesAs('/a/b'),
  'two slashes and a host': arrivesAs('/other/a'),
  'what a URL may not have': arrivesAs('/%22%3C%3E%7B%7D%7C%5E%60'),
  'the path of an API, with an encoded letter': arrivesAs('/path'),
  'the path of an API, behind another slash': arrivesAs('/path'),
  'the path of an API, behind a dot': arrivesAs('/path'),
  'the path of an API, by a way round': arrivesAs('/path'),
  'the path of an API, with an encoded slash behind': arrivesAs('/path%2Fa'),
  'the path of an API, with a backslash behind': arrivesAs('/path%5Ca'),
  'the path of an API, with a semicolon behind': arrivesAs('/path;a'),
  'up and down within an API’s path': arrivesAs('/path/a/..%2Fb'),
  'the way out of an API’s path': gets(404),
  'the way out of an API’s path, in a URL': gets(404),
  '8 bits and the way out of an API’s path': gets(404),
}

/** A route rejects these transfer codings with 501 instead of 400. */
const unknownCodings = [
  'two fields, identity then chunked (TE.TE)',
  'two fields, junk then chunked (TE.TE)',
  'two fields, gzip then chunked',
  'identity',
  'identity, chunked',
  'xchunked',
  'chunkedx',
  'gzip',
  'unknown, chunked',
  'a comma before',
  'quotes',
  'single quotes',
  'a parameter',
  'a byte of 8 bits before',
]

/** A route reads these chunked bodies ahead, and sends them with their length. */
const bufferedBodies = [
  'an extension',
  'an extension in quotes',
  'an extension for each of many chunks',
  'zeros before the size',
  'zeros for the last size',
  'capitals',
]

/** Returns the request with the outcome that a route gives it. */
export function atRoute(request: HostileRequest): HostileRequest {
  // The parser of early releases of Node 24 leaves an empty transfer coding to the route.
  if (request.name.startsWith('nothing') && request.bytes.includes('Transfer-Encoding'))
    return { ...request, alternative: { ...request, ...gets(501) } }
  return { ...request, ...outcomeOf(request) }
}

function outcomeOf({ name, bytes, statuses, passed }: HostileRequest): Outcome {
  // Names are unique only within a class.
  if (unknownCodings.includes(name) && bytes.includes('Transfer-Encoding')) return gets(501)
  if (bufferedBodies.includes(name) && passed[0]?.has?.includes('Transfer-Encoding: chunked')) {
    const sized = passed.map((one) => ({ ...one, has: [`Content-Length: ${one.body?.length}`] }))
    return { passed: sized.map((one) => ({ ...one, lacks: ['transfer-encoding'] })) }
  }
  // As in Kong 3, a head that is too large gets 400.
  return outcomes[name] ?? { statuses: statuses.map((status) => (status === 431 ? 400 : status)) }
}
