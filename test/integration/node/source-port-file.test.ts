import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { SourcePortFile } from '../../../src/node/workers/source-port-file.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the file of reserved UDP source ports', () => {
  let dir: string
  let clock: ManualClock
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-ports-'))
    clock = new ManualClock()
  })
  afterEach(() => rm(dir, { recursive: true }))

  /** Runs a node that makes these reservations. Returns the first three at its start. */
  async function runNode(reserved: readonly number[] = []): Promise<number[]> {
    const file = new SourcePortFile(join(dir, 'udp-ports'), { clock, logger: silentLogger })
    await file.start()
    const { reservations } = file.table
    const loaded = [...reservations.subarray(0, 9)]
    reservations.set(reserved)
    await file.stop()
    return loaded
  }

  const second = [0, 0, 0, 9000, 4000, 77, 0, 0, 0]

  it('keeps a reservation until it expires, and is then removed', async () => {
    await runNode(second)
    clock.advance(4000)
    expect(await runNode()).to.deep.equal(second)
    clock.advance(5000)
    await runNode()
    expect(await readdir(dir)).to.deep.equal([])
  })

  it('keeps the intact reservations of a damaged file, and blocks no other port', async () => {
    const reserved = (slot: number, leftMs = 9000) => [slot, leftMs, 4000, 77]
    const damaged = [reserved(0, 1e200), reserved(0, Number.NaN), reserved(-3), reserved(1), reserved(3e9)]
    const numbers = Float64Array.from([0, ...damaged.flat(), ...reserved(3), ...reserved(6)])
    await writeFile(join(dir, 'udp-ports'), new Uint8Array(numbers.buffer).subarray(0, -3))
    expect(await runNode()).to.deep.equal(second)
  })

  it('opens a file of 0.10.0, and keeps its reservations', async () => {
    clock.advance(1_000_000)
    await writeFile(join(dir, 'udp-ports'), Float64Array.of(clock.now(), 1, 9000))
    expect(await runNode()).to.deep.equal([0, 0, 0, clock.monotonic() + 9000, 9000, 0, 0, 0, 0])
  })
})
