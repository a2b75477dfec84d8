import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { lockHolderPid } from '../../../../src/base/os/pid-lock-file.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { acquirePidFile, prepareWorkingDir } from '../../../../src/node/host/working-dir.ts'
import { nextEvent } from '../../../support/wait.ts'

describe('a working directory', () => {
  let dir: string
  let pidFile: string
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-dir-'))
    pidFile = join(dir, 'troop.pid')
  })
  afterEach(() => rm(dir, { recursive: true }))

  it('is created with a directory for logs', async () => {
    const path = join(dir, 'a', 'b')
    expect(await prepareWorkingDir(path, systemRandom)).to.equal(true)
    expect((await stat(join(path, 'logs'))).isDirectory()).to.equal(true)
    expect(await prepareWorkingDir(path, systemRandom)).to.equal(false)
  })

  it('is rejected if it is a file', async () => {
    await writeFile(join(dir, 'file'), '')
    const error = await prepareWorkingDir(join(dir, 'file'), systemRandom).catch((thrown) => thrown)
    expect(error.message).to.equal(`working directory ${dir}/file is not a directory`)
    const below = await prepareWorkingDir(join(dir, 'file', 'x'), systemRandom).catch((thrown) => thrown)
    expect(below.code).to.equal('working-dir-unusable')
  })

  describe('pid file', () => {
    it('admits one node at a time', async () => {
      const first = await acquirePidFile(pidFile, systemRandom)
      expect(await readFile(pidFile, 'utf8')).to.equal(`${process.pid}\n`)
      expect(await lockHolderPid(pidFile)).to.equal(process.pid)
      const error = await acquirePidFile(pidFile, systemRandom).catch((thrown) => thrown)
      expect(error.code).to.equal('node-running')
      await first.release()
      expect(await readdir(dir)).to.deep.equal([])
      await (await acquirePidFile(pidFile, systemRandom)).release()
    })

    it('ignores a process that has ended', async () => {
      const child = spawn(process.execPath, ['-e', ''])
      await nextEvent(child, 'exit')
      await writeFile(pidFile, `${child.pid}\n`)
      expect(await lockHolderPid(pidFile)).to.equal(undefined)
      const claimed = await acquirePidFile(pidFile, systemRandom)
      expect(await lockHolderPid(pidFile)).to.equal(process.pid)
      await claimed.release()
    })

    it('ignores a pid that now belongs to another program @slow', async function () {
      if (process.platform !== 'linux') this.skip()
      const child: ChildProcess = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)'])
      try {
        await writeFile(pidFile, `${child.pid}\n`)
        expect(await lockHolderPid(pidFile)).to.equal(undefined)
        // Its own pid, which repeats in containers.
        await writeFile(pidFile, `${process.pid}\n`)
        await (await acquirePidFile(pidFile, systemRandom)).release()
      } finally {
        child.kill('SIGKILL')
      }
    })

    it('keeps a file that another process has put there', async () => {
      const mine = await acquirePidFile(pidFile, systemRandom)
      await rm(pidFile)
      await writeFile(pidFile, '1\n')
      await mine.release()
      expect(await readFile(pidFile, 'utf8')).to.equal('1\n')
    })

    it('is ignored without a number', async () => {
      for (const text of ['', 'abc', '0', '-1']) {
        await writeFile(pidFile, text)
        expect(await lockHolderPid(pidFile), text).to.equal(undefined)
      }
    })
  })
})
