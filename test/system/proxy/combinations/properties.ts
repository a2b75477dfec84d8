// The properties that hold for every pair, and their exceptions. Each function returns the violations.
import type { RequestExplanation } from '../../../../src/reports/request-explanation.ts'
import type { Request, Response } from './client.ts'
import { type Pair, partsOf } from './pairs.ts'
import { type Arrival, longNumber } from './servers.ts'

export interface Exchange {
  readonly request: Request
  readonly response: Response
  readonly arrivals: readonly Arrival[]
  /** The body with which the servers were told to respond. */
  readonly result: Buffer
  /** Undefined for a request that `troop explain` cannot describe: one with binary data or a certificate. */
  readonly explanation: RequestExplanation | undefined
}

const forgedAddress = '192.0.2.1'
export const forgedValue = 'forged'

export const forgedHeaders: Readonly<Record<string, string>> = Object.fromEntries([
  ...['x-real-ip', 'x_real_ip', 'x-forwarded-for'].map((name) => [name, forgedAddress]),
  ...[
    ...['id', 'username', 'custom-id', 'groups'].map((name) => `x-consumer-${name}`),
    ...['userid', 'scope', 'groups'].map((name) => `x-authenticated-${name}`),
    ...['proto', 'host', 'port', 'path', 'prefix', 'ssl'].map((name) => `x-forwarded-${name}`),
    ...['identifier', 'username'].map((name) => `x-credential-${name}`),
    'x-anonymous-consumer',
    'x_consumer_id',
    'forwarded',
    'proxy',
    'x-kong-request-id',
  ].map((name) => [name, forgedValue]),
])

/** Each request has this value in a header and in the query. */
export const note = { name: 'x-note', value: 'kept' }

const exceptions = {
  /**
   * The recipes accept any one authentication, so valid credentials for a further plugin authenticate the
   * request.
   */
  isAlternativeLogin: ({ check, other }: Pair) =>
    check.sample.name.startsWith('the recipe') && other?.sample.identifies !== undefined,
  /**
   * A redirect or a CORS preflight may be answered before a check. Neither contains data from the service.
   */
  isAnsweredFirst: ({ other }: Pair) => other?.sample.responds === true,
  /**
   * These checks validate the body that the service gets, which exists only once ai-request-transformer has
   * called its model. Users' code with a low priority may do so too.
   */
  judgesTransformed: ({ check }: Pair) =>
    /^(?:ai-prompt-guard|ai-budget|post-function|late-.*)$/.test(check.sample.name),
}

export function isServed({ arrivals, response }: Pick<Exchange, 'arrivals' | 'response'>): boolean {
  return arrivals.some(serves) || response.headers['x-cache-status'] === 'Hit'
}

function serves({ at }: Arrival): boolean {
  return at !== 'model' && at !== 'authorizer'
}

/** A request that a check rejects alone is also rejected in the pair, and is not served. */
export function staysRejected(pair: Pair, exchange: Exchange): string[] {
  if (exceptions.isAlternativeLogin(pair)) return []
  const { status, body } = exchange.response
  return found({
    'a rejected request was served': isServed(exchange) || body.includes('"result"'),
    'a rejected request reached a model':
      exchange.arrivals.some(({ at }) => at === 'model') && !exceptions.judgesTransformed(pair),
    [`a rejected request got ${status}`]: status < 400 && !exceptions.isAnsweredFirst(pair),
  })
}

/** Forged identity and address headers never arrive as trusted values. */
export function dropsForgeries({ arrivals }: Exchange): string[] {
  return arrivals.flatMap((arrival) => {
    const { headers = {} } = contentOf(arrival)
    // Each proxy appends to `X-Forwarded-For`, so only its last entry is trusted.
    const lines = Object.entries(headers).map(([name, value]) => [
      name,
      name === 'x-forwarded-for' ? String(value).split(',').at(-1) : value,
    ])
    return lines
      .filter(([, value]) => [forgedValue, forgedAddress].some((forged) => String(value).includes(forged)))
      .map(([name]) => `the ${arrival.at} got a forged ${name}`)
  })
}

/**
 * Data that no plugin is configured to change arrives unchanged. An edited JSON body keeps its long numbers.
 */
export function keepsData(pair: Pair, exchange: Exchange): string[] {
  if (partsOf(pair).some(({ sample }) => sample.transcodes)) return []
  const { request, response, arrivals, result } = exchange
  const isKept = (side: string, sent: Buffer, got: Buffer) =>
    sent.includes(longNumber) && partsOf(pair).some(({ sample }) => sample.edits === side)
      ? got.includes(longNumber)
      : got.equals(sent)
  const ofRequest = arrivals.filter(serves).flatMap((arrival) => {
    const { headers, query, body } = contentOf(arrival)
    return found({
      [`the ${arrival.at} got another body`]: body
        ? !isKept('request', request.body, body)
        : request.body.includes(longNumber) && !arrival.body.includes(longNumber),
      // A provider gets only the headers and parameters that are known to hold no credential.
      [`the ${arrival.at} lost a header`]:
        arrival.at !== 'provider' && headers && headers[note.name] !== note.value,
      [`the ${arrival.at} lost a parameter`]: arrival.at !== 'provider' && query[note.name] !== note.value,
    })
  })
  const isChanged = isServed(exchange) && !isKept('response', result, response.body)
  return [...ofRequest, ...found({ 'the client got another body': isChanged })]
}

/** A status that `troop explain` predicts is the real one, unless an `unknown` plugin responds. */
export function agreesWithExplain(exchange: Exchange): string[] {
  const { explanation, response } = exchange
  if (!explanation) return []
  const { status, plugins } = explanation
  const mayAnswerUnseen = plugins.some(({ outcome }) => outcome === 'unknown')
  if (mayAnswerUnseen && !isServed(exchange)) return []
  const isRight = status === null ? isServed(exchange) : status === response.status
  return found({
    [`explain predicted ${status ?? 'a call'}, and the status was ${response.status}`]: !isRight,
  })
}

interface Content {
  readonly headers?: Readonly<Record<string, unknown>>
  readonly query: Readonly<Record<string, unknown>>
  readonly body?: Buffer
}

/** Unpacks the three events of Lambda. The default one has only parameters. */
function contentOf({ at, url, headers, body }: Arrival): Content {
  if (at !== 'lambda')
    return { headers, query: Object.fromEntries(new URLSearchParams(url.split('?')[1])), body }
  const event = JSON.parse(body.toString())
  const bytes = (text: string, isBase64: boolean) => Buffer.from(text, isBase64 ? 'base64' : 'utf8')
  if (event.httpMethod)
    return {
      headers: event.headers,
      query: event.queryStringParameters,
      body: bytes(event.body, event.isBase64Encoded),
    }
  if (!event.request_headers) return { query: event }
  const { request_headers, request_uri_args, request_body, request_body_base64 } = event
  return { headers: request_headers, query: request_uri_args, body: bytes(request_body, request_body_base64) }
}

function found(violations: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(violations).filter((fault) => violations[fault])
}
