// The files of a crashed process, when a process whose descriptors are hidden has its pid.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chown, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ContainerLock } from '../../../src/base/os/container-lock.ts'
import { lockHolderPid, PidLockFile } from '../../../src/base/os/pid-lock-file.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { hasStalePid, pidFileIn } from '../../../src/datastore/postgres/embedded/postmaster.ts'
import { NodeFiles } from '../../../src/node/host/node-files.ts'
import { findNodePid, type WorkingDir, workingDirAt } from '../../../src/node/host/working-dir.ts'

const nobody = 65534

describe('a stale pid that a root process has reused', () => {
  let dir: WorkingDir
  let stranger: ChildProcess

  before(function () {
    if (process.platform !== 'linux' || process.getuid?.() !== 0) this.skip()
  })
  beforeEach(async () => {
    dir = workingDirAt(await mkdtemp(join(tmpdir(), 'troop-pid-')))
    await chown(dir.path, nobody, nobody)
    // With this name, the process could also be an embedded server.
    const program = join(dir.path, 'postgres')
    await symlink('/bin/sleep', program)
    stranger = spawn(program, ['300'], { stdio: 'ignore' })
    await once(stranger, 'spawn')
  })
  afterEach(async () => {
    process.seteuid?.(0)
    stranger.kill('SIGKILL')
    await rm(dir.path, { recursive: true })
  })

  it("does not count as the holder of another user's pid file", async () => {
    process.seteuid?.(nobody)
    await writeFile(dir.pidFile, `${stranger.pid}\n`)
    expect(await lockHolderPid(dir.pidFile)).to.equal(undefined)
    const lock = await PidLockFile.acquire(dir.pidFile, systemRandom)
    expect(lock).to.be.instanceOf(PidLockFile)
    await lock?.release()
  })

  it('counts as a node only while the directory is locked, although root has created the pid file @slow', async () => {
    await writeFile(dir.pidFile, `${stranger.pid}\n`)
    process.seteuid?.(nobody)
    const lock = await ContainerLock.acquire(dir.lockFile)
    expect(await findNodePid(dir)).to.equal(stranger.pid)
    await lock?.close()
    expect(await findNodePid(dir)).to.equal(undefined)
    const files = await NodeFiles.acquire(dir, systemRandom)
    expect(await findNodePid(dir)).to.equal(process.pid)
    await files.release()
  })

  it("is not mistaken for another user's embedded Postgres", async () => {
    process.seteuid?.(nobody)
    await writeFile(pidFileIn(dir.path), `${stranger.pid}\n`)
    expect(await hasStalePid(dir.path)).to.equal(true)
  })
})
