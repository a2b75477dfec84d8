// Bodies that are too large for memory pass through a real node. The tests measure its memory, and check that
// nothing leaks when transfers are aborted.

import http, { type IncomingMessage } from 'node:http'
import net, { type AddressInfo } from 'node:net'
import type { Writable } from 'node:stream'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { usageOf } from '../../support/usage.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const chunk = Buffer.alloc(1024 * 1024, 'troop')
const largeBytes = 512 * 1024 * 1024

/** The allowed memory growth after a first body, for a body that is five times as large. */
const growthMax = 64 * 1024 * 1024

describe('body of 512 MB', () => {
  let database: TestDatabase
  let upstream: http.Server
  let node: NodeProcess
  /** Requests that the upstream is processing, and the bytes that it has read of them. */
  const open = new Set<IncomingMessage>()
  let read = 0

  before(async function () {
    if (process.platform !== 'linux') this.skip()
    database = await testDatabase()
    upstream = http.createServer((request, response) => {
      open.add(request)
      response.on('close', () => open.delete(request)).on('error', () => {})
      request
        .on('error', () => {})
        .on('data', (data: Buffer) => {
          read += data.length
        })
      const size = Number(request.headers['x-size'])
      if (request.method === 'GET') fill(response.writeHead(200, { 'content-length': size }), size)
      else request.on('end', () => response.end())
    })
    upstream.listen(0, '127.0.0.1')
    await nextEvent(upstream, 'listening')
    node = await NodeProcess.start(database)
    const { port } = upstream.address() as AddressInfo
    await addRoute(node, 'a', `http://127.0.0.1:${port}`, {
      paths: ['/'],
      request_buffering: false,
      response_buffering: false,
    })
    await download(100 * chunk.length)
    await upload(100 * chunk.length)
  })

  after(async () => {
    await node?.remove()
    upstream?.closeAllConnections()
    upstream?.close()
    await database?.drop()
  })

  /** Writes this many bytes, with backpressure. */
  function fill(to: Writable, size: number): void {
    let left = size
    const more = () => {
      while (left > 0 && !to.destroyed) {
        left -= chunk.length
        if (!to.write(chunk)) return
      }
      if (!to.destroyed) to.off('drain', more).end()
    }
    to.on('drain', more)
    more()
  }

  /**
   * Resolves with the number of bytes after the head. It reuses one buffer, since only the node's memory is
   * to be measured.
   */
  async function download(size: number): Promise<number> {
    let bytes = 0
    const onread = {
      buffer: Buffer.alloc(chunk.length),
      callback: (length: number, into: Uint8Array) => {
        const head = bytes === 0 ? Buffer.from(into.buffer, 0, length).indexOf('\r\n\r\n') + 4 : 0
        bytes += length - head
        return true
      },
    }
    const socket = net.connect({ host: '127.0.0.1', port: Number(new URL(node.proxy).port), onread })
    socket.write(`GET / HTTP/1.1\r\nHost: test\r\nX-Size: ${size}\r\nConnection: close\r\n\r\n`)
    await nextEvent(socket, 'close')
    return bytes
  }

  /** Resolves with the bytes that the upstream read. */
  async function upload(size: number): Promise<number> {
    read = 0
    const request = http.request(node.proxy, { method: 'POST', agent: false })
    const answered = nextEvent(request, 'response')
    fill(request, size)
    const [response] = (await answered) as [IncomingMessage]
    response.resume()
    await nextEvent(response, 'end')
    return read
  }

  /** Returns the peak growth of the resident size during `work`. */
  async function growthDuring(work: Promise<unknown>): Promise<number> {
    const before = await residentBytes()
    let largest = before
    let done = false
    const ended = work.finally(() => {
      done = true
    })
    while (!done) {
      largest = Math.max(largest, await residentBytes())
      await systemClock.sleep(20)
    }
    await ended
    return largest - before
  }

  const residentBytes = async () => (await usageOf(node.pid)).residentBytes

  it('downloads completely, while the node grows by less than 64 MB', async () => {
    const downloading = download(largeBytes)
    expect(await growthDuring(downloading)).below(growthMax)
    expect(await downloading).equal(largeBytes)
  })

  it('uploads completely in chunks, while the node grows by less than 64 MB', async () => {
    const uploading = upload(largeBytes)
    expect(await growthDuring(uploading)).below(growthMax)
    expect(await uploading).equal(largeBytes)
  })

  it('leaves nothing behind after many clients abort it, and each upstream request is closed', async () => {
    const breakingOff = async () => {
      for (let i = 0; i < 50; i++) {
        const method = i % 2 ? 'POST' : 'GET'
        const request = http.request(node.proxy, { method, agent: false, headers: { 'x-size': largeBytes } })
        request.on('error', () => {})
        if (method === 'GET') {
          const [response] = (await nextEvent(request.end(), 'response')) as [IncomingMessage]
          response.on('error', () => {})
          await nextEvent(response, 'readable')
        } else {
          read = 0
          fill(request, largeBytes)
          await until(() => read > 0)
        }
        request.destroy()
        await eventually(() => expect(open.size).equal(0))
      }
    }
    expect(await growthDuring(breakingOff())).below(growthMax)
    const { body } = await node.askGateway('GET', '/status')
    expect(body.server.connections_writing).equal(0)
  })
})
