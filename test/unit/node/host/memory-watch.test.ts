import { expect } from 'chai'
import { quietMs } from '../../../../src/base/threads/memory-release.ts'
import { limitWatch, trimRegularly } from '../../../../src/node/host/memory-watch.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'
import { collect } from '../../../support/proxy/gateway.ts'

const mb = 2 ** 20

describe('the memory of a process', () => {
  /** The process has each of the sizes for a second. */
  function watch(sizesMb: readonly number[]) {
    const clock = new ManualClock()
    const lines: Parameters<typeof collect>[0] = []
    const saving: string[] = []
    const memory = new ScriptedMemory(clock)
    const onMeasured = limitWatch({
      clock,
      logger: collect(lines),
      save: (isOn) => saving.push(`${isOn ? 'on' : 'off'} at ${memory.usedBytes / mb}`),
    })
    for (const usedMb of sizesMb) {
      memory.next.usedBytes = usedMb * mb
      clock.advance(1000)
      onMeasured(memory)
    }
    return { saving, warnings: lines.map(({ fields }) => [fields.usedMb, fields.limitMb]) }
  }

  it('triggers memory-saving mode only near the limit', () => {
    expect(watch([90, 160, 175, 195, 150])).to.deep.equal({
      saving: ['on at 175', 'off at 150'],
      warnings: [],
    })
  })

  it('causes one warning a minute while the budget is full', () => {
    expect(watch([190, 220, ...Array(70).fill(230)]).warnings).to.deep.equal([
      [220, 256],
      [230, 256],
    ])
  })

  it('is attributed to other programs if they hold most of it', () => {
    const clock = new ManualClock()
    const lines: Parameters<typeof collect>[0] = []
    const memory = new ScriptedMemory(clock)
    Object.assign(memory.next, { ownBytes: 90 * mb, sharedBytes: 30 * mb })
    memory.enter('critical')
    limitWatch({ clock, logger: collect(lines), save() {} })(memory)
    expect(lines[0]?.fields).to.include({ usedMb: 220, nodeMb: 90, sharedMemoryMb: 30, otherMb: 100 })
    expect(lines[0]?.fields.remedy).to.include('other processes')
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
