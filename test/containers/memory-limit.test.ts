// Nodes in a control group that limits their memory, as a container or a unit of systemd does.
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { CommandLine } from '../support/cli/command-line.ts'
import { troopProgram } from '../support/node/bundle.ts'
import { limitMemory, requireMemoryLimits } from '../support/node/memory-limit.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { type NodeProcess, send } from '../support/node/node-process.ts'
import { memoryOf } from '../support/usage.ts'

/** Reports the semi-space size of its worker, and allocates as much memory as a request specifies. */
const plugin = `
  import { getHeapStatistics } from 'node:v8'
  import { resourceLimits } from 'node:worker_threads'
  import { definePlugin } from 'troop'
  export const plugin = definePlugin({
    name: 'heap',
    phases: {
      access(request) {
        if (request.headers.has('x-grow')) globalThis.kept = Buffer.alloc(Number(request.headers.get('x-grow')), 1)
        const youngMb = getHeapStatistics().heap_size_limit / 2 ** 20 - resourceLimits.maxOldGenerationSizeMb
        return { status: 200, body: { semiSpaceMb: Math.round(youngMb / 3) } }
      },
    },
  })`

describe('a node under a memory limit', () => {
  let releases: AsyncDisposableStack
  let group: NodeGroup
  let line: CommandLine
  let settings: { custom_plugins: string[]; workers: string }

  before(async function () {
    requireMemoryLimits(this)
    group = await NodeGroup.make()
    line = await CommandLine.on(group.database)
    settings = { custom_plugins: [join(line.dir, 'heap.mjs')], workers: 'auto' }
    await writeFile(join(line.dir, 'heap.mjs'), plugin)
    const node = await group.start(settings)
    await node.askGateway('POST', '/routes', { paths: ['/'] })
    await node.askGateway('POST', '/plugins', { name: 'heap' })
    await stop(node)
  })
  beforeEach(() => {
    releases = new AsyncDisposableStack()
  })
  afterEach(() => releases?.disposeAsync())
  after(async () => {
    await line?.remove()
    await group?.remove()
  })

  async function stop(node: NodeProcess) {
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
  }

  const within = async (limitMb: number) => (await limitMemory(limitMb * 2 ** 20, releases)) as string[]

  async function startWithin(limitMb: number, env = {}) {
    const node = await group.start(settings, { through: await within(limitMb), env })
    releases.defer(() => stop(node))
    return node
  }

  async function troopWithin(through: string[], ...words: string[]) {
    const [shell = '', ...args] = [
      ...through,
      process.execPath,
      troopProgram,
      ...words,
      '-c',
      line.configPath,
    ]
    return (await promisify(execFile)(shell, args)).stdout
  }

  async function sizesOf(proxy: string, admin: string) {
    const { workers, memory_cache_size } = (await send('GET', `${admin}/`)).body.configuration
    return { ...(await send('GET', `${proxy}/`)).body, workers, cacheMb: memory_cache_size }
  }

  const small = { semiSpaceMb: 4, workers: 1, cacheMb: 10 }

  it('sizes its heaps and caches in the foreground', async () => {
    const node = await startWithin(256)
    expect(await sizesOf(node.proxy, node.admin)).to.deep.equal(small)
    const larger = await startWithin(1024)
    expect(await sizesOf(larger.proxy, larger.admin)).to.include({ semiSpaceMb: 8, cacheMb: 128 })
  })

  it('sizes its heaps and caches in the background, and keeps the sizes after a reload and a restart', async () => {
    const through = await within(256)
    releases.defer(async () => void (await line.troop('stop')))
    await line.configure(settings)
    for (const command of ['start', 'reload', 'restart']) {
      await troopWithin(through, command)
      const { proxy_listen: proxy, admin_api_listen: admin } = (await line.status()).status.listeners
      expect(await sizesOf(`http://${proxy}`, `http://${admin}`), command).to.deep.equal(small)
    }
  })

  it("respects the user's own memory flags and variables", async () => {
    const node = await startWithin(256, {
      NODE_OPTIONS: '--max-semi-space-size=16',
      TROOP_MEMORY_CACHE_SIZE: '32',
    })
    expect(await sizesOf(node.proxy, node.admin)).to.include({ semiSpaceMb: 16, cacheMb: 32 })
  })

  it('passes troop check with a warning if its settings cannot fit', async () => {
    await line.configure({ workers: 4 })
    expect(await troopWithin(await within(256), 'check')).to.match(
      /\[WARN\] workers: memory is limited to 256 MB/,
    )
  })

  it('survives a configuration file whose child process runs out of memory', async () => {
    const node = await startWithin(256)
    const lackingMb = Math.round(200 - (await memoryOf(node.pid)).anonymousMb)
    await node.call('/', { headers: { 'x-grow': String(lackingMb * 2 ** 20) } })
    const file = join(line.dir, 'large.json')
    const services = Array.from({ length: 10_000 }, (_, i) => ({ name: `s${i}`, host: 'large.test' }))
    await writeFile(file, JSON.stringify({ _format_version: '3.0', services }))
    const words = [troopProgram, 'config', 'apply', file, '-c', node.configPath]
    const failure = await promisify(execFile)(process.execPath, words).catch((error) => error)
    expect(failure.code).to.be.above(0)
    expect((await node.call('/')).status).to.equal(200)
  })

  it('warns when the memory is nearly used up', async () => {
    const node = await startWithin(1024)
    const lackingMb = Math.round(995 - (await memoryOf(node.pid)).anonymousMb)
    await node.call('/', { headers: { 'x-grow': String(lackingMb * 2 ** 20) } })
    await node.logged(/the memory is nearly used up/)
  })
})
