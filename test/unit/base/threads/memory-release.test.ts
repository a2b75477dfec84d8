import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { MemoryRelease, quietMs } from '../../../../src/base/threads/memory-release.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

interface Period {
  readonly workMs?: number
  readonly connections?: number
  readonly isNoted?: true
}

describe('the memory of a thread', () => {
  const quiet = {}

  /** Returns the heap operations in each period. A collection leaves `keptMb` of `usedMb`. */
  async function callsIn(periods: readonly Period[], usedMb = 40, keptMb = usedMb): Promise<string[]> {
    const clock = new ManualClock()
    let [cpuMs, open, mb, call] = [0, 0, usedMb, '']
    const release = new MemoryRelease({
      clock,
      cpuMs: () => cpuMs,
      connections: () => open,
      heap: {
        usedBytes: () => mb * 2 ** 20,
        async collect() {
          call += 'collect'
          mb = keptMb
        },
        async shrink() {
          call += 'shrink'
        },
      },
    })
    const calls: string[] = []
    for (const { workMs = 100, connections = open, isNoted } of periods) {
      ;[cpuMs, open, call] = [cpuMs + workMs, connections, '']
      if (isNoted) release.noteBurst()
      clock.advance(quietMs)
      await nextTurn()
      calls.push(call)
    }
    return calls
  }

  it('is released once after startup, when the thread has been quiet', async () => {
    const calls = await callsIn([{ workMs: 3000 }, { workMs: 600 }, quiet, quiet])
    expect(calls).to.deep.equal(['', '', 'shrink', ''])
  })

  it('is released after a busy period, and after a burst of bodies', async () => {
    const calls = await callsIn([quiet, { workMs: 2000 }, quiet, quiet, { isNoted: true }, quiet])
    expect(calls).to.deep.equal(['shrink', '', 'shrink', '', 'shrink', ''])
  })

  it('causes no garbage collection while the traffic fluctuates around a low level', async () => {
    const calls = await callsIn([quiet, ...[700, 400, 900, 300].map((workMs) => ({ workMs }))])
    expect(calls).to.deep.equal(['shrink', '', '', '', ''])
  })

  it('is released when half of many connections have closed, however slowly', async () => {
    const calls = await callsIn([0, 9000, 6000, 4400, 4000, 400, 0].map((connections) => ({ connections })))
    expect(calls).to.deep.equal(['shrink', '', '', 'shrink', '', 'shrink', ''])
  })

  it('gets a blocking collection only after an incremental one has shown that a large heap was garbage', async () => {
    const calls = await callsIn([quiet, { workMs: 900 }, quiet, quiet], 500, 30)
    expect(calls).to.deep.equal(['collect', '', 'shrink', ''])
  })

  it('is not released if the collection would block the thread for long', async () => {
    expect(await callsIn([quiet, quiet, quiet], 500)).to.deep.equal(['collect', '', ''])
  })
})
