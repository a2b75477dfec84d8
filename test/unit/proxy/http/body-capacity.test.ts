// The memory and disk space for bodies that can stream, and for bodies that cannot.
import { expect } from 'chai'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import { blockBytes } from '../../../../src/base/os/block-file.ts'
import { bodyProblems } from '../../../../src/features/problems/body-problems.ts'
import { spaceRule } from '../../../../src/node/workers/body-capacity.ts'
import type { BodyBudgetSpent } from '../../../../src/plugins/api/body-hold.ts'
import { BodyAccount } from '../../../../src/proxy/http/body-account.ts'
import { BodyBudget, type DiskSpace } from '../../../../src/proxy/http/body-budget.ts'
import { DiskCrowded } from '../../../../src/proxy/http/body-disk.ts'
import { BodyStore, type Intake } from '../../../../src/proxy/http/body-store.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { MemoryFile } from '../../../support/proxy/memory-file.ts'

const block = Buffer.alloc(blockBytes)

/** All amounts are blocks. */
function workerWith(memory: number, disk: number, space?: Partial<DiskSpace>) {
  const [clock, counters, file] = [new ManualClock(), new ProxyCounters(), new MemoryFile(64)]
  const uploadBytesMax = disk * blockBytes
  const roomy = {
    shareBytes: uploadBytesMax,
    isMemory: false,
    streamableFile: file,
    admits: async () => true,
  }
  const room = { bytesMax: memory * blockBytes, uploadBytesMax, space: { ...roomy, ...space } }
  const budget = new BodyBudget({ ...room, file, clock, counters })
  clock.advance(1)

  /** Adds blocks to a new body until one does not fit. */
  async function fill(canStream: boolean, route = 'a', memoryMax = 0) {
    const store = new BodyStore({ holdBody: () => new BodyAccount(budget, route).hold() })
    const errors: BodyBudgetSpent[] = []
    const sizes = { memoryBytesMax: memoryMax * blockBytes, declaredBytes: 0 }
    const intake: Intake = {
      canStream,
      ...sizes,
      pause() {},
      resume() {},
      onNoCapacity: (error) => errors.push(error),
    }
    while (errors.length === 0) {
      store.add(block)
      store.findSpace(intake)
      await yieldToEventLoop()
    }
    return { held: store.bytes / blockBytes - 1, isCrowded: errors[0]?.cause instanceof DiskCrowded }
  }
  const problems = () => bodyProblems((lack) => counters.get(lack), clock.now()).map(({ id }) => id)
  return { clock, counters, file, budget, fill, problems }
}

describe('the memory and disk space for bodies', () => {
  it('gives only spare memory to bodies that can stream, and the entire budget to the other bodies', async () => {
    const { fill, counters, budget } = workerWith(16, 0)
    expect(await fill(true, 'a', 100)).include({ held: 4 })
    expect([counters.get('bodiesWaiting'), counters.get('bodiesRefused')]).deep.equal([0, 0])
    const needsBudget = () => new BodyAccount(budget, 'a').hold().needNow(16 * blockBytes)
    // The second body overdraws.
    expect([needsBudget(), needsBudget(), needsBudget()]).deep.equal([true, true, false])
  })

  it('leaves the disk budget to bodies that cannot stream, and bounds all', async () => {
    const { fill, counters, problems } = workerWith(0, 40)
    for (const route of 'abcd') await fill(true, route)
    expect([counters.get('diskBodyBytes') / blockBytes, problems()]).deep.equal([10, []])
    expect(await fill(false)).include({ held: 40 })
    expect(await fill(false, 'b')).deep.equal({ held: 0, isCrowded: true })
    expect(problems()).deep.equal(['proxy.body_disk_budget'])
  })

  it("lets only a body that cannot stream exceed the worker's share, and does not reject it for that", async () => {
    const admits = async (_canStream: boolean, heldBytes: number) => heldBytes <= 20 * blockBytes
    const { fill, problems } = workerWith(0, Number.POSITIVE_INFINITY, { shareBytes: 8 * blockBytes, admits })
    expect(await fill(true)).include({ held: 8 })
    for (const route of 'ab') expect(await fill(false, route)).deep.equal({ held: 20, isCrowded: false })
    expect(problems()).deep.equal(['working_dir'])
  })

  it('holds a body in memory if it does not fit on a full tmpfs', async () => {
    const { fill } = workerWith(16, 16, { isMemory: true, admits: async () => false })
    expect(await fill(false, 'a', 2)).deep.equal({ held: 16, isCrowded: false })
  })

  it('warns of a read-only disk for five minutes', async () => {
    const { fill, file, clock, problems } = workerWith(0, 40)
    file.fault = 'EROFS'
    await fill(true)
    clock.advance(299_000)
    expect(problems()).deep.equal(['working_dir'])
    clock.advance(1000)
    expect(problems()).deep.equal([])
  })
})

describe('the free disk space for bodies', () => {
  const step = 16 * 2 ** 20

  /** Two workers have shares of 1 GiB. All amounts are MiB. */
  function diskOf(size: number) {
    const disk = { free: size, fill }
    const admits = spaceRule(async () => disk.free * 2 ** 20, size * 2 ** 20, 2 ** 31)
    async function fill(canStream: boolean): Promise<number> {
      const before = disk.free
      for (let held = step; await admits(canStream, held, step); held += step) disk.free -= 16
      return before - disk.free
    }
    return disk
  }

  it('can all go to one route, except for a reserve for other routes and one for the local copy', async () => {
    const disk = diskOf(10_240)
    expect(await disk.fill(false)).equal(8192)
    expect(await disk.fill(false)).above(256)
    for (let i = 0; i < 100; i++) await disk.fill(false)
    expect(disk.free).at.least(1024)
  })

  it('keeps half of a small disk for bodies that cannot stream', async () => {
    const disk = diskOf(1600)
    expect([await disk.fill(true), await disk.fill(false)]).deep.equal([160, 800])
  })

  it('grows again on a disk that was full at the start', async () => {
    const disk = diskOf(0)
    expect(await disk.fill(false)).equal(0)
    disk.free = 1600
    expect(await disk.fill(false)).equal(960)
  })
})
