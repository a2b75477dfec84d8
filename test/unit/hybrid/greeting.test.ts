import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { RpcProtocol } from '../../../src/base/rpc/errors.ts'
import { greetingOf, readGreeting } from '../../../src/hybrid/tls/greeting.ts'

describe('the greeting of a control plane', () => {
  async function receive(...chunks: string[]) {
    const socket = new PassThrough().on('error', () => {})
    const lines: (string | undefined)[] = []
    readGreeting(socket as unknown as TLSSocket, (refusal) => lines.push(refusal))
    for (const chunk of chunks) {
      socket.write(chunk)
      await setImmediate()
    }
    return { socket, lines }
  }

  for (const chunks of [['\n', 'frame\n'], ['\nf', 'rame\n'], ['\nframe\n']])
    it(`admits a data plane, and leaves the frames after it: ${JSON.stringify(chunks)}`, async () => {
      const { socket, lines } = await receive(...chunks)
      expect(lines).to.deep.equal([undefined])
      expect(await text(socket.end())).to.equal('frame\n')
    })

  it('gives the reason for a rejection, however it is split', async () => {
    expect((await receive(...greetingOf('it has expired'))).lines).to.deep.equal(['it has expired'])
  })

  it('has at most 1024 bytes', async () => {
    const longest = 'x'.repeat(1023)
    expect((await receive(longest, '\n')).lines).to.deep.equal([longest])
    for (const chunk of [`${longest}x`, `${longest}x\n`]) {
      const { socket, lines } = await receive(chunk)
      expect([socket.errored?.message, lines]).to.deep.equal([
        new RpcProtocol('expected a greeting').message,
        [],
      ])
    }
  })
})
