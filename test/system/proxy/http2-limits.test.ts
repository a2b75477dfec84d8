// The defences against each class of the public advisories about HTTP/2 servers. In each test the node closes
// the connection for the right reason, stays small, and serves another client meanwhile. It has one worker,
// which both clients share.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import type { RejectionReason } from '../../../src/proxy/http/errors.ts'
import { errorCodes, settingIds, windowBytesMax } from '../../../src/proxy/http2/frames.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import {
  endHeaders,
  endStream,
  FrameClient,
  fields,
  forStreams,
  frame,
  int32,
  plain,
  reset,
  settings,
  text,
  types,
  windowUpdate,
} from '../../support/proxy/http2-frames.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { usageOf } from '../../support/usage.ts'
import { until } from '../../support/wait.ts'

const mebibyte = 1024 * 1024
const growthBytesMax = 64 * mebibyte

/**
 * A flood stops after this many bytes. The system's buffers take several megabytes before the node has read
 * any.
 */
const floodBytesMax = 32 * mebibyte

/** The responses of 20 streams would take five times `growthBytesMax`. */
const largeBody = Buffer.alloc(16 * mebibyte)

const ping = frame('ping', 0, 0, Buffer.alloc(8))
const byte = Buffer.of(0)
const widestConnection = windowUpdate(0, windowBytesMax - 65_535)

interface Flood {
  readonly first?: readonly Buffer[]
  /** Called with rising stream ids, from 101 on. */
  readonly next: (id: number) => Buffer | Buffer[]
}

const floods: Record<string, Flood> = {
  'requests that are cancelled at once (CVE-2023-44487)': { next: (id) => [get(id), reset(id)] },
  'requests that are cancelled later': { first: [get(99)], next: (id) => [get(id), reset(id - 2)] },
  'requests beyond the limit of streams': { next: (id) => get(id) },
  'malformed requests (CVE-2019-9514)': { next: (id) => get(id, '/held', fields(['X', 'y'])) },
  'resets provoked by a window update of 0 (CVE-2025-8671)': { next: (id) => [get(id), windowUpdate(id, 0)] },
  'resets provoked by too large a window': { next: (id) => [get(id), windowUpdate(id, windowBytesMax)] },
  'resets provoked by a short PRIORITY': { next: (id) => [get(id), frame('priority', 0, id, byte)] },
  'resets provoked by DATA after the end': { next: (id) => [get(id), frame('data', 0, id, byte)] },
  'resets provoked by HEADERS after the end': { next: (id) => [get(id), get(id)] },
  'full CONTINUATION frames (CVE-2024-27316)': {
    first: [frame('headers', 0, 1, fields(plain))],
    next: () => frame('continuation', 0, 1, fields(['x', 'y'.repeat(16_000)])),
  },
  'empty CONTINUATION frames': {
    first: [frame('headers', 0, 1, fields(plain))],
    next: () => frame('continuation', 0, 1),
  },
  'pings (CVE-2019-9512)': { next: () => ping },
  'SETTINGS (CVE-2019-9515)': { next: () => settings() },
  'large SETTINGS (CVE-2020-11080)': { next: () => frame('settings', 0, 0, Buffer.alloc(14_400)) },
  'empty DATA frames (CVE-2019-9518)': {
    first: [frame('headers', endHeaders, 1, head('/held'))],
    next: () => frame('data', 0, 1),
  },
  'empty frames of an unknown type': { next: () => Buffer.from('000000ff0000000000', 'hex') },
  'priorities (CVE-2019-9513)': {
    next: (id) => frame('priority', 0, id, Buffer.concat([int32(id - 2), byte])),
  },
  'fields without name and value (CVE-2019-9516)': { next: (id) => get(id, '/held', Buffer.alloc(15_000)) },
  'references to a large table entry (CVE-2016-6581)': {
    next: (id) => get(id, '/held', entry('cookie', 'y'.repeat(4000)), Buffer.alloc(12_000, 0xbe)),
  },
  'references to a long name, on a stream that was reset (CVE-2023-45288)': {
    first: [get(1, '/held', entry('X'.repeat(4000), ''))],
    next: () => frame('headers', endHeaders | endStream, 1, Buffer.alloc(16_000, '7e00', 'hex')),
  },
}

