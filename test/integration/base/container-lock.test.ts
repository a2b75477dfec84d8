import { spawn } from 'node:child_process'
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ContainerLock, lockHolder } from '../../../src/base/os/container-lock.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { nextEvent, until } from '../../support/wait.ts'

describe('a lock across containers', () => {
  let dir: string
  let path: string

  before(function () {
    requireProgram(this, 'flock')
  })
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-lock-'))
    path = join(dir, 'lock')
  })
  afterEach(() => rm(dir, { recursive: true }))

  const acquire = async () => (await ContainerLock.acquire(path)) ?? expect.fail('the lock is held')

  it('is granted to exactly one of many callers, while others check it @slow', async () => {
    for (let round = 0; round < 5; round++) {
      // In odd rounds, a killed holder has left its file.
      if (round % 2 === 1) await (await acquire()).close()
      const tests = [1, 2].map(() => lockHolder(path))
      const locks = await Promise.all([1, 2, 3, 4].map(() => ContainerLock.acquire(path)))
      await Promise.all(tests)
      const won = locks.filter((lock) => lock !== undefined)
      expect(won).to.have.length(1)
      await won[0]?.release()
      expect(await readdir(dir)).to.deep.equal([])
    }
  })

  it('is kept when its holder reads the file', async () => {
    const lock = await acquire()
    await readFile(path)
    expect(await lockHolder(path)).to.deep.equal({
      hostName: hostname(),
      sharesPids: true,
      sharesNetwork: true,
    })
    await lock.release()
  })

  it('recognises a holder on this machine that sees another boot id, and one on another machine', async () => {
    const lock = await acquire()
    const bootId = (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()
    const place = (await readFile(path, 'utf8')).replaceAll(bootId, 'unknown')
    await writeFile(path, place)
    expect(await lockHolder(path)).to.include({ sharesPids: true, sharesNetwork: true })
    await writeFile(path, place.replace(hostname(), 'another machine'))
    expect(await lockHolder(path)).to.include({ sharesPids: false, sharesNetwork: false })
    await lock.release()
  })

  it('lasts until the last process that has inherited it is killed @slow', async () => {
    const lock = await acquire()
    const parent = spawn('sh', ['-c', 'sleep 300 & echo $!'], {
      stdio: ['ignore', 'pipe', 'inherit', lock.descriptor],
    })
    const [[pid]] = await Promise.all([
      nextEvent(parent.stdout as NodeJS.ReadableStream, 'data'),
      nextEvent(parent, 'exit'),
    ])
    await lock.close()
    const second = await ContainerLock.acquire(path)
    process.kill(Number(pid), 'SIGKILL')
    expect(second).to.equal(undefined)
    await until(async () => !(await lockHolder(path)))
    await (await acquire()).release()
  })

  it('is not inherited by other child processes', async () => {
    const lock = await acquire()
    const child = spawn('sleep', ['300'], { stdio: 'ignore' })
    await lock.close()
    const holder = await lockHolder(path)
    child.kill()
    expect(holder).to.equal(undefined)
  })

  it("takes over the file that another user's killed process has left", async function () {
    if (process.getuid?.() !== 0) return this.skip()
    await chmod(dir, 0o777)
    await writeFile(path, 'other\npids\nnetwork\n')
    await chmod(path, 0o644)
    process.seteuid?.(65534)
    const lock = await acquire().finally(() => process.seteuid?.(0))
    expect(await lockHolder(path)).to.include({ sharesPids: true })
    await lock.release()
  })
})
