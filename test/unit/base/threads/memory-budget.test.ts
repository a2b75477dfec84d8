import { expect } from 'chai'
import { ConnectionPacer } from '../../../../src/base/threads/connection-pacer.ts'
import { GarbageRelief } from '../../../../src/base/threads/garbage-relief.ts'
import { graceMs, sweepMs } from '../../../../src/base/threads/memory-budget.ts'
import { Pressure } from '../../../../src/base/threads/memory-pressure.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'

const mb = 2 ** 20

describe('the memory budget', () => {
  let clock: ManualClock
  let memory: ScriptedMemory

  beforeEach(() => {
    clock = new ManualClock()
    memory = new ScriptedMemory(clock)
  })

  it('rejects nothing while memory is available', () => {
    memory.enter('moderate')
    clock.advance(60_000)
    expect(memory.admits(10_000, 10_000)).to.equal(true)
  })

  it('lets a burst use the reserve, and then admits only destinations that hold little memory', () => {
    memory.enter('high')
    expect(memory.admits(1000, 900)).to.equal(true)
    clock.advance(graceMs)
    expect([900, 100, 50].map((held) => memory.admits(1000, held))).to.deep.equal([false, false, true])
  })

  it('rejects long-lived connections at once, and early enough to keep the reserve for an admin write job', () => {
    memory.enter('moderate')
    const admittedAt = (usedMb: number) => {
      memory.next.usedBytes = usedMb * mb
      memory.measure()
      return [900, 50].map((held) => memory.admits(1000, held, true))
    }
    expect(admittedAt(188)).to.deep.equal([true, true])
    expect(admittedAt(190)).to.deep.equal([false, true])
    expect(memory.admits(1000, 900)).to.equal(true)
    memory.next.writerBytes = 0
    expect(admittedAt(180), 'the reserve of a running job counts once').to.deep.equal([true, true])
  })

  it('still admits a few requests for every destination when the reserve is used up', () => {
    memory.enter('critical')
    expect([4, 3].map((held) => memory.admits(1000, held))).to.deep.equal([false, true])
  })

  it('rejects nothing if the traffic is too light to be the cause of the memory pressure', () => {
    memory.enter('critical')
    expect(memory.admits(63, 63)).to.equal(true)
  })

  it('lets traffic use the reserves if the node is full without it', () => {
    memory.enter('high', 0)
    clock.advance(graceMs)
    memory.enter('severe')
    expect(memory.admits(150, 150)).to.equal(true)
    memory.enter('critical')
    expect(memory.admits(150, 150)).to.equal(false)
  })

  it('admits a spike beside heavy traffic up to the extreme level, since it is garbage at once', () => {
    memory.enter('high')
    expect([28, 29].map((spikeMb) => memory.admitsSpike(64, spikeMb * mb))).to.deep.equal([true, false])
  })

  it('admits no spike beyond the limit, even if the node is full without traffic', () => {
    memory.enter('high', 0)
    expect([40, 48].map((spikeMb) => memory.admitsSpike(1, spikeMb * mb))).to.deep.equal([true, false])
  })

  it('collects garbage at most once a second for sizes that the last collection did not make space for', () => {
    let collections = 0
    memory = new ScriptedMemory(clock, { collect: () => collections++ })
    memory.enter('high', 0)
    const collectionsFor = (sizeMb: number) => {
      const before = collections
      expect([memory.reserve(sizeMb * mb), memory.admitsSpike(1, sizeMb * mb)]).to.deep.equal([
        undefined,
        false,
      ])
      return collections - before
    }
    expect([100, 100, 120, 99, 60].map(collectionsFor)).to.deep.equal([1, 0, 0, 0, 0])
    clock.advance(graceMs)
    expect(collectionsFor(100)).to.equal(1)
    memory.enter('extreme', 0)
    expect(collectionsFor(30), 'a size that did fit, before more garbage came').to.equal(1)
  })

  it('keeps room for the next change on a busy node, when a result would stay in memory', () => {
    const fits = (sizeMb: number, isLasting: boolean) => {
      const reservation = memory.reserve(sizeMb * mb, isLasting)
      reservation?.release()
      return reservation !== undefined
    }
    memory.enter('moderate')
    expect([fits(20, true), fits(30, true), fits(30, false)]).to.deep.equal([true, false, true])
    memory.enter('moderate', 0)
    expect(fits(30, true)).to.equal(true)
  })

  it('measures again before traffic can have used up the free memory', () => {
    memory.next.usedBytes = 220 * mb
    memory.check()
    expect(memory.pressure).to.equal(Pressure.none)
    clock.advance(34)
    memory.check()
    expect(memory.pressure).to.equal(Pressure.critical)
  })

  it('has no pressure with 500 MB left in a large systemd slice that other programs fill', () => {
    Object.assign(memory.next, { limitBytes: 4096 * mb, usedBytes: 3596 * mb, ownBytes: 90 * mb })
    memory.measure()
    expect(memory.pressure).to.equal(Pressure.none)
  })

  it('follows a lower limit within seconds, also while it is idle', () => {
    memory.next.limitBytes = 64 * 1024 * mb
    memory.enter('high')
    clock.advance(sweepMs)
    memory.next.limitBytes = 256 * mb
    clock.advance(2000)
    expect([memory.thresholds.high / mb, memory.pressure]).to.deep.equal([196, Pressure.high])
  })

  it('shrinks chunks as transfers use up the remaining memory', () => {
    const chunkKbOf = (transfers: number) => {
      memory.next.transfers = transfers
      memory.measure()
      return memory.chunkBytes / 1024
    }
    expect([0, 400, 800, 100_000].map(chunkKbOf)).to.deep.equal([64, 64, 32, 16])
  })

  it('shrinks chunks before the awaited responses arrive', () => {
    const chunkKbOf = (responses: number) => {
      const awaiting = new ScriptedMemory(clock, { awaitedResponses: () => responses })
      awaiting.enter('none', 400)
      return awaiting.chunkBytes / 1024
    }
    expect([0, 50, 200, 400].map(chunkKbOf)).to.deep.equal([64, 64, 32, 16])
  })

  describe('with backlogs', () => {
    function backlogsOf(memory: ScriptedMemory, sizesMb: number[]) {
      for (const i of sizesMb.keys())
        memory.addBacklog({
          size: () => (sizesMb[i] as number) * mb,
          shrinkTo(bytes) {
            sizesMb[i] = Math.round(bytes / mb)
          },
        })
      return sizesMb
    }

    it('drops no records if a garbage collection frees enough memory', () => {
      const relieved = new ScriptedMemory(clock, {
        measure: () => memory.measure(),
        relieve() {
          memory.enter('none')
          return true
        },
      })
      const sizesMb = backlogsOf(relieved, [16, 16])
      memory.enter('moderate')
      relieved.measure()
      expect(sizesMb).to.deep.equal([16, 16])
    })

    it('halves long backlogs under moderate pressure, and cuts them to their share when memory is full', () => {
      const memory = new ScriptedMemory(clock, { relieve: () => true })
      const sizesMb = backlogsOf(memory, [16, 1, 0])
      memory.enter('moderate')
      expect(sizesMb).to.deep.equal([8, 1, 0])
      memory.enter('high')
      expect(sizesMb).to.deep.equal([2, 1, 0])
    })
  })

  describe('with new connections', () => {
    let rooms: number
    let pacer: ConnectionPacer

    beforeEach(() => {
      rooms = 0
      pacer = new ConnectionPacer({ memory, clock, intervals: 2, onCapacity: () => rooms++ })
    })

    function openAll(): object[] {
      const opened: object[] = []
      while (pacer.hasCapacity) pacer.add(opened[opened.push({}) - 1] as object)
      return opened
    }

    it('opens as many as the free memory allows, and more once those are no longer new', () => {
      expect(openAll()).to.have.length(220)
      clock.advance(sweepMs)
      expect(openAll()).to.have.length(8)
      clock.advance(sweepMs)
      expect(openAll()).to.have.length(212)
      expect(rooms).to.equal(2)
    })

    it('does not slow short connections, even without free memory', () => {
      memory.enter('critical')
      for (const connection of openAll()) pacer.remove(connection)
      expect(openAll()).to.have.length(8)
    })
  })
})

