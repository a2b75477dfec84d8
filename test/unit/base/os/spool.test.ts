import { mkdtemp, readdir, readFile, readlink, rm, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect } from 'chai'
import fc from 'fast-check'
import { ContainerMemory } from '../../../../src/base/os/container-memory.ts'
import { ExternalSort } from '../../../../src/base/os/external-sort.ts'
import { Spool } from '../../../../src/base/os/spool.ts'

const texts = Array.from({ length: 4 }, (_, i) => `secret ${i} ü😀\n`.repeat(100_000))

const collect = (parts: AsyncIterable<unknown>) => Readable.from(parts).toArray()

describe('a spool', () => {
  let dir: string

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-spools-'))
  })
  afterEach(() => rm(dir, { recursive: true }))

  async function filled(place = dir, limitMb = 256, usedMb = 0): Promise<Spool> {
    const sizes = { limitBytes: limitMb * 2 ** 20, usedBytes: usedMb * 2 ** 20 }
    const spool = new Spool(place, { read: () => ({ ...new ContainerMemory().read(), ...sizes }) })
    for (const text of texts) await spool.add(text)
    return spool
  }

  /** The file has no name, so only Linux's /proc leads to it. */
  async function openFiles(): Promise<string[]> {
    const paths = (await readdir('/proc/self/fd')).map((fd) => `/proc/self/fd/${fd}`)
    const targets = await Promise.all(paths.map((path) => readlink(path).catch(() => '')))
    return paths.filter((_, i) => targets[i]?.startsWith(dir))
  }

  it('returns its strings and their size, and leaves no file behind', async () => {
    await using spool = await filled()
    expect((await collect(spool.read())).join('') === texts.join('')).to.equal(true)
    expect(spool.bytes).to.equal(Buffer.byteLength(texts.join('')))
    expect(await readdir(dir)).to.deep.equal([])
  })

  it('returns a range of its strings', async () => {
    await using spool = new Spool(dir)
    for (const text of 'abcd') await spool.add(text)
    expect([spool.count, await collect(spool.read(1, 3))]).to.deep.equal([4, ['b', 'c']])
  })

  it('opens one file for more than 2 MB, and closes it at the end', async function () {
    if (process.platform !== 'linux') this.skip()
    const counts = []
    {
      await using spool = new Spool(dir)
      for (const text of ['x'.repeat(2 * 2 ** 20), 'y', 'z']) {
        await spool.add(text)
        counts.push((await openFiles()).length)
      }
    }
    expect([counts, await openFiles()]).to.deep.equal([[0, 1, 1], []])
  })

  it('writes no plaintext, and detects a truncated file', async function () {
    if (process.platform !== 'linux') this.skip()
    await using spool = await filled()
    const [path = ''] = await openFiles()
    const content = await readFile(path)
    expect([content.length > 4e6, content.includes('secret')]).to.deep.equal([true, false])
    await truncate(path, content.length - 1000)
    expect(await collect(spool.read()).catch((error) => error)).to.be.an('error')
  })

  it('writes equal strings as different bytes', async function () {
    if (process.platform !== 'linux') this.skip()
    await using spool = new Spool(dir)
    for (let i = 0; i < 2; i++) await spool.add('x'.repeat(3e6))
    const content = await readFile((await openFiles())[0] as string)
    expect(content.indexOf(content.subarray(0, 32), 1)).to.equal(-1)
  })

  it('keeps its strings in memory if it cannot write to its directory', async () => {
    await using spool = await filled(join(dir, 'absent'))
    expect((await collect(spool.read())).join('') === texts.join('')).to.equal(true)
  })

  it('reports the directory that it cannot write to if memory is low too', async () => {
    const error = await filled(join(dir, 'absent'), 32).catch((error) => error)
    expect(error).to.include({ code: 'spool-failed' })
    expect(error.message).to.include(join(dir, 'absent'))
  })

  it('keeps no strings in the memory of a container that is nearly full', async () => {
    const error = await filled(join(dir, 'absent'), 256, 240).catch((error) => error)
    expect(error).to.include({ code: 'spool-failed' })
  })

  it('lets a sort merge several runs, with duplicates and in the order of UTF-16 @slow', async () => {
    const starts = fc.sample(fc.string({ unit: fc.constantFrom(...'ab\x01ü\uffff😀'), maxLength: 6 }), 5000)
    const records = starts.map((start) => start + 'x'.repeat(2500))
    await using sort = new ExternalSort(dir)
    for (const record of records) await sort.add([record])
    const sorted = (await collect(sort.sorted())).flat()
    expect(sorted.join() === records.sort().join()).to.equal(true)
  })
})
