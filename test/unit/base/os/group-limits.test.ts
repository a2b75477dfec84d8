import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import { cpuLimit, groupMemoryBytes, groupSocketBytes } from '../../../../src/base/os/group-limits.ts'

describe('the CPU limit', () => {
  it('is read from control groups of version 2', async () => {
    expect(await limitWith({ 'cpu.max': '50000 100000' })).to.equal(0.5)
    expect(await limitWith({ 'cpu.max': 'max 100000' })).to.equal(undefined)
  })

  it('is read from control groups of version 1', async () => {
    const period = { 'cpu/cpu.cfs_period_us': '100000' }
    expect(await limitWith({ ...period, 'cpu/cpu.cfs_quota_us': '300000' })).to.equal(3)
    expect(await limitWith({ ...period, 'cpu/cpu.cfs_quota_us': '-1' })).to.equal(undefined)
  })

  it('is unknown without control groups', async () => {
    expect(await limitWith({})).to.equal(undefined)
  })
})

describe('the socket buffers of a group', () => {
  const bytesWith = (membership: string, files: Files) =>
    withFiles(files, (root) => groupSocketBytes(root, membership)())

  it('are read from the statistics of version 2, also if the group is mounted as the root', async () => {
    const stat = 'anon 5\nsock 4096\nsock_throttled 7'
    expect(await bytesWith('0::/a', { 'a/memory.stat': stat, 'memory.stat': 'sock 1' })).to.equal(4096)
    expect(await bytesWith('0::/kubepods/a', { 'memory.stat': stat })).to.equal(4096)
  })

  it('are read from their own file in version 1, and are 0 without a group', async () => {
    expect(await bytesWith('4:memory:/a', { 'memory/a/memory.kmem.tcp.usage_in_bytes': '8192' })).to.equal(
      8192,
    )
    expect(await bytesWith('', {})).to.equal(0)
  })
})

describe('the memory limit', () => {
  const bytesWith = (membership: string, files: Files) =>
    withFiles(files, (root) => groupMemoryBytes(root, membership))

  it('is the lowest one above the process in version 2', async () => {
    const own = '0::/a.slice/troop.service'
    const files = { 'a.slice/troop.service/memory.max': 'max', 'b.slice/memory.max': '1' }
    expect(await bytesWith(own, files)).to.equal(Infinity)
    expect(await bytesWith(own, { ...files, 'a.slice/memory.max': '500' })).to.equal(500)
    expect(await bytesWith(own, { 'memory.max': '500', 'a.slice/memory.high': '400' })).to.equal(400)
  })

  it('is the lowest one above the process in version 1', async () => {
    const files = { 'memory/a/memory.limit_in_bytes': '500', 'memory/a/b/memory.limit_in_bytes': '900' }
    expect(await bytesWith('5:cpu:/\n4:memory:/a/b\n0::/', files)).to.equal(500)
  })

  it('is inherited from a group that a container of version 1 cannot see', async () => {
    const files = {
      'memory/memory.limit_in_bytes': '9223372036854771712',
      'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 500\nhierarchical_memsw_limit 900',
    }
    expect(await bytesWith('4:memory:/ecs/task/container', files)).to.equal(500)
  })

  it('is infinite without control groups', async () => {
    expect(await bytesWith('', {})).to.equal(Infinity)
  })
})

type Files = Readonly<Record<string, string>>

function limitWith(files: Files): Promise<number | undefined> {
  return withFiles(files, cpuLimit)
}

async function withFiles<T>(files: Files, read: (root: string) => T): Promise<T> {
  const root = await mkdtemp(join(tmpdir(), 'troop-cgroup-'))
  try {
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(join(root, name)), { recursive: true })
      await writeFile(join(root, name), `${text}\n`)
    }
    return read(root)
  } finally {
    await rm(root, { recursive: true })
  }
}
