// The rules of RFC 9113 that h2spec cannot see, above all those for clients, and the budget against abusive
// frames. Numbers in titles are sections of the RFC.
import { expect } from 'chai'
import { createHeaderField, rawOf } from '../../../../src/proxy/http/header-field.ts'
import { StreamError } from '../../../../src/proxy/http2/errors.ts'
import { createPseudoField } from '../../../../src/proxy/http2/field.ts'
import {
  clientPreface,
  errorCodes,
  frameFlags,
  settingIds,
  streamIdMax,
  windowBytesMax,
} from '../../../../src/proxy/http2/frames.ts'
import { Session } from '../../../../src/proxy/http2/session.ts'
import type { Stream } from '../../../../src/proxy/http2/stream.ts'
import {
  endHeaders,
  endStream,
  type Frame,
  fields,
  forStreams,
  frame,
  int32,
  readFrames,
  request,
  reset,
  settings,
  text,
  types,
  windowUpdate,
} from '../../../support/proxy/http2-frames.ts'

const fullFrame = 16_384
const ack = frame('settings', frameFlags.ack, 0)
const ping = frame('ping', 0, 0, Buffer.from('12345678'))
const cancelled = new StreamError('cancel', 'cancelled')

const head = (id: number, raw: string[], flags = 0) => frame('headers', endHeaders | flags, id, fields(raw))
const ok = (id: number, ...more: string[]) => head(id, [':status', '200', ...more])
const upload = (id: number) => request(id, [], endHeaders)
const data = (id: number, body: string, flags = 0) => frame('data', flags, id, Buffer.from(body))
const times = (count: number, bytes: Buffer) => Buffer.alloc(count * bytes.length, bytes)
const fullFrames = (id: number, count: number) => times(count, data(id, 'x'.repeat(fullFrame)))
const goaway = (lastId: number) => frame('goaway', 0, 0, Buffer.concat([int32(lastId), int32(0)]))
const streamWindow = (bytes: number) => settings([settingIds.initialWindowSize, bytes])

