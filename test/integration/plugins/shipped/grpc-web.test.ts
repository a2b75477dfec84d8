import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { createServer, type Http2Server, type Http2Session, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { nextEvent } from '../../../support/wait.ts'

describe('grpc-web', () => {
  let server: GrpcServer
  let plugin: RoutePlugin
  before(async () => {
    server = await new GrpcServer().start()
    plugin = await RoutePlugin.start('grpc-web')
  })
  after(async () => {
    await plugin?.stop()
    server?.stop()
  })
  beforeEach(() => configure())

  async function configure(
    config: JsonObject = {},
    route: JsonObject = {},
    port = server.port,
  ): Promise<void> {
    const { route: id } = await plugin.configure(config)
    const { gateway } = plugin
    const service = gateway.add('services', { host: '127.0.0.1', port, protocol: 'grpc' }).id
    gateway.add('routes', { id, hosts: ['test'], service, ...route } as Row)
  }

  const frame = (text: string, flags = 0) => {
    const bytes = Buffer.from(`\0\0\0\0\0${text}`, 'latin1')
    bytes.writeUInt8(flags)
    bytes.writeUInt32BE(text.length, 1)
    return bytes
  }
  const call = async (method: string, message: string, type = 'application/grpc-web+proto', prefix = '') => {
    const isText = type.includes('text')
    const bytes = frame(message)
    // The base64 text has two parts, each with its own padding.
    const body = isText
      ? [bytes.subarray(0, 4), bytes.subarray(4)].map((part) => part.toString('base64')).join('')
      : bytes
    const url = `http://127.0.0.1:${plugin.gateway.port}${prefix}/test.Echo/${method}`
    const response = await plugin.send(url.replace(/^http:..[^/]*/, ''), ['Content-Type', type], {
      method: 'POST',
      body,
    })
    const parts = isText ? (response.body.match(/[^=]+=*/g) ?? []) : []
    const decoded = isText
      ? Buffer.concat(parts.map((part) => Buffer.from(part, 'base64'))).toString('latin1')
      : response.body
    return { ...response, decoded }
  }

  for (const type of ['application/grpc-web', 'application/grpc-web+proto', 'application/grpc-web-text'])
    it(`translates calls with ${type}, and puts the trailers into the last frame`, async () => {
      const { status, headers, decoded } = await call('one', 'hello', type)
      expect([status, headers['content-type']]).deep.equal([200, type])
      expect(headers)
        .include({ 'access-control-allow-origin': '*' })
        .not.have.any.keys('grpc-status', 'trailer')
      const [message, trailers = ''] = decoded.split(/(?<=hello)/)
      expect(message).equal(frame('hello').toString('latin1'))
      expect(trailers.slice(5)).match(/^grpc-status:0\r\ngrpc-message:.*\r\n(?:.*\r\n)*x-trailer:after\r\n$/)
    })

  it('translates calls over HTTP/2', async () => {
    const session = await connectHttp2(plugin.gateway.tlsPort)
    const headers = { ':method': 'POST', ':path': '/test.Echo/one', 'content-type': 'application/grpc-web' }
    const { status, body, trailers } = await requestHttp2(session, headers, frame('hello'))
    session.close()
    expect([status, trailers]).deep.equal([200, undefined])
    expect(body).include('hello').include('grpc-status:0\r\n')
  })

  it('passes on several messages, and errors', async () => {
    const { decoded } = await call('many', '3')
    expect(decoded).include(['0', '1', '2'].map((text) => frame(text).toString('latin1')).join(''))
    const failed = await call('fail', 'x')
    expect([failed.status, failed.decoded.slice(5)]).deep.equal([
      200,
      'grpc-status:9\r\ngrpc-message:n%C3%B6:%20100%20%25\r\n',
    ])
  })

  it('responds to preflight requests', async () => {
    await configure({ allow_origin_header: 'https://app.test' })
    const { status, headers, body } = await plugin.send('/', ['Origin', 'https://app.test'], {
      method: 'OPTIONS',
    })
    expect([status, body]).deep.equal([200, 'OK'])
    expect(headers).include({
      'access-control-allow-origin': 'https://app.test',
      'access-control-allow-methods': 'POST',
    })
  })

  it('allows the headers that a preflight asks for', async () => {
    const asked = 'authorization,content-type,grpc-timeout'
    const { headers } = await plugin.send('/', ['Access-Control-Request-Headers', asked], {
      method: 'OPTIONS',
    })
    expect(headers).include({ 'access-control-allow-headers': asked })
  })

  it('leaves the decision about origins to cors', async () => {
    const cors = await plugin.setup.add('cors', {
      origins: ['https://a.test', 'https://c.test'],
      credentials: true,
    })
    const allowed = async (method: string, origin: string) => {
      const headers = [
        'Origin',
        origin,
        'Content-Type',
        'application/grpc-web',
        'Access-Control-Request-Method',
        'POST',
      ]
      const response = await plugin.send('/test.Echo/one', headers, { method, body: frame('a') })
      return response.headers['access-control-allow-origin']
    }
    try {
      for (const method of ['OPTIONS', 'POST']) {
        expect(await allowed(method, 'https://a.test')).equal('https://a.test')
        expect(await allowed(method, 'https://b.test')).equal(undefined)
      }
    } finally {
      plugin.setup.remove('plugins', cors)
    }
  })

  it('sends the stripped path only with pass_stripped_path', async () => {
    const statusOf = async () =>
      /grpc-status:(\d+)/.exec((await call('one', 'a', undefined, '/api')).decoded)?.[1]
    await configure({}, { paths: ['/api'] })
    expect(await statusOf()).equal('12')
    await configure({ pass_stripped_path: true }, { paths: ['/api'] })
    expect(await statusOf()).equal('0')
  })

  it('rejects other types, and text that is not base64', async () => {
    expect(await post('text/plain', 'x')).match(/^400 unknown Content-Type: expected application\/grpc-web/)
    expect(await post('application/grpc-web-text', 'AAA')).equal('400 the body is not in base64')
    expect(await post('application/json', '{}')).equal(
      '400 transcoding requests require a .proto file defining the service',
    )
  })

  async function post(type: string, body: string, method = 'one'): Promise<string> {
    const headers = ['Content-Type', type]
    const response = await plugin.send(`/test.Echo/${method}`, headers, { method: 'POST', body })
    return `${response.status} ${response.body}`
  }

  describe('with a .proto file', () => {
    let folder: string
    let proto: string
    const json = 'application/json'

    before(async () => {
      folder = await mkdtemp(join(tmpdir(), 'troop-proto-'))
      await mkdir(join(folder, 'echo/v1'), { recursive: true })
      proto = await write('echo/v1/echo.proto', echo)
      await write('echo/v1/person.proto', person)
    })
    after(() => rm(folder, { recursive: true, force: true }))
    beforeEach(() => configure({ proto }))

    async function write(name: string, text: string): Promise<string> {
      await writeFile(join(folder, name), text)
      return join(folder, name)
    }

    for (const type of ['application/grpc-web+json', 'application/grpc-web-text+json'])
      it(`translates the messages of calls with ${type}`, async () => {
        const { status, headers, decoded } = await call('twice', '{"name":"Ada"}', type)
        expect([status, headers['content-type']]).deep.equal([200, type])
        const [first, second, trailers] = decoded.split(/(?<=\})/)
        expect([first, second]).deep.equal(Array(2).fill(frame(greeting({ text: 'Ada' })).toString('latin1')))
        expect(trailers?.slice(5)).match(/^grpc-status:0\r\n/)
      })

    it('translates calls with application/json, which have no frames', async () => {
      expect(await post(json, '{"name":"Ada"}')).equal(`200 ${greeting({ text: 'Ada' })}`)
      expect(await post(json, '')).equal(`200 ${greeting()}`)
      expect(await post(json, '{"name":"Ada"}', 'twice')).equal(
        `200 ${greeting({ text: 'Ada' })}\n${greeting({ text: 'Ada' })}\n`,
      )
    })

    it('translates every type of field, and accepts names in both spellings', async () => {
      const given = {
        name: 'Ä',
        bornAt: '1815-12-10T00:00:00Z',
        big_number: '9007199254740993',
        kind: 'ADMIN',
        small: 7,
        data: 'aGk=',
        more: { a: [1, null] },
        tags: ['x'],
        lent: '1.500s',
        unknown: 1,
        any: { '@type': 'type.googleapis.com/google.protobuf.Duration', value: '2s' },
      }
      expect(await post(json, JSON.stringify(given))).equal(
        `200 ${greeting({
          text: 'Ä',
          born_at: given.bornAt,
          big_number: given.big_number,
          kind: 'ADMIN',
          small: 7,
          data: 'aGk=',
          more: given.more,
          tags: ['x'],
          lent: '1.500s',
          any: given.any,
        })}`,
      )
    })

    it("reports a failed call's status in the response headers if there are no frames", async () => {
      const { status, headers, body } = await plugin.send('/test.Echo/fail', ['Content-Type', json], {
        method: 'POST',
        body: '{}',
      })
      expect([status, headers['grpc-status'], body]).deep.equal([400, '9', ''])
    })

    it('keeps the digits of large integers, and writes floats in their shortest form', async () => {
      await configure({ proto: await write('numbers.proto', numbers) })
      const big = '9007199254740993'
      const given = `{"bigOne":${big},"many":[-${big}],"inner":{"a":{"big_one":${big},"part":0.3}},"boxed":${big},
        "part":0.1,"parts":[1.1],"boxed_part":0.7,"wide":0.10000000149011612,"free":10000000000000000}`
      const response = JSON.parse((await post(json, given)).replace('200 ', ''))
      expect(response).deep.include({ big_one: big, many: [`-${big}`], boxed: big, free: 1e16 })
      expect(response).deep.include({ part: 0.1, parts: [1.1], boxed_part: 0.7, wide: Math.fround(0.1) })
      expect(response.inner.a).include({ big_one: big, part: 0.3 })
    })

    describe('and a service that fails late', () => {
      let service: Http2Server
      let respond: (stream: ServerHttp2Stream) => void
      const sessions: Http2Session[] = []

      before(async () => {
        service = createServer().on('session', (session) => sessions.push(session))
        service.on('stream', (stream) => respond(stream.on('error', () => {}).resume()))
        await nextEvent(service.listen(0, '127.0.0.1'), 'listening')
      })
      after(() => {
        for (const session of sessions) session.destroy()
        service.close()
      })
      beforeEach(() => configure({ proto }, {}, (service.address() as AddressInfo).port))

      const head = { ':status': 200, 'content-type': 'application/grpc' }
      const endWith = (trailers: Record<string, string>, body?: Buffer) => (stream: ServerHttp2Stream) => {
        stream.respond(head, { waitForTrailers: true })
        stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end(body ?? '')
      }
      const callJson = (method: string) =>
        plugin.send(`/test.Echo/${method}`, ['Content-Type', json], { method: 'POST', body: '{}' })

      const failures = [
        ['a call', 'one', undefined],
        ['a call with a message', 'one', frame('')],
        ['a stream without messages', 'twice', undefined],
      ] as const
      for (const [name, method, message] of failures)
        it(`reports the status to browser scripts in the trailers of ${name} @slow`, async () => {
          respond = endWith({ 'grpc-status': '7', 'grpc-message': 'no' }, message)
          const { headers, body } = await callJson(method)
          expect(headers).include({ 'grpc-status': '7', 'grpc-message': 'no' })
          expect([headers['access-control-expose-headers'], body]).deep.equal([
            'grpc-status,grpc-message',
            '',
          ])
        })

      it('sends the first message of a stream without waiting for the next @slow', async () => {
        respond = (stream) => {
          stream.respond(head)
          stream.write(frame(''))
        }
        const headers = { host: 'test', 'content-type': json }
        const options = { host: '127.0.0.1', port: plugin.gateway.port, method: 'POST', headers }
        const [response] = await nextEvent(
          request({ ...options, path: '/test.Echo/twice' }).end(),
          'response',
        )
        expect(String((await nextEvent(response, 'data'))[0])).equal(`${greeting()}\n`)
        response.destroy()
      })

      it('shows scripts the details of a call that fails at once, but not its cookies @slow', async () => {
        const details = { 'grpc-status-details-bin': 'CAM', 'x-reason': 'late' }
        const head = { 'content-type': 'application/grpc', 'grpc-status': '3', 'set-cookie': 'a=1; HttpOnly' }
        respond = (stream) => stream.respond({ ...head, ...details }, { endStream: true })
        expect((await call('one', '')).decoded.slice(5)).equal(
          'grpc-status:3\r\ngrpc-message:\r\ngrpc-status-details-bin:CAM\r\nx-reason:late\r\n',
        )
        expect((await callJson('one')).headers).include({
          ...details,
          'access-control-expose-headers': 'grpc-status,grpc-message,grpc-status-details-bin,x-reason',
        })
      })

      it('does not treat a missing status as success', async () => {
        respond = endWith({ 'x-other': 'a' })
        expect((await call('one', 'a')).decoded).include('grpc-status:2\r\n')
      })

      it('passes on a response that is not gRPC', async () => {
        respond = (stream) => {
          stream.respond({ ':status': 503, 'content-type': 'text/plain' })
          stream.end('no healthy upstream')
        }
        for (const type of [json, 'application/grpc-web'])
          expect(await post(type, '')).equal('503 no healthy upstream')
      })

      it('responds with 502 to a call that is aborted before its message @slow', async () => {
        respond = (stream) => {
          stream.respond(head)
          stream.write(frame('abc').subarray(0, 6), () => stream.destroy(new Error('broken')))
        }
        const { status, body } = await callJson('one')
        expect(status).equal(502)
        expect(body).include('upstream')
      })
    })

    it('rejects a body that is not a message, and unknown methods', async () => {
      expect(await post(json, '{"name":1}')).equal('400 .test.Person.name: expected string: 1')
      expect(await post(json, '{')).match(/^400 .*JSON/)
      expect(await post('application/grpc-web+json', 'abc')).equal('400 the last message is incomplete')
      expect(await post(json, '{}', 'none')).equal('400 the .proto file has no method /test.Echo/none')
    })

    it('reads the file once', async () => {
      const path = await write('echo/once.proto', echo)
      await configure({ proto: path })
      expect(await post(json, '{}')).match(/^200/)
      await rm(path)
      expect(await post(json, '{}')).match(/^200/)
    })

    it('reads a file that was missing as soon as it is there @slow', async () => {
      const path = await write('echo/late.proto', echo)
      await configure({ proto: path })
      await rm(path)
      expect(await post(json, '{}')).match(/^500/)
      await write('echo/late.proto', echo)
      expect(await post(json, '{}')).match(/^200/)
    })

    const faults: Readonly<Record<string, readonly [text: string, fault: string]>> = {
      'a syntax error': ['syntax = "proto3";\nmessage A { string a = ; }', `FILE, line 2: illegal id ';'`],
      'an unknown type': [
        'message A {\n optional None a = 1;\n}',
        "FILE, line 2: no such Type or Enum 'None'",
      ],
      'a missing import': [
        '\n\nimport "none.proto";',
        'FILE, line 3: no file none.proto here or in a folder above',
      ],
      'no service': ['message A {}', 'FILE has no service with methods'],
    }
    for (const [name, [text, fault]] of Object.entries(faults))
      it(`rejects a file with ${name}`, async () => {
        const path = await write('bad.proto', text)
        expect(await plugin.refusalOf({ proto: path })).include(`proto: ${fault.replace('FILE', path)}`)
      })

    it('can be switched off when the file has been deleted', async () => {
      const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
      const input = { name: 'grpc-web', config: { proto: `${folder}/none.proto` } }
      const prepare = async (enabled: boolean) =>
        (await model.prepare(model.entities.get('plugins') as Entity, { input: { ...input, enabled } })).kind
      expect([await prepare(true), await prepare(false)]).deep.equal(['invalid', 'valid'])
    })

    it('rejects files that are missing or are not .proto files', async () => {
      expect(await plugin.refusalOf({ proto: `${folder}/none.proto` })).include(
        `no file ${folder}/none.proto`,
      )
      for (const path of ['echo.txt', '/etc/hostname'])
        expect(await plugin.refusalOf({ proto: path })).include(
          `expected the path of a .proto file, got '${path}'`,
        )
    })
  })
})

