import { expect } from 'chai'
import { PluginWatch } from '../../../../src/cli/dev/plugin-watch.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('PluginWatch', () => {
  let clock: ManualClock
  let watch: PluginWatch
  let versions: Record<string, string>
  let folders: string[]
  let stirs: Map<string, () => void>
  let told: number
  let telling: () => Promise<void>

  beforeEach(async () => {
    clock = new ManualClock()
    versions = { './mine.ts': '1' }
    folders = ['/plugins']
    stirs = new Map()
    told = 0
    telling = async () => {}
    watch = new PluginWatch({
      readCode: async () => ({ versions, folders }),
      watchFolder: (folder, onChange) => {
        stirs.set(folder, onChange)
        return () => stirs.delete(folder)
      },
      onCodeChange: () => {
        told++
        return telling()
      },
      clock,
    })
    await watch.start()
  })
  afterEach(() => watch.stop())

  /** Waits until pending work has finished. */
  const settled = () => new Promise((resolve) => setImmediate(resolve))
  const save = async (version: string, folder = '/plugins') => {
    versions = { './mine.ts': version }
    stirs.get(folder)?.()
    clock.advance(1000)
    await settled()
  }

  it('reports a change once, however many steps it was written in', async () => {
    versions = { './mine.ts': '2' }
    for (let i = 0; i < 20; i++) {
      stirs.get('/plugins')?.()
      clock.advance(10)
    }
    expect(told).to.equal(0)
    clock.advance(150)
    await settled()
    expect(told).to.equal(1)
  })

  it('ignores file changes that leave the code unchanged', async () => {
    await save('1')
    expect(told).to.equal(0)
  })

  it('watches new folders, and releases removed ones', async () => {
    folders = ['/plugins', '/plugins/parts']
    await save('2')
    await save('3', '/plugins/parts')
    folders = ['/plugins']
    await save('4')
    expect({ told, watched: [...stirs.keys()] }).to.deep.equal({ told: 3, watched: ['/plugins'] })
  })

  it('reports the newest change after the previous one was handled', async () => {
    let finish = () => {}
    telling = () => new Promise((resolve) => (finish = resolve))
    await save('2')
    await save('3')
    await save('4')
    expect(told).to.equal(1)
    finish()
    await settled()
    expect(told).to.equal(2)
    finish()
    await settled()
    expect(told).to.equal(2)
  })

  it('continues after a change whose handler failed', async () => {
    telling = () => Promise.reject(new Error('no'))
    await save('2')
    await save('3')
    expect(told).to.equal(2)
  })

  it('reports nothing after it was stopped', async () => {
    await watch.stop()
    await save('2')
    expect({ told, watched: stirs.size }).to.deep.equal({ told: 0, watched: 0 })
  })
})
