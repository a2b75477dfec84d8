// Checks that the gateway sees the same request (method, path, query, fields and body) over HTTP/2 as through
// the ordinary HTTP/1.1 parser, node:http. HTTP/2 must reject whatever that parser rejects, and whatever RFC
// 9113 forbids.
import type { Random } from '../../../src/base/random.ts'
import { Headers } from '../../../src/proxy/http/headers.ts'
import { parseTarget } from '../../../src/proxy/http/url.ts'
import { isHost, validateHead } from '../../../src/proxy/inbound/head-validation.ts'
import { defaultLimits } from '../../../src/proxy/inbound/limits.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'
import { pairsOf } from '../../support/proxy/raw-http.ts'
import { HeadGenerator } from './head-generator.ts'
import { type Http2Form, Http2Reader, type Http2Reading, type Http2Request } from './http2-reader.ts'
import { OrdinaryParser, type OrdinaryRequest } from './ordinary-parser.ts'

export interface Http2Disagreement {
  /** The head that the ordinary parser was given. */
  readonly head: Buffer
  readonly ordinary: OrdinaryRequest
  readonly form: Http2Form
  readonly http2: Http2Reading
}

export interface Http2Report {
  readonly cases: number
  /** The number of heads that both protocols accepted. */
  readonly compared: number
  /** The number of HTTP/2 requests that had to be rejected. */
  readonly refused: number
  readonly disagreements: readonly Http2Disagreement[]
}

export interface Http2ComparisonOptions {
  readonly cases: number
  readonly random: Random
  /** The initial heads. */
  readonly corpus: readonly Buffer[]
}

/** The expected result of an HTTP/2 request: `undefined` if it must be rejected. */
interface Expectation extends Omit<Http2Disagreement, 'http2'> {
  readonly expected: Seen | undefined
}

/** The parts of a request that routing and plugins use. */
interface Seen {
  readonly method: string
  readonly path: string
  readonly query: string | undefined
  /** The header fields, with `host` first. */
  readonly rawHeaders: readonly string[]
  readonly hasBody: boolean
  /** Undefined unless the whole body has arrived. */
  readonly body: Buffer | undefined
}

type Field = readonly [name: string, value: string]

/** The number of heads that are generated and compared in one batch. */
const roundCases = 200
/** Follows each head: a body in one chunk, and then bytes for a body with a Content-Length. */
const behind = Buffer.from(`5\r\nhello\r\n0\r\n\r\n${'x'.repeat(1000)}`)
/** RFC 9113, 8.2.2. */
const ofOneConnection = ['connection', 'keep-alive', 'proxy-connection', 'transfer-encoding', 'upgrade']

/** Resolves after the first round in which the protocols disagree, or when all cases have been tried. */
export async function compareHttp2({ cases, random, corpus }: Http2ComparisonOptions): Promise<Http2Report> {
  const maker = new HeadGenerator(random, corpus)
  const parser = new OrdinaryParser()
  const reader = new Http2Reader()
  let tried = 0
  let compared = 0
  let refused = 0
  let disagreements: Http2Disagreement[] = []
  while (tried < cases && disagreements.length === 0) {
    const heads = Array.from({ length: Math.min(roundCases, cases - tried) }, () => maker.make())
    tried += heads.length
    const readings = await parser.read(heads.map((head) => Buffer.concat([head, behind])))
    const claims = readings.flatMap(({ requests: [first] }, i) =>
      first ? expectationsOf(random, heads[i] as Buffer, first) : [],
    )
    const made = await reader.read(claims.map(({ form }) => form))
    compared += claims.filter(({ expected }) => expected !== undefined).length
    refused += claims.filter(({ expected }) => expected === undefined).length
    disagreements = claims.flatMap(({ expected, ...claim }, i) => {
      const http2 = made[i] as Http2Reading
      return isAsExpected(expected, http2.request) ? [] : [{ ...claim, http2 }]
    })
  }
  reader.close()
  return { cases: tried, compared, refused, disagreements }
}

