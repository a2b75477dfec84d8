import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { uncountedHold } from '../../../../src/plugins/api/body-hold.ts'
import { frame, readMessages } from '../../../../src/plugins/kit/grpc/frames.ts'

describe('readMessages', () => {
  async function read(...chunks: readonly Buffer[]): Promise<string[]> {
    const messages: string[] = []
    for await (const message of readMessages(chunks)) messages.push(message.toString())
    return messages
  }

  it('finds the messages wherever the chunks end', async () => {
    const texts = ['', 'one', 'two and more', '']
    const bytes = Buffer.concat(texts.map((text) => frame(Buffer.from(text))))
    for (let size = 1; size <= bytes.length; size++) {
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
        bytes.subarray(i * size, (i + 1) * size),
      )
      expect(await read(...chunks)).deep.equal(texts)
    }
  })

  it('inflates the messages that have the flag, up to the size of a message @slow', async () => {
    const packed = (text: string) => frame(gzipSync(text), 1)
    const messages = readMessages(
      [packed('a'), frame(Buffer.from('b')), packed('c'.repeat(2 ** 24 + 1))],
      'gzip',
    )
    const next = () =>
      messages.next().then(
        ({ value }) => String(value),
        ({ message }) => message,
      )
    expect([await next(), await next(), await next()]).deep.equal([
      'a',
      'b',
      'the result is larger than 16777216 bytes',
    ])
  })

  it('reserves memory for a complete message, and for its inflated copy', async () => {
    const sizes: number[] = []
    const hold = { ...uncountedHold, need: (bytes: number) => void sizes.push(bytes) }
    const plain = frame(Buffer.alloc(1000))
    const chunks = [plain.subarray(0, 10), plain.subarray(10), frame(gzipSync(Buffer.alloc(2000)), 1)]
    for await (const message of readMessages(chunks, 'gzip', hold)) expect(message.length).at.most(2000)
    expect(sizes).deep.equal([5, 1005, 5, 2000])
  })

  it('rejects incomplete, unreadable and large messages', async () => {
    const faultOf = (bytes: Buffer) => read(bytes).then(String, (error: Error) => error.message)
    expect(await faultOf(frame(Buffer.from('abc')).subarray(0, 7))).equal('the last message is incomplete')
    expect(await faultOf(frame(Buffer.from('abc'), 1))).include('got identity')
    expect(await faultOf(Buffer.from([0, 255, 0, 0, 0]))).equal(
      'a message of 4278190080 bytes exceeds 16777216',
    )
  })
})
