import { expect } from 'chai'
import { LineBuffer } from '../../../../src/base/logs/line-buffer.ts'
import { LineSink, type LineSource } from '../../../../src/base/logs/line-sink.ts'
import { lineRelay } from '../../../../src/node/workers/line-relay.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { collect } from '../../../support/proxy/gateway.ts'

describe('a line sink', () => {
  let clock: ManualClock
  let sink: LineSink
  let written: string
  let dropped: number
  /** Bytes that the destination takes before it fails with `code`. */
  let room: number
  let code: string

  beforeEach(() => {
    ;[clock, written, dropped, room, code] = [new ManualClock(), '', 0, 0, 'EAGAIN']
    const write = (chunks: readonly Buffer[]) => {
      if (room === 0) throw Object.assign(new Error(code), { code })
      const taken = Buffer.concat(chunks).subarray(0, room)
      room -= taken.length
      written += taken
      return taken.length
    }
    sink = new LineSink({ write }, clock)
  })

  const source = (waitingBytesMax = 100): LineSource => ({
    waitingBytesMax,
    keepsLinesOnError: false,
    onDropped(lines) {
      dropped += lines
    },
  })

  function makeRoom(): void {
    room = 1000
    clock.advance(1000)
  }

  it('completes a line for a slow reader before it writes the line of another source', () => {
    room = 2
    sink.write(Buffer.from('first\n'), source())
    sink.write(Buffer.from('second\n'), source())
    makeRoom()
    expect([written, clock.pending]).deep.equal(['first\nsecond\n', 0])
  })

  it('frees many lines once the last of them is written', () => {
    const text = 'a line\n'.repeat(10_000)
    const bytes = Buffer.from(text)
    room = 60_000
    sink.write(bytes, source(100_000))
    expect(bytes.length).equal(text.length)
    room = 60_000
    clock.advance(1000)
    expect([written, bytes.length]).deep.equal([text, 0])
  })

  it('drops and counts the lines beyond the limit of their source, and accepts the lines of other sources', () => {
    const busy = source(4)
    for (const lines of ['a\nb\n', 'c\nd\ne\n']) sink.write(Buffer.from(lines), busy)
    sink.write(Buffer.from('own\n'), source(4))
    makeRoom()
    sink.write(Buffer.from('f\n'), busy)
    expect([written, dropped]).deep.equal(['a\nb\nown\nf\n', 3])
  })

  it('drops whole lines on a full disk, and completes the line that it had begun', () => {
    ;[room, code] = [6, 'ENOSPC']
    const requests = source()
    sink.write(Buffer.from('one\ntwo\nthree\n'), requests)
    sink.write(Buffer.from('four\n'), requests)
    clock.advance(1000)
    makeRoom()
    sink.write(Buffer.from('five\n'), requests)
    expect([written, dropped]).deep.equal(['one\ntwo\nfive\n', 2])
  })
})

describe('a line buffer', () => {
  let clock: ManualClock
  let writes: Uint8Array[]
  let buffer: LineBuffer

  beforeEach(() => {
    ;[clock, writes] = [new ManualClock(), []]
    buffer = new LineBuffer({ path: 'file' }, (_, bytes) => void writes.push(bytes), clock)
  })

  const texts = () => writes.map((bytes) => Buffer.from(bytes).toString())

  it('writes the first line at once, and gathers the next ones', () => {
    for (const line of ['a', 'b', 'c']) buffer.append(line)
    expect(texts()).deep.equal(['a\n'])
    clock.advance(20)
    expect(texts()).deep.equal(['a\n', 'b\nc\n'])
  })

  it('batches more lines into one write while it is busy, up to 512 KiB', () => {
    for (let n = 0; n < 2000; n++) buffer.append('x'.repeat(1023))
    expect(writes.at(-1)?.length).within(500 * 1024, 512 * 1024)
    buffer.flush()
    expect(texts().join('').length).equal(2000 * 1024)
  })

  it('keeps lines of any length intact and in order', () => {
    const lines = [1, 20_000, 20_000, 21_845, 100_000, 1].map((length) => '€'.repeat(length))
    for (const line of lines) buffer.append(line)
    buffer.flush()
    expect(texts().join('')).equal(`${lines.join('\n')}\n`)
  })
})

describe("the relay of a worker's lines", () => {
  it('drops and reports lines while the main thread is 16 MiB behind', async () => {
    const reports: Parameters<typeof collect>[0] = []
    const taken = Promise.withResolvers<void>()
    let sent = 0
    const send = () => {
      sent++
      return taken.promise
    }
    const write = lineRelay(
      { postLines: send, sendLines: send },
      { clock: new ManualClock(), logger: collect(reports) },
    )
    const line = Buffer.from(`${'x'.repeat(6 * 2 ** 20)}\n`)
    for (let n = 0; n < 3; n++) write({ path: 'file' }, line)
    expect([sent, reports[0]?.fields.dropped]).deep.equal([2, 1])
    taken.resolve()
    await taken.promise
    write({ path: 'file' }, line)
    expect(sent).equal(3)
  })

  it('requests a reply once for each MiB, which confirms the earlier lines too', async () => {
    let [posted, sent] = [0, 0]
    const agent = { postLines: () => void posted++, sendLines: async () => void sent++ }
    const write = lineRelay(agent, { clock: new ManualClock(), logger: collect([]) })
    const lines = Buffer.alloc(2 ** 18, '\n')
    for (let n = 0; n < 100; n++) await write({ path: 'file' }, lines)
    expect([posted, sent]).deep.equal([75, 25])
  })
})