describe('Session as a client', () => {
  let peer: Peer
  beforeEach(() => {
    peer = new Peer('client')
  })

  it('begins with the preface, and forbids push (3.4)', () => {
    expect(peer.greeting.subarray(0, clientPreface.length)).deep.equal(clientPreface)
    expect(peer.greeting.includes(settings([settingIds.enablePush, 0]).subarray(9))).equal(true)
  })

  it('passes on informational heads, the response and its trailers (8.1)', () => {
    const stream = peer.call()
    peer.send(head(1, [':status', '103']), ok(1), data(1, 'a'), head(1, ['x', 'y'], endStream))
    expect(peer.events).deep.equal([103, 200, 'a', 'end', 'close'])
    expect(rawOf(stream.trailers)).deep.equal(['x', 'y'])
    expect(peer.read()).deep.equal([])
  })

  const malformed: Record<string, Buffer[]> = {
    'no status': [head(1, ['x', 'y'])],
    'two statuses': [ok(1, ':status', '200')],
    'a status of four digits': [head(1, [':status', '2000'])],
    'status 101': [head(1, [':status', '101'])],
    'a pseudo-header field of requests': [ok(1, ':path', '/')],
    'an uppercase name': [ok(1, 'X', 'y')],
    'Transfer-Encoding': [ok(1, 'transfer-encoding', 'chunked')],
    'two lengths': [ok(1, 'content-length', '1', 'content-length', '1')],
    'a blank after its length': [ok(1, 'content-length', '1 ')],
    'an informational head as its end': [head(1, [':status', '103'], endStream)],
    'data before the final head': [head(1, [':status', '103']), data(1, 'wrong')],
    'a body above its length': [ok(1, 'content-length', '4'), data(1, 'wrong')],
    'a body below its length': [ok(1, 'content-length', '6'), data(1, 'wrong', endStream)],
    'trailers before its length is reached': [ok(1, 'content-length', '1'), head(1, ['x', 'y'], endStream)],
    'a body after 204': [head(1, [':status', '204']), data(1, 'wrong')],
    'trailers that do not end it': [ok(1), head(1, ['x', 'y'])],
    'a second final head': [ok(1), head(1, [':status', '200'], endStream)],
  }
  for (const [what, frames] of Object.entries(malformed)) {
    it(`resets only the stream of a response with ${what} (8.1.1)`, () => {
      peer.call()
      peer.send(...frames)
      expect(peer.read()).deep.equal([`reset 1: ${errorCodes.protocol}`])
      expect(peer.events).not.include('wrong').and.not.include('end')
    })
  }

  const broken: Record<string, [Buffer, number]> = {
    PUSH_PROMISE: [Buffer.from('00000405040000000100000002', 'hex'), errorCodes.protocol],
    'SETTINGS that enable push': [settings([settingIds.enablePush, 1]), errorCodes.protocol],
    'a stream that the server opens': [ok(2), errorCodes.protocol],
    'a response without a request': [ok(3), errorCodes.protocol],
    'an acknowledgement without SETTINGS': [ack, errorCodes.protocol],
    'SETTINGS that make a window too large': [
      Buffer.concat([windowUpdate(1, 1), streamWindow(windowBytesMax)]),
      errorCodes.flowControl,
    ],
    'an unknown index': [frame('headers', endHeaders, 1, Buffer.of(0xbe)), errorCodes.compression],
  }
  for (const [what, [bytes, code]] of Object.entries(broken)) {
    it(`closes the connection after ${what} (5.4.1)`, () => {
      const stream = peer.call()
      peer.send(bytes)
      peer.send(ping)
      expect(peer.read()).deep.equal([`goaway 0: 0 ${code}`])
      expect(peer.events).deep.equal(['close'])
      expect([stream.isRefused, peer.session.canRequest]).deep.equal([false, false])
    })
  }

  for (const [method, status] of [
    ['HEAD', 200],
    ['GET', 304],
  ] as const) {
    it(`accepts a length without a body in ${status} to ${method} (8.1.1)`, () => {
      peer.call(method)
      peer.send(head(1, [':status', String(status), 'content-length', '5'], endStream))
      expect(peer.events).deep.equal([status, 'end', 'close'])
    })
  }

  it('keeps a complete response for a paused reader when the server stops the upload (8.1)', () => {
    const stream = peer.call('POST')
    stream.pause()
    peer.send(ok(1), data(1, 'all', endStream), reset(1, errorCodes.noError))
    stream.resume()
    expect(peer.events).deep.equal([200, 'close', 'all', 'end'])
  })

  it('does not mistake a reset without an error for the end of a response, nor reply to it (5.4.2)', () => {
    const stream = peer.call()
    peer.send(ok(1), data(1, 'part'), reset(1, errorCodes.noError))
    stream.resume()
    stream.reset(cancelled)
    expect(peer.events).deep.equal([200, 'part', 'close'])
    expect(peer.read()).deep.equal([])
  })

  it('counts only requests above GOAWAY or with REFUSED_STREAM as not processed (8.7)', () => {
    const streams = [peer.call(), peer.call(), peer.call(), peer.call()]
    peer.send(goaway(streamIdMax), reset(1), reset(3, errorCodes.refusedStream), goaway(5))
    expect(streams.map(({ isRefused }) => isRefused)).deep.equal([false, true, false, true])
    expect([streams[2]?.isClosed, peer.session.canRequest]).deep.equal([false, false])
  })

  it('adds the fields of a cancelled response to its table (5.1)', () => {
    peer.call().reset(cancelled)
    peer.call()
    peer.send(frame('headers', endHeaders, 1, Buffer.concat([Buffer.of(0x48), text('418')])))
    peer.send(frame('headers', endHeaders, 3, Buffer.of(0xbe)))
    expect(peer.events).deep.equal(['close', 418])
  })

  it('reports the smallest and the last size of its table in the next block (4.3.1)', () => {
    peer.send(settings([settingIds.headerTableSize, 0], [settingIds.headerTableSize, 30]))
    peer.session.request([createPseudoField(':method', 'GET')], false)
    expect(peer.frames().at(-1)?.payload.toString('hex')).equal('203e82')
  })

  it('splits a large head, with END_STREAM on the first frame and END_HEADERS on the last (6.10)', () => {
    peer.session.request(
      [createPseudoField(':method', 'GET'), createHeaderField('x', '~'.repeat(40_000))],
      false,
    )
    expect(peer.frames().map(({ type, flags }) => [type, flags])).deep.equal([
      [types.headers, endStream],
      [types.continuation, 0],
      [types.continuation, endHeaders],
    ])
  })

  it('gives a reader nothing more once it has cancelled from within a callback', () => {
    const stream = peer.call()
    stream.reader = { onData: () => stream.reset(cancelled), onEnd: () => peer.events.push('end') }
    peer.send(ok(1), data(1, 'a', endStream))
    expect(peer.events).deep.equal(['close'])
  })

  it('notifies an observer of a close only after the call that caused it', () => {
    peer.call().reset(cancelled)
    expect(peer.events).deep.equal([])
    peer.session.reportClosedStreams()
    expect(peer.events).deep.equal(['close'])
  })

  it('keeps no reference to its input buffer, wherever the input is split', () => {
    const block = fields([':status', '200'])
    const bytes = Buffer.concat([
      frame('headers', 0, 1, block.subarray(0, 5)),
      frame('continuation', endHeaders, 1, block.subarray(5)),
      ping,
      data(1, 'body', endStream),
    ])
    for (let cut = 0; cut < bytes.length; cut++) {
      peer = new Peer('client')
      const stream = peer.call()
      stream.pause()
      peer.send(bytes.subarray(0, cut))
      peer.send(bytes.subarray(cut))
      stream.resume()
      expect(peer.events).deep.equal([200, 'close', 'body', 'end'])
      expect(String(peer.frames()[0]?.payload)).equal('12345678')
    }
  })

  it('keeps the connection when late responses to thousands of cancelled calls arrive @slow', () => {
    for (let i = 0; i < 1500; i++) peer.call().reset(cancelled)
    peer.send(forStreams(1500, (id) => [ok(id), head(id, [], endStream), reset(id)]))
    expect(peer.errorCode).equal(undefined)
  })
})

