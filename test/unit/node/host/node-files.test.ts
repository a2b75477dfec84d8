import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { codeOf } from '../../../../src/base/errors.ts'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { generateToken, readControlAccess, writeControlAccess } from '../../../../src/node/control/token.ts'
import { NodeClient } from '../../../../src/node/host/node-client.ts'
import { NodeFiles } from '../../../../src/node/host/node-files.ts'
import { type WorkingDir, workingDirAt } from '../../../../src/node/host/working-dir.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { collect } from '../../../support/proxy/gateway.ts'
import { until } from '../../../support/wait.ts'

describe('the pid file and the control file', () => {
  const access = { address: '127.0.0.1:1', token: generateToken(systemRandom) }
  let dir: WorkingDir
  let clock: ManualClock
  let lines: { sentence: string; fields: LogFields }[]
  let files: NodeFiles

  beforeEach(async () => {
    dir = workingDirAt(await mkdtemp(join(tmpdir(), 'troop-files-')))
    clock = new ManualClock()
    lines = []
    files = await NodeFiles.acquire(dir, systemRandom)
    await files.publish(access, { clock, logger: collect(lines) })
  })
  afterEach(() => rm(dir.path, { recursive: true }))

  async function checkOnce(): Promise<void> {
    clock.advance(1000)
    await until(() => clock.pending > 0)
  }

  for (const deleted of ['lockFile', 'pidFile', 'controlFile', 'path'] as const) {
    it(`are written again after a deletion, and removed at shutdown: ${deleted}`, async () => {
      await rm(dir[deleted], { recursive: true })
      await checkOnce()
      expect((await NodeClient.find(dir.path))?.pid).equal(process.pid)
      expect(await readControlAccess(dir.controlFile)).deep.equal(access)
      await files.withdraw()
      await files.release()
      expect([await readdir(dir.path), clock.pending]).deep.equal([[], 0])
    })
  }

  it('get the control address later if the first write fails, even replacing a file that has only the id of a copy', async () => {
    await files.withdraw()
    await mkdir(dir.controlFile)
    await files.publish(access, { clock, logger: collect(lines) })
    await rm(dir.controlFile, { recursive: true })
    await writeControlAccess(dir.controlFile, { copy: 'a' }, systemRandom)
    await checkOnce()
    expect(await readControlAccess(dir.controlFile)).deep.equal(access)
    await checkOnce()
    expect(lines.map(({ sentence }) => sentence)).deep.equal([
      'commands cannot find this node',
      'commands can find this node now',
    ])
    await files.release()
  })

  it('keep a second node out although the pid file was deleted', async () => {
    await rm(dir.pidFile)
    expect(await NodeFiles.acquire(dir, systemRandom).catch(codeOf)).equal('node-running')
    await files.release()
  })

  it('are left to another node that has taken the directory @slow', async () => {
    await rm(dir.lockFile)
    await rm(dir.pidFile)
    const other = await NodeFiles.acquire(dir, systemRandom)
    const otherAccess = { ...access, address: '127.0.0.1:2' }
    await other.publish(otherAccess, { clock: new ManualClock(), logger: collect([]) })
    await checkOnce()
    expect(lines.map(({ sentence }) => sentence)).deep.equal(['commands cannot find this node'])
    await files.withdraw()
    await files.release()
    expect(await readControlAccess(dir.controlFile)).deep.equal(otherAccess)
    await other.release()
  })
})
