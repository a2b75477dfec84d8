// nginx on either side of the gateway: as its upstream, and as its client.

import { mkdir, readFile, writeFile } from 'node:fs/promises'
import http from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { expect } from 'chai'
import { Agent, type Dispatcher } from 'undici'
import { WebSocket, WebSocketServer } from 'ws'
import { ProxyCounters } from '../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route, type Subject } from '../support/proxy/models.ts'
import { exchange } from '../support/proxy/raw-http.ts'
import { eventually, nextEvent } from '../support/wait.ts'

const words = 'a text of some length, that is worth to be compressed. '.repeat(2000)

describe('nginx as upstream', () => {
  let nginx: Nginx
  let gateway: TestGateway
  let client: Agent

  before(async function () {
    const program = requireProgram(this, 'nginx')
    nginx = await Nginx.start(
      program,
      ({ port, files }) => `
        large_client_header_buffers 8 32k;
        gzip_types text/plain;
        gzip_proxied any;
        add_header X-Requests $connection_requests;
        server {
          listen 127.0.0.1:${port};
          root ${files};
          default_type text/plain;
          location /packed { gzip on; }
          location /ended { gzip on; chunked_transfer_encoding off; }
          location /closing { keepalive_timeout 0; }
          location /summed { gzip on; add_trailer X-Sum 42; }
          location /none { return 204; }
          location /seen { return 200 "$request_length $http_x_long"; }
          location /long {
            set $long ${'y'.repeat(4000)};
            add_header X-Long $long$long$long$long$long$long$long$long$long$long;
            return 200 fine;
          }
          location /put { dav_methods PUT DELETE; create_full_put_path on; client_max_body_size 20m; }
          location /small { dav_methods PUT; client_max_body_size 1k; }
        }`,
    )
    const { files } = nginx.place
    for (const name of ['plain', 'packed', 'ended', 'closing', 'summed']) {
      await mkdir(join(files, name))
      await writeFile(join(files, name, 'words.txt'), words)
    }
  })

  after(() => nginx?.stop())

  beforeEach(async () => {
    gateway = await new TestGateway().start()
    route.forward(gateway, { path: '/', url: nginx.url, streamsBodies: true }).addPlugin('recorder')
    client = new Agent({ maxHeaderSize: 65_536 })
  })

  afterEach(async () => {
    await client.close()
    await gateway.stop()
  })

  function request(path: string, options: Partial<Dispatcher.RequestOptions> = {}) {
    const origin = `http://127.0.0.1:${gateway.port}`
    return client.request({ origin, path, method: 'GET', ...options })
  }

  async function bodyOf(path: string, headers: Record<string, string> = {}): Promise<string> {
    return (await request(path, { headers })).body.text()
  }

  const closed = 'Connection: close\r\n\r\n'

  it('reuses connections that nginx keeps, and none that it closes', async () => {
    const counts = async (path: string) => {
      const { headers, body } = await request(path)
      expect(await body.text()).equal(words)
      return headers['x-requests']
    }
    expect([await counts('/plain/words.txt'), await counts('/plain/words.txt')]).deep.equal(['1', '2'])
    expect([await counts('/closing/words.txt'), await counts('/closing/words.txt')]).deep.equal(['3', '1'])
    expect(await counts('/plain/words.txt')).equal('1')
  })

  for (const [path, framing] of Object.entries({
    '/plain/words.txt': 'counted',
    '/packed/words.txt': 'in chunks',
    '/ended/words.txt': 'ended by the connection',
  })) {
    it(`forwards a response ${framing} to clients of HTTP/1.1 and HTTP/1.0, compressed or not`, async () => {
      expect(await bodyOf(path)).equal(words)
      const old = await exchange(gateway.port, `GET ${path} HTTP/1.0\r\nHost: test\r\n\r\n`)
      expect(old).match(/^HTTP\/1\.1 200 OK\r\n/)
      expect(old).not.match(/transfer-encoding/i)
      expect(old.split('\r\n\r\n')[1]).equal(words)
      if (framing === 'counted') return
      const { headers, body } = await request(path, { headers: { 'accept-encoding': 'gzip' } })
      expect(headers).include({ 'content-encoding': 'gzip', 'transfer-encoding': 'chunked' })
      expect(gunzipSync(await body.bytes()).toString()).equal(words)
      const packed = await exchange(
        gateway.port,
        `GET ${path} HTTP/1.0\r\nHost: test\r\nAccept-Encoding: gzip\r\n\r\n`,
      )
      const [head = '', bytes = ''] = splitHead(packed)
      expect(head)
        .match(/\r\nContent-Encoding: gzip/)
        .not.match(/transfer-encoding/i)
      expect(gunzipSync(Buffer.from(bytes, 'latin1')).toString()).equal(words)
    })
  }

  it('forwards trailers', async () => {
    const { body, trailers } = await request('/summed/words.txt', { headers: { 'accept-encoding': 'gzip' } })
    expect(gunzipSync(await body.bytes()).toString()).equal(words)
    expect(trailers).deep.equal({ 'x-sum': '42' })
  })

  it('forwards request and response headers of tens of kB', async () => {
    const long = 'x'.repeat(14_000)
    const [length, value] = (await bodyOf('/seen', { 'x-long': long, 'x-longer': long })).split(' ')
    expect(value).equal(long)
    expect(Number(length)).above(28_000)
    const { headers, body } = await request('/long')
    expect(await body.text()).equal('fine')
    expect(headers['x-long']).equal('y'.repeat(40_000))
  })

  it('keeps the connection after HEAD, 204 and 304, which have no body', async () => {
    const head = await request('/plain/words.txt', { method: 'HEAD' })
    expect(head.headers).include({ 'content-length': String(words.length) })
    expect(await head.body.text()).equal('')
    const none = await request('/none')
    expect([none.statusCode, await none.body.text()]).deep.equal([204, ''])
    const same = await request('/plain/words.txt', {
      headers: { 'if-none-match': String(head.headers.etag) },
    })
    expect([same.statusCode, same.headers.etag]).deep.equal([304, head.headers.etag])
    expect(await same.body.text()).equal('')
    expect((await request('/none')).headers['x-requests']).equal('4')
    // nginx sends no length where it would respond to GET in chunks.
    const packed = await request('/packed/words.txt', {
      method: 'HEAD',
      headers: { 'accept-encoding': 'gzip' },
    })
    expect(packed.headers).include({ 'content-encoding': 'gzip' }).not.keys('content-length')
    expect(await packed.body.text()).equal('')
  })

  it('forwards one range, several ranges, and a 416 for a range out of bounds', async () => {
    const part = async (range: string) => {
      const { statusCode, headers, body } = await request('/plain/words.txt', { headers: { range } })
      return { status: statusCode, headers, text: await body.text() }
    }
    const one = await part('bytes=10-19')
    expect(one).include({ status: 206, text: words.slice(10, 20) })
    expect(one.headers).include({ 'content-range': `bytes 10-19/${words.length}`, 'content-length': '10' })
    const several = await part('bytes=0-3,-5')
    expect(several.status).equal(206)
    expect(several.headers['content-type']).match(/^multipart\/byteranges; boundary=/)
    expect(several.text)
      .include(`\r\n\r\n${words.slice(0, 4)}\r\n`)
      .include(`\r\n\r\n${words.slice(-5)}\r\n`)
    expect((await part(`bytes=${words.length}-`)).status).equal(416)
  })

  it('forwards complete request bodies with Content-Length and in chunks, also after 100 Continue', async () => {
    const sent = Buffer.alloc(5_000_000, words)
    const chunks = Array.from({ length: 50 }, (_, i) => sent.subarray(i * 100_000, (i + 1) * 100_000))
    const file = join(nginx.place.files, 'put', 'a', 'body')
    const bodies = [
      { body: sent },
      {
        body: (async function* () {
          yield* chunks
        })(),
      },
    ]
    for (const [i, { body }] of bodies.entries()) {
      const put = await request('/put/a/body', { method: 'PUT', body: body as Buffer })
      expect([put.statusCode, await put.body.text()]).deep.equal([i === 0 ? 201 : 204, ''])
      expect(sent.equals(await readFile(file))).equal(true)
    }
    const asking = http.request(`http://127.0.0.1:${gateway.port}/put/a/body`, {
      method: 'PUT',
      agent: false,
      headers: { expect: '100-continue', 'content-length': 12 },
    })
    asking.flushHeaders()
    await nextEvent(asking, 'continue')
    asking.end('asked for it')
    const [answered] = (await nextEvent(asking, 'response')) as [http.IncomingMessage]
    expect([answered.statusCode, await text(answered)]).deep.equal([204, ''])
    expect(await readFile(file, 'utf8')).equal('asked for it')
    const gone = await request('/put/a/body', { method: 'DELETE' })
    expect([gone.statusCode, await gone.body.text()]).deep.equal([204, ''])
  })

  it("delivers nginx's response to an upload that it rejects early", async () => {
    const { statusCode, body } = await request('/small/x', { method: 'PUT', body: Buffer.alloc(5_000_000) })
    expect(statusCode).equal(413)
    expect(await body.text()).match(/413 Request Entity Too Large[\s\S]*<\/html>\r\n$/)
    expect((await gateway.record()).response).include({ status: 413 })
  })

  it('returns the matching response to each of hundreds of requests', async () => {
    const all = Array.from({ length: 300 }, async (_, i) => {
      expect((await bodyOf('/seen', { 'x-long': String(i) })).split(' ')[1]).equal(String(i))
    })
    await Promise.all(all)
    expect(await exchange(gateway.port, `GET /none HTTP/1.1\r\nHost: test\r\n${closed}`)).match(/ 204 /)
  })
})