describe('Session sending data', () => {
  let peer: Peer
  let stream: Stream
  beforeEach(() => {
    peer = new Peer('client')
    stream = peer.call('POST')
  })

  const openWindows = () => peer.exchange(streamWindow(2 ** 30), windowUpdate(0, 2 ** 30))

  it('waits until a negative window is positive again (6.9.2)', () => {
    stream.write(Buffer.alloc(10))
    peer.exchange(streamWindow(4))
    expect(stream.write(Buffer.alloc(5))).equal(false)
    expect(peer.exchange(windowUpdate(1, 6))).deep.equal([])
    expect(peer.exchange(windowUpdate(1, 2))).deep.equal(['data 1: 2'])
    expect(peer.exchange(streamWindow(100))).deep.equal(['settings 0', 'data 1: 3'])
    expect(peer.events).deep.equal(['drain'])
  })

  it('sends trailers after the data that waits', () => {
    peer.exchange(streamWindow(0))
    stream.write(Buffer.alloc(5))
    stream.end([createHeaderField('x', 'y')])
    expect(peer.read()).deep.equal([])
    expect(peer.exchange(windowUpdate(1, 5))).deep.equal(['data 1: 5', 'headers 1'])
  })

  it("shares the connection's window in round-robin order, without the streams that were reset", () => {
    const others = [peer.call('POST'), peer.call('POST'), peer.call('POST')]
    stream.write(Buffer.alloc(65_535))
    for (const other of others) other.write(Buffer.alloc(60_000))
    peer.exchange(reset(5))
    expect(peer.exchange(windowUpdate(0, 2 * fullFrame + 1))).deep.equal([
      'data 3: 16384',
      'data 7: 16384',
      'data 3: 1',
    ])
  })

  it('bounds its output whatever the windows allow, and continues when the output has been sent', () => {
    openWindows()
    stream.write(Buffer.alloc(1_000_000))
    expect(peer.session.unsentBytes).below(300_000)
    peer.read()
    expect(stream.sentBytes).equal(1_000_000)
  })

  it('copies a chunk of the size of `room` at once, however full the output is', () => {
    openWindows()
    const bytes = Buffer.alloc(256 * 1024)
    for (let filled = 14 * fullFrame - 300; filled < 14 * fullFrame; filled += 7) {
      stream.write(bytes.subarray(0, filled))
      expect(stream.write(bytes.subarray(0, stream.capacity)), `after ${filled} bytes`).equal(true)
      peer.read()
    }
  })

  it('leaves output alone until it was sent', () => {
    stream.write(Buffer.from('mine'))
    const output = peer.session.takeOutput() ?? []
    stream.end()
    new Peer('client').call()
    expect(peer.session.takeOutput()).equal(undefined)
    expect(Buffer.concat(output)).deep.equal(data(1, 'mine'))
  })
})

