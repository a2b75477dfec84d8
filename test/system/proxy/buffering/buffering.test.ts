// Seeded bodies of all sizes pass a real node, with slow peers, aborts, retries and a disk that fails.
// TEST_SEED chooses other exchanges, and TEST_EXCHANGES their number in each test. No seed fixes the timing.
//
// Bodies of up to 16 MiB go in both directions, with both framings, over HTTP/1.1 and HTTP/2. Both ends
// compare every byte. A partial body must never be mistaken for a complete one, and the budgets and the disk
// must be empty afterward. The test requires root, `chattr` and Linux 6. Add `--timeout 0` for many
// exchanges.
import { mkdtemp, readdir, readlink, rm, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { testDatabase } from '../../../support/datastore/postgres.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { Exposition } from '../../../support/node/exposition.ts'
import { NodeProcess } from '../../../support/node/node-process.ts'
import { runProgram } from '../../../support/programs/run-program.ts'
import { eventually, inTime, until } from '../../../support/wait.ts'
import { bodyBytesMax, type Plan, planOf, uploadPauseMs } from './plan.ts'
import { type Outcome, PlannedClient } from './planned-client.ts'
import { PlannedService } from './planned-service.ts'
import { type Reception, sendBody } from './seeded-body.ts'
import { type Exchange, violationsOf } from './violations.ts'

const seed = Number(process.env.TEST_SEED ?? 1)
const exchangeCount = Number(process.env.TEST_EXCHANGES ?? 80)
const exchangesAtOnce = 16
/** The state of the disk changes after this many exchanges. */
const exchangesPerState = 20
/** Linux shows a file without a name by the number of its inode. */
const bodyFileName = /\/(#\d+|bodies\.\w+)/

describe(`buffered bodies of seed ${seed}`, () => {
  const stack = new AsyncDisposableStack()
  const service = new PlannedService()
  let node: NodeProcess
  /** The node's `working_dir`, a file system of its own. */
  let disk: string

  before(async function () {
    disk = stack.adopt(await mkdtemp(join(tmpdir(), 'troop-disk-')), (dir) => rm(dir, { recursive: true }))
    await runProgram('mount', '-t', 'tmpfs', '-o', 'size=512m', 'tmpfs', disk).catch(() => {
      console.warn('      this user may not mount a file system')
      this.skip()
    })
    stack.defer(async () => void (await runProgram('umount', disk)))
    const database = stack.adopt(await testDatabase(), (database) => database.drop())
    const proxy = { body_budget: 2 ** 24, upload_pause: `${uploadPauseMs}ms` }
    node = await NodeProcess.start(database, { working_dir: disk, proxy })
    stack.defer(() => node.remove())
    stack.defer(() => service.stop())
    await addRoutes(node, await service.start())
  })
  after(() => stack.disposeAsync())

  it('arrive unchanged and with a length while the disk has free space', async () => {
    const exchanges = await run('room')
    expectNoViolation(exchanges, { hasRoom: true })
    expect(exchanges.filter(({ attempts }) => attempts.length > 1).length, 'retries').above(0)
  })

  it('arrive unchanged while another program fills the disk', async () => {
    const filler = join(disk, 'filler')
    const fill = async (isFull: boolean) => {
      if (!isFull) return rm(filler, { force: true })
      const failure = await runProgram('dd', 'if=/dev/zero', `of=${filler}`, 'bs=1M').catch(String)
      expect(failure).include('No space left')
    }
    expectNoViolation(await run('full', fill), { hasRoom: false })
  })

  it('arrive unchanged while writes fail in the middle of a block', async () => {
    const limit = (fails: boolean) =>
      runProgram('prlimit', `--pid=${node.pid}`, `--fsize=${fails ? 1_000_000 : 'unlimited'}:`)
    expectNoViolation(await run('failing', limit), { hasRoom: false })
  })

  it('arrive unchanged while the folder is read-only', async () => {
    // The node's open files forbid a remount, and root ignores the mode of a folder.
    const protect = (isReadOnly: boolean) => runProgram('chattr', isReadOnly ? '+i' : '-i', disk)
    await protect(true)
    const exchanges = await run('read-only').finally(() => protect(false))
    expectNoViolation(exchanges, { hasRoom: false })
  })

  it('leave nothing on the disk when the node is killed', async () => {
    using client = new PlannedClient(node)
    const bytesBefore = await usedBytes()
    const drawn = planOf(seed, 'killed')
    const request = { ...drawn.request, bytes: bodyBytesMax, pieceBytes: 2 ** 20, hasLength: false }
    const plan: Plan = { ...drawn, protocol: 'HTTP/1.1', route: 'buffered', request }
    const { upload, response } = client.open(plan, new AbortController().signal)
    const broken = response.catch(String)
    await sendBody(upload, request)
    await until(async () => (await usedBytes()) > bytesBefore + bodyBytesMax / 4)
    expect(await openBodyFiles()).not.to.be.empty
    node.signal('SIGKILL')
    await Promise.all([node.ended(), broken])
    expect(await usedBytes()).below(bytesBefore + 65_536)
    expect((await readdir(disk, { recursive: true })).join()).not.include('bodies')
  })

  /** Returns once the node holds no body any more. */
  async function run(name: string, setFault?: (isOn: boolean) => Promise<unknown>): Promise<Exchange[]> {
    using client = new PlannedClient(node)
    const queue = Array.from({ length: exchangeCount }, (_, i) => planOf(seed, `${name} ${i}`)).entries()
    const outcomes: (Outcome & { plan: Plan })[] = []
    let changed: Promise<unknown> = Promise.resolve()
    const work = async () => {
      for (const [i, plan] of queue) {
        if (i % exchangesPerState === 0)
          changed = changed.then(() => setFault?.((i / exchangesPerState) % 2 === 1))
        await changed
        outcomes.push({ plan, ...(await inTime(client.exchange(plan), JSON.stringify(plan))) })
      }
    }
    await Promise.all(Array.from({ length: exchangesAtOnce }, work)).finally(() => setFault?.(false))
    await eventually(expectNothingHeld)
    return Promise.all(
      outcomes.map(async (one) => ({ ...one, attempts: await service.attemptsOf(one.plan) })),
    )
  }

  async function expectNothingHeld(): Promise<void> {
    const metrics = new Exposition((await node.ask('GET', '/metrics')).text)
    for (const name of ['troop_held_body_bytes', 'troop_disk_body_bytes', 'troop_bodies_waiting'])
      expect(metrics.value(name), name).equal(0)
    expect(await openBodyFiles()).eql([])
  }

  async function openBodyFiles(): Promise<string[]> {
    const folder = `/proc/${node.pid}/fd`
    const links = (await readdir(folder)).map((name) => readlink(join(folder, name)).catch(() => 'closed'))
    return (await Promise.all(links)).filter((path) => path.startsWith(disk) && bodyFileName.test(path))
  }

  async function usedBytes(): Promise<number> {
    const { blocks, bfree, bsize } = await statfs(disk)
    return (blocks - bfree) * bsize
  }
})

async function addRoutes(node: NodeProcess, port: number): Promise<void> {
  await node.askGateway('POST', '/upstreams', { name: 'pool' })
  for (const target of [port, await freePort()])
    await node.askGateway('POST', '/upstreams/pool/targets', { target: `127.0.0.1:${target}` })
  for (const [name, host] of Object.entries({
    buffered: '127.0.0.1',
    streamed: '127.0.0.1',
    balanced: 'pool',
  })) {
    await node.askGateway('POST', '/services', { name, host, port })
    const buffers = name !== 'streamed'
    const route = { paths: [`/${name}`], request_buffering: buffers, response_buffering: buffers }
    const { status, text } = await node.askGateway('POST', `/services/${name}/routes`, route)
    expect(status, text).equal(201)
  }
}

function expectNoViolation(exchanges: readonly Exchange[], { hasRoom }: { hasRoom: boolean }): void {
  const bodies = exchanges.flatMap<Reception>(({ attempts, download }) =>
    download ? [...attempts, download] : attempts,
  )
  const megabytes = Math.round(bodies.reduce((sum, { bytes }) => sum + bytes, 0) / 1e6)
  const refused = exchanges.filter(({ status }) => status === 503).length
  console.log(
    `      ${exchanges.length} exchanges, ${megabytes} MB compared, ${refused} refused for lack of room`,
  )
  const faults = exchanges.flatMap((one) =>
    Array.from(violationsOf(one, hasRoom), (fault) => `${fault}: ${JSON.stringify(one)}`),
  )
  if (faults.length > 0) expect.fail(`${faults.length} faults:\n${faults.slice(0, 5).join('\n')}`)
}
