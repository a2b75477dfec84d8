// WebSockets through a real node: which events they survive, and which close them.

import { readFile } from 'node:fs/promises'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, nextEvent } from '../../support/wait.ts'

describe('WebSocket through a node', () => {
  let database: TestDatabase
  let upstream: WebSocketServer
  let node: NodeProcess

  before(async () => {
    database = await testDatabase()
    upstream = new WebSocketServer({ port: 0, host: '127.0.0.1' })
    upstream.on('connection', (socket) => socket.on('message', (data) => socket.send(`told ${data}`)))
    node = await NodeProcess.start(database, { workers: 2 })
  })
  after(async () => {
    await node?.remove()
    upstream?.close()
    await database?.drop()
  })

  /** Some tests stop the node, and some change or remove the route. */
  beforeEach(async () => {
    await node.revive()
    await node.askGateway('DELETE', '/routes/ws')
    const { port } = upstream.address() as AddressInfo
    const made = await addRoute(node, 'ws', `http://127.0.0.1:${port}`)
    expect(made.status).to.equal(201)
  })
  afterEach(() => {
    for (const socket of upstream.clients) socket.terminate()
  })

  let timeoutS = 500
  /** The node applies a changed setting while it runs. */
  async function reload(): Promise<void> {
    const { length } = node.output
    await node.configure({ proxy: { read_timeout: `${++timeoutS}s` } })
    node.signal('SIGHUP')
    await node.logged(/"applied":\["proxy\.read_timeout"\].*"msg":"reloaded"/, length)
  }

  /** One WebSocket over HTTP and one over TLS. */
  async function open(): Promise<WebSocket[]> {
    const ca = await readFile(join(node.dir, 'work', 'ssl', 'troop-default.crt'))
    const plain = new WebSocket(`${node.proxy.replace('http', 'ws')}/ws`)
    const secure = new WebSocket(`wss://localhost:${node.tlsPort}/ws`, { ca })
    await Promise.all([nextEvent(plain, 'open'), nextEvent(secure, 'open')])
    return [plain, secure]
  }

  async function expectEcho(sockets: readonly WebSocket[], text: string): Promise<void> {
    for (const socket of sockets) {
      socket.send(text)
      const [data] = await nextEvent(socket, 'message')
      expect(String(data)).to.equal(`told ${text}`)
    }
  }

  it('keeps a WebSocket open over changes and reloads', async () => {
    const sockets = await open()
    await node.askGateway('POST', '/routes/ws/plugins', { name: 'key-auth' })
    await expectEcho(sockets, 'after a plugin')
    await reload()
    await expectEcho(sockets, 'after a reload')
    await node.askGateway('DELETE', '/routes/ws')
    await expectEcho(sockets, 'after its route')
    for (const socket of sockets) socket.terminate()
  })

  it('keeps a thousand WebSockets open over configuration changes', async () => {
    const url = `${node.proxy.replace('http', 'ws')}/ws`
    const sockets = await Promise.all(
      Array.from({ length: 1000 }, async () => {
        const socket = new WebSocket(url)
        await nextEvent(socket, 'open')
        return socket
      }),
    )
    let dropped = 0
    for (const socket of sockets) socket.on('close', () => dropped++)
    const expectEchoes = async (text: string) => {
      const heard = sockets.map((socket) => nextEvent(socket, 'message'))
      for (const [i, socket] of sockets.entries()) socket.send(`${text} ${i}`)
      const echoes = (await Promise.all(heard)).map(([data]) => String(data))
      expect(echoes).to.deep.equal(sockets.map((_, i) => `told ${text} ${i}`))
    }
    await expectEchoes('before')
    await addRoute(node, 'other', 'http://127.0.0.1:1')
    await node.askGateway('PATCH', '/services/ws', { url: 'http://127.0.0.1:1' })
    await node.askGateway('POST', '/routes/ws/plugins', { name: 'key-auth' })
    await node.askGateway('DELETE', '/routes/other')
    await expectEchoes('after changes')
    await reload()
    await expectEchoes('after a reload')
    expect(dropped).to.equal(0)
    for (const socket of sockets) socket.terminate()
    await eventually(() => expect(upstream.clients.size).to.equal(0))
  })

  it('waits for open WebSockets on quit', async () => {
    const sockets = await open()
    node.signal('SIGQUIT')
    await node.logged(/"msg":"stopping"/)
    await expectEcho(sockets, 'while it quits')
    for (const socket of sockets) socket.close()
    expect(await node.ended()).to.equal(0)
  })

  it('closes open WebSockets on stop', async () => {
    const sockets = await open()
    const closed = sockets.map((socket) => nextEvent(socket, 'close'))
    node.signal('SIGTERM')
    await Promise.all(closed)
    await eventually(() => expect(upstream.clients.size).to.equal(0))
    expect(await node.ended()).to.equal(0)
  })
})
