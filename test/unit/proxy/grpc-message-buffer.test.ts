import { expect } from 'chai'
import { GrpcMessageBuffer } from '../../../src/proxy/inbound/grpc-message-buffer.ts'
import { int32 } from '../../support/proxy/http2-frames.ts'

const messageOf = (bytes: number) => Buffer.concat([Buffer.of(0), int32(bytes), Buffer.alloc(bytes, 'abc')])

describe('the messages of a gRPC response', () => {
  it('pass as soon as they are complete, and large ones in parts, however the chunks are split', () => {
    const all = Buffer.concat([0, 10, 300, 70_000, 0, 20].map(messageOf))
    const ends = [0, 5, 20, 325, 70_330, 70_335, 70_360]
    for (const step of [3, 5, 7, 11, 326, 16_384, 70_332]) {
      const messages = new GrpcMessageBuffer()
      let sent = 0
      for (let at = 0; at < all.length; at += step) {
        const chunk = Buffer.from(all.subarray(at, at + step))
        const came = at + chunk.length
        const due = came >= 330 && came < 70_330 ? came : (ends.findLast((end) => end <= came) as number)
        if (!all.subarray(sent, due).equals(messages.pass(chunk))) expect.fail(`at ${at} in steps of ${step}`)
        sent = due
        chunk.fill(9)
      }
      expect(messages.release()).length(0)
    }
  })

  it('are released unchanged at the end of the response if they are incomplete', () => {
    const messages = new GrpcMessageBuffer()
    const half = messageOf(10).subarray(0, 8)
    expect(messages.pass(half)).length(0)
    expect(messages.release()).deep.equal(half)
  })

  it('pass at once if they lack the framing of gRPC', () => {
    const messages = new GrpcMessageBuffer()
    for (const text of ['a', '\0']) expect(messages.pass(Buffer.from(text))).length(1)
  })
})
