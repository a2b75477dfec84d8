import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { cpuLimit } from '../../../../src/base/os/cpu-limit.ts'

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

async function limitWith(files: Readonly<Record<string, string>>): Promise<number | undefined> {
  const root = await mkdtemp(join(tmpdir(), 'troop-cgroup-'))
  try {
    await mkdir(join(root, 'cpu'))
    for (const [name, text] of Object.entries(files)) await writeFile(join(root, name), `${text}\n`)
    return cpuLimit(root)
  } finally {
    await rm(root, { recursive: true })
  }
}
