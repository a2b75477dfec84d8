// The cost of requests that wait for a log position. It uses the agent (main thread) of a node, its real log
// follower and several workers, with an in-memory log and a manual clock.

import { expect } from 'chai'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, openLink } from '../../../src/catalog/worker-link.ts'
import { Follower } from '../../../src/event-log/follower.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { RecordingProjection } from '../../support/catalog/projection.ts'
import { MemoryLog } from '../../support/event-log/log.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { entities, route, settle } from './world.ts'

const patient = new AbortController().signal

/** Returns a unique position above every position in the log. */
const future = (n: number) => 1_000_000 + n

describe('AgentCatalog.requestPosition', () => {
  const open: { close(): void }[] = []
  afterEach(() => {
    for (const thing of open.splice(0)) thing.close()
  })

  async function nodeWith(workerCount: number) {
    const clock = new ManualClock()
    const log = new MemoryLog()
    const catalog: AgentCatalog = new AgentCatalog({
      entities,
      projected: [route],
      keyring: noKeys(),
      store: {
        find: () => expect.fail(),
        page: () => expect.fail(),
        scan: async () => ({ value: 0, stamp: await log.head() }),
      },
      follower: {
        waitForPosition: (position) => follower.waitForPosition(position, 5000),
        checkHead() {},
        reset() {},
      },
      isUnreachable: () => false,
      clock,
      logger: silentLogger,
      maxBytes: 1_000_000,
    })
    const follower: Follower = new Follower({
      log,
      subscriber: catalog,
      clock,
      random: systemRandom,
      logger: silentLogger,
    })
    await follower.start()
    const workers = Array.from({ length: workerCount }, () => {
      const { agent, worker: end } = openLink()
      const link = new AgentLink({ end: agent, catalog, logger: silentLogger, onLost: expect.fail })
      const worker = new WorkerCatalog({
        end,
        projections: { routes: new RecordingProjection() },
        clock,
        maxBytes: 1_000_000,
      })
      open.push(link, worker)
      return worker
    })
    await Promise.all(workers.map(({ ready }) => ready))
    log.reads = 0
    /** Advances the clock in small steps, and delivers the messages in between. */
    const pass = async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 10) {
        clock.advance(10)
        for (let turn = 0; turn < 5; turn++) await settle()
      }
    }
    return { log, catalog, workers, pass, first: workers[0] as WorkerCatalog }
  }

  it('reads the log once for all requests that wait for the same position', async () => {
    const { log, catalog, workers, pass, first } = await nodeWith(2)
    const { requestPosition } = catalog
    let questions = 0
    catalog.requestPosition = (position) => {
      questions++
      requestPosition.call(catalog, position)
    }
    const { position } = log.append('create')
    await Promise.all(
      workers.flatMap((worker) => [1, 2, 3].map(() => worker.waitForPosition(position, patient))),
    )
    expect(first.position()).to.equal(position)
    await pass(1000)
    expect(questions, 'one of each worker').to.equal(2)
    expect(log.reads).to.equal(1)
  })

  it('reads the log at most ten times a second for any requested positions', async () => {
    const { log, workers, pass } = await nodeWith(3)
    let asked = 0
    for (let passed = 0; passed < 2000; passed += 10) {
      for (const worker of workers) {
        const impatient = new AbortController()
        void worker.waitForPosition(future(asked++), impatient.signal)
        void worker.waitForPosition(future(asked++), patient)
        // Many clients disconnect before their position could arrive.
        impatient.abort()
      }
      await pass(10)
    }
    expect(asked).to.equal(1200)
    expect(log.reads).to.be.within(15, 21)
  })

  it('reads the log again for a later request, even below the highest requested position', async () => {
    const { log, pass, first } = await nodeWith(1)
    void first.waitForPosition(future(1), patient)
    await pass(1000)
    expect(log.reads).to.equal(1)
    for (let n = 0; n < 5; n++) {
      const { position } = log.append('create')
      const reached = first.waitForPosition(position, patient)
      await pass(200)
      expect(first.position()).to.equal(position)
      await reached
    }
  })

  it('does not read the log without waiting requests', async () => {
    const { log, pass, first } = await nodeWith(1)
    const { position } = log.append('create')
    await first.waitForPosition(position, patient)
    const impatient = new AbortController()
    void first.waitForPosition(future(1), impatient.signal)
    impatient.abort()
    await pass(1000)
    expect(log.reads).to.equal(1)
  })
})
