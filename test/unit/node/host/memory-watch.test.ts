import { expect } from 'chai'
import { quietMs } from '../../../../src/base/threads/memory-release.ts'
import { trimRegularly, watchLimit } from '../../../../src/node/host/memory-watch.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { collect } from '../../../support/proxy/gateway.ts'

const mb = 2 ** 20

describe('the memory of a process', () => {
  /** The process takes each of the sizes for a second. */
  function watch(limitMb: number, sizesMb: readonly number[]) {
    const clock = new ManualClock()
    const lines: Parameters<typeof collect>[0] = []
    const saving: string[] = []
    let usedMb = 0
    watchLimit({
      limitBytes: limitMb * mb,
      clock,
      logger: collect(lines),
      usedBytes: () => usedMb * mb,
      save: (isOn) => saving.push(`${isOn ? 'on' : 'off'} at ${usedMb}`),
    })
    for (usedMb of sizesMb) clock.advance(1000)
    return {
      saving,
      warnings: lines.map(({ fields }) => [fields.usedMb, fields.limitMb]),
      timers: clock.pending,
    }
  }

  it('is saved only near the limit', () => {
    expect(watch(256, [90, 160, 175, 200, 150])).to.deep.include({
      saving: ['on at 175', 'off at 150'],
      warnings: [],
    })
  })

  it('causes one warning a minute while the program has no room', () => {
    const { warnings } = watch(256, [200, 220, ...Array(70).fill(230)])
    expect(warnings).to.deep.equal([
      [220, 256],
      [230, 256],
    ])
  })

  it('is not watched without a limit', () => {
    expect(watch(Infinity, [100_000])).to.deep.equal({ saving: [], warnings: [], timers: 0 })
  })

  it('is trimmed regularly, by a function that is loaded once and late', () => {
    const clock = new ManualClock()
    const calls: string[] = []
    trimRegularly(clock, () => {
      calls.push('load')
      return () => calls.push('trim')
    })
    expect(calls).to.deep.equal([])
    for (let i = 0; i < 2; i++) clock.advance(quietMs)
    expect(calls).to.deep.equal(['load', 'trim', 'trim'])
  })

  it('is left alone with an allocator that cannot be trimmed', () => {
    const clock = new ManualClock()
    trimRegularly(clock, () => undefined)
    clock.advance(quietMs)
    expect(clock.pending).to.equal(0)
  })
})
