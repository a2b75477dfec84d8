import { expect } from 'chai'
import type { Logger } from '../../../../src/base/logs/logger.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { separateCopy } from '../../../../src/cluster/membership/copied-datastore.ts'
import type { RegisteredNode, Registry } from '../../../../src/cluster/membership/registry.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Rows as they were dumped, 3 s after the last heartbeat. */
const dumped: RegisteredNode[] = ['a', 'b'].map((name) => ({
  name,
  address: '10.0.0.2:7946',
  status: 'alive',
  life: 1,
  applied: 1,
  silentMs: 3000,
  expired: false,
  refusesAfterMs: null,
  forced: false,
  version: '0.7.0',
  ttlSeconds: 60,
  lastSeenAt: 0,
}))

describe('a datastore on another server', () => {
  /** @param silentMs  of the first node, by the time that has passed */
  const start = async (rows: RegisteredNode[], silentMs: (passedMs: number) => number, isSettled = false) => {
    const clock = new ManualClock()
    const acts: string[] = []
    const registry = {
      isSettled: async () => isSettled,
      rows: async () =>
        rows.map((row, i) => ({
          ...row,
          silentMs: i === 0 ? silentMs(clock.monotonic()) : row.silentMs + clock.monotonic(),
        })),
      settle: async () => void acts.push('settle'),
      async separate() {
        acts.push('separate')
        return true
      },
    } as Partial<Registry> as Registry
    const logger: Logger = {
      ...silentLogger,
      warn: (line, fields) => void acts.push(`${line} ${fields?.dropped}`),
    }
    const startMs = clock.monotonic()
    const sleep = async (ms: number) => clock.advance(ms)
    await separateCopy({ registry, clock: Object.assign(clock, { sleep }), random: systemRandom, logger })
    return { acts, tookMs: clock.monotonic() - startMs }
  }

  it('gets its own cluster if none of its nodes writes a heartbeat', async () => {
    const { acts, tookMs } = await start(dumped, (passedMs) => 3000 + passedMs)
    expect(acts).to.deep.equal([
      'separate',
      'datastore may be a copy: it now has a cluster id and a secret of its own a,b',
    ])
    expect(tookMs).to.be.above(10_000)
  })

  it('keeps its cluster if one of its nodes writes a heartbeat', async () => {
    const { acts } = await start(dumped, (passedMs) => (passedMs < 9000 ? 3000 + passedMs : 100))
    expect(acts).to.deep.equal(['settle'])
  })

  it('causes no wait if all its nodes have left or expired', async () => {
    const gone = dumped.map((row, i) => ({
      ...row,
      ...(i === 0 ? { status: 'left' as const } : { expired: true }),
    }))
    const { acts, tookMs } = await start(gone, () => 0)
    expect(acts, 'without a warning: it may be an update').to.deep.equal(['separate'])
    expect(tookMs).to.equal(0)
  })

  it('keeps its cluster if the server is the recorded one', async () => {
    expect(await start(dumped, () => 3000, true)).to.deep.equal({ acts: [], tookMs: 0 })
  })
})