const echo = `
  syntax = "proto3";
  package test;
  import "google/api/annotations.proto";
  import "echo/v1/person.proto";
  service Echo {
    rpc one (Person) returns (Greeting) { option (google.api.http) = { post: "/one" body: "*" }; }
    rpc twice (Person) returns (stream Greeting);
    rpc fail (Person) returns (Greeting);
  }`

const numbers = `
  syntax = "proto3";
  package test;
  import "google/protobuf/struct.proto";
  import "google/protobuf/wrappers.proto";
  service Echo { rpc one (Numbers) returns (Numbers); }
  message Numbers {
    uint64 big_one = 1; repeated sint64 many = 2; map<string, Numbers> inner = 3; google.protobuf.Int64Value boxed = 4;
    float part = 5; repeated float parts = 6; google.protobuf.FloatValue boxed_part = 7; double wide = 8;
    google.protobuf.Value free = 9;
  }`

const fields = `
  google.protobuf.Timestamp born_at = 2; int64 big_number = 3; int64 small = 4; Kind kind = 5; bytes data = 6;
  google.protobuf.Struct more = 7; repeated string tags = 8; google.protobuf.Duration lent = 9;
  google.protobuf.Any any = 10;`

const person = `
  syntax = "proto3";
  package test;
  import "google/protobuf/any.proto";
  import "google/protobuf/duration.proto";
  import "google/protobuf/struct.proto";
  import "google/protobuf/timestamp.proto";
  enum Kind { USER = 0; ADMIN = 1; }
  message Person { string name = 1; ${fields} }
  message Greeting { string text = 1; ${fields} }`

/** In the order in which the plugin writes it: lists, then the other fields. */
function greeting(values: JsonObject = {}): string {
  return JSON.stringify({
    tags: [],
    text: '',
    born_at: null,
    big_number: 0,
    small: 0,
    kind: 'USER',
    data: '',
    more: null,
    lent: null,
    any: null,
    ...values,
  })
}
