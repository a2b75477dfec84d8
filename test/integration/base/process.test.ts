import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { isRunning } from '../../../src/base/os/process.ts'

describe('a killed process', () => {
  it('does not count as running if its parent reaps it during the check', async function () {
    if (process.platform !== 'linux') this.skip()
    const child = spawn('cat')
    const pid = child.pid as number
    expect(await isRunning(pid)).equal(true)
    child.kill('SIGKILL')
    // Node reaps its children in the event loop, so only a synchronous wait ends with a zombie.
    while (!readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z'));
    expect(await isRunning(pid)).equal(false)
  })
})
