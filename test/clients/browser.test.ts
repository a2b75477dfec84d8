// Tests the requests of a web page that was loaded through the gateway, in a real browser.

import { createHash } from 'node:crypto'
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect } from 'chai'
import { WebSocketServer } from 'ws'
import type { Row } from '../../src/base/json.ts'
import { Browser } from '../support/programs/browser.ts'
import { requireProgram } from '../support/programs/program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route, type Subject } from '../support/proxy/models.ts'
import { eventually } from '../support/wait.ts'

// The globals of the page, which functions passed to `browser.run` may use.
// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const document: any, location: any, DataTransfer: any

const page = `<!doctype html><title>a page</title>
  <link rel="icon" href="data:,">
  <form method="post" enctype="multipart/form-data" action="/form" target="answer">
    <input name="text"><input type="file" name="file">
  </form>
  <iframe name="answer"></iframe>`

describe('browser as client', () => {
  let browser: Browser
  let server: http.Server
  let sockets: WebSocketServer
  /** Event streams that are open. */
  let streams: Set<ServerResponse>
  let gateway: TestGateway
  let subject: Subject

  before(async function () {
    browser = await Browser.start(requireProgram(this, 'chromium'))
  })
  after(() => browser?.stop())

  beforeEach(async () => {
    streams = new Set()
    server = http.createServer((request, response) => void answer(request, response))
    sockets = new WebSocketServer({ server })
    sockets.on('connection', (socket) => socket.on('message', (data) => socket.send(`told ${data}`)))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    gateway = await new TestGateway().start()
    const { port } = server.address() as AddressInfo
    subject = route.forward(gateway, { path: '/', url: `http://127.0.0.1:${port}`, streamsBodies: true })
  })

  afterEach(async () => {
    await browser.open('about:blank')
    await gateway.stop()
    server.closeAllConnections()
    server.close()
  })

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    switch (request.url?.split('?')[0]) {
      case '/':
        response.writeHead(200, { 'content-type': 'text/html' }).end(page)
        return
      case '/events':
        streams.add(response.on('close', () => streams.delete(response)))
        response.writeHead(200, { 'content-type': 'text/event-stream' }).write('retry: 10\n\n')
        response.write(`id: 7\ndata: after ${request.headers['last-event-id'] ?? 'nothing'}\n\n`)
        return
      case '/break':
        for (const stream of streams) stream.destroy()
        response.end()
        return
      case '/end':
        for (const stream of streams) stream.end()
        response.end()
        return
      case '/stream':
        request.pipe(response.writeHead(200))
        return
      default: {
        const body = await buffer(request)
        const { method, headers } = request
        const sum = createHash('sha256').update(body).digest('hex')
        response.setHeader('content-type', 'application/json')
        const type = headers['content-type']
        response.end(
          JSON.stringify({ method, type, bytes: body.length, sum, start: body.toString('latin1', 0, 400) }),
        )
      }
    }
  }

  it('keeps its HTTP/2 connection while it cancels 1,200 requests', async () => {
    await browser.open(`https://localhost:${gateway.tlsPort}/`)
    const told = await browser.run(async () => {
      // This response would break with the connection, which the browser replaces silently for other
      // requests.
      const witness = await fetch('/events')
      for (let round = 0; round < 15; round++) {
        const controller = new AbortController()
        const init = { signal: controller.signal, cache: 'no-store' } as const
        await Promise.all(Array.from({ length: 80 }, () => fetch('/events', init)))
        controller.abort()
      }
      await fetch('/end')
      return [(performance.getEntries()[0] as unknown as Row).nextHopProtocol, await witness.text()]
    })
    expect(told).deep.equal(['h2', 'retry: 10\n\nid: 7\ndata: after nothing\n\n'])
  })

  for (const scheme of ['http', 'https'] as const) {
    describe(`over ${scheme}`, () => {
      beforeEach(() => browser.open(url()))

      const url = (path = '/') =>
        `${scheme}://localhost:${scheme === 'http' ? gateway.port : gateway.tlsPort}${path}`

      it('sends twenty GET and POST requests at once, and reads a streamed response in pieces', async () => {
        const told = await browser.run(async () => {
          const post = async (i: number) => {
            const body = 'x'.repeat(i * 10_000)
            const response = await fetch(`/post?${i}`, {
              method: i % 2 ? 'POST' : 'GET',
              ...(i % 2 && { body }),
            })
            return ((await response.json()) as Row).bytes
          }
          const bytes = await Promise.all(Array.from({ length: 20 }, (_, i) => post(i)))
          const { body } = await fetch('/stream', { method: 'POST', body: 'y'.repeat(3_000_000) })
          let streamed = 0
          for await (const chunk of body as ReadableStream<Uint8Array>) streamed += chunk.length
          return { title: document.title, bytes, streamed }
        })
        const bytes = Array.from({ length: 20 }, (_, i) => (i % 2 ? i * 10_000 : 0))
        expect(told).deep.equal({ title: 'a page', bytes, streamed: 3_000_000 })
      })

      it('exchanges WebSocket messages and receives the close code', async () => {
        const told = await browser.run(async () => {
          const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/socket`)
          await new Promise((resolve) => socket.addEventListener('open', resolve))
          const heard: string[] = []
          for (const text of ['one', 'two', 'x'.repeat(1_000_000)]) {
            socket.send(text)
            const { data } = await new Promise<MessageEvent>((resolve) => {
              socket.addEventListener('message', resolve, { once: true })
            })
            heard.push(data)
          }
          socket.close(4001)
          const { code } = await new Promise<CloseEvent>((resolve) =>
            socket.addEventListener('close', resolve),
          )
          return [heard[0], heard[1], heard[2]?.length, code]
        })
        expect(told).deep.equal(['told one', 'told two', 1_000_005, 4001])
        await eventually(() => expect(sockets.clients.size).equal(0))
      })

      it('receives server-sent events, and reconnects with the last event id after an aborted stream', async () => {
        const hearing = browser.run(async () => {
          const source = new EventSource('/events')
          const heard: string[] = []
          await new Promise<void>((resolve) => {
            source.addEventListener('message', ({ data }) => {
              heard.push(data)
              // If the stream broke before the first event, the response would be 502, after which browsers
              // do not reconnect.
              if (heard.length === 1) void fetch('/break')
              else resolve()
            })
          })
          source.close()
          return heard
        })
        expect(await hearing).deep.equal(['after nothing', 'after 7'])
        await eventually(() => expect(streams.size).equal(0))
      })

      it('uploads a form with a file of several MB', async () => {
        const told = await browser.run(async () => {
          const form = document.forms[0]
          const file = new File([new Uint8Array(8 * 1024 * 1024).fill(97)], 'a file.bin')
          const files = new DataTransfer()
          files.items.add(file)
          form.text.value = 'grüße'
          form.file.files = files.files
          const frame = document.querySelector('iframe')
          const loaded = new Promise((resolve) => frame.addEventListener('load', resolve))
          form.submit()
          await loaded
          return frame.contentDocument?.body.innerText as string
        })
        const { method, type, bytes, start } = JSON.parse(told)
        expect(method).equal('POST')
        expect(type).match(/^multipart\/form-data; boundary=/)
        expect(bytes).within(8 * 1024 * 1024, 8 * 1024 * 1024 + 1000)
        expect(start).include('name="file"; filename="a file.bin"')
      })

      it('authenticates with an API key in the query string', async () => {
        subject.addPlugin('key-auth', { key_names: ['apikey'], key_in_query: true, hide_credentials: true })
        route.addKeyHolder(gateway, 'anna', 'abc')
        const told = await browser.run(async () => {
          const statuses = ['/', '/?apikey=no', '/?apikey=abc'].map(
            async (path) => (await fetch(path)).status,
          )
          const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/socket?apikey=abc`)
          const opened = await new Promise((resolve) => {
            socket.addEventListener('open', () => resolve(true))
            socket.addEventListener('error', () => resolve(false))
          })
          socket.close()
          return [...(await Promise.all(statuses)), opened]
        })
        expect(told).deep.equal([401, 401, 200, true])
      })

      it('reads responses of a route from another origin, if cors allows it', async () => {
        const { port } = server.address() as AddressInfo
        const service = gateway.add('services', { host: '127.0.0.1', port }).id as string
        const add = (path: string, origin: string) => {
          const route = gateway.add('routes', { paths: [path], service }).id as string
          const plugin = (name: string, config: Row) =>
            gateway.add('plugins', { name, enabled: true, route, config })
          plugin('key-auth', { key_names: ['x-key'], key_in_header: true, run_on_preflight: true })
          plugin('cors', { origins: [origin], methods: ['PUT'], credentials: true })
        }
        const page = url().slice(0, -1)
        add('/allowed', page)
        add('/other', 'https://other.example.com')
        gateway.add('keyauth_credentials', {
          consumer: gateway.add('consumers', { username: 'anna' }).id as string,
          key: 'abc',
        })
        const told = await browser.run(
          async (...urls) => {
            const put = async (url: string, key: string) => {
              const init = {
                method: 'PUT',
                body: 'x',
                headers: { 'x-key': key },
                credentials: 'include',
              } as const
              const response = await fetch(url, init).catch(() => undefined)
              return response?.status
            }
            return Promise.all(urls.flatMap((url) => [put(url, 'abc'), put(url, 'no')]))
          },
          ...['/allowed', '/other'].map((path) => url(path).replace('localhost', '127.0.0.1')),
        )
        expect(told).deep.equal([200, 401, null, null])
      })
    })
  }
})
