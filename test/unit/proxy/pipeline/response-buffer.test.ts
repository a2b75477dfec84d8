import { randomBytes } from 'node:crypto'
import { expect } from 'chai'
import fc from 'fast-check'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import { blockBytes } from '../../../../src/base/os/block-file.ts'
import { copyBytes, freeBytes } from '../../../../src/base/spare-bytes.ts'
import { BodyAccount } from '../../../../src/proxy/http/body-account.ts'
import { BodyBudget } from '../../../../src/proxy/http/body-budget.ts'
import { ResponseBuffer } from '../../../../src/proxy/pipeline/response-buffer.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { MemoryFile } from '../../../support/proxy/memory-file.ts'

const body = randomBytes(128 * blockBytes)

/** Responses get 16 blocks on disk. */
function budgetOf(bytesMax: number, file = new MemoryFile(20)): BodyBudget {
  const room = { bytesMax, uploadBytesMax: 5 * 16 * blockBytes, file }
  return new BodyBudget({ ...room, clock: new ManualClock(), counters: new ProxyCounters() })
}

/** The client reads one chunk for each drain. */
class Download {
  readonly buffer: ResponseBuffer
  readonly faults: unknown[] = []
  sent = 0
  received = 0
  isPaused = false
  buffersResponse = true
  readonly #budget: BodyBudget

  constructor(budget: BodyBudget) {
    this.#budget = budget
    this.buffer = new ResponseBuffer(this, {
      write: (chunk, isOwned) => {
        if (!body.subarray(this.received, this.received + chunk.length).equals(chunk))
          this.faults.push(this.received)
        this.received += chunk.length
        if (isOwned) freeBytes(chunk)
        return false
      },
      resume: () => {
        this.isPaused = false
      },
      onError: (error) => this.faults.push(error),
    })
  }

  holdBody() {
    return new BodyAccount(this.#budget, 'a').hold()
  }

  send(bytes: number): void {
    this.isPaused = !this.buffer.write(copyBytes(body.subarray(this.sent, this.sent + bytes)), true)
    this.sent += bytes
  }

  async fill(): Promise<void> {
    for (await yieldToEventLoop(); !this.isPaused; await yieldToEventLoop()) this.send(blockBytes)
  }
}

describe('the buffer of a response', () => {
  it('lets the service continue at the pace of its client, while another response waits for the buffer space', async () => {
    const budget = budgetOf(0)
    const [first, second] = [new Download(budget), new Download(budget)]
    await first.fill()
    for (let i = 0; i < 40; i++) {
      for (const download of [second, first]) {
        download.buffer.onDrain()
        await second.fill()
      }
      await first.fill()
      expect((first.sent - first.received) / blockBytes).equal(17)
    }
    expect([first.received / blockBytes, first.faults, second.faults]).deep.equal([40, [], []])
  })

  it('writes many blocks at once, and frees each one that the client has read', async () => {
    const file = new MemoryFile(20)
    const budget = budgetOf(2 ** 30, file)
    const download = new Download(budget)
    download.send(12 * blockBytes)
    for (const left of [11, 10, 9]) {
      download.buffer.onDrain()
      await yieldToEventLoop()
      expect([budget.counters.get('diskBodyBytes') / blockBytes, file.writes]).deep.equal([left, 1])
    }
  })

  it('stops reading ahead of its client under memory pressure, and starts again afterwards', async () => {
    const download = new Download(budgetOf(0))
    const blocksAheadAfter = async (drains: number) => {
      for (let i = 0; i < drains; i++) {
        download.buffer.onDrain()
        await download.fill()
      }
      return (download.sent - download.received) / blockBytes
    }
    await download.fill()
    download.buffersResponse = false
    expect([await blocksAheadAfter(7), await blocksAheadAfter(20)]).deep.equal([10, 0])
    download.buffersResponse = true
    expect(await blocksAheadAfter(1)).equal(17)
    expect([download.received / blockBytes, download.faults]).deep.equal([28, []])
  })

  it('keeps all bytes in order, whenever they come and go and the disk fails @slow', async () => {
    const step = fc.oneof(
      fc.constantFrom(1, 5000, 40_000, blockBytes, 100_000),
      fc.constantFrom('drain', 'turn', 'fault', 'pressure'),
      fc.constantFrom('drain', 'ticks'),
    )
    const steps = fc.array(step, { maxLength: 80, size: 'max' })
    const property = fc.asyncProperty(fc.constantFrom(0, 400_000, 2 ** 30), steps, async (memory, steps) => {
      const file = new MemoryFile(20)
      const budget = budgetOf(memory, file)
      const download = new Download(budget)
      for (const step of steps) {
        if (typeof step === 'number') download.send(step)
        else if (step === 'drain') download.buffer.onDrain()
        else if (step === 'fault') file.fault = file.fault ? undefined : 'ENOSPC'
        else if (step === 'pressure') download.buffersResponse = !download.buffersResponse
        else if (step === 'turn') await yieldToEventLoop()
        else for (let i = 0; i < 4; i++) await Promise.resolve()
      }
      const ends: number[] = []
      const drainWhile = async (isDue: () => boolean) => {
        for (let i = 0; i < 500 && isDue(); i++, await yieldToEventLoop()) download.buffer.onDrain()
        expect(isDue()).equal(false)
      }
      if (steps.length % 2 === 0) await drainWhile(() => download.isPaused)
      download.buffer.end(() => ends.push(download.received))
      await drainWhile(() => ends.length === 0)
      await yieldToEventLoop()
      const held = budget.counters.get('diskBodyBytes') + budget.counters.get('heldBodyBytes')
      expect([ends, download.faults, held]).deep.equal([[download.sent], [], 0])
    })
    await fc.assert(property, { numRuns: 150 })
  })
})