describe('nginx in front of the gateway', () => {
  let upstream: Upstream
  let nginx: Nginx
  let gateway: TestGateway
  let subject: Subject

  beforeEach(async function () {
    const program = requireProgram(this, 'nginx')
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
    subject = route.forward(gateway, { host: 'test', url: upstream.url, streamsBodies: true })
    nginx = await Nginx.start(
      program,
      ({ port }) => `
        upstream troop { server 127.0.0.1:${gateway.port}; keepalive 2; }
        client_max_body_size 20m;
        proxy_set_header Host test;
        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        server {
          listen 127.0.0.1:${port};
          location / { proxy_pass http://troop; }
          location /kept {
            proxy_pass http://troop;
            proxy_http_version 1.1;
            proxy_set_header Connection "";
            proxy_set_header Host test;
            proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
            proxy_request_buffering off;
          }
          location /secure/tls {
            proxy_pass http://troop;
            proxy_set_header Host test;
            proxy_set_header X-Forwarded-Proto https;
            proxy_set_header X-Forwarded-Port 443;
          }
          location /socket {
            proxy_pass http://troop;
            proxy_http_version 1.1;
            proxy_set_header Connection upgrade;
            proxy_set_header Upgrade $http_upgrade;
            proxy_set_header Host test;
          }
        }`,
    )
  })

  afterEach(async () => {
    await nginx?.stop()
    await gateway?.stop()
    await upstream?.stop()
  })

  const fetched = async (path: string, init: RequestInit = {}) => {
    const response = await fetch(`${nginx.url}${path}`, init)
    return { status: response.status, headers: response.headers, text: await response.text() }
  }
  const accepted = () => new ProxyCounters(gateway.counters).get('accepted')

  it('sends one HTTP/1.0 request per connection by default', async () => {
    for (let i = 0; i < 3; i++) {
      const { status, headers, text } = await fetched('/x?a=%2F', { method: 'POST', body: words })
      expect(status).equal(200)
      expect(headers.get('via')).equal(route.via)
      expect(JSON.parse(text)).include({ url: '/x?a=%2F', method: 'POST', body: words })
    }
    expect(accepted()).equal(3)
  })

  it('sends requests, also chunked uploads, over keep-alive connections and gets the matching responses', async () => {
    const all = Array.from({ length: 40 }, async (_, i) => {
      const body = i % 2 === 0 ? null : new Blob([`${i} ${words}`]).stream()
      const init = body ? { method: 'POST', body, duplex: 'half' as const } : {}
      const { text } = await fetched(`/kept/${i}`, init)
      expect(JSON.parse(text)).include({ url: `/kept/${i}`, body: body ? `${i} ${words}` : '' })
    })
    await Promise.all(all)
    for (let i = 0; i < 10; i++) await fetched('/kept/again')
    expect(accepted()).most(40)
  })

  it("passes the client's address to the gateway, and the responses of plugins to the client", async () => {
    const { text } = await fetched('/kept', { headers: { 'x-forwarded-for': '4.4.4.4' } })
    expect(JSON.parse(text).headers).include({
      'x-real-ip': '4.4.4.4',
      'x-forwarded-for': '4.4.4.4, 127.0.0.1, 127.0.0.1',
    })
    subject.addPlugin('key-auth', { key_names: ['apikey'], key_in_query: true, hide_credentials: false })
    route.addKeyHolder(gateway, 'anna', 'abc')
    expect((await fetched('/kept', { method: 'POST', body: words })).status).equal(401)
    expect((await fetched('/kept?apikey=abc', { method: 'POST', body: words })).status).equal(200)
  })

  it("passes the client's scheme and port to an HTTPS-only route", async () => {
    const { id } = gateway.add('services', { host: '127.0.0.1', port: upstream.port })
    const route = {
      hosts: ['test'],
      paths: ['/secure'],
      protocols: ['https'],
      https_redirect_status_code: 301,
    }
    gateway.add('routes', { ...route, strip_path: false, service: id as string })
    const plain = await fetched('/secure?a', { redirect: 'manual' })
    expect([plain.status, plain.headers.get('location')]).deep.equal([301, 'https://test/secure?a'])
    const { status, text } = await fetched('/secure/tls')
    expect([status, JSON.parse(text).headers]).deep.include(200)
    expect(JSON.parse(text).headers).include({ 'x-forwarded-proto': 'https', 'x-forwarded-port': '443' })
  })

  it('receives a complete response of several MB, and recognises an aborted one', async () => {
    const large = words.repeat(50)
    upstream.answer = (request, response) => {
      if (request.url === '/kept/half') {
        response.writeHead(200, { 'content-length': large.length })
        response.write(large.slice(1_000_000), () => response.destroy())
      } else response.end(large)
    }
    for (const path of ['/', '/kept']) expect((await fetched(path)).text).equal(large)
    const broken = await fetched('/kept/half').catch((error) => String(error))
    expect(broken).match(/TypeError: terminated/)
  })

  it('forwards WebSockets through the gateway', async () => {
    const server = http.createServer()
    const sockets = new WebSocketServer({ server })
    sockets.on('connection', (socket) => socket.on('message', (data) => socket.send(`told ${data}`)))
    server.listen(0, '127.0.0.1')
    await nextEvent(server, 'listening')
    const { port } = server.address() as { port: number }
    subject.pointTo(`http://127.0.0.1:${port}`)
    const socket = new WebSocket(`ws://127.0.0.1:${nginx.port}/socket`)
    await nextEvent(socket, 'open')
    socket.send('hello')
    expect(String((await nextEvent(socket, 'message'))[0])).equal('told hello')
    socket.close(4001)
    expect((await nextEvent(socket, 'close'))[0]).equal(4001)
    await eventually(() => expect(sockets.clients.size).equal(0))
    server.close()
  })
})

function splitHead(reply: string): [head: string, body: string] {
  const end = reply.indexOf('\r\n\r\n')
  return [reply.slice(0, end), reply.slice(end + 4)]
}
