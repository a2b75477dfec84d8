// When files that change count as complete.
import { mkdir, mkdtemp, open, rename, rm, symlink, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { type LogFields, silentLogger } from '../../../src/base/logs/logger.ts'
import { FileWatch } from '../../../src/features/config-files/file-watch.ts'

describe('watched files', () => {
  let dir: string
  let path: string
  /** The interval between two reads. */
  let meanwhile: () => unknown
  const clock = {
    ...systemClock,
    async sleep() {
      await meanwhile()
    },
  }
  const { signal } = new AbortController()

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-watch-'))
    path = join(dir, 'kong.yml')
    await writeFile(path, 'first')
    meanwhile = () => undefined
  })
  afterEach(() => rm(dir, { recursive: true }))

  const watching = async (...names: string[]) => {
    const watch = new FileWatch(names.length > 0 ? names : [path], clock, silentLogger)
    const next = async () => (await watch.next(signal))?.map(({ bytes }) => Buffer.from(bytes).toString())
    return { next, first: await next() }
  }

  it('are delivered again once they have changed', async () => {
    const { first, next } = await watching()
    expect(first).to.deep.equal(['first'])
    const steps = [
      () => utimes(path, 0, 0),
      async () => {
        await writeFile(join(dir, 'new'), 'second')
        await rename(join(dir, 'new'), path)
      },
    ]
    meanwhile = () => steps.shift()?.()
    expect(await next()).to.deep.equal(['second'])
    expect(steps).to.be.empty
  })

  it('are not delivered while a process writes them, however long it pauses @slow', async function () {
    if (process.platform !== 'linux') this.skip()
    const { next } = await watching()
    const file = await open(path, 'w')
    await file.write('half')
    let reads = 0
    meanwhile = async () => {
      if (++reads < 5) return
      if (reads === 5) await file.write(' and half')
      if (reads === 8) await file.close()
    }
    expect(await next()).to.deep.equal(['half and half'])
    expect(reads).to.be.at.least(8)
  })

  it('are not delivered while they grow @slow', async () => {
    const { next } = await watching()
    let text = ''
    meanwhile = async () => {
      if (text.length === 5) return
      text += 'x'
      await writeFile(path, text)
    }
    expect(await next()).to.deep.equal(['xxxxx'])
  })

  it('may be in a folder that is swapped, as Kubernetes does it @slow', async () => {
    const point = async (version: string) => {
      await mkdir(join(dir, `..${version}`))
      await writeFile(join(dir, `..${version}`, 'mounted.yml'), version)
      await symlink(`..${version}`, join(dir, '..new'))
      await rename(join(dir, '..new'), join(dir, '..data'))
    }
    await rm(path)
    await point('one')
    await symlink('..data/mounted.yml', join(dir, 'mounted.yml'))
    const { first, next } = await watching(dir)
    expect(first).to.deep.equal(['one'])
    const steps = [() => point('two')]
    meanwhile = () => steps.shift()?.()
    expect(await next()).to.deep.equal(['two'])
  })

  it('cause one log line if they are bind-mounted individually and replaced on the host @slow', async function () {
    if (process.platform !== 'linux') this.skip()
    // Like a mount, this path leads to the file itself, not to its name.
    await using file = await open(path, 'r')
    const mounted = `/proc/self/fd/${file.fd}`
    const replaced: unknown[] = []
    const logger = { ...silentLogger, warn: (_: string, fields?: LogFields) => replaced.push(fields?.file) }
    const watch = new FileWatch([mounted], clock, logger)
    await watch.next(signal)
    await writeFile(path, 'written in place')
    expect(String((await watch.next(signal))?.[0]?.bytes)).to.equal('written in place')
    expect(replaced).to.deep.equal([])

    await writeFile(join(dir, 'new'), 'replaced')
    await rename(join(dir, 'new'), path)
    const stop = new AbortController()
    let reads = 0
    meanwhile = () => ++reads === 5 && stop.abort()
    expect(await watch.next(stop.signal)).to.equal(undefined)
    expect(replaced).to.deep.equal([mounted])
  })

  it('are reported missing once, and delivered when they reappear @slow', async () => {
    const { next } = await watching()
    await rm(path)
    expect(await next().catch(({ message }) => message)).to.equal(`${path} does not exist`)
    let reads = 0
    meanwhile = () => ++reads === 3 && writeFile(path, 'first')
    expect(await next()).to.deep.equal(['first'])
  })
})
