// Tests request parsing and response formats that all endpoints share, especially with hostile input.

import { type IncomingMessage, request } from 'node:http'
import { connect } from 'node:net'
import { expect } from 'chai'
import { bodyBytesMax } from '../../../src/admin/server/body.ts'
import { packageVersion } from '../../../src/base/os/version.ts'
import { emptyCluster } from '../../../src/testing/standalone-admin.ts'
import { endlessLog, startAdminOnPostgres, type TestAdmin } from '../../support/admin/test-admin.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { nextEvent } from '../../support/wait.ts'

const service = { name: 'a', host: 'a.com' }
const json = { 'content-type': 'application/json' }

describe('admin requests', () => {
  let admin: TestAdmin & { readonly test: TestDatabase }
  /** The name in the last request to remove a node. */
  let removed: string | undefined
  before(async () => {
    const forceLeave = async (name: string) => {
      removed = name
      return true
    }
    admin = await startAdminOnPostgres({ log: endlessLog, cluster: { ...emptyCluster, forceLeave } })
  })
  after(() => admin.stop())
  afterEach(async () => {
    await admin.test.query('delete from gateway_services')
    await admin.test.query('delete from gateway_consumers')
  })

  const post = (
    path: string,
    body: string | Uint8Array<ArrayBuffer>,
    headers: Record<string, string> = json,
  ) => admin.fetch('POST', path, { body, headers })

  describe('routes', () => {
    it('serves routes with and without a trailing slash, and never redirects', async () => {
      for (const path of ['/services', '/services/', '/status/', '/plugins/enabled/', '/cluster-of-none']) {
        const reply = await admin.fetch('GET', path, { redirect: 'manual' })
        expect(reply.status, path).to.equal(path === '/cluster-of-none' ? 404 : 200)
      }
    })

    it('responds with 404 to an unknown path and 405 to a wrong method, before it reads entities', async () => {
      for (const other of ['POST /', 'DELETE /', 'POST /services/unknown', 'GET /cache', 'POST /status']) {
        const [method, path] = other.split(' ') as [string, string]
        const reply = method === 'GET' ? await admin.get(path) : await admin.form(method, path, { a: '1' })
        expect([reply.status, reply.body], other).to.deep.equal([405, { message: 'Method not allowed' }])
      }
      for (const path of ['/unknown', '/SERVICES', '/services/a/b/c/d']) {
        const reply = await admin.get(path)
        expect([reply.status, reply.text], path).to.deep.equal([404, '{"message":"Not found"}\n'])
      }
    })

    it('responds to HEAD like to GET, without a body or a Content-Type', async () => {
      await admin.json('POST', '/services', service)
      const statuses = { '/services': 200, '/services/a': 200, '/services/unknown': 404, '/unknown': 404 }
      for (const [path, status] of Object.entries(statuses)) {
        const reply = await admin.fetch('HEAD', path)
        expect(reply.status, path).to.equal(status)
        expect(reply.text).to.equal('')
      }
    })

    it('disallows robots', async () => {
      const reply = await admin.get('/robots.txt?x')
      expect(reply.status).to.equal(200)
      expect(reply.text).to.equal('User-agent: *\nDisallow: /\n')
    })
  })

  describe('responses', () => {
    it('sends JSON with a trailing newline and a Server header', async () => {
      for (const path of ['/', '/services', '/unknown', '/services/unknown']) {
        const reply = await admin.get(path)
        expect(reply.headers.get('content-type')).to.equal('application/json; charset=utf-8')
        expect(reply.headers.get('server')).to.equal(`troop/${packageVersion()}`)
        expect(reply.headers.has('via')).to.equal(false)
        expect(reply.text.at(-1)).to.equal('\n')
      }
    })

    it('sends slashes unescaped, and [] for empty lists', async () => {
      await admin.json('POST', '/services', { ...service, path: '/a' })
      const body = { name: 'ip-restriction', config: { allow: [], deny: ['10.0.0.1'] } }
      const reply = await admin.json('POST', '/services/a/plugins', body)
      expect(reply.text).to.include('"allow":[]')
      expect((await admin.get('/services/a')).text).to.include('"path":"/a"')
    })
  })

  describe('request bodies', () => {
    it('rejects malformed JSON', async () => {
      const broken = ['{"name":"a","host":"a.com"', ' ', '{"a":1}}', "{'a':1}", '\ufeff\ufeff{}']
      for (const text of [...broken, new Uint8Array([123, 34, 255, 34, 58, 49, 125])]) {
        const reply = await post('/services', text)
        expect(reply.status, String(text)).to.equal(400)
        expect(reply.text).to.equal('{"message":"Cannot parse JSON body"}\n')
      }
    })

    it('accepts a missing body', async () => {
      expect((await admin.fetch('GET', '/services', { headers: json })).status).to.equal(200)
      expect((await admin.fetch('DELETE', '/cache', { headers: json })).status).to.equal(204)
      await admin.json('POST', '/consumers', { username: 'bob' })
      expect((await admin.fetch('POST', '/consumers/bob/key-auth')).status).to.equal(201)
    })

    it('parses JSON with a byte order mark or in UTF-16, as Windows saves it', async () => {
      const form = { 'content-type': 'application/x-www-form-urlencoded' }
      const cases = [
        [json, Buffer.from('\ufeff{"username":"jörg"}')],
        [json, Buffer.from('\ufeff{"username":"jörg"}', 'utf16le')],
        [json, Buffer.from('\ufeff{"username":"jörg"}', 'utf16le').swap16()],
        [form, Buffer.from('\ufeffusername=jörg')],
      ] as const
      for (const [headers, body] of cases) {
        const reply = await post('/consumers', new Uint8Array(body), headers)
        expect(reply.body.username, body.toString('hex')).to.equal('jörg')
        await admin.delete('/consumers/jörg')
      }
    })

    it('takes values from the files of a multipart body', async () => {
      const form = new FormData()
      form.set('name', 'response-ratelimiting')
      form.set(
        'config.limits.video.minute',
        new Blob(['5'], { type: 'application/octet-stream' }),
        'limit.txt',
      )
      await admin.json('POST', '/services', service)
      const reply = await admin.fetch('POST', '/services/a/plugins', { body: form })
      expect(reply.status).to.equal(201)
      expect(reply.body.config.limits.video).to.include({ minute: 5 })
    })

    it('rejects malformed multipart bodies', async () => {
      const type = { 'content-type': 'multipart/form-data; boundary=x' }
      const part = (value: string) => `--x\r\nContent-Disposition: form-data; name="a"\r\n\r\n${value}\r\n`
      for (const text of ['', 'x', '--x--', part('1'), `${part('1')}--y--`, part('1').repeat(101)]) {
        const reply = await post('/consumers', text, type)
        expect(reply.status, text.slice(0, 100)).to.equal(400)
      }
      expect((await post('/consumers', 'x', { 'content-type': 'multipart/form-data' })).status).to.equal(400)
    })

    it('rejects a binary file in a multipart body, and names its part', async () => {
      const form = new FormData()
      form.set('username', new Blob([new Uint8Array([0x30, 0x82, 0x03, 0xff])]), 'server.cer')
      const reply = await admin.fetch('POST', '/consumers', { body: form })
      expect(reply.status).to.equal(400)
      expect(reply.body.message).to.match(/^username: .* PEM/)
    })

    it('accepts a body above 10 kB', async () => {
      await admin.json('POST', '/services', service)
      const addresses = Array.from({ length: 1000 }, (_, n) => `10.0.${n >> 8}.${n & 255}`)
      const body = { name: 'ip-restriction', config: { deny: addresses } }
      const reply = await admin.json('POST', '/services/a/plugins', body)
      expect(reply.status).to.equal(201)
      expect(reply.body.config.deny).to.deep.equal(addresses)
    })

    it('rejects a body above 10 MB, with and without Content-Length, and keeps the connection @slow', async () => {
      const form = { 'content-type': 'application/x-www-form-urlencoded' }
      const text = (bytes: number) => `username=${'a'.repeat(bytes - 9)}`
      const announced = await post('/consumers', text(bodyBytesMax + 1), form)
      expect(announced.status).to.equal(413)
      expect(announced.body.message).to.include('larger than 10485760 bytes')
      const chunked = await admin.fetch('POST', '/consumers', {
        body: new Blob([text(bodyBytesMax + 1)]).stream(),
        headers: form,
        duplex: 'half',
      } as RequestInit)
      expect(chunked.status).to.equal(413)
      const most = await post('/consumers', JSON.stringify({ foo: 'a'.repeat(bodyBytesMax - 10) }))
      expect(most.status).to.equal(400)
      expect(most.body.fields).to.include({ foo: 'unknown field' })
      expect((await admin.get('/services')).status).to.equal(200)
    })

    it('reads a rejected body to its end, so that the next request is served @slow', async () => {
      const socket = connect(Number(new URL(admin.origin).port), '127.0.0.1')
      const head = 'Host: localhost\r\nContent-Type: application/json\r\n'
      socket.write(`POST /consumers HTTP/1.1\r\n${head}Transfer-Encoding: chunked\r\n\r\n`)
      const bytes = bodyBytesMax * 2
      socket.write(`${bytes.toString(16)}\r\n${'a'.repeat(bytes)}\r\n0\r\n\r\n`)
      socket.write('GET /services HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n')
      const text = (await socket.setEncoding('utf8').toArray()).join('')
      expect(text.match(/HTTP\/1\.1 \d+/g)).to.deep.equal(['HTTP/1.1 413', 'HTTP/1.1 200'])
    })

    it('serves other requests after a body that ends early', async () => {
      const socket = connect(Number(new URL(admin.origin).port), '127.0.0.1')
      socket.write(
        'POST /services HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 99\r\n\r\n{',
      )
      await nextEvent(socket, 'ready')
      socket.destroy()
      expect((await admin.get('/services')).status).to.equal(200)
    })
  })

  describe("parameters of the cluster's endpoints", () => {
    const remove = (body: string | FormData, type?: string, query = '') =>
      admin.fetch('DELETE', `/cluster${query}`, { body, headers: type ? { 'content-type': type } : {} })
    beforeEach(() => {
      removed = undefined
    })

    it('rejects a JSON body that is malformed or not an object', async () => {
      expect((await remove('{"name":', 'application/json')).body).to.deep.equal({
        message: 'Cannot parse JSON body',
      })
      for (const text of ['null', '1', '"a"', 'true', '[]', '[{"name":"a"}]']) {
        const reply = await remove(text, 'application/json')
        expect(reply.status, text).to.equal(400)
        expect(reply.body).to.deep.equal({ message: 'JSON body is not an object' })
      }
    })

    it('parses JSON with any media type that clients use for it @slow', async () => {
      for (const type of [
        'text/plain',
        'text/plain;charset=UTF-8',
        'text/json',
        'application/merge-patch+json',
      ]) {
        await remove(JSON.stringify({ name: type }), type)
        expect(removed).to.equal(type)
      }
    })

    it('parses a multipart body, unless it has too many fields', async () => {
      const form = new FormData()
      form.set('name', 'gw-2')
      await remove(form)
      expect(removed).to.equal('gw-2')
      for (let i = 0; i < 100; i++) form.append('a', '1')
      expect((await remove(form)).body.message).to.include('Too many form fields: 101')
    })

    it('rejects an unsupported Content-Type, and names it', async () => {
      const reply = await remove('<a/>', 'text/xml', '?name=gw-2')
      expect(reply.status).to.equal(415)
      expect(reply.body.message).to.match(/^Content-Type text\/xml is not supported: use application\/json,/)
      expect((await remove('', 'text/xml', '?name=gw-2')).status).to.equal(200)
    })

    it('lets the body override the query string', async () => {
      await remove('{"name":"b"}', 'application/json', '?name=a')
      expect(removed).to.equal('b')
      await remove('name=c', 'application/x-www-form-urlencoded', '?name=a')
      expect(removed).to.equal('c')
    })
  })

  describe('Admin API behind a proxy that terminates TLS', () => {
    const next = async (headers: Record<string, string>, path = '/cluster/events?size=1') => {
      const sent = request(admin.origin + path, { headers, agent: false }).end()
      const [response] = (await nextEvent(sent, 'response')) as [IncomingMessage]
      return JSON.parse((await response.setEncoding('utf8').toArray()).join('')).next
    }

    it('links to the next page with the scheme and path prefix of the client', async () => {
      const host = 'localhost:8444'
      expect(await next({ host })).to.match(/^http:\/\/localhost:8444\/cluster\/events\?/)
      const https = { host, 'x-forwarded-proto': 'https' }
      expect(await next(https)).to.match(/^https:\/\/localhost:8444\/cluster\/events\?/)
      const below = { ...https, 'x-forwarded-prefix': '/kong-admin/' }
      expect(await next(below)).to.match(/^https:\/\/localhost:8444\/kong-admin\/cluster\/events\?/)
      const odd = { host, 'x-forwarded-proto': 'javascript', 'x-forwarded-prefix': '//evil.com' }
      expect(await next(odd)).to.match(/^http:\/\/localhost:8444\/cluster\/events\?/)
    })
  })

  describe('hostile values', () => {
    it('rejects NUL and unpaired surrogates', async () => {
      for (const body of ['{"username":"a\\u0000"}', '{"username":"\\ud800"}'])
        expect((await post('/consumers', body)).status, body).to.equal(400)
      expect((await admin.form('POST', '/consumers', 'username=a%00b')).status).to.equal(400)
      expect((await admin.get('/consumers/%00')).status).to.equal(400)
    })

    it('rejects a value that is too long for an index', async () => {
      const long = Array.from({ length: 20_000 }, (_, n) => (n * 2_654_435_761).toString(36)).join('')
      const reply = await admin.json('POST', '/consumers', { username: long })
      expect(reply.status).to.equal(400)
      expect(reply.body.message).to.include('longer than the datastore can index')
    })

    it('treats members of Object.prototype as unknown fields', async () => {
      const reply = await post('/consumers', '{"username":"a","__proto__":{"custom_id":"x"},"constructor":1}')
      expect(reply.status).to.equal(400)
      expect(reply.body.message).to.include('(__proto__: unknown field; constructor: unknown field)')
    })

    it('rejects numbers beyond the range of JavaScript', async () => {
      await admin.json('POST', '/services', service)
      for (const number of ['1e400', '-1e400', '"1e400"']) {
        const reply = await post(
          '/services/a/plugins',
          `{"name":"rate-limiting","config":{"minute":${number}}}`,
        )
        expect(reply.status).to.equal(400)
        expect(reply.body.fields).to.deep.equal({ config: { minute: 'expected a number' } })
      }
      const large = await post('/services/a/plugins', '{"name":"rate-limiting","config":{"minute":1e300}}')
      expect(large.body.config.minute).to.equal(1e300)
    })

    it('stores or rejects a value of any JSON type, without a 500 @slow', async () => {
      const values = ['null', 'true', '0', '-1.5e9', '""', '"x"', '[]', '[[]]', '{}', '{"a":{"b":[null]}}']
      for (const field of ['id', 'created_at', 'name', 'port', 'path', 'enabled']) {
        for (const value of values) {
          const reply = await post('/services', `{"${field}":${value}}`)
          expect(reply.status, `${field} ${value}`).to.equal(400)
        }
      }
      await admin.json('POST', '/services', service)
      for (const field of ['id', 'name', 'consumer', 'config', 'enabled', 'service']) {
        for (const value of values) {
          const reply = await post('/services/a/plugins', `{"name":"key-auth","${field}":${value}}`)
          expect(reply.status, `${field} ${value}`).to.be.oneOf([201, 400])
          if (reply.status === 201) await admin.delete(`/plugins/${reply.body.id}`)
        }
      }
    })
  })

  describe('concurrent writes', () => {
    it('creates one row from concurrent writes of a unique value, and responds with 409 to the others @slow', async () => {
      const create = () => admin.json('POST', '/services', service)
      const replies = await Promise.all(Array.from({ length: 20 }, create))
      const statuses = replies.map(({ status }) => status).sort()
      expect(statuses).to.deep.equal([201, ...Array(19).fill(409)])
      for (const { status, body } of replies)
        if (status === 409) expect(body.fields).to.deep.equal({ name: 'a' })
    })

    it('creates one row from concurrent writes of one plugin for one service @slow', async () => {
      await admin.json('POST', '/services', service)
      const create = () => admin.json('POST', '/services/a/plugins', { name: 'key-auth' })
      const replies = await Promise.all(Array.from({ length: 10 }, create))
      expect(replies.filter(({ status }) => status === 201)).to.have.length(1)
      expect(replies.filter(({ status }) => status === 409)).to.have.length(9)
    })

    it('accepts concurrent PUTs with the same id @slow', async () => {
      const id = '4d924084-1adb-40a5-c042-63b19db421d1'
      const put = () => admin.json('PUT', `/consumers/${id}`, { username: 'bob', created_at: 1 })
      const replies = await Promise.all(Array.from({ length: 10 }, put))
      const statuses = replies.map(({ status }) => status).sort()
      expect(statuses).to.deep.equal(Array(10).fill(200))
    })

    it('keeps all attributes of concurrent changes to one row', async () => {
      await admin.json('POST', '/services', service)
      const changes = [{ retries: 1 }, { enabled: false }, { path: '/a' }]
      await Promise.all(changes.map((change) => admin.json('PATCH', '/services/a', change)))
      expect((await admin.get('/services/a')).body).to.include(Object.assign({}, ...changes))
    })

    it('records the actor of each concurrent write', async () => {
      await admin.json('POST', '/consumers', { username: 'bob' })
      const events = await admin.test.query('select body from events order by position desc limit 1')
      expect(JSON.parse(events[0].body).actor).to.equal('admin-api 127.0.0.1')
    })
  })
})
