// Reservations and jobs, as two threads of a node in 256 MB see them.
import { expect } from 'chai'
import { type JobKind, MemoryLedger, memoryLedgerBuffer } from '../../../../src/base/threads/memory-ledger.ts'
import { Pressure } from '../../../../src/base/threads/memory-pressure.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'

const mb = 2 ** 20
const pids = { reader: 1001, writer: 1002 }

describe('the threads of a node', () => {
  let main: ScriptedMemory
  let worker: ScriptedMemory
  let killed: number[]
  let garbageMb: number

  beforeEach(() => {
    const buffer = memoryLedgerBuffer(1)
    const system = { anonymousBytesOf: () => 0, sendSignal: (pid: number) => void killed.push(pid) }
    const collect = () => {
      worker.next.usedBytes -= garbageMb * mb
      garbageMb = 0
    }
    killed = []
    garbageMb = 0
    main = new ScriptedMemory(new ManualClock(), { ledger: new MemoryLedger(buffer, 0, system) })
    worker = new ScriptedMemory(new ManualClock(), { ledger: new MemoryLedger(buffer, 1, system), collect })
  })

  /** Only the worker measures. */
  function use(nodeMb: number, jobsMb: Partial<Record<JobKind, number>>, transfers = 0): string[] {
    const { reader = 0, writer } = jobsMb
    for (const kind of Object.keys(jobsMb) as JobKind[]) main.ledger.addJob(kind, pids[kind])
    const jobBytes = (reader + (writer ?? 0)) * mb
    const writerBytes = writer && writer * mb
    Object.assign(worker.next, { usedBytes: nodeMb * mb + jobBytes, jobBytes, writerBytes, transfers })
    worker.measure()
    return ended()
  }

  const ended = () => killed.splice(0).map((pid) => (pid === pids.reader ? 'reader' : 'writer'))

  describe('with reservations', () => {
    it('do not give the same memory to two threads', () => {
      const reservation = main.reserve(100 * mb)
      expect(worker.reserve(100 * mb)).to.equal(undefined)
      expect(worker.pressure).to.equal(Pressure.high)
      reservation?.release()
      expect(worker.reserve(100 * mb)).not.to.equal(undefined)
    })

    it('leave memory for the input that arrives on open transfers meanwhile', () => {
      use(100, {}, 40)
      expect(worker.reserve(135 * mb)).to.equal(undefined)
      use(100, {}, 1)
      expect(worker.reserve(135 * mb)).not.to.equal(undefined)
    })

    it('collect garbage before they reject a reservation', () => {
      use(200, {})
      garbageMb = 80
      expect(worker.reserve(100 * mb)).not.to.equal(undefined)
    })

    it('collect garbage before they make a large body wait', () => {
      use(200, {})
      garbageMb = 20
      expect(worker.admitsSpike(1, 48 * mb)).to.equal(true)
    })

    it('get back what a dead thread has reserved', () => {
      worker.reserve(100 * mb)
      new MemoryLedger(main.ledger.buffer, 1).clearReserved()
      expect(main.reserve(100 * mb)).not.to.equal(undefined)
    })

    it('reject nothing without a limit', () => {
      worker.next.limitBytes = Infinity
      worker.measure()
      expect(worker.reservableBytes).to.equal(Infinity)
      expect(worker.reserve(2 ** 50)).not.to.equal(undefined)
    })

    it('kill a job to free memory, but only if that is enough', () => {
      use(100, { reader: 100 })
      expect([worker.reserve(145 * mb), ended()]).to.deep.equal([undefined, []])
      expect(worker.reserve(100 * mb)).not.to.equal(undefined)
      expect(ended()).to.deep.equal(['reader'])
    })

    it('keep the memory reserve of an admin write job', () => {
      use(100, { writer: 40 })
      expect([worker.reserve(120 * mb), ended()]).to.deep.equal([undefined, []])
    })
  })

  describe('with jobs', () => {
    it('give up optional memory, but reject no request because of a job', () => {
      expect(use(100, { writer: 135 }, 500)).to.deep.equal([])
      expect(worker.pressure).to.equal(Pressure.moderate)
      expect(worker.admits(500, 500)).to.equal(true)
    })

    it('kill a job before a large body is processed', () => {
      use(100, { reader: 120 })
      expect([worker.admitsSpike(1, 10 * mb), ended()]).to.deep.equal([true, []])
      expect([worker.admitsSpike(1, 48 * mb), ended()]).to.deep.equal([true, ['reader']])
    })

    it('kill a job before the container is full, and only once', () => {
      expect(use(100, { writer: 145 })).to.deep.equal(['writer'])
      worker.measure()
      expect([ended(), main.ledger.hasEnded('writer')]).to.deep.equal([[], true])
    })

    it('kill a read job first, and a write job only if that is not enough', () => {
      expect(use(100, { reader: 50, writer: 100 })).to.deep.equal(['reader'])
      expect(use(150, { reader: 5, writer: 100 })).to.deep.equal(['reader', 'writer'])
    })

    it('let a small write job start after traffic has filled the budget', () => {
      expect(use(202, { writer: 44 }, 500)).to.deep.equal([])
      expect(use(206, { writer: 44 }, 500)).to.deep.equal(['writer'])
    })

    it('kill jobs once requests are rejected, except a write job that is within its reserve', () => {
      use(100, {})
      expect(use(185, { reader: 5, writer: 50 }, 500)).to.deep.equal(['reader'])
      expect(worker.pressure).to.equal(Pressure.high)
      expect(use(185, { writer: 58 }, 500)).to.deep.equal(['writer'])
    })
  })
})
