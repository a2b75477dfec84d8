import { type ChildProcess, spawn } from 'node:child_process'
import fs, { closeSync, openSync } from 'node:fs'
import { chmod, chown, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { lockHolderPid, PidLockFile, takeoverLockPath } from '../../../src/base/os/pid-lock-file.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { nextEvent } from '../../support/wait.ts'

const processes = 6
const rounds = 25

/**
 * A script that tries to lock the path that it receives, reports whether it won, and unlocks it on `release`.
 */
const claimant = `
  import { PidLockFile } from './src/base/os/pid-lock-file.ts'
  import { systemRandom } from './src/base/random.ts'
  let claim
  process.on('message', async (message) => {
    if (message === 'release') await claim?.release()
    else claim = await PidLockFile.acquire(message, systemRandom)
    process.send(claim !== undefined)
  })
  process.send('ready')`

describe('pid lock file', () => {
  let dir: string
  let path: string
  let dead: number
  const children: ChildProcess[] = []

  before(async () => {
    const child = spawn(process.execPath, ['--version'], { stdio: 'ignore' })
    await nextEvent(child, 'exit')
    dead = child.pid as number
    for (let i = 0; i < processes; i++) {
      children.push(
        spawn(process.execPath, ['--input-type=module-typescript', '--eval', claimant], {
          stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
        }),
      )
    }
    await Promise.all(children.map((child) => nextEvent(child, 'message')))
  })

  after(() => {
    for (const child of children) child.kill('SIGKILL')
  })

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-claim-'))
    path = join(dir, 'claim')
  })
  afterEach(() => rm(dir, { recursive: true }))

  it('recognises a lock holder with Linux capabilities, whose file descriptors are hidden', async function () {
    if (process.getuid?.() !== 0) return this.skip()
    const nobody = 65534
    const capability = ['--inh-caps', '+net_bind_service', '--ambient-caps', '+net_bind_service']
    const words = ['--reuid', `${nobody}`, '--regid', `${nobody}`, '--clear-groups', ...capability]
    const hold = 'echo $$ >&3; echo held; exec sleep 60'
    const stdio = ['ignore', 'pipe', 'inherit', openSync(path, 'a', 0o644)] as const
    await chmod(dir, 0o755)
    await chown(path, nobody, nobody)
    const holder = spawn(requireProgram(this, 'setpriv'), [...words, 'sh', '-c', hold], { stdio: [...stdio] })
    closeSync(stdio[3])
    await nextEvent(holder.stdout as NodeJS.ReadableStream, 'data')
    process.setegid?.(nobody)
    process.seteuid?.(nobody)
    try {
      expect(await lockHolderPid(path)).to.equal(holder.pid)
    } finally {
      process.seteuid?.(0)
      process.setegid?.(0)
      holder.kill('SIGKILL')
    }
  })

  it('reports a file system without hard links', async () => {
    const { link } = fs.promises
    fs.promises.link = () => Promise.reject(Object.assign(new Error('not permitted'), { code: 'EPERM' }))
    syncBuiltinESMExports()
    try {
      const error = await PidLockFile.acquire(path, systemRandom).catch((thrown) => thrown)
      expect(error).to.include({ code: 'links-missing' })
      expect(error.hint).to.match(/working_dir/)
      expect(await readdir(dir)).to.deep.equal([])
    } finally {
      fs.promises.link = link
      syncBuiltinESMExports()
    }
  })

  async function tell(message: string): Promise<boolean[]> {
    const answers = children.map((child) => nextEvent(child, 'message'))
    for (const child of children) child.send(message)
    return (await Promise.all(answers)).map(([answer]) => answer)
  }

  /** How many of the processes won, round by round. */
  async function race(prepare: () => Promise<unknown>): Promise<number[]> {
    const winners: number[] = []
    for (let round = 0; round < rounds; round++) {
      await prepare()
      winners.push((await tell(path)).filter(Boolean).length)
      await tell('release')
    }
    return winners
  }

  const leave = (file: string) => writeFile(file, `${dead}\n`)
  const oneEach = Array(rounds).fill(1)

  it('grants a lock to exactly one of many processes @slow', async () => {
    expect(await race(async () => {})).to.deep.equal(oneEach)
    expect(await readdir(dir)).to.deep.equal([])
  })

  it('grants the lock of a dead process to exactly one of many @slow', async () => {
    expect(await race(() => leave(path))).to.deep.equal(oneEach)
    expect(await readdir(dir)).to.deep.equal([])
  })

  it('takes over the lock of a dead process although an earlier takeover died halfway @slow', async () => {
    const both = () => Promise.all([leave(path), leave(takeoverLockPath(path))])
    expect(await race(both)).to.deep.equal(oneEach)
    expect(await readdir(dir)).to.deep.equal([])
  })

  it('grants a lock once within a process that has the pid of the dead holder', async () => {
    await writeFile(path, `${process.pid}\n`)
    const claims = await Promise.all([1, 2, 3, 4].map(() => PidLockFile.acquire(path, systemRandom)))
    const won = claims.filter((claim) => claim !== undefined)
    expect(won).to.have.length(1)
    await won[0]?.release()
  })

  it('does not mistake a process that only reads the lock file for its holder', async () => {
    await leave(path)
    expect(await lockHolderPid(path)).to.equal(undefined)
    const claim = await PidLockFile.acquire(path, systemRandom)
    expect(await lockHolderPid(path)).to.equal(process.pid)
    await claim?.release()
    expect(await lockHolderPid(path)).to.equal(undefined)
  })
})
