// An outgoing HTTP proxy on loopback. It connects to 127.0.0.1 for every name, so tests can use names that do
// not resolve.
import { createServer, type IncomingMessage, request } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import type { Duplex } from 'node:stream'
import { nextEvent } from '../wait.ts'

const host = '127.0.0.1'

export class ForwardProxy {
  readonly seen: IncomingMessage[] = []
  /** A test can replace this to reject a CONNECT request, or to leave it unanswered. */
  onConnect = tunnel
  readonly #sockets = new Set<Duplex>()
  readonly #server = createServer((incoming, response) => {
    this.seen.push(incoming)
    const { method, url = '', headers } = incoming
    const { port, pathname, search } = new URL(url)
    const onward = request({ host, port, method, path: pathname + search, headers, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode as number, answer.headers)),
    )
    incoming.pipe(onward.on('error', () => response.destroy()))
  })

  get url(): string {
    return `http://${host}:${(this.#server.address() as AddressInfo).port}`
  }

  /** The method and the target of each request. */
  get lines(): string[] {
    return this.seen.map(({ method, url }) => `${method} ${url}`)
  }

  async start(): Promise<this> {
    this.#server.on('connection', (socket) => this.#sockets.add(socket.on('error', () => {})))
    this.#server.on('connect', (incoming, socket) => {
      this.seen.push(incoming)
      this.onConnect(incoming, socket)
    })
    await nextEvent(this.#server.listen(0, host), 'listening')
    return this
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await nextEvent(this.#server.close(), 'close')
  }
}

function tunnel({ url = '' }: IncomingMessage, client: Duplex): void {
  const server = connect({ host, port: Number(url.split(':').at(-1)) }, () => {
    client.write('HTTP/1.1 200 OK\r\n\r\n')
    client.pipe(server).pipe(client)
  })
  server.on('error', () => client.destroy())
  client.on('close', () => server.destroy())
}
