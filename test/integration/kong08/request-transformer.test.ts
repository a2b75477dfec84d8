import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { requestTransformer } from '../../../src/kong08/plugins/request-transformer.ts'
import { validate } from '../../../src/model/tables/validate.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { ask } from '../../support/proxy/raw-http.ts'

const form = 'application/x-www-form-urlencoded'
const json = 'application/json'
const multipart = 'multipart/form-data; boundary=xyz'

/** A multipart body with these parts. */
const partsOf = (values: Record<string, string>) =>
  `${Object.entries(values)
    .map(([name, value]) => `--xyz\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`)
    .join('')}--xyz--\r\n`

describe('request-transformer', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let row: Row

  before(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ heldBytesMax: 100_000 }).start()
    const api = gateway.addApi({ request_host: 'test', upstream_url: upstream.url, preserve_host: true })
    row = gateway.addPlugin(api, 'request-transformer')
  })
  after(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const configure = (config: JsonObject) => gateway.catalog.put('plugins', { ...row, config })
  const send = async (target: string, headers: readonly string[] = [], body?: string | Buffer) => {
    const method = body === undefined ? 'GET' : 'POST'
    const answered = await ask(gateway.port, target, {
      method,
      headers: ['Host', 'test', ...headers],
      ...(body !== undefined && { body }),
    })
    expect(answered.status, answered.body).equal(200)
    return JSON.parse(answered.body) as Seen
  }
  const headersOf = async (...headers: string[]) => (await send('/', headers)).headers
  const queryOf = async (query: string) => (await send(`/get?${query}`)).url
  /** Returns the transformed body, after checking its length against Content-Length. */
  const bodyOf = async (type: string, body: string) => {
    const seen = await send('/', ['Content-Type', type], body)
    expect(seen.headers['content-length']).equal(String(Buffer.byteLength(seen.body)))
    return seen.body
  }

  describe('request-transformer remove', () => {
    it('removes a header in any case, and keeps the others', async () => {
      configure({ remove: { headers: ['x-to-remove'] } })
      const headers = await headersOf('X-To-Remove', 'a', 'X-Kept', 'b', 'x-to-remove', 'c')
      expect(headers).include({ 'x-kept': 'b' }).not.have.property('x-to-remove')
    })

    it('removes a form parameter, and keeps the others byte for byte', async () => {
      configure({ remove: { body: ['toremoveform', 'a b'] } })
      expect(await bodyOf(form, 'toremoveform=yes&nottoremove=y%65s&a+b=1&toremoveform=2')).equal(
        'nottoremove=y%65s',
      )
    })

    it('removes a JSON member, and keeps all digits of the others', async () => {
      configure({ remove: { body: ['toremove'] } })
      const body =
        '{"toremove":{"a":[1,"}"]}, "kept" : 12345678901234567890, "toremove":2,"list":[1.0,{"toremove":1}]}'
      expect(await bodyOf(json, body)).equal('{"kept":12345678901234567890,"list":[1.0,{"toremove":1}]}')
    })

    it('keeps a body that is not a JSON object', async () => {
      configure({ remove: { body: ['toremove'] } })
      for (const body of ['malformed json body', '[1]', '"toremove"', 'null']) {
        expect(await bodyOf(json, body)).equal(body)
      }
    })

    it('keeps an empty JSON object', async () => {
      configure({ remove: { body: ['toremove'] } })
      const { body, headers } = await send('/', ['Content-Type', json], '{}')
      expect([body, headers['content-length']]).deep.equal(['{}', '2'])
    })

    it('keeps an empty form', async () => {
      configure({ remove: { body: ['toremove'] } })
      const { body, headers } = await send('/', ['Content-Type', form], '')
      expect([body, headers['content-length']]).deep.equal(['', '0'])
      expect(await bodyOf(form, 'toremove=1')).equal('')
    })

    it('removes a part of a multipart body, and keeps the others', async () => {
      configure({ remove: { body: ['toremove'] } })
      const kept = 'no'
      const body = partsOf({ toremove: 'yes', kept })
      expect(await bodyOf(multipart, body)).equal(partsOf({ kept }))
    })

    it('removes a query parameter, and keeps the others byte for byte', async () => {
      configure({ remove: { querystring: ['q1'] } })
      const { url, body } = await send('/get?q1=v1&q2=%76&q1=v3', ['Content-Type', form], 'q1=a')
      expect([url, body]).deep.equal(['/get?q2=%76', 'q1=a'])
      expect(await queryOf('q1')).equal('/get')
    })
  })

  describe('request-transformer replace', () => {
    it('replaces a header, and keeps the others', async () => {
      configure({ replace: { headers: ['h1:v:2'] } })
      expect(await headersOf('H1', 'a', 'H2', 'b', 'h1', 'c')).include({ h1: 'v:2', h2: 'b' })
    })

    it('adds no header if it is missing', async () => {
      configure({ replace: { headers: ['h1:v2'] } })
      expect(await headersOf('h2', 'a')).not.have.property('h1')
    })

    it('replaces a form parameter', async () => {
      configure({ replace: { body: ['p1:v 1&'] } })
      expect(await bodyOf(form, 'p0=x&p1=v&p2=v1&p1=w')).equal('p0=x&p1=v%201%26&p2=v1')
    })

    it('adds no form parameter if it is missing', async () => {
      configure({ replace: { body: ['p1:v1'] } })
      expect(await bodyOf(form, 'p2=v1')).equal('p2=v1')
    })

    it('replaces a JSON member', async () => {
      configure({ replace: { body: ['p1:v"1'] } })
      expect(await bodyOf(json, '{"p1": "v", "p2": "v1", "p1": 2}')).equal('{"p1":"v\\"1","p2":"v1"}')
    })

    it('keeps a body that is not JSON', async () => {
      configure({ replace: { body: ['p1:v1'] } })
      expect(await bodyOf(json, 'malformed json body')).equal('malformed json body')
    })

    it('adds no JSON member if it is missing', async () => {
      configure({ replace: { body: ['p1:v1'] } })
      expect(await bodyOf(json, '{"p2" : "v1"}')).equal('{"p2" : "v1"}')
    })

    it('replaces a part of a multipart body', async () => {
      configure({ replace: { body: ['p1:v1'] } })
      expect(await bodyOf(multipart, partsOf({ p1: 'v', p2: 'v1' }))).equal(partsOf({ p1: 'v1', p2: 'v1' }))
    })

    it('adds no part to a multipart body if it is missing', async () => {
      configure({ replace: { body: ['p1:v1'] } })
      expect(await bodyOf(multipart, partsOf({ p2: 'v1' }))).equal(partsOf({ p2: 'v1' }))
    })

    it('replaces a query parameter', async () => {
      configure({ replace: { querystring: ['q1:v2'] } })
      expect(await queryOf('q0=a&q1=v1&q1=v3&q2=b')).equal('/get?q0=a&q1=v2&q2=b')
    })

    it('adds no query parameter if it is missing', async () => {
      configure({ replace: { querystring: ['q1:v2'] } })
      expect(await queryOf('q2=v1')).equal('/get?q2=v1')
    })
  })

  describe('request-transformer add', () => {
    it('adds a missing header', async () => {
      configure({ add: { headers: ['h1:v1', 'h2:v2'] } })
      expect(await headersOf()).include({ h1: 'v1', h2: 'v2' })
    })

    it('keeps an existing header', async () => {
      configure({ add: { headers: ['h1:v1', 'h2:v2'] } })
      expect(await headersOf('H1', 'v3')).include({ h1: 'v3', h2: 'v2' })
    })

    it('adds a missing form parameter', async () => {
      configure({ add: { body: ['p1:v1', 'p2:v2'] } })
      expect(await bodyOf(form, 'p2=a')).equal('p2=a&p1=v1')
    })

    it('adds a missing JSON member, also to an empty body', async () => {
      configure({ add: { body: ['p1:v1', 'p2:v2'] } })
      expect(await bodyOf(json, '{"p2":1}')).equal('{"p2":1,"p1":"v1"}')
      expect(await bodyOf(json, '{}')).equal('{"p1":"v1","p2":"v2"}')
      expect(await bodyOf(json, '')).equal('{"p1":"v1","p2":"v2"}')
    })

    it('keeps a body that is not JSON', async () => {
      configure({ add: { body: ['p1:v1'] } })
      expect(await bodyOf(json, 'malformed json body')).equal('malformed json body')
    })

    it('adds a missing part to a multipart body with parts, without parts, and to an empty body', async () => {
      configure({ add: { body: ['p1:v1'] } })
      expect(await bodyOf(multipart, partsOf({ p2: 'a' }))).equal(partsOf({ p2: 'a', p1: 'v1' }))
      expect(await bodyOf(multipart, partsOf({ p1: 'a' }))).equal(partsOf({ p1: 'a' }))
      expect(await bodyOf(multipart, '--xyz--\r\n')).equal(partsOf({ p1: 'v1' }))
      expect(await bodyOf(multipart, '')).equal(partsOf({ p1: 'v1' }))
    })

    it('adds a missing query parameter', async () => {
      configure({ add: { querystring: ['q1:v1'] } })
      expect(await queryOf('q2=v2')).equal('/get?q2=v2&q1=v1')
      expect((await send('/get')).url).equal('/get?q1=v1')
    })

    it('keeps an existing query parameter', async () => {
      configure({ add: { querystring: ['q1:v1'] } })
      expect(await queryOf('q1=v2')).equal('/get?q1=v2')
      expect(await queryOf('q1')).equal('/get?q1')
    })

    it('keeps the Host header, which always exists', async () => {
      configure({ add: { headers: ['host:other.com'] }, remove: { headers: ['host'] } })
      expect((await headersOf()).host).equal('test')
    })
  })

  describe('request-transformer append', () => {
    it('adds a missing header', async () => {
      configure({ append: { headers: ['h1:v1'] } })
      expect(await headersOf()).include({ h1: 'v1' })
    })

    it('adds further values to a header', async () => {
      configure({ append: { headers: ['h1:v1', 'h1:v2'] } })
      expect(await headersOf()).include({ h1: 'v1, v2' })
      expect(await headersOf('h1', 'v0')).include({ h1: 'v0, v1, v2' })
    })

    it('adds a missing query parameter', async () => {
      configure({ append: { querystring: ['q1:v1'] } })
      expect(await queryOf('q2=a')).equal('/get?q2=a&q1=v1')
    })

    it('adds further values to a query parameter', async () => {
      configure({ append: { querystring: ['q1:v1', 'q1:v2'] } })
      expect(await queryOf('q2=a')).equal('/get?q2=a&q1=v1&q1=v2')
    })

    it('adds a missing form parameter', async () => {
      configure({ append: { body: ['p1:v1', 'p1:v2'] } })
      expect(await bodyOf(form, 'p2=a')).equal('p2=a&p1=v1&p1=v2')
    })

    it('adds further values to a form parameter', async () => {
      configure({ append: { body: ['p1:v1', 'p1:v2'] } })
      expect(await bodyOf(form, 'p1=v0')).equal('p1=v0&p1=v1&p1=v2')
    })

    it('turns a JSON member of any type into a list', async () => {
      configure({ append: { body: ['p1:v1', 'p1:v2'] } })
      expect(await bodyOf(json, '{}')).equal('{"p1":["v1","v2"]}')
      expect(await bodyOf(json, '{"p1":1.50}')).equal('{"p1":[1.50,"v1","v2"]}')
      expect(await bodyOf(json, '{"p1":[]}')).equal('{"p1":["v1","v2"]}')
      expect(await bodyOf(json, '{"p1":[{"a":1} ]}')).equal('{"p1":[{"a":1} ,"v1","v2"]}')
      expect(await bodyOf(json, 'malformed json body')).equal('malformed json body')
    })

    it('leaves a multipart body unchanged', async () => {
      configure({ append: { body: ['p1:v1'] } })
      expect(await bodyOf(multipart, partsOf({ p1: 'a' }))).equal(partsOf({ p1: 'a' }))
    })
  })

  describe('request-transformer with several changes', () => {
    beforeEach(() =>
      configure({
        remove: { headers: ['h1'], querystring: ['q1'], body: ['b1'] },
        replace: { headers: ['h2:v3', 'h1:no'], querystring: ['q2:v3', 'q1:no'], body: ['b2:v3'] },
        add: { headers: ['h3:v3', 'h2:no'], querystring: ['q3:v3', 'q2:no'], body: ['b3:v3'] },
        append: { headers: ['h3:v4'], querystring: ['q3:v4'], body: ['b3:v4'] },
      }),
    )

    it('removes, replaces, adds and appends headers in this order', async () => {
      const headers = await headersOf('h1', 'v1', 'h2', 'v2', 'hx', '1')
      expect(headers).include({ h2: 'v3', h3: 'v3, v4', hx: '1' }).not.have.property('h1')
      const others = await headersOf('h3', 'v0')
      expect(others).include({ h2: 'no', h3: 'v0, v4' })
    })

    it('removes, replaces, adds and appends query parameters in this order', async () => {
      expect(await queryOf('q1=v1&q2=v2&qx=1')).equal('/get?q2=v3&qx=1&q3=v3&q3=v4')
      expect(await queryOf('q3=v0')).equal('/get?q3=v0&q2=no&q3=v4')
    })

    it('removes, replaces, adds and appends body parameters in this order', async () => {
      expect(await bodyOf(form, 'b1=1&b2=2&bx=x')).equal('b2=v3&bx=x&b3=v3&b3=v4')
      expect(await bodyOf(json, '{"b1":1,"b2":2,"bx":3}')).equal('{"b2":"v3","bx":3,"b3":["v3","v4"]}')
    })
  })

  it('adds no body to a method without one, but changes an existing one', async () => {
    configure({ add: { body: ['source:web'] } })
    const asked = async (method: string, body = '') => {
      const answered = await ask(gateway.port, '/', {
        method,
        headers: ['Host', 'test', 'Content-Type', json],
        body,
      })
      return (JSON.parse(answered.body) as Seen).body
    }
    expect([await asked('GET'), await asked('DELETE'), await asked('POST')]).deep.equal([
      '',
      '',
      '{"source":"web"}',
    ])
    expect(await asked('DELETE', '{"a":1}')).equal('{"a":1,"source":"web"}')
  })

  it("finds a part's name behind a file name that looks like one", async () => {
    configure({ add: { body: ['source:new'] } })
    const disposition = 'Content-Disposition: form-data; filename="q; name=source"; name="file"'
    const part = `--xyz\r\n${disposition}\r\n\r\ncontent\r\n`
    const added = partsOf({ source: 'new' })
    expect(await bodyOf(multipart, `${part}--xyz--\r\n`)).equal(part + added)
  })

  it('replaces Host for the upstream by replace and append', async () => {
    configure({ replace: { headers: ['Host:one.com'] } })
    expect((await headersOf()).host).equal('one.com')
    configure({ append: { headers: ['host:two.com'] } })
    expect((await headersOf()).host).equal('two.com')
  })

  it('forwards other bodies unchanged, whatever their size', async () => {
    configure({ remove: { body: ['p1'] } })
    expect(await bodyOf('text/plain', 'p1=1')).equal('p1=1')
    const large = 'p1=1&'.repeat(30_000)
    expect(await bodyOf('text/plain', large)).equal(large)
  })

  it('rejects a body that is too large to buffer', async () => {
    configure({ remove: { body: ['p1'] } })
    const headers = ['Host', 'test', 'Content-Type', form]
    const { status } = await ask(gateway.port, '/', { method: 'POST', headers, body: 'p1=1&'.repeat(30_000) })
    expect(status).equal(413)
  })

  it('sends non-ASCII text as UTF-8', async () => {
    configure({ add: { headers: ['h1:ü'], querystring: ['ü:ü'], body: ['ü:ü'] } })
    expect(Buffer.from((await headersOf()).h1 as string, 'latin1').toString()).equal('ü')
    expect((await send('/get')).url).equal('/get?%C3%BC=%C3%BC')
    expect(await bodyOf(json, '{}')).equal('{"ü":"ü"}')
    expect(await bodyOf(multipart, '')).equal(partsOf({ ü: 'ü' }))
  })

  it('rejects malformed pairs, header names and framing headers in its configuration', () => {
    const check = (config: JsonObject) =>
      validate({ fields: requestTransformer.config }, config, { mode: 'create' }, systemRandom)
    const none = { headers: [], querystring: [], body: [] }
    expect(check({})).deep.equal({ remove: none, replace: none, add: none, append: none })
    expect(() => check({ add: { body: 'a' } })).throw("body: expected name:value, got 'a'")
    expect(() => check({ replace: { querystring: [':a'] } })).throw(
      "querystring: expected name:value, got ':a'",
    )
    expect(() => check({ append: { headers: ['a b:c'] } })).throw("headers: 'a b:c' is not a valid header")
    expect(() => check({ add: { headers: ['a:b\nc'] } })).throw('is not a valid header')
    expect(() => check({ add: { headers: ['Content-Length:5'] } })).throw(
      'Content-Length is set by the gateway',
    )
    expect(() => check({ add: { headers: ['a:b:c'] }, remove: { headers: ['content-length'] } })).not.throw()
  })
})