describe('Session receiving data', () => {
  const windowFrames = 32
  let peer: Peer
  let stream: Stream
  beforeEach(() => {
    peer = new Peer('server', windowFrames * fullFrame)
    stream = peer.open(upload(1))
  })

  it("gives a stream's window back only when the data was read", () => {
    stream.pause()
    expect(peer.exchange(fullFrames(1, windowFrames))).deep.equal([])
    stream.resume()
    expect(peer.read()).deep.equal([`windowUpdate 1: ${windowFrames * fullFrame}`])
  })

  it('gives padding back too (6.1)', () => {
    const padded = frame('data', frameFlags.padded, 1, Buffer.concat([Buffer.of(254), Buffer.alloc(255)]))
    expect(peer.exchange(times(1024, padded))).deep.equal([`windowUpdate 1: ${1024 * 256}`])
  })

  it('gives back what was read when the window shrinks, since the peer could not go on', () => {
    peer.send(fullFrames(1, 5))
    peer.session.announceWindow(65_535)
    expect(peer.read()).deep.equal(['settings 0', `windowUpdate 1: ${5 * fullFrame}`])
  })

  it('allows the previous window until the peer has acknowledged a smaller one (6.9.3)', () => {
    stream.pause()
    peer.session.announceWindow(65_535)
    peer.send(fullFrames(1, windowFrames), ack, data(1, '', endStream))
    expect(stream).include({ isReceived: true, error: undefined })
  })

  it('resets a stream that ignores a smaller window which it has acknowledged', () => {
    stream.pause()
    peer.session.announceWindow(65_535)
    peer.send(ack, fullFrames(1, windowFrames))
    expect(stream.error?.errorCode).equal(errorCodes.flowControl)
  })

  it("gives the connection's window back for a stream that was reset (6.9)", () => {
    stream.reset(cancelled)
    expect(peer.exchange(fullFrames(1, 256))).deep.equal(['reset 1: 8', `windowUpdate 0: ${256 * fullFrame}`])
  })

  it("holds the connection's window back until SETTINGS are acknowledged @slow", () => {
    stream.reset(cancelled)
    peer.session.announceWindow(65_535)
    expect(peer.exchange(fullFrames(1, 256))).deep.equal(['reset 1: 8', 'settings 0'])
    expect(peer.exchange(ack)).deep.equal([`windowUpdate 0: ${256 * fullFrame}`])
  })
})

