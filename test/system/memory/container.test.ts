// A node shares its memory limit with jobs, the embedded Postgres, other programs and the kernel's buffers.
// The kernel must kill no process, and the group's peak, including socket buffers, must stay below the limit.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { defaultBodyBudget } from '../../../src/settings/memory-plan.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { eventually, until } from '../../support/wait.ts'
import { outOfMemory, planServices } from './jobs.ts'
import { describeSize, programUnderTest, type Size, sizes } from './limited-node.ts'
import { atOnce, MemoryScenario, overloadOutcome, withConcurrency } from './memory-scenario.ts'
import type { Buffers } from './narrow-sockets.ts'
import { orderOf, untilReleased } from './payload.ts'
import { type Outcome, tally, transfer } from './transfer.ts'

const mb = 2 ** 20
const run = promisify(execFile)
const small = { limitMb: 256, workers: 1 }

describe('a node in a container', () => {
  const suiteReleases = new AsyncDisposableStack()
  let releases: AsyncDisposableStack
  let program: Launch

  before(async function () {
    requireMemoryLimits(this)
    program = await programUnderTest(this, suiteReleases)
  })
  beforeEach(() => {
    releases = new AsyncDisposableStack()
  })
  afterEach(() => releases?.disposeAsync())
  after(() => suiteReleases.disposeAsync())

  const start = (size: Size, buffers?: Buffers) => MemoryScenario.start(program, size, releases, buffers)

  for (const size of sizes)
    describe(`of ${describeSize(size)}`, () => {
      const scale = size.limitMb === 256 ? 1 : 3
      const label = (load: string) => `${load}, ${describeSize(size)}`

      it('rejects the idle TLS WebSockets that do not fit', async () => {
        const trial = await start(size)
        // A slow machine takes longer to open them all than the default timeout lets the first ones idle.
        await trial.node.process.askGateway('PATCH', '/services/load', {
          read_timeout: 600_000,
          write_timeout: 600_000,
        })
        await trial.expectServedOrRejected(label('idle TLS WebSockets'), () =>
          trial.holdWebSockets(2500 * scale, true),
        )
      })

      it('survives 1200 TLS clients that pause in a download, with default buffers', async () => {
        const trial = await start(size, 'default')
        await trial.expectServedOrRejected(label('paused downloads with default buffers'), () =>
          trial.pauseDownloads(1200),
        )
      })

      it('survives a large plan during uploads that wait for their service', async () => {
        const trial = await start(size)
        const plan = await trial.survive(async () => {
          const uploads = waitingUploads(trial, 1500, 100_000)
          const plan = await planServices(trial.node, 6000)
          trial.services.release()
          expect(
            (await uploads).filter((outcome) => outcome !== 'complete' && !overloadOutcome.test(outcome)),
          ).to.deep.equal([])
          return plan
        })
        expect(plan).to.be.oneOf(['complete', outOfMemory])
      })

      it('kills a job that exceeds the memory limit, and then runs one that fits', async () => {
        const trial = await start(size)
        const { node } = trial
        const plans = await trial.survive(async () => [
          await planServices(node, 6000, true),
          await planServices(node, 2000),
        ])
        expect(plans).to.deep.equal([outOfMemory, 'complete'])
      })

      it('rejects slow readers that do not fit into memory, and cuts off none that it has admitted', async () => {
        const trial = await start(size)
        await trial.expectServedOrRejected(
          label('slow readers'),
          () => readSlowly(trial, 1000),
          /^(503 \S|no response)/,
        )
      })

      it('adapts when its memory limit is lowered or raised', async () => {
        const trial = await start({ ...size, limitMb: 4096 })
        const { node, services } = trial
        const budgetMb = async () =>
          Math.round(Number((await node.metrics()).value('troop_memory_budget_bytes')) / mb)
        await node.group.setLimit(size.limitMb * mb)
        await eventually(async () => expect(await budgetMb()).to.equal(size.limitMb === 256 ? 196 : 446))
        // The workers read the limit by themselves.
        await setTimeout(2000)
        let heldBytes = 0
        await trial.expectServedOrRejected(label('uploads after a lowered limit'), async () => {
          const uploads = waitingUploads(trial, 700 * scale, 400_000)
          await setTimeout(3000)
          heldBytes = Number((await node.metrics()).value('troop_held_body_bytes'))
          await setTimeout(7000)
          services.release()
          return uploads
        })
        expect(heldBytes).to.be.below(size.workers * defaultBodyBudget(size.workers, size.limitMb * mb))
        await node.group.setLimit(2048 * mb)
        await eventually(async () => expect(await budgetMb()).to.equal(1882))
      })
    })

  it('keeps memory in reserve for an admin job while traffic fills the memory budget', async () => {
    const trial = await start(small)
    const plan = await trial.survive(async () => {
      await withConcurrency(2500, 25, () =>
        once(trial.clients.openWebSocket('/load/', true), 'open').catch(() => {}),
      )
      expect((await trial.node.metrics()).value('troop_memory_budget_used_bytes')).to.be.above(180 * mb)
      return planServices(trial.node, 400)
    })
    expect(plan).to.equal('complete')
  })

  it('counts the memory of the embedded Postgres and files on a tmpfs', async () => {
    const { node } = await start({ ...small, isDbless: true })
    const file = `/dev/shm/troop-test-${node.process.pid}`
    releases.defer(async () => void (await run('rm', ['-f', file])))
    await node.group.run('fallocate', '--length', '30M', file)
    await eventually(async () => {
      const usedBytes = Number((await node.metrics()).value('troop_memory_budget_used_bytes'))
      const { unreclaimable, shared } = node.group.use
      expect(shared).to.be.above(30 * mb)
      expect(usedBytes).to.be.closeTo(unreclaimable, 10 * mb)
    })
  })

  it('gives the embedded Postgres little shared memory, also with many routes', async () => {
    const { node } = await start({ ...small, isDbless: true })
    const routes = Array.from({ length: 5000 }, (_, i) => ({ name: `r${i}`, paths: [`/${i}/`] }))
    const config = JSON.stringify({ _format_version: '3.0', services: [{ name: 's', host: 'test', routes }] })
    expect(await node.process.askGateway('POST', '/config', { config })).to.include({ status: 201 })
    expect(node.group.use.shared).to.be.below(16 * mb)
  })

  it('rejects nothing because of a large page cache', async () => {
    const trial = await start(small)
    const { group, process } = trial.node
    await group.run(
      'dd',
      'if=/dev/zero',
      `of=${join(process.dir, 'cached')}`,
      'bs=1M',
      'count=400',
      'oflag=dsync',
    )
    expect(group.use.file).to.be.above(100 * mb)
    await trial.expectServed(async () => {
      const uploads = waitingUploads(trial, 300, 1000)
      await until(() => trial.services.seen.size >= 300)
      trial.services.release()
      return uploads
    })
    expect(process.output).not.to.include('the memory is nearly used up')
  })

  it("serves 63 open requests next to a program that fills the container's memory, and reports that program", async () => {
    const trial = await start(small)
    const { group, process: node } = trial.node
    const fillerMb = Math.round(218 - group.use.unreclaimable / mb)
    const [shell = '', ...through] = group.through
    const script = `globalThis.held = Buffer.alloc(${fillerMb * mb}, 1); console.log(); setInterval(() => {}, 1000)`
    const filler = spawn(shell, [...through, process.execPath, '-e', script])
    releases.defer(() => void filler.kill('SIGKILL'))
    await once(filler.stdout, 'data')
    await node.logged(/otherMb.*check the other processes.*the memory is nearly used up/)
    const uploads = waitingUploads(trial, 63, 1000)
    await until(() => trial.services.seen.size >= 63)
    trial.services.release()
    expect(tally(await uploads)).to.deep.equal({ complete: 63 })
    await trial.node.expectUnharmed()
  })

  it('slows no other connection during twelve paused downloads in 512 MB', async () => {
    const trial = await start({ limitMb: 512, workers: 1 }, 'default')
    const { node, services, clients } = trial
    await node.addRoute('video', services.url, { response_buffering: false })
    const alone = await windowOfUpload(trial)
    await atOnce(12, async () => {
      const call = clients.open({ protocol: 'http', method: 'GET', path: '/video/endless', headers: {} })
      call.body.end()
      let bytes = 0
      for await (const chunk of (await call.reply).body
        .on('error', () => {})
        .iterator({ destroyOnReturn: false })) {
        bytes += chunk.length
        if (bytes > 8 * mb) break
      }
    })
    await until(() => node.group.use.socket > 45 * mb)
    const beside = await windowOfUpload(trial)
    console.log(`      receive window: ${alone} bytes alone, ${beside} beside the downloads`)
    // A narrowed socket offers 64 kB at most. The window of any other varies from 0.6 to 14 MB between runs.
    expect(beside).to.be.above(Math.min(alone / 2, mb / 4))
  })
})

