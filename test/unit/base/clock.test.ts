import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'

describe("the system's clock", () => {
  it('calls a timer no earlier than the deadline from which its delay was computed', async () => {
    const earlyMs = (delayMs: number) => {
      const due = systemClock.monotonic() + delayMs
      return new Promise<number>((resolve) =>
        systemClock.after(delayMs, () => resolve(due - systemClock.monotonic())),
      )
    }
    const delaysMs = Array.from({ length: 20 }, (_, i) => i + 0.9)
    // Unlike the timers, the sleep keeps the process alive.
    const [early] = await Promise.all([Promise.all(delaysMs.map(earlyMs)), systemClock.sleep(50)])
    expect(Math.max(...early)).to.be.at.most(0)
  })

  it('leaves nothing of a cancelled timer that would wake the thread @slow', async () => {
    const program = `
      import { systemClock } from '${import.meta.resolve('../../../src/base/clock.ts')}'
      systemClock.after(7, () => {}).cancel()
      await systemClock.sleep(20)`
    const env = { ...process.env, NODE_DEBUG: 'timer' }
    const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
      env,
    })
    expect(stderr.match(/timeout callback \d+/g)).to.deep.equal(['timeout callback 20'])
  })
})