describe('Session as a server', () => {
  let peer: Peer
  beforeEach(() => {
    peer = new Peer('server')
  })

  function respond(stream: Stream, isLast = true): Stream {
    stream.writeHead([createPseudoField(':status', '200')], isLast)
    return stream
  }

  it('accepts requests until the client has read its first GOAWAY, and never raises the id of GOAWAY (6.8)', () => {
    peer.session.announceClose()
    const [announcement, probe] = peer.frames()
    expect(announcement?.payload.readUInt32BE()).equal(streamIdMax)
    expect(peer.exchange(frame('ping', frameFlags.ack, 0, Buffer.alloc(8)), request(1))).deep.equal([])
    expect(peer.exchange(frame('ping', frameFlags.ack, 0, probe?.payload), request(3))).include(
      'goaway 0: 1 0',
    )
    expect(peer.exchange(request(2))).deep.equal([`goaway 0: 1 ${errorCodes.protocol}`])
    expect(peer.requests).length(1)
  })

  it('ignores the data and trailers that cross an early response (5.1)', () => {
    respond(peer.open(upload(1)))
    expect(peer.exchange(data(1, 'late'), head(1, ['x', 'y'], endStream))).deep.equal([
      'headers 1',
      'reset 1: 0',
    ])
    expect(peer.events).deep.equal(['close'])
  })

  it('closes the connection when too many acknowledgements wait, however slowly they came @slow', () => {
    for (; peer.now < 1_001_000; peer.now += 1000) peer.send(ping)
    expect(peer.errorCode).equal(errorCodes.enhanceYourCalm)
  })

  it('stops decoding a block that has many times the allowed fields', () => {
    peer.send(frame('headers', endHeaders, 1, Buffer.alloc(16_000, '4100', 'hex')))
    expect(peer.errorCode).equal(errorCodes.enhanceYourCalm)
  })

  describe('the budget of a Session against abusive frames', () => {
    const priority = frame('priority', 0, 1, Buffer.alloc(5))
    const cancellations = (count: number, first = 1) =>
      forStreams(count, (id) => [request(id), windowUpdate(id, 1), reset(id)], first)

    /** Sends frames that cost a point each until the connection ends. */
    function pointsLeft(): number {
      let points = -1
      for (; peer.errorCode === undefined && points < 10_000; points++) peer.send(priority)
      return points
    }

    it('allows 1,000 cancellations at once, and no more after a long silence @slow', () => {
      peer.now = 3_600_000
      peer.send(cancellations(1000))
      expect(peer.errorCode).equal(undefined)
      peer.send(cancellations(100, 2001))
      expect(peer.errorCode).equal(errorCodes.enhanceYourCalm)
    })

    it('lasts while 90 calls at a time hit a deadline of 15 ms @slow', () => {
      for (let first = 1; first < 10_000; first += 180) {
        peer.send(forStreams(90, upload, first))
        peer.now += 15
        peer.send(forStreams(90, (id) => reset(id), first))
      }
      expect(peer.errorCode).equal(undefined)
    })

    for (const [status, errorCode] of [
      ['200', undefined],
      ['100', errorCodes.enhanceYourCalm],
    ] as const)
      it(`${errorCode ? 'is spent by' : 'lasts for'} streams that are cancelled right after status ${status}`, () => {
        for (let id = 1; id < 4000; id += 2) {
          peer.open(upload(id)).writeHead([createPseudoField(':status', status)])
          peer.send(reset(id))
        }
        expect(peer.errorCode).equal(errorCode)
      })

    it('is refilled by time', () => {
      peer.send(times(3999, priority))
      peer.now = 500
      expect(pointsLeft()).equal(100)
    })

    it('is refilled by a finished request', () => {
      peer.send(times(3999, priority))
      respond(peer.open(request(1)))
      expect(pointsLeft()).equal(8)
    })

    it('is not refilled by cancelled streams, which would pay for a flood alongside them', () => {
      peer.open(request(1))
      peer.now = 100
      peer.send(times(3999, priority))
      respond(peer.open(request(3)), false)
      peer.send(reset(1), reset(3))
      expect(pointsLeft()).equal(1)
    })

    it('is exhausted by a hundred provoked resets', () => {
      peer.send(forStreams(101, (id) => [request(id), windowUpdate(id, 0)]))
      expect(peer.errorCode).equal(errorCodes.enhanceYourCalm)
    })

    it('is exhausted by empty last frames on a stream that was reset', () => {
      peer = new Peer('server', 2 ** 21)
      respond(peer.open(upload(1)))
      peer.send(times(5000, data(1, '', endStream)))
      expect(peer.errorCode).equal(errorCodes.enhanceYourCalm)
    })

    it('is exhausted by a window that opens byte by byte', () => {
      peer.send(streamWindow(0))
      respond(peer.open(request(1)), false).write(Buffer.alloc(10_000))
      for (let i = 0; i < 5000; i++) peer.send(windowUpdate(1, 1))
      expect(peer.errorCode).equal(errorCodes.enhanceYourCalm)
    })

    it('lasts for a client that answers each small message with window updates and a ping', () => {
      const stream = respond(peer.open(request(1)), false)
      for (let i = 0; i < 2000; i++) {
        stream.write(Buffer.alloc(5))
        peer.exchange(windowUpdate(0, 5), windowUpdate(1, 5), ping)
      }
      expect(peer.errorCode).equal(undefined)
    })

    it('lasts when the window updates for a burst of small messages come afterwards', () => {
      const stream = respond(peer.open(request(1)), false)
      for (let i = 0; i < 3000; i++) stream.write(Buffer.alloc(20))
      peer.send(times(3000, Buffer.concat([windowUpdate(0, 20), windowUpdate(1, 20)])))
      expect(peer.errorCode).equal(undefined)
    })
  })
})