/** The service responds once it is released. */
function waitingUploads(
  { clients }: MemoryScenario,
  count: number,
  requestBytes: number,
): Promise<Outcome[]> {
  return atOnce(count, (offset) => {
    const order = orderOf({ offset, requestBytes, pause: 'head', pauseMs: untilReleased })
    return transfer(clients, { protocol: 'http', path: '/load/', order })
  })
}

/** TLS clients begin a download of 500 kB within three seconds, and read it at 10 kB/s for 25 seconds. */
function readSlowly({ clients }: MemoryScenario, count: number): Promise<Outcome[]> {
  const slowUntil = performance.now() + 25_000
  const afterChunk = (bytes: number) =>
    setTimeout(Math.min(bytes / 10, Math.max(0, slowUntil - performance.now())))
  return atOnce(count, async (offset) => {
    await setTimeout((offset * 3000) / count)
    const order = orderOf({ offset, responseBytes: 500_000 })
    return transfer(clients, { protocol: 'https', path: '/load/', order, afterChunk })
  })
}

/** Returns the largest receive window that the node offers during an upload of 16 MB. */
async function windowOfUpload({ clients }: MemoryScenario): Promise<number> {
  const socket = clients.connect()
  socket.write(`POST /load/logs HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${16 * mb}\r\n\r\n`)
  let largest = 0
  for (let i = 0; i < 16; i++) {
    await new Promise((resolve) => socket.write(Buffer.alloc(mb), resolve))
    const { stdout } = await run('ss', ['-tinH', `src ${socket.localAddress}:${socket.localPort}`])
    largest = Math.max(largest, Number(/\bsnd_wnd:(\d+)/.exec(stdout)?.[1] ?? 0))
  }
  socket.destroy()
  return largest
}
