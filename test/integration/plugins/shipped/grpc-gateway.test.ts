import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, type Http2Session, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { readBindings } from '../../../../src/plugins/shipped/grpc-gateway/bindings.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { root } from '../../../support/sources.ts'

const proto = join(root, 'test/support/plugins/library.proto')

describe('grpc-gateway', () => {
  let server: GrpcServer
  let plugin: RoutePlugin
  before(async () => {
    server = await new GrpcServer().start()
    plugin = await RoutePlugin.start('grpc-gateway')
  })
  after(async () => {
    await plugin?.stop()
    server?.stop()
  })
  beforeEach(() => configure())

  async function configure(port = server.port, config: JsonObject = { proto }): Promise<void> {
    const { route: id } = await plugin.configure(config)
    const { gateway } = plugin
    const service = gateway.add('services', { host: '127.0.0.1', port, protocol: 'grpc', retries: 0 }).id
    gateway.add('routes', { id, hosts: ['test'], service } as Row)
  }

  function send(line: string, body?: string, headers: string[] = []) {
    const [method = '', target = ''] = line.split(' ')
    return plugin.send(target, headers, { method, ...(body !== undefined && { body: Buffer.from(body) }) })
  }

  /** Returns the message that the service has got, without its empty fields. */
  async function received(line: string, body?: string) {
    const response = await send(line, body)
    expect(response.status, response.body).equal(200)
    const message = JSON.parse(response.body)
    const isSet = (value: unknown) =>
      value instanceof Object ? Object.keys(value).length > 0 : Boolean(value)
    return Object.fromEntries(Object.entries(message).filter(([, value]) => isSet(value)))
  }

  async function refusal(line: string, body?: string, headers?: string[]): Promise<string> {
    const response = await send(line, body, headers)
    expect([response.status, response.headers['content-type']]).deep.equal([400, 'text/plain; charset=utf-8'])
    return response.body
  }

  it('calls the method of a path with the headers as metadata, and responds with JSON', async () => {
    const { status, headers, body } = await send('GET /books/dune', undefined, ['X-Team', 'blue'])
    expect([status, JSON.parse(body).name]).deep.equal([200, 'dune'])
    expect(headers).include({ 'content-type': 'application/json' })
    expect(headers).not.have.property('access-control-allow-origin')
    expect(server.calls.at(-1)?.get('x-team')).deep.equal(['blue'])
  })

  const variables = {
    'GET /books/caf%C3%A9%20a%2Fb%2541': 'café a/b%41',
    'PUT /any/dune': 'dune',
    'GET /books/a:b': 'a:b',
    'GET /v1/shelves/1/books/a%2Fb%3F': 'shelves/1/books/a%2Fb?',
    'DELETE /files/any/a/b/c.txt': 'a/b/c.txt',
    'DELETE /files/any/a/': 'a/',
    'GET /caf%C3%A9/a%3Ab/dune:d%C3%A9j%C3%A0': 'dune',
    'GET /v2/shelves/1': 'shelves/1',
    'GET /v1/../books//dune': 'dune',
  }
  for (const [line, name] of Object.entries(variables))
    it(`reads ${name} from ${line}`, async () => expect(await received(line)).deep.equal({ name }))

  it('lets ** match no segment, unless another rule matches', async () => {
    expect(await received('DELETE /files/any')).deep.equal({})
    expect(await received('GET /v2/shelves')).deep.equal({ main_author: { full_name: 'shelves', age: 0 } })
  })

  it('prefers a rule for the method of the request to an earlier rule for all methods', async () => {
    expect(await received('GET /any/7')).deep.equal({ book_id: 7 })
    expect(await received('POST /any/7')).deep.equal({ name: '7' })
    expect(await send('HEAD /any/7')).include({ status: 200, body: '' })
  })

  it('fills fields of every type from the query, and ignores other parameters', async () => {
    const query = [
      'bookId=9007199254740993',
      'main_author.age=7',
      'tags=a+b',
      'genres=POEM',
      'genres=2',
      'is_lent=true',
      'is_rare=1',
      'printed_at=1965-08-01T00:00:00Z',
      'mask=name,price',
      'price=1.5',
      'apikey=1',
      '__proto__.a=1',
      'name.length=1',
      'constructor=1',
    ]
    expect(await received(`SEARCH /?${query.join('&')}`)).deep.equal({
      book_id: '9007199254740993',
      main_author: { full_name: '', age: 7 },
      tags: ['a b'],
      genres: ['POEM', 'NOVEL'],
      is_lent: true,
      is_rare: true,
      printed_at: '1965-08-01T00:00:00Z',
      mask: 'name,price',
      price: 1.5,
    })
    expect(await received('SEARCH /?is_lent=false')).deep.equal({})
  })

  it('takes the whole message from a body, or one field from the body and the rest from the query', async () => {
    expect(await received('POST /books/a?price=1', '\uFEFF{"book_id": 9007199254740993}')).deep.equal({
      name: 'a',
      book_id: '9007199254740993',
    })
    expect(await received('POST /books/a', '')).deep.equal({ name: 'a' })
    expect(await received('POST /tags?name=b', '["x"]')).deep.equal({ name: 'b', tags: ['x'] })
    expect(await received('GET /books/a', 'ignored')).deep.equal({ name: 'a' })
  })

  it('reads a time without a zone as UTC @slow', async () => {
    const utc = { printed_at: '1965-08-01T10:00:00Z' }
    expect(await received('POST /books/a', '{"printedAt":"1965-08-01T10:00:00"}')).include(utc)
    expect(await received('SEARCH /?printed_at=1965-08-01T10:00:00')).include(utc)
    expect(await received('SEARCH /?name=1965-08-01T10:00:00')).deep.equal({ name: '1965-08-01T10:00:00' })
  })

  it('accepts {} as an empty list, and no other object', async () => {
    expect(await received('POST /books/a', '{"tags":{},"book_id":9007199254740993}')).deep.equal({
      name: 'a',
      book_id: '9007199254740993',
    })
    await refusal('POST /books/a', '{"tags":{"a":{}}}')
  })

  it('finds a relative proto from the working directory', async () => {
    await configure(server.port, { proto: relative(process.cwd(), proto) })
    expect(await received('GET /books/a')).deep.equal({ name: 'a' })
  })

  it('lets neither body nor query replace a value of the path', async () => {
    expect(await received('GET /books/a?name=b')).deep.equal({ name: 'a' })
    expect(await received('POST /books/a', '{"name":"b"}')).deep.equal({ name: 'a' })
    expect(await received('PUT /numbers/0', '{"bookId":5}')).deep.equal({})
    expect(await received('PATCH /authors/ada?mainAuthor.fullName=c', '{"fullName":"b","age":3}')).deep.equal(
      {
        main_author: { full_name: 'ada', age: 3 },
      },
    )
  })

  it('prefers a path with a verb, and returns the messages of a stream as lines', async () => {
    const { body } = await send('GET /books/dune:twice')
    expect(body.match(/.*\n/g)?.map((line) => JSON.parse(line).name)).deep.equal(['dune', 'dune'])
  })

  it('rejects paths that the file lacks, also for clients of gRPC', async () => {
    for (const line of ['GET /books', 'GET /books/', 'GET /books/a/b', 'PUT /books/a', 'DELETE /files'])
      expect(await refusal(line)).equal(`the .proto file has no method for ${line}`)
    const { headers } = await send('POST /test.Echo/many', '\0\0\0\0\x011', [
      'Content-Type',
      'application/grpc',
    ])
    expect(headers['grpc-status']).not.equal('0')
  })

  it('rejects values that do not fit the message', async () => {
    expect(await refusal('POST /books/a', '{')).match(/^the body is not JSON: /)
    for (const body of ['[]', '1', '"a"'])
      expect(await refusal('POST /books/a', body)).equal('a message must be an object of JSON')
    expect(await refusal('PUT /numbers/seven')).include('book_id')
    expect(await refusal('SEARCH /?is_lent=maybe')).include('is_lent')
    expect(await refusal('SEARCH /?price=1&price=2')).equal('price takes one value')
  })

  it('rejects an unknown enum name wherever it occurs @slow', async () => {
    const note = { '@type': 'type.googleapis.com/test.Author', best_genre: 'poem' }
    const bodies = [
      { genres: ['NOVEL', 'poem'] },
      { mainAuthor: { bestGenre: 'poem' } },
      { chapters: { first: 'poem' } },
      { notes: [note] },
      { notes: [{ '@type': 'type.googleapis.com/google.protobuf.Any', value: note }] },
    ]
    const calls = [
      ...bodies.map((body) => ['POST /books/a', JSON.stringify({ newer: 1, ...body })]),
      ['SEARCH /?genres=NOVEL&genres=poem'],
      ['SEARCH /?main_author.best_genre=poem'],
      ['GET /genres/poem'],
    ]
    for (const [line = '', body] of calls)
      expect(await refusal(line, body)).match(/^\w+: expected a name of the enum Genre, got "poem"$/)
    expect(
      await received('POST /books/a', '{"newer":"poem","genres":["POEM",7],"main_author":null}'),
    ).deep.equal({
      name: 'a',
      genres: ['POEM', 7],
    })
  })

  it('treats a parameter without a value as empty, or as true for a boolean', async () => {
    expect(await received('SEARCH /?name&tags&is_lent&is_rare')).deep.equal({
      tags: [''],
      is_lent: true,
      is_rare: true,
    })
  })

  it('accepts the names of a field mask in both spellings', async () => {
    const { mask } = await received('SEARCH /?mask=main_author.full_name,bookId')
    expect(mask).equal('mainAuthor.fullName,bookId')
  })

  it('responds with 502 if the messages of the service cannot be read @slow', async () => {
    const sessions: Http2Session[] = []
    const odd = createServer().on('session', (session) => sessions.push(session))
    odd.on('stream', (stream: ServerHttp2Stream, headers) => {
      stream.respond({ 'content-type': 'application/grpc', 'grpc-encoding': headers['x-coding'] })
      stream.resume().on('end', () => stream.end(Buffer.from([1, 0, 0, 0, 1, 7])))
    })
    await once(odd.listen(0, '127.0.0.1'), 'listening')
    try {
      await configure((odd.address() as AddressInfo).port)
      for (const coding of ['snappy', 'gzip', 'identity'])
        expect((await send('GET /books/a', undefined, ['X-Coding', coding])).status).equal(502)
    } finally {
      for (const session of sessions) session.destroy()
      odd.close()
    }
  })

  it('rejects all calls without a .proto file', async () => {
    await configure(server.port, {})
    expect(await refusal('GET /books/a')).equal(
      'transcoding requests require a .proto file defining the service',
    )
  })

  it('responds to preflight requests', async () => {
    const asked = ['Access-Control-Request-Headers', 'authorization']
    const { status, headers } = await send('OPTIONS /books/a', undefined, asked)
    expect(status).equal(200)
    expect(headers).include({
      'access-control-allow-headers': 'authorization',
    })
  })

  it('maps a failed call to an HTTP status, and puts the reason in headers', async () => {
    const { status, headers, body } = await send('GET /failure')
    expect([status, headers['grpc-status'], headers['grpc-message'], body]).deep.equal([
      400,
      '9',
      'n%C3%B6:%20100%20%25',
      '',
    ])
  })

  it('maps every status, also one in the trailers after a message, and aborts a failed stream @slow', async () => {
    const sessions: Http2Session[] = []
    const late = createServer().on('session', (session) => sessions.push(session))
    late.on('stream', (stream: ServerHttp2Stream, headers) => {
      stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': headers['x-status'] }))
      stream.resume().on('end', () => stream.end(Buffer.alloc(5)))
    })
    await once(late.listen(0, '127.0.0.1'), 'listening')
    try {
      await configure((late.address() as AddressInfo).port)
      const statuses = []
      for (let code = 0; code <= 17; code++)
        statuses.push((await send('GET /books/a', undefined, ['X-Status', `${code}`])).status)
      expect(statuses.join(' ')).equal(
        '200 499 500 400 504 404 409 403 429 400 409 400 500 500 503 500 401 500',
      )
      const stream = (code: string) =>
        send('GET /books/a:twice', undefined, ['X-Status', code]).then(
          ({ status }) => status,
          ({ code }) => code,
        )
      expect([await stream('0'), await stream('13')]).deep.equal([200, 'ECONNRESET'])
    } finally {
      for (const session of sessions) session.destroy()
      late.close()
    }
  })

  it("passes on the gateway's own error response if the service is unreachable", async () => {
    await configure(await freePort())
    expect((await send('GET /books/a')).status).equal(502)
  })

  it('reports the invalid rule of a .proto file', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'troop-proto-'))
    const path = join(folder, 'a.proto')
    const faultOf = async (rule: string) => {
      const option = rule && `option (google.api.http) = { ${rule} };`
      await writeFile(
        path,
        `syntax = "proto3"; message M { string a = 1; } service S { rpc m(M) returns (M) { ${option} } }`,
      )
      return readBindings(path).catch((error) => error.message.replace(path, ''))
    }
    try {
      expect(await faultOf('')).equal(' has no method with the option google.api.http')
      expect(await faultOf('get: "/{b}"')).equal(', method m: M has no field b')
      expect(await faultOf('post: "/" body: "b"')).equal(', method m: M has no field b')
      expect(await faultOf('get: "/**/a"')).equal(", method m: '/**/a' has ** before its end")
      for (const template of ['a', '/{a', '/a//b'])
        expect(await faultOf(`get: "${template}"`)).equal(
          `, method m: '${template}' is not a valid path template`,
        )
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
