// The servers of one zone, as a process in its namespace. Each responds with its own address. HTTP and gRPC
// share a port, so one upstream and its probes serve both.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2'
import { createServer, type Socket } from 'node:net'
import { nextEvent } from '../wait.ts'

export const serverPort = 8080

export class ZoneServers {
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>

  /** @param through  the command prefix that runs a command in the zone */
  constructor([program, ...words]: readonly string[]) {
    this.#child = spawn(String(program), [...words, process.execPath, import.meta.filename], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    this.#ended = once(this.#child, 'exit')
  }

  /** Starts and stops servers, so that exactly these addresses have one. */
  async runOnly(addresses: readonly string[]): Promise<void> {
    this.#child.send(addresses)
    await nextEvent(this.#child, 'message')
  }

  async stop(): Promise<void> {
    this.#child.kill()
    await this.#ended
  }
}

function main(): void {
  const stops = new Map<string, () => Promise<void>>()
  process.on('disconnect', () => process.exit())
  process.on('message', async (addresses: string[]) => {
    for (const address of addresses) if (!stops.has(address)) stops.set(address, await serve(address))
    for (const [address, stop] of stops) {
      if (addresses.includes(address)) continue
      stops.delete(address)
      await stop()
    }
    process.send?.('done')
  })
}

/** Returns a function that stops the server. It aborts HTTP connections, and sends gRPC a GOAWAY. */
async function serve(address: string): Promise<() => Promise<void>> {
  const http = createHttpServer({ keepAliveTimeout: 0 }, (_, response) =>
    response.setHeader('Content-Type', 'text/plain').end(address),
  )
  const grpc = createHttp2Server().on('stream', (stream: ServerHttp2Stream) => respondToCall(stream, address))
  const closers = new Map<Socket, () => void>()
  const listener = createServer({ noDelay: true }, (socket) => {
    closers.set(socket, () => socket.destroy())
    socket.on('error', () => {}).on('close', () => closers.delete(socket))
    socket.once('data', (head: Buffer) => {
      socket.pause().unshift(head)
      if (head.toString('latin1').startsWith('PRI')) {
        grpc.once('session', (session) => closers.set(socket, () => session.close()))
        grpc.emit('connection', socket)
      } else {
        http.emit('connection', socket)
        socket.resume()
      }
    })
  })
  await once(listener.listen(serverPort, address), 'listening')
  return async () => {
    listener.close()
    for (const close of closers.values()) close()
    await once(listener, 'close')
  }
}

function respondToCall(stream: ServerHttp2Stream, message: string): void {
  stream.on('error', () => {}).on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
  stream.resume().on('end', () => {
    if (stream.closed) return
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.end(Buffer.from([0, 0, 0, 0, message.length, ...Buffer.from(message)]))
  })
}

if (import.meta.main) main()
