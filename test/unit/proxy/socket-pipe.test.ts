import type { Socket } from 'node:net'
import { PassThrough, Writable } from 'node:stream'
import { setImmediate as turnOver } from 'node:timers/promises'
import { expect } from 'chai'
import { WriteBatch } from '../../../src/base/write-batch.ts'
import { pipeSocket } from '../../../src/proxy/outbound/socket-pipe.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('a socket pipe', () => {
  let writes: WriteBatch
  let from: PassThrough
  let to: Writable
  let written: string[]
  let checks: number

  beforeEach(async () => {
    writes = new WriteBatch(new ManualClock())
    from = new PassThrough()
    written = []
    checks = 0
    to = new Writable({ write: (chunk, _, done) => done(void written.push(`${chunk}`)) })
    from.once('close', () => to.destroy())
    const memory = { check: () => void checks++ }
    pipeSocket(from as unknown as Socket, to as Socket, { writes, memory })
    await turnOver()
  })

  /** Runs one event loop iteration in which a connection is accepted. */
  async function acceptingTurn(input?: () => void): Promise<void> {
    writes.onAccept()
    input?.()
    await turnOver()
  }

  it('writes the small reads of an event loop iteration together at its end, and checks memory for each', async () => {
    from.write('one, ')
    from.write('two')
    expect(written).to.deep.equal([])
    await turnOver()
    expect({ written, checks }).to.deep.equal({ written: ['one, two'], checks: 2 })
  })

  it('writes a large read at once, after the small ones before it', () => {
    from.write('small')
    from.write('x'.repeat(10_000))
    expect(written.map(({ length }) => length)).to.deep.equal([5, 10_000])
  })

  it('pauses a bulk transfer while connections wait to be accepted', async () => {
    await acceptingTurn()
    await acceptingTurn()
    await acceptingTurn(() => from.write('x'.repeat(100_000)))
    expect({ written, isPaused: from.isPaused() }).to.deep.equal({ written: [], isPaused: true })
    await turnOver()
    expect(written.map(({ length }) => length)).to.deep.equal([100_000])
    expect(from.isPaused()).to.equal(false)
  })

  // Closing a socket with unread input resets it, and the system then drops its unsent output.
  it('keeps reading after its destination has ended', async () => {
    to.end()
    for (const message of ['one', 'two']) {
      from.write(message)
      await turnOver()
    }
    expect({ written, unread: from.readableLength }).to.deep.equal({ written: [], unread: 0 })
  })

  it('reads again when the destination that it waits for closes', async () => {
    to.cork()
    from.write('x'.repeat(100_000))
    from.write('late')
    to.destroy()
    await turnOver()
    expect(from.readableLength).to.equal(0)
  })

  it('writes held bytes before the failure of its source is handled', async () => {
    await acceptingTurn()
    await acceptingTurn()
    await acceptingTurn(() => from.write('last'))
    expect(written).to.deep.equal([])
    await acceptingTurn(() => from.destroy())
    expect(written).to.deep.equal(['last'])
  })
})
