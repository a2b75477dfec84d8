// http-log against receivers that are healthy, slow, unreachable, hanging or misbehaving, on real sockets.

import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import https from 'node:https'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { expect } from 'chai'
import { isObject, type JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route, type Subject } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { eventually, until } from '../../../support/wait.ts'

const withoutRetries = { queue: { max_retry_time: 0 } }

describe('http-log', () => {
  let upstream: Upstream
  let receiver: Upstream
  let gateway: TestGateway
  let subject: Subject
  /** The records that the receiver got, and the requests that carried them. */
  let records: JsonObject[]
  let heads: { method: string; url: string; headers: string[] }[]

  beforeEach(async () => {
    upstream = await new Upstream().start()
    receiver = await new Upstream(await freePort()).start()
    gateway = await new TestGateway({ trust: { authorities: certificate } }).start()
    subject = route.forward(gateway, { host: 'test', url: upstream.url })
    records = []
    heads = []
    takeRecords()
  })

  afterEach(async () => {
    await gateway.stop()
    await receiver.stop()
    await upstream.stop()
  })

  /** The receiver keeps each record and responds as `answer` specifies. */
  function takeRecords(answer = (response: ServerResponse) => void response.end()): void {
    receiver.answer = (request, response) => {
      const chunks: Buffer[] = []
      request.on('data', (chunk) => chunks.push(chunk))
      request.on('end', () => {
        heads.push({ method: request.method ?? '', url: request.url ?? '', headers: request.rawHeaders })
        records.push(JSON.parse(Buffer.concat(chunks).toString()))
        answer(response)
      })
    }
  }

  const add = async (config: JsonObject = {}, to = subject) =>
    to.addPlugin('http-log', await route.complete('http-log', config))
  const call = (path = '/') => ask(gateway.port, path)
  const pathsOf = (all: readonly JsonObject[]) =>
    all.map(({ request }) => (isObject(request) ? request.uri : undefined))
  const dropped = () => gateway.lines.flatMap(({ fields }) => (fields.dropped as number | undefined) ?? [])

  it('sends each record as JSON, also of rejected requests', async () => {
    await add({ http_endpoint: `${receiver.url}/logs/in?token=t0k#left-out` })
    await call('/get?x=1')
    subject.addPlugin('key-auth', await route.complete('key-auth', {}))
    await call('/refused')
    await eventually(() => expect(records.length).equal(2))
    expect(records[0]).deep.include({ client_ip: '127.0.0.1' })
    expect(records[0]).include.keys('request', 'response', 'latencies', 'route', 'client_ip', 'started_at')
    expect(pathsOf(records)).deep.equal(['/get?x=1', '/refused'])
    expect(records[1]?.response).deep.include({ status: 401 })
    const length = String(Buffer.byteLength(JSON.stringify(records[0])))
    expect(heads[0]).deep.equal({
      method: 'POST',
      url: '/logs/in?token=t0k',
      headers: [
        'Host',
        `127.0.0.1:${receiver.port}`,
        'Content-Type',
        'application/json',
        'Content-Length',
        length,
        'Connection',
        'keep-alive',
      ],
    })
  })

  it('sends records over HTTPS to a trusted receiver', async () => {
    const taken = Promise.withResolvers<JsonObject>()
    const names: unknown[] = []
    const options = {
      key: certificateKey,
      cert: certificate,
      SNICallback(name: string, done: (error: null) => void) {
        names.push(name)
        done(null)
      },
    }
    const server = https.createServer(options, async (request, response) => {
      taken.resolve(JSON.parse((await request.setEncoding('utf8').toArray()).join('')))
      response.end()
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    await add({ http_endpoint: `https://localhost:${(server.address() as AddressInfo).port}` })
    await call()
    expect(await taken.promise).deep.include({ client_ip: '127.0.0.1' })
    expect(names).deep.equal(['localhost'])
    server.closeAllConnections()
    server.close()
  })

  it('sends username and password of the endpoint', async () => {
    await add({ http_endpoint: receiver.url.replace('//', '//me:p%40ss%3A@') })
    await call()
    await eventually(() => expect(heads.length).equal(1))
    expect(heads[0]?.headers).include.members(['Authorization', `Basic ${btoa('me:p@ss:')}`])
  })

  it('logs records that the receiver rejects, and sends the next ones without delay', async () => {
    takeRecords((response) => void response.writeHead(records.length < 3 ? 503 : 204).end())
    await add({ http_endpoint: receiver.url, ...withoutRetries })
    for (let i = 0; i < 3; i++) {
      await call(`/${i}`)
      await eventually(() => expect(records.length).equal(i + 1))
    }
    await until(() => dropped().length === 1)
    expect(gateway.lines[0]?.sentence).equal('log records dropped: receiver does not accept them')
    expect(String(gateway.lines[0]?.fields.error)).equal('Rejected: the receiver returned status 503')
    expect(dropped()).deep.equal([1])
    await gateway.gateway.stop()
    expect(dropped()).deep.equal([1, 1])
  })

  it('sends records by PUT and PATCH, too', async () => {
    for (const method of ['PUT', 'PATCH']) {
      const row = await add({ http_endpoint: receiver.url, method })
      await call()
      await eventually(() => expect(heads.at(-1)?.method).equal(method))
      expect(heads.at(-1)?.url).equal('/')
      gateway.catalog.remove('gateway_plugins', ({ id }) => id === row.id)
    }
    expect(dropped()).deep.equal([])
  })

  it('reuses connections, and shares them between routes with the same endpoint', async () => {
    const other = route.forward(gateway, { host: 'other', url: upstream.url })
    await add({ http_endpoint: receiver.url })
    await add({ http_endpoint: receiver.url }, other)
    for (let i = 0; i < 10; i++) {
      await ask(gateway.port, '/', { headers: ['Host', i % 2 ? 'test' : 'other'] })
      await eventually(() => expect(records.length).equal(i + 1))
    }
    expect(receiver.connections).equal(1)
  })

  it('delays no request while the receiver hangs @slow', async () => {
    const held: (() => void)[] = []
    let holds = true
    takeRecords((response) => void (holds ? held.push(() => response.end()) : response.end()))
    await add({ http_endpoint: receiver.url })
    for (let i = 0; i < 50; i++) expect((await call(`/${i}`)).status).equal(200)
    expect(records.length, 'under way before the first was answered').equal(1)
    holds = false
    for (const release of held) release()
    await eventually(() => expect(records.length).equal(50))
    expect(new Set(pathsOf(records)).size).equal(50)
    expect(receiver.connections, 'at once').most(32)
    expect(dropped()).deep.equal([])
  })

  it('drops the records sent to a hanging receiver, logs that, and sends the next ones when it responds', async () => {
    let hangs = true
    takeRecords((response) => void (hangs || response.end()))
    await add({ http_endpoint: receiver.url, timeout: 50, ...withoutRetries })
    await call('/lost')
    await call('/kept')
    await until(() => gateway.lines.length > 0)
    expect(gateway.lines[0]).deep.include({
      sentence: 'log records dropped: receiver does not accept them',
    })
    expect(gateway.lines[0]?.fields).include({ receiver: receiver.url, dropped: 1 })
    expect(String(gateway.lines[0]?.fields.error)).match(/no response within 50 ms/)
    hangs = false
    const before = records.length
    await call('/new')
    await until(() => pathsOf(records).includes('/new'))
    expect(pathsOf(records.slice(before))).include('/new')
    expect(pathsOf(records).filter((path) => path === '/lost')).deep.equal(['/lost'])
  })

  it('keeps records for an unreachable receiver, and sends them in order later', async () => {
    const { port } = receiver
    await receiver.stop()
    await add({ http_endpoint: `http://127.0.0.1:${port}` })
    for (let i = 0; i < 5; i++) await call(`/${i}`)
    await until(() => gateway.lines.length > 0)
    expect(gateway.lines[0]?.sentence).match(/records queued/)
    receiver = new Upstream(port)
    takeRecords()
    await receiver.start()
    await eventually(() => expect(records.length).equal(5))
    expect(pathsOf(records)).deep.equal(['/0', '/1', '/2', '/3', '/4'])
    expect(dropped()).deep.equal([])
  })

  it('counts a record as sent if the response never ends, and closes the connection', async () => {
    takeRecords((response) => void response.writeHead(200).write('…'))
    await add({ http_endpoint: receiver.url, timeout: 50 })
    for (let i = 0; i < 3; i++) {
      await call(`/${i}`)
      await eventually(() => expect(records.length).equal(i + 1))
    }
    expect(receiver.connections).least(2)
    expect(dropped()).deep.equal([])
  })

  describe('http-log with a raw TCP receiver', () => {
    let server: Server
    let connections: number
    /** Called for each complete request, with its connection and its number on that connection. */
    let react: (socket: Socket, nth: number) => void
    const answer = 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n'

    beforeEach(async () => {
      connections = 0
      server = createServer((socket) => {
        connections++
        let [text, nth] = ['', 0]
        socket.on('error', () => {})
        socket.on('data', (chunk) => {
          text += chunk
          for (let whole = /\r\n\r\n(\{.*?\})(?=PO|$)/s.exec(text); whole; whole = null) {
            if (!isComplete(whole[1] as string)) return
            text = ''
            records.push(JSON.parse(whole[1] as string))
            react(socket, ++nth)
          }
        })
      }).listen(await freePort(), '127.0.0.1')
      await once(server, 'listening')
      await add({
        http_endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
        ...withoutRetries,
      })
    })
    afterEach(() => void server.close())

    it('drops and counts a record if the receiver closes the connection without a response', async () => {
      react = (socket) => socket.destroy()
      await call('/a')
      await until(() => dropped().length === 1)
      expect(dropped()).deep.equal([1])
      react = (socket) => socket.write(answer)
      await call('/b')
      await eventually(() => expect(records.length).equal(2))
      expect(pathsOf(records)).deep.equal(['/a', '/b'])
    })

    it('loses no record if the receiver closes an idle connection', async () => {
      react = (socket, nth) => {
        if (nth === 1) socket.write(answer)
        else socket.destroy()
      }
      // The second record on each connection finds it closed, and is sent once more on a new one.
      for (let i = 0; i < 4; i++) {
        const { length } = records
        await call(`/${i}`)
        await eventually(() => expect(records.length).above(length))
        await until(() => records.at(-1)?.request !== undefined)
      }
      await gateway.gateway.stop()
      expect(new Set(pathsOf(records))).deep.equal(new Set(['/0', '/1', '/2', '/3']))
      expect(dropped()).deep.equal([])
      expect(connections).least(2)
    })

    it('treats a malformed HTTP response as a failure', async () => {
      react = (socket) => socket.end('220 mail.example.org ESMTP\r\n')
      await call()
      await until(() => dropped().length === 1)
      expect((await call()).status).equal(200)
    })
  })

  it('sends the remaining records before it stops @slow', async () => {
    await add({ http_endpoint: receiver.url })
    await Promise.all(Array.from({ length: 40 }, (_, i) => call(`/${i}`)))
    await gateway.stop()
    expect(records.length).equal(40)
    await gateway.start()
  })
})

function isComplete(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