describe('garbage collection under memory pressure', () => {
  function start() {
    const clock = new ManualClock()
    const state = { heldMb: 20, transfers: 100, calls: [] as string[] }
    const heap = {
      heldBytes: () => state.heldMb * mb,
      collectNow() {
        state.calls.push('collect')
        clock.advance(50)
      },
      shrinkNow() {
        state.calls.push('shrink')
        clock.advance(100)
      },
      trim: () => void state.calls.push('trim'),
    }
    const dropCaches = () => void state.calls.push('drop')
    const relief = new GarbageRelief({ clock, heap, dropCaches, transfers: () => state.transfers })
    const relieve = (pressure: Pressure = Pressure.moderate, ownMb = 180) => {
      relief.relieve(pressure, ownMb * mb)
      return state.calls.splice(0).join()
    }
    return { clock, state, relief, relieve }
  }

  it('does nothing while memory is available, or while nothing changes', () => {
    const { clock, relieve } = start()
    expect([relieve(Pressure.none), relieve()]).to.deep.equal(['', 'shrink,trim'])
    clock.advance(60_000)
    expect(relieve(Pressure.high)).to.equal('')
  })

  it('returns the pages that startup has left only once, and only if the heap is small enough for a short pause', () => {
    const { clock, state, relieve } = start()
    const callsAt = (heldMb: number) => {
      clock.advance(60_000)
      state.heldMb = heldMb
      return relieve()
    }
    expect([200, 20, 30].map(callsAt)).to.deep.equal(['collect,trim', 'shrink,trim', 'collect,trim'])
  })

  it('drops caches and shrinks the heap for a job that runs low on memory, and again after growth', () => {
    const { clock, state, relief } = start()
    const steps = [
      [false, true, 150, false],
      [true, false, 150, false],
      [true, true, 150, true],
      [true, true, 120, false],
      [true, true, 121, false],
      [true, true, 123, true],
      [false, false, 120, false],
      [true, true, 120, true],
    ] as const
    for (const [isRunning, isShort, ownMb, hasShrunk] of steps) {
      expect(relief.freeMemoryForJob(isRunning, isShort, ownMb * mb)).to.equal(hasShrunk)
      expect(state.calls.splice(0).join()).to.equal(hasShrunk ? 'drop,shrink,trim' : '')
      clock.advance(60_000)
    }
  })

  it('neither shrinks nor collects for nine times as long as a shrink for a job took', () => {
    const { clock, state, relief, relieve } = start()
    const makeRoom = (ownMb: number) => relief.freeMemoryForJob(true, true, ownMb * mb)
    makeRoom(150)
    state.calls.length = 0
    clock.advance(899)
    expect([makeRoom(160), relieve()]).to.deep.equal([false, ''])
    clock.advance(1)
    expect(makeRoom(160)).to.equal(true)
  })

  it('pauses after a collection, unless the budget is full', () => {
    const { state, relieve } = start()
    relieve()
    state.heldMb += 10
    expect([relieve(), relieve(Pressure.high)]).to.deep.equal(['', 'collect,trim'])
  })

  it('collects after many transfers have ended, and only trims the allocator after growth outside the heap', () => {
    const { clock, state, relieve } = start()
    relieve()
    clock.advance(1000)
    state.transfers = 10
    expect(relieve()).to.equal('collect,trim')
    clock.advance(1000)
    expect([relieve(), relieve(Pressure.moderate, 190)]).to.deep.equal(['', 'trim'])
  })
})