/** Returns the expected HTTP/2 results for a head, given how the ordinary parser has read it. */
function expectationsOf(random: Random, head: Buffer, ordinary: OrdinaryRequest): Expectation[] {
  const { event, method, target: url, httpVersion, rawHeaders } = ordinary
  // HTTP/2 has no equivalent of HTTP/1.0, and Troop supports no protocol upgrade over it.
  if (httpVersion !== '1.1' || event === 'upgrade') return []
  const isInChunks = rawHeaders.some((name, i) => i % 2 === 0 && /^transfer-encoding$/i.test(name))
  // Malformed chunks have no equivalent in HTTP/2.
  if (isInChunks && !ordinary.isWhole) return []
  const form = formOf(random, ordinary)
  const fault = validateHead({ method, url, httpVersion, rawHeaders: [...rawHeaders] }, defaultLimits)
  if (fault) return isSharedError(fault, form, url) ? [{ head, ordinary, form, expected: undefined }] : []
  const expected = seenBy(ordinary)
  const forbidden = forbiddenForm(random, form)
  return [
    { head, ordinary, form, expected },
    { head, ordinary, form: forbidden, expected: undefined },
  ]
}

/**
 * True for errors that HTTP/2 must report too. The others concern HTTP/1.1 syntax, or size limits that differ
 * slightly.
 */
function isSharedError(fault: string, form: Http2Form, target: string): boolean {
  // A target in absolute form sets the host, whatever `Host` contains. Over HTTP/2, the two cannot differ.
  if (fault === 'host') return target.startsWith('/') && !hasSingleHost(form)
  return ['method', 'target', 'expectation'].includes(fault)
}

/**
 * True if the host is repeated with the same value, which only HTTP/1.1 rejects, or if the other host field
 * is invalid and therefore omitted.
 */
function hasSingleHost({ fields }: Http2Form): boolean {
  const hosts = pairsOf(fields).filter(([name]) => name === 'host' || name === ':authority')
  const told = hosts.filter(([name, value]) => name !== 'host' || isHost(value))
  return (
    told.length > 0 && hosts.length > 1 && new Set(told.map(([, value]) => value.toLowerCase())).size === 1
  )
}

function isAsExpected(expected: Seen | undefined, request: Http2Request | undefined): boolean {
  // A truncated request is not passed on at all if it arrives in one piece.
  if (expected && expected.body === undefined && !request) return true
  const seen = request && seenOf(request)
  return JSON.stringify(seen) === JSON.stringify(expected)
}

function seenBy({ isWhole, body, hasBody, rawHeaders, ...request }: OrdinaryRequest): Seen | undefined {
  const seen = seenOf({ ...request, rawHeaders, hasBody, body: isWhole ? body : undefined })
  return seen && { ...seen, rawHeaders: toHttp2Fields(pairsOf(seen.rawHeaders)).flat() }
}

/**
 * Parses the target as the route resolver does first. Returns undefined for a target that the resolver cannot
 * use.
 */
function seenOf({ method, target, rawHeaders, hasBody, body }: Http2Request): Seen | undefined {
  const told = parseTarget(target)
  if (!told) return undefined
  const headers = Headers.read(rawHeaders)
  if (told.authority !== undefined) headers.set('host', told.authority)
  return { method, path: told.path, query: told.query, rawHeaders: headers.raw(), hasBody, body }
}

/**
 * Normalizes fields to their HTTP/2 form: `host` comes first, and cookies are merged as HTTP/2 merges them.
 */
function toHttp2Fields(fields: readonly Field[]): Field[] {
  const lower = fields.map(([name, value]): Field => [name.toLowerCase(), value])
  const cookie = lower.flatMap(([name, value]) => (name === 'cookie' ? [value] : [])).join('; ')
  const firstCookie = lower.find(([name]) => name === 'cookie')
  const kept = lower.filter(
    (field) =>
      field[0] !== 'host' &&
      !ofOneConnection.includes(field[0]) &&
      (field[0] !== 'te' || field[1] === 'trailers') &&
      (field[0] !== 'cookie' || field === firstCookie),
  )
  const hosts = lower.filter(([name]) => name === 'host')
  return [...hosts, ...kept.map((field): Field => (field === firstCookie ? ['cookie', cookie] : field))]
}