/** The other side of a session, after both have exchanged their SETTINGS. */
class Peer {
  readonly session: Session
  /** The session's first output. */
  readonly greeting: Buffer
  readonly requests: Stream[] = []
  /** The statuses, data and other events of all streams. */
  readonly events: (string | number)[] = []
  errorCode: number | undefined
  now = 0

  /** @param role  the role of the session */
  constructor(role: 'client' | 'server', windowBytes = 65_535) {
    const isServer = role === 'server'
    this.session = new Session(
      { role, windowBytes, streamsMax: isServer ? 100 : 0, headers: { bytesMax: 65_536, fieldsMax: 100 } },
      {
        onRequest: (stream) => this.requests.push(this.#watch(stream)),
        onEarlyResponse: () => this.session.stopUploads(),
        onGoaway() {},
        onError: ({ errorCode }) => {
          this.errorCode = errorCode
        },
      },
      () => {},
    )
    if (isServer) this.send(clientPreface)
    this.send(settings(), ack)
    this.greeting = this.#takeOutput()
  }

  /** Lets the session send a request. Only POST has a body. */
  call(method = 'GET'): Stream {
    const stream = this.session.request([createPseudoField(':method', method)], method === 'POST')
    this.#takeOutput()
    return this.#watch(stream)
  }

  /** Sends the session a request. */
  open(headers: Buffer): Stream {
    this.send(headers)
    return this.requests.at(-1) as Stream
  }

  /** Overwrites the input afterwards, as the next read would. */
  send(...frames: Buffer[]): void {
    const bytes = Buffer.concat(frames)
    this.session.receive(bytes, this.now)
    bytes.fill('#')
    this.session.reportClosedStreams()
  }

  exchange(...frames: Buffer[]): string[] {
    this.send(...frames)
    return this.read()
  }

  read(): string[] {
    return this.frames().map(describeFrame)
  }

  frames(): Frame[] {
    const frames: Frame[] = []
    readFrames(this.#takeOutput(), (one) => frames.push(one))
    return frames
  }

  #takeOutput(): Buffer {
    const copies: Buffer[] = []
    for (let output = this.session.takeOutput(); output; output = this.session.takeOutput()) {
      copies.push(Buffer.concat(output))
      this.session.onOutputSent()
    }
    return Buffer.concat(copies)
  }

  #watch(stream: Stream): Stream {
    const { events } = this
    stream.observer = { onDrain: () => events.push('drain'), onClose: () => events.push('close') }
    stream.reader = {
      onResponse: (status) => events.push(status),
      onData: (bytes) => events.push(String(bytes)),
      onEnd: () => events.push('end'),
    }
    return stream
  }
}

/** Returns the type and the stream, and then the length of data or the numbers in the payload. */
function describeFrame({ type, stream, payload }: Frame): string {
  const name = `${Object.entries(types).find(([, known]) => known === type)?.[0]} ${stream}`
  if (type === types.data) return `${name}: ${payload.length}`
  if (type === types.goaway) return `${name}: ${payload.readUInt32BE()} ${payload.readUInt32BE(4)}`
  return type === types.reset || type === types.windowUpdate ? `${name}: ${payload.readUInt32BE()}` : name
}
