import { randomBytes } from 'node:crypto'
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { buffer, text } from 'node:stream/consumers'
import { brotliCompressSync, constants, gunzipSync, gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import type { PluginResponse } from '../../../../src/plugins/api/response.ts'
import { openCompressorsMax } from '../../../../src/proxy/compression/compressors.ts'
import { createDecoder } from '../../../../src/proxy/http/content-coding.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { connectHttp2 } from '../../../support/proxy/http2-client.ts'
import { begin } from '../../../support/proxy/raw-http.ts'
import { nextEvent, until } from '../../../support/wait.ts'

const json = JSON.stringify({ orders: Array.from({ length: 200 }, (_, id) => ({ id })) })
const large = randomBytes(300_000).toString('hex')

describe('compression', () => {
  let plugin: RoutePlugin
  /** Runs in the phase `headers`, after compression has run there. */
  let edit: ((response: PluginResponse) => void) | undefined

  beforeEach(async () => {
    edit = undefined
    const last = definePlugin({
      name: 'last',
      priority: -9000,
      phases: { headers: (response) => edit?.(response) },
    })
    plugin = await RoutePlugin.start('compression', { plugins: [last] })
    plugin.gateway.add('plugins', { name: 'last', config: {} })
    await plugin.configure({})
    serve(json)
  })
  afterEach(() => plugin.stop())

  function serve(body: string | Buffer, headers: OutgoingHttpHeaders = {}, status = 200): void {
    const usual = { 'Content-Type': 'Application/JSON; charset=utf-8', 'Content-Length': body.length }
    plugin.upstream.answer = (_request, response) =>
      void response.writeHead(status, { ...usual, ...headers }).end(body)
  }

  async function open(accepted: string, headers: string[] = [], method = 'GET') {
    const { answer, abandon } = begin(plugin.gateway.port, '/', {
      method,
      headers: ['Host', 'test', 'Accept-Encoding', accepted, ...headers],
    })
    const response = await answer
    const coding = response.headers['content-encoding'] as string | undefined
    return {
      ...response,
      abandon,
      coding,
      decoded: coding ? response.body.pipe(createDecoder(coding)) : response.body,
    }
  }

  async function get(...request: Parameters<typeof open>) {
    const response = await open(...request)
    return { ...response, text: await text(response.decoded) }
  }

  /** Resolves when the client has the response headers, before the service has written any of the body. */
  async function openStream(accepted: string) {
    const served = Promise.withResolvers<ServerResponse>()
    plugin.upstream.answer = (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'application/x-ndjson' }).flushHeaders()
      served.resolve(response)
    }
    return { ...(await open(accepted)), service: await served.promise }
  }

  it("chooses the encoding by the client's q-values, and then by the configured order", async () => {
    const choices = {
      'gzip, deflate, br, zstd': 'zstd',
      'GZIP, br; q=0.9': 'gzip',
      '*, zstd;q=0': 'br',
      'gzip;q=0.5, identity': undefined,
      'gzip;q=0, br;q=x, deflate': undefined,
      '': undefined,
    }
    for (const [accepted, coding] of Object.entries(choices))
      expect(await get(accepted), accepted).nested.include({
        coding,
        text: json,
        'headers.vary': 'Accept-Encoding',
      })
    await plugin.configure({ encodings: ['gzip', 'br'], comp_level: 9 })
    expect(await get('zstd, br, gzip')).include({ coding: 'gzip', text: json })
  })

  it('corrects the headers that describe the encoded body', async () => {
    serve(json, {
      ETag: '"a"',
      Vary: 'Origin',
      'Accept-Ranges': 'bytes',
      'Content-Digest': 'x',
      'Last-Modified': 'y',
    })
    const { headers } = await get('gzip')
    expect(headers).include({ etag: '"a~gzip"', vary: 'Origin, Accept-Encoding', 'last-modified': 'y' })
    expect(headers).not.have.any.keys('content-length', 'accept-ranges', 'content-digest')
    expect((await get('')).headers).include({ etag: '"a"', 'accept-ranges': 'bytes' })
  })

  it('compresses only the listed types, and only from min_length bytes on', async () => {
    serve(json, { 'Content-Type': 'image/png' })
    expect((await get('gzip')).headers).not.have.any.keys('content-encoding', 'vary')
    serve('x'.repeat(1023))
    expect((await get('gzip')).coding).equal(undefined)
    serve('x'.repeat(1024), { 'Content-Type': 'application/problem+json' })
    expect((await get('gzip')).coding).equal('gzip')
    expect(await plugin.refusalOf({ types: ['json'] })).include('expected a type such as')
  })

  it('leaves responses alone that must not change, even with all types', async () => {
    await plugin.configure({ types: ['*'], min_length: 0 })
    expect((await get('gzip', [], 'HEAD')).coding).equal(undefined)
    const cases: [OutgoingHttpHeaders, number?][] = [
      [{}, 204],
      [{}, 206],
      [{}, 304],
      [{ 'Content-Type': 'text/event-stream; charset=utf-8' }],
      [{ 'Content-Type': 'application/grpc-web+proto' }],
      [{ 'Cache-Control': 'public, No-Transform' }],
    ]
    for (const [headers, status = 200] of cases) {
      serve(json, headers, status)
      expect(await get('gzip'), JSON.stringify(headers)).include({ status, coding: undefined })
    }
    serve(gzipSync(json), { 'Content-Encoding': 'gzip' })
    expect(await get('zstd, gzip')).include({ coding: 'gzip', text: json })
  })

  for (const coding of ['zstd', 'br', 'gzip']) {
    it(`passes each line on before the next is written, and then the trailers, in ${coding}`, async () => {
      const stream = await openStream(coding)
      expect(stream.coding).equal(coding)
      let received = ''
      stream.decoded.on('data', (chunk) => {
        received += chunk
      })
      for (const line of ['{"a":1}\n', `"${large}"\n`, '{"b":2}\n']) {
        received = ''
        stream.service.write(line)
        await until(() => received === line, { pause: () => nextEvent(stream.decoded, 'data') })
      }
      stream.service.addTrailers({ 'X-Rows': '3', 'Content-Digest': 'x' })
      stream.service.end()
      await nextEvent(stream.body, 'end')
      expect(stream.trailers()).deep.equal({ 'x-rows': '3' })
    })
  }

  it('aborts the response if the service does', async () => {
    const { service, body } = await openStream('gzip')
    service.write('half', () => service.destroy())
    expect(String(await nextEvent(body, 'error'))).include('aborted')
  })

  it('passes on the last line before the service aborts the response', async () => {
    const { service, body } = await openStream('gzip')
    const chunks: Buffer[] = []
    body.on('data', (chunk) => chunks.push(chunk))
    // The invalid chunk size arrives in the same read as the line.
    service.socket?.end('5\r\nlast\n\r\nzz\r\n')
    await nextEvent(body, 'error')
    expect(String(gunzipSync(Buffer.concat(chunks), { finishFlush: constants.Z_SYNC_FLUSH }))).equal('last\n')
  })

  it('passes on the last line before an abort over HTTP/2, too', async () => {
    plugin.upstream.answer = (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'text/plain' }).flushHeaders()
      response.socket?.end('5\r\nlast\n\r\nzz\r\n')
    }
    const session = await connectHttp2(plugin.gateway.port, null)
    const stream = session.request({ ':path': '/', ':authority': 'test', 'accept-encoding': 'gzip' })
    const chunks: Buffer[] = []
    stream.on('data', (chunk: Buffer) => chunks.push(chunk))
    await nextEvent(stream, 'error')
    session.destroy()
    expect(String(gunzipSync(Buffer.concat(chunks), { finishFlush: constants.Z_SYNC_FLUSH }))).equal('last\n')
  })

  it('gives a 304 the ETag that the client holds', async () => {
    serve('', { ETag: '"a"' }, 304)
    for (const etag of ['"a~gzip"', 'W/"a"', '"a"'])
      expect((await get('gzip', ['If-None-Match', `W/"b", "a~br", ${etag}`])).headers).include({ etag })
  })

  it("restores the service's own ETag in a client's conditional headers, unless the client requests a range", async () => {
    serve(json, { ETag: '"a"' })
    const etag = (await get('br')).headers.etag as string
    plugin.upstream.answer = ({ headers }, response) => void response.end(JSON.stringify(headers))
    const seen = async (method: string, ...headers: string[]) =>
      JSON.parse((await get('', headers, method)).text)
    expect(await seen('PUT', 'If-Match', etag)).include({ 'if-match': '"a"' })
    expect(await seen('PUT', 'If-Match', 'W/"3", "b-gzip"')).include({ 'if-match': 'W/"3", "b-gzip"' })
    expect(await seen('GET', 'If-None-Match', `"b~zstd", ${etag}`)).include({ 'if-none-match': '"b", "a"' })
    expect(await seen('GET', 'Range', 'bytes=9-', 'If-Match', etag, 'If-Range', etag)).include({
      'if-match': etag,
      'if-range': etag,
    })
  })

  it("adds no Vary to a bare 304, where it would replace the service's in a cache", async () => {
    plugin.upstream.answer = (_request, response) => void response.writeHead(304).end()
    expect((await get('gzip')).headers).not.have.property('vary')
  })

  it('keeps a weak ETag as it is', async () => {
    serve(json, { ETag: 'W/"a"' })
    expect((await get('gzip')).headers).include({ etag: 'W/"a"', 'content-encoding': 'gzip' })
  })

  it('gets a 304 from proxy-cache for the ETag of a compressed body', async () => {
    await plugin.setup.add('proxy-cache', { strategy: 'memory' })
    serve(json, { 'Content-Type': 'application/json', ETag: '"a"' })
    const etag = (await get('gzip')).headers.etag as string
    const { status, headers } = await get('gzip', ['If-None-Match', etag])
    expect([status, headers.etag, headers['x-cache-status']]).deep.equal([304, etag, 'Hit'])
  })

  it('compresses the result of other plugins, whatever their priority @slow', async () => {
    serve(gzipSync(large), { 'Content-Encoding': 'gzip' })
    const edits: (typeof edit)[] = [
      (response) => response.changeBody((body) => Buffer.from(`${body}!`)),
      (response) =>
        response.pipeBody(async function* (chunks) {
          yield* chunks
          yield Buffer.from('!')
        }),
    ]
    for (edit of edits) expect(await get('zstd')).include({ coding: 'zstd', text: `${large}!` })
  })

  it('serves each client its own format from proxy-cache', async () => {
    await plugin.setup.add('proxy-cache', { strategy: 'memory' })
    serve(json, { 'Content-Type': 'application/json' })
    for (const coding of ['gzip', undefined])
      for (const status of ['Miss', 'Hit'])
        expect(await get(coding ?? '')).nested.include({
          coding,
          text: json,
          'headers.x-cache-status': status,
        })
  })

  it('sends large bodies uncompressed while all compressors are in use, until a client disconnects @slow', async () => {
    const streams = []
    for (let i = 0; i < openCompressorsMax; i++) streams.push(await openStream('gzip'))
    try {
      serve(json)
      expect(await get('gzip')).include({ coding: 'gzip', text: json })
      serve(large, { ETag: '"a"' })
      expect(await get('gzip')).nested.include({ coding: undefined, text: large, 'headers.etag': '"a"' })
      streams[0]?.abandon()
      await until(async () => (await get('gzip')).coding === 'gzip')
      expect(await get('gzip')).include({ coding: 'gzip', text: large })
    } finally {
      for (const { abandon } of streams) abandon()
    }
  })

  describe('with a Content-Encoding set by a custom plugin', () => {
    const label = (response: PluginResponse) => response.headers.set('Content-Encoding', 'gzip')
    const ways: Record<string, typeof edit> = {
      'before changeBody'(response) {
        label(response)
        response.changeBody((body) => gzipSync(body))
      },
      'after changeBody'(response) {
        response.changeBody((body) => gzipSync(body))
        label(response)
      },
      'within changeBody': (response) =>
        response.changeBody((body) => {
          label(response)
          return gzipSync(body)
        }),
      'beside pipeBody'(response) {
        label(response)
        response.pipeBody(async function* (chunks) {
          yield gzipSync(await buffer(chunks))
        })
      },
    }
    for (const [name, way] of Object.entries(ways)) {
      it(`keeps a Content-Encoding that is set ${name}`, async () => {
        edit = way
        expect(await get('zstd, gzip')).include({ coding: 'gzip', text: json })
        for (const [coding, compress] of Object.entries({ gzip: gzipSync, br: brotliCompressSync })) {
          serve(compress(json), { 'Content-Encoding': coding })
          expect(await get('zstd, gzip')).include({ coding: 'gzip', text: json })
        }
      })
    }

    it('still decodes by a header that a plugin adds for a service that omits it', async () => {
      serve(gzipSync(json))
      edit = (response) => {
        label(response)
        response.changeBody((body) => Buffer.from(`${body}!`))
      }
      expect(await get('')).include({ coding: undefined, text: `${json}!` })
    })
  })
})
