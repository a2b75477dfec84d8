// Sends the requests of the samples to a node, and asks the node to explain them.
import { once } from 'node:events'
import http, { type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import https from 'node:https'
import { buffer } from 'node:stream/consumers'
import type { RequestExplanation } from '../../../../src/reports/request-explanation.ts'
import type { Issued } from '../../../support/network/issuing.ts'
import type { NodeProcess } from '../../../support/node/node-process.ts'
import type { Caller, Person } from './samples.ts'

export interface Request extends Caller {
  readonly path: string
  readonly body: Buffer
}

export interface Response {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

export class Client {
  readonly #node: NodeProcess
  readonly #certificates: Readonly<Record<Person, Issued>>
  readonly #plain = new http.Agent({ keepAlive: true })
  /** A resumed session would lack the certificate if the first handshake did not ask for it. */
  readonly #encrypted = new https.Agent({ keepAlive: true, rejectUnauthorized: false, maxCachedSessions: 0 })

  constructor(node: NodeProcess, certificates: Readonly<Record<Person, Issued>>) {
    this.#node = node
    this.#certificates = certificates
  }

  send(request: Request): Promise<Response> {
    const { method = 'POST', headers, body, from, certificateOf } = request
    const options = {
      method,
      headers: { ...headers, 'content-length': body.length },
      ...(from && { localAddress: from }),
    }
    const url = this.#urlOf(request)
    if (!certificateOf)
      return responseTo(http.request(url, { ...options, agent: from ? false : this.#plain }).end(body))
    const { cert, key } = this.#certificates[certificateOf]
    const tls = { cert, key, servername: 'localhost', agent: this.#encrypted }
    return responseTo(https.request(url, { ...options, ...tls }).end(body))
  }

  async explain(request: Request): Promise<RequestExplanation> {
    const { method = 'POST', headers, body, from } = request
    const question = JSON.stringify({
      method,
      url: this.#urlOf(request),
      headers,
      body: body.toString(),
      from,
    })
    const options = { method: 'POST', headers: { 'content-type': 'application/json' }, agent: this.#plain }
    const response = await responseTo(
      http.request(`${this.#node.gatewayAdmin}/explain`, options).end(question),
    )
    if (response.status !== 200) throw new Error(`explain returned ${response.status}: ${response.body}`)
    return JSON.parse(response.body.toString())
  }

  close(): void {
    this.#plain.destroy()
    this.#encrypted.destroy()
  }

  #urlOf({ path, query, certificateOf }: Request): string {
    const origin = certificateOf ? `https://127.0.0.1:${this.#node.tlsPort}` : this.#node.proxy
    return `${origin}${path}?${new URLSearchParams(query)}`
  }
}

async function responseTo(request: http.ClientRequest): Promise<Response> {
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return { status: response.statusCode as number, headers: response.headers, body: await buffer(response) }
}
