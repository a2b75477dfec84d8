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

  it('refuses incomplete, compressed and large messages', async () => {
    const faultOf = (bytes: Buffer) => read(bytes).then(String, (error: Error) => error.message)
    expect(await faultOf(frame(Buffer.from('abc')).subarray(0, 7))).equal('the last message is incomplete')
    expect(await faultOf(frame(Buffer.from('abc'), 1))).include('without compression')
    expect(await faultOf(Buffer.from([0, 255, 0, 0, 0]))).equal(
      'a message of 4278190080 bytes exceeds 16777216',
    )
  })
})
