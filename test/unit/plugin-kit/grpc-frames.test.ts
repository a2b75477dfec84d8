import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { frame, readMessages } from '../../../src/plugin-kit/grpc/frames.ts'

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

  it('inflates the messages that have the flag, up to the size of a message', async () => {
    const packed = (text: string) => frame(gzipSync(text), 1)
    const messages = readMessages(
      [packed('a'), frame(Buffer.from('b')), packed('c'.repeat(2 ** 24 + 1))],
      'gzip',
    )
    const next = () =>
      messages.next().then(
        ({ value }) => String(value),
        ({ code }) => code,
      )
    expect([await next(), await next(), await next()]).deep.equal(['a', 'b', 'ERR_BUFFER_TOO_LARGE'])
  })

  it('refuses incomplete, unreadable and large messages', async () => {
    const faultOf = (bytes: Buffer) => read(bytes).then(String, (error: Error) => error.message)
    expect(await faultOf(frame(Buffer.from('abc')).subarray(0, 7))).equal('the last message is incomplete')
    expect(await faultOf(frame(Buffer.from('abc'), 1))).include('got identity')
    expect(await faultOf(Buffer.from([0, 255, 0, 0, 0]))).equal(
      'a message of 4278190080 bytes exceeds 16777216',
    )
  })
})
