// Clients that say which server served a request. Each keeps its connections.
import http from 'node:http'
import http2 from 'node:http2'
import { certificate } from '../../support/network/certificate.ts'

export interface Client {
  /** Returns the address of the server, or undefined for a failed request. Never rejects. */
  send(method: 'GET' | 'POST'): Promise<string | undefined>
  close(): void
}

export class Http1Client implements Client {
  readonly #url: string
  readonly #agent = new http.Agent({ keepAlive: true })

  constructor(port: number, path: string) {
    this.#url = `http://127.0.0.1:${port}${path}`
  }

  send(method: 'GET' | 'POST'): Promise<string | undefined> {
    return new Promise((resolve) => {
      const request = http.request(this.#url, { method, agent: this.#agent }, (response) => {
        response.resume()
        response.on('end', () =>
          resolve(response.statusCode === 200 ? String(response.headers['x-server']) : undefined),
        )
        response.on('error', () => resolve(undefined))
      })
      request.on('error', () => resolve(undefined))
      request.end(method === 'POST' ? 'x' : undefined)
    })
  }

  close(): void {
    this.#agent.destroy()
  }
}

export class Http2Client implements Client {
  readonly #port: number
  readonly #path: string
  readonly #isGrpc: boolean
  #session: http2.ClientHttp2Session | undefined

  constructor(port: number, path: string, isGrpc: boolean) {
    this.#port = port
    this.#path = path
    this.#isGrpc = isGrpc
  }

  send(method: 'GET' | 'POST'): Promise<string | undefined> {
    const type = this.#isGrpc && { 'content-type': 'application/grpc', te: 'trailers' }
    const headers = { ':path': this.#path, ':method': this.#isGrpc ? 'POST' : method, ...type }
    return new Promise((resolve) => {
      const stream = this.#connection().request(headers)
      stream.on('response', ({ ':status': status, 'x-server': server }) => {
        if (status !== 200) return
        if (!this.#isGrpc) stream.on('end', () => resolve(String(server)))
        stream.on('trailers', ({ 'grpc-status': code }) => resolve(code === '0' ? String(server) : undefined))
      })
      stream.on('error', () => resolve(undefined)).on('close', () => resolve(undefined))
      stream.resume()
      stream.end(headers[':method'] === 'POST' ? Buffer.alloc(5) : undefined)
    })
  }

  close(): void {
    this.#session?.close()
  }

  #connection(): http2.ClientHttp2Session {
    if (this.#session && !this.#session.closed && !this.#session.destroyed) return this.#session
    this.#session = http2.connect(`https://localhost:${this.#port}`, { ca: certificate })
    return this.#session.on('error', () => {})
  }
}
