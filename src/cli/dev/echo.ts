// An upstream for the local cluster, which responds with a description of the request.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { http } from '../../base/http/http.ts'

export interface Echo {
  readonly url: string
  stop(): Promise<void>
}

/** A fixed port keeps APIs of earlier runs working. It lies below the range of ephemeral ports. */
const defaultPort = 8009

/** Listens on 127.0.0.1, on any free port if the preferred one is in use. */
export async function startEcho(preferredPort = defaultPort): Promise<Echo> {
  const server = http.createServer((request, response) => {
    const body = `${JSON.stringify(describe(request), null, 2)}\n`
    response.writeHead(200, { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) })
    request.resume().on('end', () => response.end(body))
  })
  const listen = (port: number) => once(server.listen(port, '127.0.0.1'), 'listening')
  await listen(preferredPort).catch(() => listen(0))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}

function describe(request: IncomingMessage): object {
  return { method: request.method, url: request.url, headers: request.headers }
}
