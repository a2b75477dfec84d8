import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { ask, type RawResponse } from '../../support/proxy/raw-http.ts'

const json = { 'Content-Type': 'application/json' }

describe('response-transformer', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let row: Row
  /** The headers that the upstream received. */
  let asked: Record<string, string | string[] | undefined>

  before(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    const api = gateway.addApi({ request_host: 'test', upstream_url: upstream.url })
    row = gateway.addPlugin(api, 'response-transformer')
  })
  after(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const configure = (config: JsonObject) => gateway.catalog.put('plugins', { ...row, config })
  const answers = (headers: Record<string, string | string[]>, body: string | Buffer = '') => {
    upstream.answer = (request, response) => {
      asked = request.headers
      response.writeHead(200, { 'Content-Length': String(Buffer.byteLength(body)), ...headers }).end(body)
    }
  }
  const get = (...headers: string[]) => ask(gateway.port, '/', { headers: ['Host', 'test', ...headers] })
  /** Returns the transformed JSON body, after checking its length against Content-Length. */
  const bodyOf = async (body: string, type = 'application/json') => {
    answers({ 'Content-Type': type }, body)
    const answered = await get()
    expect(answered.status).equal(200)
    expect(answered.headers['content-length']).equal(String(Buffer.byteLength(answered.body)))
    return answered.body
  }
  /** The values of one header, as they came. */
  const values = ({ rawHeaders }: RawResponse, name: string) =>
    rawHeaders.filter((_, i) => i % 2 === 1 && rawHeaders[i - 1]?.toLowerCase() === name)

  it('removes a JSON member and a header', async () => {
    configure({ remove: { json: ['params'], headers: ['x-powered-by'] } })
    answers({ ...json, 'X-Powered-By': 'x', 'X-Kept': '1' }, '{"url":"/get","params":{"a":[1]}}')
    const answered = await get()
    expect(answered.body).equal('{"url":"/get"}')
    expect(answered.headers).include({ 'x-kept': '1' }).not.have.property('x-powered-by')
  })

  it('treats everything after the first colon as the value, also slashes and quotes', async () => {
    configure({ replace: { json: ['a:/hello/world', 'b:this is a / test', 'c:"quoted": yes'] } })
    expect(await bodyOf('{"a":1,"b":"x","c":null}')).equal(
      '{"a":"/hello/world","b":"this is a / test","c":"\\"quoted\\": yes"}',
    )
  })

  it('transforms a body of 1 MB completely', async () => {
    configure({ add: { json: ['new:v'] }, remove: { json: ['old'] } })
    const member = `"big":"${'x'.repeat(1024 * 1024)}"`
    expect(await bodyOf(`{"old":1,${member}}`)).equal(`{${member},"new":"v"}`)
  })

  it('removes, replaces, adds and appends JSON members in this order', async () => {
    configure({ add: { json: ['p1:v1', 'p2:"v2"'] } })
    expect(await bodyOf('{"p1":0}')).equal('{"p1":0,"p2":"\\"v2\\""}')
    configure({ append: { json: ['p1:v1', 'p3:"v3"'] } })
    expect(await bodyOf('{"p1":7,"p2":[]}')).equal('{"p1":[7,"v1"],"p2":[],"p3":["\\"v3\\""]}')
    configure({ remove: { json: ['p1'] } })
    expect(await bodyOf('{"p1":"v1"}')).equal('{}')
    configure({ replace: { json: ['p1:v2', 'p9:v2'] } })
    expect(await bodyOf('{"p1":[1], "p2":12345678901234567890}')).equal(
      '{"p1":"v2","p2":12345678901234567890}',
    )
    configure({
      remove: { json: ['p1'] },
      replace: { json: ['p1:no', 'p2:v2'] },
      add: { json: ['p1:v1', 'p2:no'] },
      append: { json: ['p1:v3'] },
    })
    expect(await bodyOf('{"p1":"v0","p2":"v0"}')).equal('{"p2":"v2","p1":["v1","v3"]}')
  })

  it('recognises JSON by its media type, with parameters and in any case', async () => {
    configure({ remove: { json: ['a'] } })
    for (const type of [
      'application/json',
      'application/json; charset=utf-8',
      'application/problem; application/json',
      'Application/JSON',
      'application/problem+json',
      'application/hal+json; charset=utf-8',
    ]) {
      expect(await bodyOf('{"a":1}', type), type).equal('{}')
    }
    for (const type of ['text/plain', 'application/x-json', 'application/jsonl', 'application/stream+json']) {
      expect(await bodyOf('{"a":1}', type), type).equal('{"a":1}')
    }
  })

  it('removes, replaces, adds and appends headers in this order', async () => {
    const theirs = { H1: 'v1', H2: ['a', 'b'], H4: 'v4' }
    answers(theirs)
    configure({ remove: { headers: ['h1', 'h2'] } })
    expect((await get()).headers)
      .include({ h4: 'v4' })
      .not.have.any.keys('h1', 'h2')
    configure({ replace: { headers: ['h2:x:y', 'h3:no'] } })
    const replaced = await get()
    expect(values(replaced, 'h2')).deep.equal(['x:y'])
    expect(replaced.headers).not.have.property('h3')
    configure({ add: { headers: ['h1:no', 'h3:v3'] } })
    expect((await get()).headers).include({ h1: 'v1', h3: 'v3' })
    configure({ append: { headers: ['h2:c', 'h3:v3'] } })
    const appended = await get()
    expect([values(appended, 'h2'), values(appended, 'h3')]).deep.equal([['a', 'b', 'c'], ['v3']])
    configure({
      remove: { headers: ['h1'] },
      replace: { headers: ['h1:no', 'h4:v5'] },
      add: { headers: ['h1:v2', 'h4:no'] },
      append: { headers: ['h1:v3'] },
    })
    const all = await get()
    expect([values(all, 'h1'), values(all, 'h4')]).deep.equal([['v2', 'v3'], ['v5']])
  })

  it('removes Content-Length only if it transforms a JSON body', async () => {
    const body = '{ "a": 1 }'
    const told = async (type: string) => {
      answers({ 'Content-Type': type }, body)
      const { headers } = await ask(gateway.port, '/', { method: 'HEAD' })
      return headers['content-length']
    }
    for (const change of [
      { remove: { json: ['a'] } },
      { replace: { json: ['a:b'] } },
      { add: { json: ['b:c'] } },
      { append: { json: ['a:b'] } },
    ]) {
      configure(change)
      expect([await told('application/json'), await told('text/plain')]).deep.equal([undefined, '10'])
      expect(await bodyOf(body)).not.equal(body)
    }
    configure({ remove: { json: [], headers: ['a'] } })
    expect(await told('application/json')).equal('10')
  })

  it('keeps a body byte for byte if no JSON member changes', async () => {
    const body = '{ "a" : 1.0 , "a" : "\\u00e9" }\n'
    configure({ remove: { headers: ['h1'] } })
    expect(await bodyOf(body)).equal(body)
    configure({ remove: { json: ['b'] }, replace: { json: ['b:c'] } })
    expect(await bodyOf(body)).equal(body)
    expect(await bodyOf('')).equal('')
  })

  it('transforms a compressed body, and requests neither unknown codings nor ranges', async () => {
    configure({ remove: { json: ['a'] } })
    answers(
      { ...json, 'Content-Encoding': 'gzip', 'Content-Length': String(gzipSync('{"a":1}').length) },
      gzipSync('{"a":1}'),
    )
    const answered = await get('Accept-Encoding', 'dcz, GZIP;q=0.5, br', 'Range', 'bytes=0-3')
    expect(answered.body).equal('{}')
    expect(answered.headers).not.have.property('content-encoding')
    expect(asked).include({ 'accept-encoding': 'GZIP;q=0.5, br' }).not.have.property('range')
    await get('Accept-Encoding', '*')
    expect(asked).include({ 'accept-encoding': 'identity' })
    configure({ remove: { headers: ['a'] } })
    await get('Accept-Encoding', '*', 'Range', 'bytes=0-3')
    expect(asked).include({ 'accept-encoding': '*', range: 'bytes=0-3' })
  })

  it("gives a changed body an ETag that maps to the service's ETag in If-Match, but in no other conditional header", async () => {
    for (const ETag of ['"v1"', 'W/"v1"']) {
      configure({ remove: { json: ['secret'] } })
      answers({ ...json, ETag }, '{"a":1,"secret":2}')
      const tag = String((await get()).headers.etag)
      configure({})
      for (const sent of [tag, tag.replace(/"$/, '~gzip"')]) {
        await ask(gateway.port, '/', { method: 'DELETE', headers: ['Host', 'test', 'If-Match', sent] })
        expect(asked['if-match']).equal(ETag)
      }
      await get('If-None-Match', tag, 'If-Match', tag, 'Range', 'bytes=1-')
      expect([asked['if-none-match'], asked['if-match']]).deep.equal([tag, tag]).not.include(ETag)
    }
  })

  it('sends the transformed body although the client has a version of the original', async () => {
    configure({ remove: { json: ['secret'] } })
    const original = {
      ETag: '"v1"',
      'Last-Modified': 'Tue, 01 Sep 2026 00:00:00 GMT',
      'Accept-Ranges': 'bytes',
    }
    const known = ['If-None-Match', '"v1"', 'If-Modified-Since', original['Last-Modified']]
    const names = ['last-modified', 'accept-ranges']
    answers({ ...json, ...original }, '{"secret":1}')
    const changed = await get(...known)
    expect(changed.body).equal('{}')
    expect(changed.headers).not.have.any.keys(names)
    const head = await ask(gateway.port, '/', { method: 'HEAD', headers: ['Host', 'test'] })
    expect(head.headers).not.have.any.keys(names)
    expect(head.headers.etag).equal(changed.headers.etag).not.equal(original.ETag)
    expect(asked).not.have.any.keys('if-none-match', 'if-modified-since')
    answers({ 'Content-Type': 'image/png', ...original }, 'png')
    expect((await get()).headers)
      .include({ etag: original.ETag })
      .include.all.keys(names)
    // A condition on a write protects the stored resource.
    await ask(gateway.port, '/', {
      method: 'PUT',
      headers: ['Host', 'test', 'If-None-Match', '*'],
      body: '{}',
    })
    expect(asked).include({ 'if-none-match': '*' })
    configure({ remove: { headers: ['a'] } })
    await get(...known)
    expect(asked).include({ 'if-none-match': '"v1"' })
  })

  it('streams bodies that it does not transform', async () => {
    configure({ remove: { json: ['a'] } })
    const goOn = Promise.withResolvers<void>()
    upstream.answer = async (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write('data: 1\n\n')
      await goOn.promise
      response.end('data: 2\n\n')
    }
    const response = await fetch(`http://127.0.0.1:${gateway.port}/`, {
      headers: { 'X-Host-Override': 'test' },
    })
    const reader = response.body?.getReader()
    const first = await reader?.read()
    expect(Buffer.from(first?.value ?? []).toString()).equal('data: 1\n\n')
    goOn.resolve()
    await reader?.cancel()
  })
})