describe('limits of HTTP/2 on a node @slow', () => {
  let group: NodeGroup
  let node: NodeProcess
  let port: number
  let socket: Socket
  let client: FrameClient

  before(async () => {
    group = await NodeGroup.make()
    group.upstream.answer = respond
    node = await group.start({ proxy: { download_grace: '2s', idle_timeout: '3s', head_timeout: '3s' } })
    port = Number(new URL(node.proxy).port)
    await addRoute(node, 'test', group.upstream.url, {
      paths: ['/'],
      request_buffering: false,
      response_buffering: false,
    })
  })
  after(() => group?.remove())

  beforeEach(async () => {
    socket = await connect(port)
    client = await FrameClient.over(socket)
  })
  afterEach(() => client.close())

  for (const [what, frames] of Object.entries(floods)) {
    it(`closes a connection that floods with ${what}`, async () => {
      await expectGuard('http2-flood', () => flood(frames))
      expect(await goawayCode()).equal(errorCodes.enhanceYourCalm)
    })
  }

  it('closes a connection that reads neither the acknowledgements of its pings nor GOAWAY', async () => {
    await expectGuard('http2-flood', async () => {
      socket.pause()
      client.send(Buffer.alloc(500_000 * ping.length, ping))
      await closedUnread()
    })
  })

  it('closes a connection that opens its windows byte by byte (CVE-2019-9511)', async () => {
    await expectGuard('http2-flood', async () => {
      await download(1)
      await flood({ next: () => forStreams(20, (id) => windowUpdate(id, 1)) })
    })
  })

  it('resets streams whose windows stay closed, and then closes their connection', async () => {
    await expectGuard('slow-download', async () => {
      await download(0)
      await client.until(() => false)
    })
    expect(client.frames.filter(({ type }) => type === types.reset)).length(20)
  })

  it('closes a connection that holds decompressed headers behind closed windows (CVE-2026-49975)', async () => {
    await expectGuard('slow-download', async () => {
      const cookies = [entry('cookie', 'y'.repeat(70)), Buffer.alloc(500, 0xbe)]
      client.send(
        settings([settingIds.initialWindowSize, 0]),
        forStreams(100, (id) => get(id, '/', ...cookies)),
      )
      await client.until(() => false)
    })
  })

  it('closes a connection that opens its windows and reads nothing (CVE-2019-9517)', async () => {
    await expectGuard('slow-download', async () => {
      socket.pause()
      client.send(...downloads(windowBytesMax))
      await closedUnread()
    })
  })

  it('stops serving a connection that does not read response headers, which flow control does not limit', async () => {
    await expectGuard(undefined, async () => {
      socket.pause()
      let sent = 0
      await until(() => {
        client.send(forStreams(10, (id) => get(id, '/large-head'), 1 + 2 * sent))
        sent += 10
        return socket.destroyed || sent >= 10_000
      })
    })
  })

  it('closes a connection whose header block never ends', async () => {
    await expectGuard(undefined, async () => {
      client.send(frame('headers', 0, 1, fields(plain)))
      await client.until(() => false)
    })
  })

  it('keeps serving a browser that cancels all its requests ten times', async () => {
    for (let first = 1; first < 2000; first += 200) {
      // The last request shows that the others have begun.
      client.send(
        forStreams(99, (id) => get(id), first),
        get(first + 198, '/'),
      )
      expect(await client.fate(first + 198)).equal('answered')
      client.send(forStreams(99, (id) => reset(id), first))
    }
    client.send(get(2001, '/'))
    expect(await client.fate(2001)).equal('answered')
  })

  /** Runs `misbehave` while another client sends one request after the other. */
  async function expectGuard(
    reason: RejectionReason | undefined,
    misbehave: () => Promise<void>,
  ): Promise<void> {
    const other = await connectHttp2(port, null)
    const refused = reason ? await refusals(reason) : 0
    const before = await usageOf(node.pid)
    let isOver = false
    const watching = until(async () => {
      const isLast = isOver
      expect(await requestHttp2(other)).include({ status: 200, body: 'served' })
      expect((await usageOf(node.pid)).residentBytes - before.residentBytes, 'growth').below(growthBytesMax)
      return isLast
    })
    const misbehaving = misbehave().finally(() => {
      isOver = true
    })
    await Promise.all([watching, misbehaving]).finally(() => other.destroy())
    expect(socket.destroyed, 'closed').equal(true)
    if (reason) expect(await refusals(reason), reason).above(refused)
  }

  async function refusals(reason: RejectionReason): Promise<number> {
    const metrics = await node.askGateway('GET', '/metrics')
    return Number(
      new RegExp(`^troop_refused_total{reason="${reason}"} (\\d+)$`, 'm').exec(metrics.text)?.[1] ?? 0,
    )
  }

  async function flood({ first = [], next }: Flood): Promise<void> {
    client.send(...first)
    for (let id = 101; socket.writable; id += 100) {
      expect(socket.bytesWritten, 'bytes that the node has taken').below(floodBytesMax)
      await new Promise((resolve) => socket.write(forStreams(50, next, id), resolve))
      await nextTurn()
    }
    await client.until(() => false)
  }

  async function download(windowBytes: number): Promise<void> {
    client.send(...downloads(windowBytes))
    await client.until(({ type, stream }) => type === types.headers && stream === 39)
  }

  /**
   * A socket that does not read detects the close only when it writes. A frame takes many of these writes, so
   * they do not count as a flood.
   */
  function closedUnread(): Promise<void> {
    let sent = 0
    return until(() => {
      client.send(Buffer.of(ping[sent++ % ping.length] as number))
      return socket.destroyed
    })
  }

  async function goawayCode(): Promise<number | undefined> {
    return (await client.until(({ type }) => type === types.goaway))?.payload.readUInt32BE(4)
  }
})

function respond({ url }: IncomingMessage, response: ServerResponse): void {
  if (url === '/large') response.end(largeBody)
  else if (url === '/large-head') response.writeHead(204, { 'X-Large': '~'.repeat(15_000) }).end()
  else if (url !== '/held') response.end('served')
}

function head(path: string): Buffer {
  return fields(plain.with(plain.indexOf('/'), path))
}

/** @param more  encoded fields */
function get(id: number, path = '/held', ...more: Buffer[]): Buffer {
  return frame('headers', endHeaders | endStream, id, Buffer.concat([head(path), ...more]))
}

function downloads(windowBytes: number): Buffer[] {
  return [
    settings([settingIds.initialWindowSize, windowBytes]),
    widestConnection,
    forStreams(20, (id) => get(id, '/large')),
  ]
}

/** A field that enters the HPACK table. The byte 0xbe then repeats it, and 0x7e its name (RFC 7541, 6). */
function entry(name: string, value: string): Buffer {
  return Buffer.concat([Buffer.of(0x40), text(name), text(value)])
}
