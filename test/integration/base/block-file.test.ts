// The temporary file for bodies, as the system shows it in /proc.
import { existsSync, readdirSync, readlinkSync, statSync } from 'node:fs'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir, totalmem } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BlockFile, blockBytes } from '../../../src/base/os/block-file.ts'
import { ContainerMemory } from '../../../src/base/os/container-memory.ts'
import { bodyCapacityOf } from '../../../src/node/workers/body-capacity.ts'
import { eventually } from '../../support/wait.ts'

describe('the temporary file for bodies', () => {
  let folder: string
  before(function () {
    if (process.platform !== 'linux') this.skip()
  })
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-blocks-'))
  })
  afterEach(() => rm(folder, { recursive: true }))

  function openFiles() {
    return readdirSync('/proc/self/fd').flatMap((fd) => {
      try {
        const { mode, size, nlink } = statSync(`/proc/self/fd/${fd}`)
        return readlinkSync(`/proc/self/fd/${fd}`).startsWith(folder)
          ? [{ mode: mode & 0o777, size, nlink }]
          : []
      } catch {
        // The descriptor was closed meanwhile.
        return []
      }
    })
  }

  it('takes one descriptor, has no name, is private, and shrinks until it is closed', async () => {
    const file = new BlockFile(() => join(folder, 'file'))
    await Promise.all([1, 2, 3].map(() => file.write(file.allocate(), 0, [Buffer.alloc(blockBytes)])))
    file.free([1, 2])
    await file.write(file.allocate(), 0, [Buffer.from('new')])
    expect(openFiles()).deep.equal([{ mode: 0o600, size: blockBytes + 3, nlink: 0 }])
    file.free([0, 1])
    await eventually(() => expect(openFiles()).deep.equal([]))
  })

  it('is opened again after a failure', async () => {
    const file = new BlockFile(() => join(folder, 'late', 'file'))
    const block = file.allocate()
    const write = () => file.write(block, 0, [Buffer.from('a')]).catch(({ code }) => code)
    expect(await write()).equal('ENOENT')
    await mkdir(join(folder, 'late'))
    expect(await write()).equal(undefined)
    file.free([block])
  })

  const roomIn = (working_dir: string, given?: number) =>
    bodyCapacityOf(
      { working_dir, workers: 1, 'proxy.body_budget': 1000, 'proxy.body_disk_budget': given },
      () => new ContainerMemory().read(),
    )

  it('is also used on a tmpfs, within the memory limit', async function () {
    if (!existsSync('/dev/shm')) this.skip()
    const own = await mkdtemp('/dev/shm/troop-blocks-')
    try {
      const { space, uploadBytesMax } = roomIn(own, 5000)
      expect({ ...space, uploadBytesMax }).include({ isMemory: true, shareBytes: 1000, uploadBytesMax: 5000 })
      expect([await space.admits(false, 1, 1), await space.admits(false, 1, totalmem())]).deep.equal([
        true,
        false,
      ])
    } finally {
      await rm(own, { recursive: true })
    }
  })
})
