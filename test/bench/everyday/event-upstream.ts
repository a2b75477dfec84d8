// The server behind event streams. It runs in the load's process, so that the load decides when a burst is
// sent.
import { createServer, type Server, type Socket } from 'node:net'
import { HeadReader, headEnd } from './head-reader.ts'

/** This request header identifies each stream. ai-proxy would remove an unknown one. */
export const streamHeader = 'user-agent'

const head = [
  'HTTP/1.1 200 OK',
  'content-type: text/event-stream',
  'x-accel-buffering: no',
  'transfer-encoding: chunked',
].join('\r\n')

const expected = new Map<string, (socket: Socket) => void>()

/** Resolves with the server's side of a stream, once the response's header has been written. */
export function expectStream(id: string): Promise<Socket> {
  return new Promise((resolve) => expected.set(id, resolve))
}

export function createEventUpstream(): Server {
  return createServer({ noDelay: true }, (socket) => {
    const heads = new HeadReader()
    socket.on('error', () => {})
    socket.on('data', function readHead(chunk: Buffer) {
      const request = heads.take(chunk)?.head
      if (request === undefined) return
      const id = new RegExp(`\r\n${streamHeader}: *(\\S+)`, 'i').exec(request)?.[1] ?? ''
      socket.off('data', readHead).resume()
      socket.write(head + headEnd)
      expected.get(id)?.(socket)
      expected.delete(id)
    })
  })
}
