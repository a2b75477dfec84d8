// A server that leaves connections unanswered, as an unreachable one does.
import { once } from 'node:events'
import net, { type Socket } from 'node:net'
import { Worker } from 'node:worker_threads'
import { fairClock } from '../base/fair-clock.ts'
import { nextEvent } from '../wait.ts'
import { freePort } from './free-port.ts'

export interface DeafServer {
  readonly port: number
  stop(): Promise<void>
}

/** The server never calls accept, and its small listen backlog is full. */
export async function deafServer(host = '127.0.0.1'): Promise<DeafServer> {
  const port = await freePort()
  const script = `
    const { parentPort } = require('node:worker_threads')
    const server = require('node:net').createServer()
    server.listen({ port: ${port}, host: '${host}', backlog: 1 }, () => {
      parentPort.postMessage('listening')
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))
    })`
  const worker = new Worker(script, { eval: true })
  await nextEvent(worker, 'message')
  const waiting = await fill(host, port)
  return {
    port,
    async stop() {
      for (const socket of waiting) socket.destroy()
      await worker.terminate()
    },
  }
}

/** Opens connections until the listen backlog is full. */
async function fill(host: string, port: number): Promise<Socket[]> {
  const sockets: Socket[] = []
  for (let taken = true; taken && sockets.length < 50; ) {
    const socket = net.connect(port, host)
    socket.on('error', () => {})
    sockets.push(socket)
    taken = await Promise.race([
      once(socket, 'connect').then(() => true),
      fairClock.sleep(300).then(() => false),
    ])
  }
  return sockets
}