/** Returns the same request as an HTTP/2 client, or a proxy in front of Troop, would send it. */
function formOf(random: Random, { method, target, rawHeaders, hasBody, body }: OrdinaryRequest): Http2Form {
  const absolute = /^(https?):\/\/([^/?#]+)(.*)$/is.exec(target)
  const [[, host] = [], ...others] = toHttp2Fields(pairsOf(rawHeaders)).filter(([name]) => name === 'host')
  const authority = absolute?.[2] ?? host
  const rest = absolute?.[3] ?? target
  const path = absolute && !rest.startsWith('/') ? `/${rest}` : rest
  const pseudo: Field[] = [
    [':method', method],
    [':scheme', pick(random, ['https', 'http'])],
    [':path', path],
  ]
  const fields = toHttp2Fields(pairsOf(rawHeaders))
    .filter(([name]) => name !== 'host')
    .flatMap(crumbs)
  if (!absolute) for (const field of others) put(random, fields, field)
  if (authority !== undefined) {
    const how = randomInteger(random, 4)
    if (how > 0) put(random, pseudo, [':authority', authority])
    // `host` may accompany `:authority`, or replace it (RFC 9113, 8.3.1).
    if (how < 2) put(random, fields, ['host', how === 0 ? authority : authority.toUpperCase()])
  }
  return { fields: [...pseudo, ...fields].flat(), body: hasBody ? body : null }
}

/** Splits a cookie header into several fields (RFC 9113, 8.2.3). */
function crumbs([name, value]: Field): Field[] {
  return name === 'cookie' ? value.split('; ').map((crumb) => [name, crumb]) : [[name, value]]
}

function put(random: Random, fields: Field[], field: Field): void {
  fields.splice(randomInteger(random, fields.length + 1), 0, field)
}

/** Returns the request with one forbidden property. */
function forbiddenForm(random: Random, { fields, body }: Http2Form): Http2Form {
  const all = pairsOf(fields)
  const pseudo: Field[] = all.filter(([name]) => name.startsWith(':'))
  const others: Field[] = all.filter(([name]) => !name.startsWith(':'))
  pick(random, offences)(random, pseudo, others)
  return { fields: [...pseudo, ...others].flat(), body }
}

type Offence = (random: Random, pseudo: Field[], others: Field[]) => void

const offences: readonly Offence[] = [
  (random, _, others) =>
    put(random, others, [pick(random, ofOneConnection), pick(random, ['close', 'h2c', ''])]),
  (random, _, others) => put(random, others, ['te', pick(random, ['gzip', 'trailers, gzip', ''])]),
  (random, _, others) =>
    put(random, others, [pick(random, ['X-Up', 'hosT', 'Cookie', 'Content-Length']), '0']),
  (random, pseudo) => put(random, pseudo, pick(random, pseudo)),
  (random, pseudo) =>
    put(random, pseudo, [pick(random, [':x', ':status', ':protocol', ':', ':Path']), '200']),
  (random, pseudo) => {
    const missing = pick(random, [':method', ':path', ':scheme'])
    const at = pseudo.findIndex(([name]) => name === missing)
    pseudo.splice(at, 1)
  },
  (random, pseudo, others) => {
    const [moved] = pseudo.splice(randomInteger(random, pseudo.length), 1)
    others.push(['x', ''], moved as Field)
  },
  (random, pseudo) => {
    const at = pseudo.findIndex(([name]) => name === ':path')
    pseudo[at] = [':path', pick(random, ['', 'a', '?a', 'test:80', '/a b', '/\n', '/#', '*a'])]
  },
  (random, pseudo, others) => {
    pseudo.splice(0, pseudo.length, ...pseudo.filter(([name]) => name !== ':authority'), [
      ':authority',
      'one',
    ])
    others.splice(0, others.length, ...others.filter(([name]) => name !== 'host'))
    put(random, others, ['host', 'another'])
  },
]
