// Tests HTTP/2 frame by frame: input that a well-behaved client cannot send, and input that uses too many
// resources.

import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import {
  endHeaders,
  endStream,
  FrameClient,
  fields,
  frame,
  int32,
  plain,
  request,
  types,
} from '../../../support/proxy/http2-frames.ts'
import { route } from '../../../support/proxy/models.ts'
import { connect } from '../../../support/proxy/raw-http.ts'
import { eventually } from '../../../support/wait.ts'

/** RFC 9113, 7. */
const protocolError = 1
const internalError = 2
const flowControlError = 3
const frameSizeError = 6
const refusedStream = 7
const cancel = 8
const calm = 11

describe('HTTP/2 frames', () => suite(true))
describe('HTTP/2 frames without TLS', () => suite(false))

function suite(isEncrypted: boolean): void {
  let upstream: Upstream
  let gateway: TestGateway
  let client: FrameClient

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    route.forward(gateway, { host: 'test', url: upstream.url, streamsBodies: true })
    client = isEncrypted
      ? await FrameClient.connect(gateway.tlsPort)
      : await FrameClient.over(await connect(gateway.port))
  })

  afterEach(async () => {
    client.close()
    await gateway.stop()
    await upstream.stop()
  })

  const refusals = () => new ProxyCounters(gateway.counters).rejections
  const head = (raw: readonly string[]) => frame('headers', endStream | endHeaders, 1, fields(raw))
  const upload = (...more: string[]) =>
    frame('headers', endHeaders, 1, fields([':method', 'POST', ...plain.slice(2), ...more]))
  const without = (name: string, ...instead: string[]) => {
    const at = plain.indexOf(name)
    return [...plain.slice(0, at), ...instead, ...plain.slice(at + 2)]
  }

  async function expectAlive(): Promise<void> {
    client.send(request(101))
    expect(await client.fate(101)).equal('answered')
    expect(upstream.requests).equal(1)
  }

  describe('malformed head resets only its stream:', () => {
    const heads: Record<string, readonly string[]> = {
      'an uppercase name': [...plain, 'X-Up', '1'],
      Connection: [...plain, 'connection', 'close'],
      'Keep-Alive': [...plain, 'keep-alive', 'timeout=5'],
      'Proxy-Connection': [...plain, 'proxy-connection', 'keep-alive'],
      Upgrade: [...plain, 'upgrade', 'websocket'],
      'Transfer-Encoding': [...plain, 'transfer-encoding', 'chunked'],
      'TE of anything but trailers': [...plain, 'te', 'gzip'],
      'no :path': without(':path'),
      'an empty :path': without(':path', ':path', ''),
      'a malformed :path': without(':path', ':path', 'x'),
      'a :path with a blank': without(':path', ':path', '/a b'),
      'a :path with a line break': without(':path', ':path', '/ HTTP/1.1\r\nX: y'),
      'no :scheme': without(':scheme'),
      'no :method': without(':method'),
      'a malformed :method': without(':method', ':method', 'G T'),
      ':method twice': [':method', 'GET', ...plain],
      'no host at all': without(':authority'),
      'a user in :authority': without(':authority', ':authority', 'a@test'),
      'a pseudo-header field after others': [...without(':authority'), 'x', 'y', ':authority', 'test'],
      'an unknown pseudo-header field': [...plain, ':x', 'y'],
      'a pseudo-header field of responses': [...plain, ':status', '200'],
      'CONNECT with :protocol': [':method', 'CONNECT', ':protocol', 'websocket', ...plain.slice(2)],
      'a malformed Content-Length': [...plain, 'content-length', '+3'],
      'two Content-Length fields': [...plain, 'content-length', '0', 'content-length', '0'],
      'a Content-Length without a body': [...plain, 'content-length', '3'],
    }
    for (const [what, raw] of Object.entries(heads)) {
      it(what, async () => {
        client.send(head(raw))
        expect(await client.fate(1)).equal(`reset ${protocolError}`)
        await expectAlive()
      })
    }

    it('several times the allowed number of fields', async () => {
      client.send(request(1, Array.from({ length: 600 }, (_, i) => [`x${i}`, 'y']).flat()))
      expect(await client.fate(1)).equal(`reset ${calm}`)
      await expectAlive()
    })
  })

  describe('a head that HTTP/1.1 rejects is rejected for the same reason:', () => {
    const heads: Record<string, [reason: keyof ReturnType<typeof refusals>, raw: readonly string[]]> = {
      'a fragment': ['target', without(':path', ':path', '/a#b')],
      'another scheme': ['target', without(':scheme', ':scheme', 'ftp')],
      'a target in absolute form': [
        'target',
        [':method', 'GET', ':scheme', 'ftp', ':path', 'http://test/', ':authority', 'test'],
      ],
      'a malformed host': ['host', without(':authority', ':authority', 'test:123456')],
      'two hosts': ['host', [...plain, 'host', 'other']],
      CONNECT: ['method', [':method', 'CONNECT', ':authority', 'test:443']],
      TRACE: ['method', without(':method', ':method', 'TRACE')],
      'a long path': ['long-line', without(':path', ':path', `/${'a'.repeat(9000)}`)],
      'too many fields': [
        'large-head',
        [...plain, ...Array.from({ length: 300 }, (_, i) => [`x${i}`, 'y']).flat()],
      ],
      'an unknown expectation': ['expectation', [...plain, 'expect', 'more']],
    }
    for (const [what, [reason, raw]] of Object.entries(heads)) {
      it(what, async () => {
        client.send(head(raw))
        expect(await client.fate(1)).equal('answered')
        expect(refusals()[reason]).equal(1)
        await expectAlive()
      })
    }
  })

  it('accepts host and :authority with the same name', async () => {
    client.send(head([...plain, 'host', 'TEST']))
    expect(await client.fate(1)).equal('answered')
    expect(upstream.seen[0]?.headers).include({ 'x-forwarded-host': 'test' })
  })

  it('accepts host in place of :authority', async () => {
    client.send(head([...without(':authority'), 'host', 'test']))
    expect(await client.fate(1)).equal('answered')
    expect(upstream.requests).equal(1)
  })

  it('removes whitespace around a value, and keeps the field', async () => {
    client.send(request(1, ['if-match', '"a" ', 'authorization', '\t Bearer x', 'x-a', ' ']))
    expect(await client.fate(1)).equal('answered')
    expect(upstream.seen[0]?.headers).include({ 'if-match': '"a"', authorization: 'Bearer x', 'x-a': '' })
  })

  it('drops malformed header fields', async () => {
    const wrong = ['x a', '1', 'x:b', '1', '', '1', 'x-c', 'a\r\nx-d: e', 'x-f', 'a\0b', 'x-g', '1']
    client.send(request(1, wrong))
    expect(await client.fate(1)).equal('answered')
    const names = upstream.seen[0]?.rawHeaders.filter((name, i) => i % 2 === 0 && /^(x-?.$|x|$)/.test(name))
    expect(names).deep.equal(['x-g'])
  })

  describe('request body that differs from its head is never completed upstream:', () => {
    const complete: boolean[] = []

    beforeEach(() => {
      complete.length = 0
      upstream.answer = (request, response) => {
        request.resume().on('close', () => complete.push(request.complete))
        request.on('end', () => response.end('x'))
      }
    })

    it('a body shorter than its Content-Length', async () => {
      client.send(upload('content-length', '5'), frame('data', endStream, 1, Buffer.from('abc')))
      expect(await client.fate(1)).equal(`reset ${protocolError}`)
      await eventually(() => expect(upstream.requests).equal(complete.length))
      expect(complete).not.include(true)
    })

    it('a body longer than its Content-Length', async () => {
      client.send(upload('content-length', '3'), frame('data', endStream, 1, Buffer.from('abcdef')))
      expect(await client.fate(1)).equal(`reset ${protocolError}`)
      await eventually(() => expect(upstream.requests).equal(complete.length))
      expect(complete).not.include(true)
    })

    it('a body followed by pseudo-header fields', async () => {
      client.send(upload(), frame('data', 0, 1, Buffer.from('abc')), head([':path', '/']))
      expect(await client.fate(1)).equal(`reset ${protocolError}`)
      await eventually(() => expect(upstream.requests).equal(complete.length))
      expect(complete).not.include(true)
    })

    it('a body whose stream the client resets', async () => {
      client.send(upload(), frame('data', 0, 1, Buffer.from('abc')))
      await eventually(() => expect(upstream.requests).equal(1))
      client.send(frame('reset', 0, 1, int32(cancel)))
      await eventually(() => expect(complete.length).equal(1))
      expect(complete).deep.equal([false])
    })
  })

  it('resets the stream of an aborted response without Content-Length, instead of ending it', async () => {
    upstream.answer = (_request, response) => response.write('some', () => response.destroy())
    client.send(request(1))
    expect(await client.fate(1)).equal(`reset ${internalError}`)
    expect(client.frames.filter(({ type }) => type === types.data).map(({ flags }) => flags)).deep.equal([0])
  })

  it('resets the stream of an aborted response with Content-Length', async () => {
    upstream.answer = (_request, response) => {
      response.writeHead(200, { 'Content-Length': '10' })
      response.write('some', () => response.destroy())
    }
    client.send(request(1))
    expect(await client.fate(1)).equal(`reset ${internalError}`)
  })

  it('ends an early response before it tells the client to stop its upload', async () => {
    upstream.answer = (_request, response) => {
      response.writeHead(403)
      response.write('some', () => response.end(Buffer.alloc(200_000)))
    }
    client.send(upload(), frame('data', 0, 1, Buffer.alloc(1000)))
    // The response does not fit into the window at once.
    await client.until(({ type }) => type === types.data)
    client.send(frame('windowUpdate', 0, 1, int32(1_000_000)), frame('windowUpdate', 0, 0, int32(1_000_000)))
    const reset = await client.until(({ type }) => type === types.reset)
    expect(reset?.payload.readUInt32BE(0)).equal(0)
    const data = client.frames.filter(({ type }) => type === types.data)
    expect(Buffer.concat(data.map(({ payload }) => payload))).length(200_004)
    expect(data.at(-1)?.flags).equal(endStream)
  })

  it('ends an early response that arrives in pieces', async () => {
    const { promise, resolve } = Promise.withResolvers<void>()
    upstream.answer = (_request, response) => {
      response.write('some')
      void promise.then(() => response.end(' more'))
    }
    client.send(upload(), frame('data', 0, 1, Buffer.alloc(1000)))
    await client.until(({ type }) => type === types.data)
    resolve()
    await client.until(({ type }) => type === types.reset)
    const frames = client.frames.filter(({ stream }) => stream === 1)
    expect(frames.at(-2)).include({ type: types.data, flags: endStream })
  })

  it('sends an early error response without delay when it arrives in pieces', async () => {
    upstream.answer = (_request, response) => {
      response.writeHead(401)
      response.write('some')
      fairClock.after(20, () => response.end(' more'))
    }
    client.send(upload(), frame('data', 0, 1, Buffer.alloc(1000)))
    await client.until(({ type }) => type === types.reset)
    const frames = client.frames.filter(({ stream }) => stream === 1)
    expect(frames.map(({ type, flags }) => [type, flags])).deep.equal([
      [types.headers, endHeaders],
      [types.data, endStream],
      [types.reset, 0],
    ])
  })

  it('sends the first part of an early error response without waiting long for the rest', async () => {
    upstream.answer = (_request, response) => response.writeHead(401).write('some')
    client.send(upload(), frame('data', 0, 1, Buffer.alloc(1000)))
    const data = await client.until(({ type }) => type === types.data)
    expect(String(data?.payload)).equal('some')
  })

  it('opens a large flow-control window for uploads from distant clients', async () => {
    const settings = client.frames.find(({ type }) => type === types.settings)?.payload as Buffer
    const at = Array.from({ length: settings.length / 6 }, (_, i) => 6 * i)
    const initialWindow = at.find((i) => settings.readUInt16BE(i) === 4) as number
    expect(settings.readUInt32BE(initialWindow + 2)).equal(2 * 1024 * 1024)
    const update = await client.until(({ type }) => type === types.windowUpdate)
    expect(update).include({ stream: 0 })
    expect(update?.payload.readUInt32BE(0)).greaterThan(8 * 1024 * 1024)
  })

  it("responds with 502 to a status that HTTP/2 can't carry, and logs it", async () => {
    upstream.answer = (_request, response) => response.writeHead(999).end('some')
    client.send(request(1))
    expect(await client.fate(1)).equal('answered')
    expect([...new ProxyCounters(gateway.counters).responses]).deep.equal([[502, 1]])
    expect(String(gateway.lines[0]?.fields.error)).match(/status 999/)
  })

  it('sends a small response in two frames', async () => {
    upstream.answer = (_request, response) => response.end('some')
    client.send(request(1))
    expect(await client.fate(1)).equal('answered')
    expect(client.frames.filter(({ stream }) => stream === 1).map(({ type }) => type)).deep.equal([
      types.headers,
      types.data,
    ])
  })

  it('resets a stream whose window exceeds the maximum', async () => {
    client.send(upload(), frame('windowUpdate', 0, 1, int32(2 ** 31 - 1)))
    expect(await client.fate(1)).equal(`reset ${flowControlError}`)
  })

  it('refuses the streams above the limit, and serves the others @slow', async () => {
    // All responses must fit into the connection's first window.
    upstream.answer = (_request, response) => response.end('some')
    client.send(...Array.from({ length: 129 }, (_, i) => request(1 + 2 * i)))
    expect(await client.fate(257)).equal(`reset ${refusedStream}`)
    expect(await client.fate(255)).equal('answered')
  })

  describe('protocol error closes the connection:', () => {
    const broken: Record<string, [frames: Buffer[], fate: string]> = {
      'bytes that are no frame': [[Buffer.alloc(100, 0xff)], `goaway ${frameSizeError}`],
      'an oversized frame': [[frame('data', 0, 1, Buffer.alloc(20_000))], `goaway ${frameSizeError}`],
      'DATA without a request': [[frame('data', 0, 1, Buffer.from('x'))], `goaway ${protocolError}`],
      'a request with an even stream id': [[request(2)], `goaway ${protocolError}`],
      "a connection's window above the maximum": [
        [upload(), frame('windowUpdate', 0, 0, int32(2 ** 31 - 1))],
        `goaway ${flowControlError}`,
      ],
    }
    for (const [what, [frames, fate]] of Object.entries(broken)) {
      it(what, async () => {
        client.send(...frames)
        expect(await client.fate(1)).equal(fate)
        await eventually(() => expect(refusals().http2).equal(1))
        await eventually(() => expect(new ProxyCounters(gateway.counters).get('active')).equal(0))
      })
    }
  })

  describe('flood closes the connection:', () => {
    const many = (n: number, make: (i: number) => Buffer) => Array.from({ length: n }, (_, i) => make(i))
    const floods: Record<string, Buffer[]> = {
      'requests that it cancels at once': many(3000, (i) =>
        Buffer.concat([request(1 + 2 * i), frame('reset', 0, 1 + 2 * i, int32(cancel))]),
      ),
      'CONTINUATION frames': [
        frame('headers', endStream, 1, fields(plain)),
        ...many(20, (i) => frame('continuation', 0, 1, fields([`x${i}`, 'y']))),
      ],
      'streams far above the limit': many(3000, (i) => request(1 + 2 * i, [], endHeaders)),
      pings: many(5000, () => frame('ping', 0, 0, Buffer.alloc(8))),
      settings: many(5000, () => frame('settings', 0, 0)),
      'empty DATA frames': [upload(), ...many(500, () => frame('data', 0, 1))],
    }
    for (const [what, frames] of Object.entries(floods)) {
      it(what, async () => {
        client.send(...frames)
        await client.until(({ type }) => type === types.goaway)
        await eventually(() => expect(refusals()['http2-flood']).equal(1))
        await eventually(() => expect(new ProxyCounters(gateway.counters).get('active')).equal(0))
        expect(upstream.requests).lessThan(1100)
        expect(gateway.lines.map(({ fields: { reason } }) => reason)).include('http2-flood')
      })
    }

    it('forwards no request that the client cancels at once', async () => {
      const taken = many(50, (i) =>
        Buffer.concat([request(1 + 2 * i), frame('reset', 0, 1 + 2 * i, int32(cancel))]),
      )
      client.send(...taken)
      await expectAlive()
    })
  })

  it('serves a request that races with the first GOAWAY of a drain, and rejects one after the second', async () => {
    const answer = Promise.withResolvers<() => void>()
    upstream.answer = (_request, response) => answer.resolve(() => response.end())
    client.send(request(1))
    const respond = await answer.promise
    upstream.answer = undefined
    const drained = (isEncrypted ? gateway.tlsInbound : gateway.inbound).drain()
    await client.until(({ type }) => type === types.goaway)
    const ping = await client.until(({ type }) => type === types.ping)
    client.send(request(3), frame('ping', 1, 0, ping?.payload), request(5))
    const last = await client.until(
      ({ type, payload }) => type === types.goaway && payload.readUInt32BE() < 2 ** 31 - 1,
    )
    expect(last?.payload.readUInt32BE()).equal(3)
    const refusal = await client.until(({ stream }) => stream === 5)
    expect(refusal?.payload.readUInt32BE()).equal(refusedStream)
    await client.until(({ stream, flags }) => stream === 3 && (flags & endStream) !== 0)
    respond()
    await client.until(({ stream, flags }) => stream === 1 && (flags & endStream) !== 0)
    client.close()
    await drained
    expect(upstream.requests).equal(2)
  })

  it('treats a half-closed connection as disconnected', async () => {
    upstream.answer = () => {}
    client.send(request(1))
    await eventually(() => expect(upstream.requests).equal(1))
    client.end()
    await eventually(() => expect(new ProxyCounters(gateway.counters).get('active')).equal(0))
  })
}
