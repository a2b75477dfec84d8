// Runs a suite with both HTTP/1.1 parsers and with HTTP/2. Tests skip HTTP/2 where they are about HTTP/1.1
// syntax.
import type { ClientHttp2Session } from 'node:http2'
import type { HttpInbound } from '../../../src/proxy/inbound/http-inbound.ts'
import { slowTag } from '../../runner/jobs.ts'
import type { TestGateway } from './gateway.ts'
import { beginHttp2, openHttp2 } from './http2-client.ts'
import { forRoutesAndApis, type Model, route } from './models.ts'
import type { ParserPath } from './parser-paths.ts'
import {
  begin,
  type PendingExchange,
  type RawRequest,
  type RawResponse,
  readFullResponse,
} from './raw-http.ts'

export interface ProtocolVariant {
  readonly title: string
  /** The gateway's HTTP/1.1 parser. */
  readonly lane: ParserPath
  readonly isHttp2: boolean
  /** Listener that gets the requests. */
  inbound(gateway: TestGateway): HttpInbound
  /** Origin of the gateway with the host `test`. */
  origin(gateway: TestGateway): string
  /** Sends a request. HTTP/1.1 uses a new connection, or the agent's; HTTP/2 uses one for all. */
  ask(gateway: TestGateway, target: string, asked?: RawRequest): Promise<RawResponse>
  /** Like `ask`, but the caller writes the body and reads the response. */
  begin(gateway: TestGateway, target: string, asked?: RawRequest): PendingExchange
}

/** Most requests take these variants, so `npm test` runs them. The rare ones belong to `.ci/run`. */
const commonVariants = () => [http1('fast'), http2(true)]
export const rareVariants = () => [http1('ordinary'), http2(false)]

/** Even in the fast path variant, node:http serves unusual requests. */
export function forEachProtocol(title: string, suite: (variant: ProtocolVariant) => void): void {
  for (const variant of commonVariants()) describe(`${title}, ${variant.title}`, () => suite(variant))
  for (const variant of rareVariants())
    describe(`${title}, ${variant.title} ${slowTag}`, () => suite(variant))
}

/** Like `forEachProtocol` for routes. APIs run in the common variants only. */
export function forEachProtocolAndModel(
  title: string,
  suite: (variant: ProtocolVariant, model: Model) => void,
): void {
  for (const variant of commonVariants())
    forRoutesAndApis(`${title}, ${variant.title}`, (model) => suite(variant, model))
  for (const variant of rareVariants())
    describe(`${title}, ${variant.title}, for a route ${slowTag}`, () => suite(variant, route))
}

export function http1(parserPath: ParserPath): ProtocolVariant {
  return {
    title: `${parserPath} parser path`,
    lane: parserPath,
    isHttp2: false,
    inbound: ({ inbound }) => inbound,
    origin: ({ port }) => `http://test:${port}`,
    ask: ({ port }, target, asked) => readFullResponse(begin(port, target, asked)),
    begin: ({ port }, target, asked) => begin(port, target, asked),
  }
}

function http2(isEncrypted: boolean): ProtocolVariant {
  const portOf = ({ port, tlsPort }: TestGateway) => (isEncrypted ? tlsPort : port)
  /** Sessions end with their gateway. */
  const sessions = new WeakMap<TestGateway, ClientHttp2Session>()
  const sessionOf = (gateway: TestGateway) => {
    const open = sessions.get(gateway)
    if (open && !open.closed && !open.destroyed) return open
    const session = openHttp2(portOf(gateway), isEncrypted ? undefined : null)
    sessions.set(gateway, session)
    return session
  }
  return {
    title: isEncrypted ? 'HTTP/2' : 'HTTP/2 without TLS',
    lane: 'fast',
    isHttp2: true,
    inbound: ({ inbound, tlsInbound }) => (isEncrypted ? tlsInbound : inbound),
    origin: (gateway) => `${isEncrypted ? 'https' : 'http'}://test:${portOf(gateway)}`,
    async ask(gateway, target, asked) {
      // A stream reset within a response has another error code than an HTTP/1.1 connection.
      return readFullResponse(beginHttp2(sessionOf(gateway), target, asked)).catch((cause) => {
        throw Object.assign(new Error('the answer broke off', { cause }), { code: 'ECONNRESET' })
      })
    },
    begin: (gateway, target, asked) => beginHttp2(sessionOf(gateway), target, asked),
  }
}
