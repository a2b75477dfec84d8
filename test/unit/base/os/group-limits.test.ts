import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import { cpuLimit, groupUse, memoryGroups } from '../../../../src/base/os/group-limits.ts'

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

describe('the memory usage of a control group', () => {
  const useWith = (version: 1 | 2, files: Files) =>
    withFiles(files, (dir) => groupUse({ dir, version, limitBytes: 1 }))
  const common = 'anon 1000\nfile 90000\nshmem 200\nsock 30\nsock_throttled 7\nslab_reclaimable 5000\n'

  it('leaves out the page cache and the caches of the kernel in version 2', async () => {
    const use = await useWith(2, { 'memory.stat': `${common}kernel 5004\nkernel_stack 1` })
    expect(use).to.deep.equal({ bytes: 1234, sharedBytes: 200, socketBytes: 30 })
  })

  it('adds up the memory of the kernel before Linux 5.18', async () => {
    const parts = 'kernel_stack 1\npagetables 1\npercpu 1\nslab_unreclaimable 1'
    expect(await useWith(2, { 'memory.stat': common + parts })).to.include({ bytes: 1234 })
  })

  it('includes the groups below it in version 1', async () => {
    const files = {
      'memory.stat': 'rss 1\ntotal_cache 90000\ntotal_rss 1000\ntotal_rss_huge 500\ntotal_shmem 200',
      'memory.kmem.tcp.usage_in_bytes': '30',
      'memory.kmem.usage_in_bytes': '4',
    }
    expect(await useWith(1, files)).to.deep.equal({
      bytes: 1230,
      sharedBytes: 200,
      socketBytes: 30,
      kernelBytesMax: 4,
    })
  })

  it('counts a ramfs, but does not count a tmpfs without swap or locked memory twice', async () => {
    const sharedWith = async (version: 1 | 2, statistics: string) =>
      (await useWith(version, { 'memory.stat': statistics }))?.sharedBytes
    const cache = 'anon 1000\nshmem 200\nactive_file 30\ninactive_file 20\n'
    expect(await sharedWith(2, `${cache}file 250\nunevictable 200`)).to.equal(200)
    expect(await sharedWith(2, `${cache}file 257\nunevictable 7`)).to.equal(207)
    expect(await sharedWith(2, `${cache}file 257\nunevictable 1207`)).to.equal(207)
    const version1 = 'total_rss 1000\ntotal_shmem 200\ntotal_active_file 30\ntotal_inactive_file 20\n'
    expect(await sharedWith(1, `${version1}total_cache 257\ntotal_unevictable 207`)).to.equal(207)
  })

  it('is unknown without statistics', async () => {
    expect([await useWith(1, {}), await useWith(2, {})]).to.deep.equal([undefined, undefined])
  })
})

describe('the memory limit', () => {
  const bytesWith = (membership: string, files: Files) =>
    withFiles(files, (root) => Math.min(...memoryGroups(root, membership).map((group) => group.limitBytes)))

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
