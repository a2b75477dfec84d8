// One HTTP request of Lua, with the whole response. Failures have the texts of OpenResty's sockets, which plugins compare.
import type { ClientRequest, IncomingMessage } from 'node:http'
import https from 'node:https'
import { isIP } from 'node:net'
import type { Timer } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { http } from '../../base/http.ts'
import { memoize } from '../../base/memoize.ts'
import { trustedContext } from '../../plugin-kit/trusted-context.ts'
import type { ModuleHost } from './module-context.ts'

export interface HttpCall {
  readonly host: string
  readonly port: number
  readonly tls: { readonly verifies: boolean; readonly serverName: string } | undefined
  readonly method: string
  readonly target: string
  /** Names and values, one after the other. */
  readonly headers: readonly string[]
  /** One character per byte. */
  readonly body: string
  readonly keepsAlive: boolean
  readonly connectTimeoutMs: number
  /** The longest silence of the server. */
  readonly readTimeoutMs: number
}

export interface HttpAnswer {
  readonly status: number
  readonly reason: string
  /** Names and values, one after the other. */
  readonly headers: readonly string[]
  readonly body: Buffer
}

/** Shorter than the 5 s after which common servers close a connection, so that a request rarely meets a closed one. */
const idleMs = 4000
/** The default of `proxy.held_body_max`. */
const defaultBodyBytesMax = 8 * 2 ** 20
export const repeatableMethods = new Set(['GET', 'HEAD', 'OPTIONS'])

const socketErrors: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'closed',
  EPIPE: 'broken pipe',
  EHOSTUNREACH: 'no route to host',
  ETIMEDOUT: 'timeout',
}

const agentsOf = memoize((_host: ModuleHost) => {
  const options = { keepAlive: true, timeout: idleMs, scheduling: 'lifo' } as const
  return { plain: new http.Agent(options), encrypted: new https.Agent(options) }
})

/** Never rejects. @returns the response, or the reason of the failure */
export async function exchange(call: HttpCall, host: ModuleHost): Promise<HttpAnswer | string> {
  let request: ClientRequest | undefined
  try {
    request = open(call, host)
    return await send(request, call, host)
  } catch (error) {
    const reason = describeSocketError(error)
    const metClosedConnection = reason === 'closed' && request?.reusedSocket
    if (metClosedConnection && repeatableMethods.has(call.method))
      return exchange({ ...call, keepsAlive: false }, host)
    return reason
  }
}

export function describeSocketError(error: unknown): string {
  return socketErrors[codeOf(error) ?? ''] ?? describeError(error)
}

function open(call: HttpCall, pluginHost: ModuleHost): ClientRequest {
  const { port, method, target: path, headers, tls, keepsAlive } = call
  const options = { host: call.host.replace(/^\[|\]$/g, ''), port, method, path, headers, setHost: false }
  if (!tls) return http.request({ ...options, agent: keepsAlive && agentsOf(pluginHost).plain })
  return https.request({
    ...options,
    ...(tls.verifies && { secureContext: trustedContext(pluginHost) }),
    rejectUnauthorized: tls.verifies,
    servername: isIP(tls.serverName.replace(/^\[|\]$/g, '')) === 0 ? tls.serverName : '',
    agent: keepsAlive && agentsOf(pluginHost).encrypted,
  })
}

function send(request: ClientRequest, call: HttpCall, host: ModuleHost): Promise<HttpAnswer> {
  const { promise, resolve, reject } = Promise.withResolvers<HttpAnswer>()
  let timer: Timer | undefined
  const fail = (error: unknown) => {
    reject(error)
    request.destroy()
  }
  const allow = (limitMs: number) => {
    timer?.cancel()
    timer = host.clock.after(limitMs, () => fail(new Error('timeout')))
  }
  const onProgress = () => allow(call.readTimeoutMs)
  allow(call.connectTimeoutMs)
  request.on('socket', (socket) => {
    if (socket.connecting) socket.once(call.tls ? 'secureConnect' : 'connect', onProgress)
    else onProgress()
  })
  request.on('response', (response) => {
    onProgress()
    read(response, host.lua?.heldBytesMax ?? defaultBodyBytesMax, onProgress).then(resolve, fail)
  })
  request.on('error', fail)
  request.end(Buffer.from(call.body, 'latin1'))
  return promise.finally(() => timer?.cancel())
}

async function read(
  response: IncomingMessage,
  bytesMax: number,
  onProgress: () => void,
): Promise<HttpAnswer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > bytesMax)
      throw new Error(`the response is larger than ${bytesMax} bytes (proxy.held_body_max)`)
    chunks.push(chunk)
    onProgress()
  }
  const { statusCode: status = 0, statusMessage: reason = '', rawHeaders: headers } = response
  return { status, reason, headers, body: Buffer.concat(chunks) }
}
