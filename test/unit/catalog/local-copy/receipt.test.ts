import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { addMs, readClocks } from '../../../../src/base/clock.ts'
import { Keyring } from '../../../../src/base/keyring.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import {
  findStartBlocker,
  type Receipt,
  type StartingNode,
} from '../../../../src/catalog/local-copy/receipt.ts'
import { ReceiptFile, readReceipt } from '../../../../src/catalog/local-copy/receipt-file.ts'
import { ReceiptKeeper } from '../../../../src/catalog/local-copy/receipt-keeper.ts'
import { prepareDeparture } from '../../../../src/cluster/membership/departure.ts'
import type { NodeIdentity } from '../../../../src/cluster/membership/registry.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const receipt: Receipt = {
  copyId: 'first',
  stamp: { position: 7, digest: 'd' },
  registration: {
    name: 'a',
    address: '10.0.0.1:7946',
    life: 3,
    credentials: { id: 'c', secret: 's' },
    peers: [],
  },
  writtenAt: 1000,
  leaseEndsAt: 61_000,
  circumstances: { 'the version': '1', 'the plugin': 'x' },
}

describe('the check for a start from the local copy', () => {
  const { name, address } = receipt.registration
  const { circumstances } = receipt
  const same: StartingNode = { name, address, circumstances, mode: 'counted', rejectsStale: false }

  it('permits an unchanged node within its lease, also without one of its plugins', () => {
    expect(findStartBlocker(receipt, same, 60_999)).to.equal(undefined)
    expect(findStartBlocker(receipt, { ...same, circumstances: { 'the version': '1' } }, 1000)).to.equal(
      undefined,
    )
  })

  it('reports what has changed about the node, even in the mode `always`', () => {
    const obstacle = (change: Partial<StartingNode>) =>
      findStartBlocker(receipt, { ...same, mode: 'always', ...change }, 1000)
    expect(obstacle({ circumstances: { 'the version': '2' } })).to.match(/^the version has changed/)
    expect(obstacle({ circumstances: { 'a new plugin': 'y' } })).to.match(/^a new plugin has changed/)
    expect(obstacle({ address: '10.0.0.2:7946' })).to.match(/^the advertised address/)
    expect(obstacle({ name: undefined })).to.match(/^the node name/)
    expect(obstacle({ rejectsStale: true })).to.equal('cluster.on_stale is refuse')
  })

  for (const [words, leaseEndsAt, now] of [
    ['ttl_on_failure', 61_000, 61_000],
    ['was set back', 61_000, 999],
    ['has left', null, 1000],
  ] as const) {
    it(`rejects the start with "${words}", except with \`always\``, () => {
      expect(findStartBlocker({ ...receipt, leaseEndsAt }, same, now)).to.include(words)
      expect(findStartBlocker({ ...receipt, leaseEndsAt }, { ...same, mode: 'always' }, now)).to.equal(
        undefined,
      )
    })
  }
})

describe('ReceiptKeeper', () => {
  let clock: ManualClock
  let keeper: ReceiptKeeper
  let copyId: string | undefined
  let position: number
  /** The writes that the disk has not completed. */
  let writes: ({ receipt: Receipt | undefined } & PromiseWithResolvers<void>)[]

  beforeEach(() => {
    clock = new ManualClock()
    copyId = 'first'
    position = 7
    writes = []
    const write = (receipt: Receipt | undefined) => {
      const pending = { receipt, ...Promise.withResolvers<void>() }
      writes.push(pending)
      return pending.promise
    }
    keeper = new ReceiptKeeper({
      storage: { read: async () => undefined, write },
      copyId: () => copyId,
      contents: () => ({ ...receipt, stamp: { position, digest: 'd' } }),
      clock,
      logger: silentLogger,
    })
    keeper.adopt(receipt)
  })

  /** Completes the running write, and returns its receipt. */
  const flush = async (error?: Error) => {
    const [write, ...others] = writes.splice(0)
    expect([write !== undefined, others]).to.deep.equal([true, []])
    if (error) write?.reject(error)
    else write?.resolve()
    await nextTurn()
    return write?.receipt
  }
  const stateOf = (covered: true | Promise<boolean>) => Promise.race([covered, nextTurn('waits')])
  const depart = (head: () => Promise<Receipt['stamp']>, unregistered: NodeIdentity[] = []) =>
    prepareDeparture({
      receipts: keeper,
      sponsorships: { unregistered },
      registry: { requireWritable: async () => {} },
      log: { head },
      isUnreachable: () => false,
      clock,
      logger: silentLogger,
    })

  it('has no lease before the node has applied its own registration, and writes it then', async () => {
    position = receipt.registration.life - 1
    keeper.update()
    expect([keeper.hasLease, (await flush())?.leaseEndsAt]).to.deep.equal([false, null])
    position++
    keeper.onApplied()
    expect([keeper.hasLease, (await flush())?.leaseEndsAt]).to.deep.equal([true, receipt.leaseEndsAt])
    position++
    keeper.onApplied()
    expect(writes).to.deep.equal([])
  })

  it('reports a new copy as lacking a receipt until its first receipt is on disk', async () => {
    copyId = 'second'
    keeper.update()
    expect(keeper.isCopyUnrecorded).to.equal(true)
    await flush()
    keeper.update()
    expect(keeper.isCopyUnrecorded).to.equal(false)
  })

  it('carries the lease over to a new registration, never extends it, and drops it if the registration is uncertain', async () => {
    position = receipt.registration.life - 1
    const endsAfter = async (ms: number) => {
      keeper.carryOver(addMs(readClocks(clock), ms))
      return (await flush())?.leaseEndsAt
    }
    expect(await endsAfter(3_600_000)).to.equal(receipt.leaseEndsAt)
    expect(await endsAfter(500)).to.equal(clock.now() + 500)
    keeper.setLease(undefined)
    expect((await flush())?.leaseEndsAt).to.equal(null)
    expect(await endsAfter(500)).to.equal(null)
  })

  it('keeps a carried-over receipt while a new copy fills, and invalidates it before an acknowledgement', async () => {
    keeper.carryOver(addMs(readClocks(clock), 500))
    const carried = await flush()
    copyId = undefined
    position = 20
    keeper.setLease(addMs(readClocks(clock), 60_000))
    expect(await flush()).to.deep.equal(carried)
    const covered = keeper.cover(20, 1000)
    expect(await stateOf(covered)).to.equal('waits')
    expect([await flush(), await covered]).to.deep.equal([undefined, true])
  })

  it('does not trust the receipt of the last run, and lets concurrent changes share one flush', async () => {
    const first = keeper.cover(7, 1000)
    const later = [8, 9, 10].map((next) => {
      position = next
      return keeper.cover(next, 1000)
    })
    expect(await stateOf(first)).to.equal('waits')
    await flush()
    expect(await Promise.all([first, ...later].map(stateOf))).to.deep.equal([true, 'waits', 'waits', 'waits'])
    expect((await flush())?.stamp.position).to.equal(10)
    expect(await Promise.all(later)).to.deep.equal([true, true, true])
    expect(writes).to.deep.equal([])
  })

  it('flushes once for the changes of a batch', async () => {
    position = 9
    const covered = [7, 8, 9].map((change) => keeper.cover(change, 1000))
    expect(await Promise.all(covered.map(stateOf))).to.deep.equal(['waits', 'waits', 'waits'])
    await flush()
    expect(await Promise.all(covered)).to.deep.equal([true, true, true])
    expect(writes).to.deep.equal([])
  })

  it('delays no acknowledgement while the receipt is invalidated, until the write of a valid one has begun', async () => {
    copyId = undefined
    keeper.update()
    expect(await flush()).to.equal(undefined)
    expect(keeper.cover(7, 1000)).to.equal(true)
    copyId = 'second'
    keeper.update()
    position = 8
    expect(await stateOf(keeper.cover(8, 1000))).to.equal('waits')
  })

  it('acknowledges nothing while the disk stalls, even after the copy was discarded', async () => {
    keeper.update()
    await flush()
    copyId = undefined
    const covered = keeper.cover(5, 1000)
    clock.advance(1000)
    expect(await covered).to.equal(false)
  })

  it('invalidates a receipt that cannot be written, and acknowledges only once that has succeeded', async () => {
    const covered = keeper.cover(7, 5000)
    await flush(new Error('full'))
    expect(await flush(new Error('read-only'))).to.equal(undefined)
    expect(await stateOf(covered)).to.equal('waits')
    clock.advance(1000)
    await flush(new Error('full'))
    await flush()
    expect(await covered).to.equal(true)
    expect(String(keeper.failure)).to.include('full')
  })

  it('never extends the lease of the last run', async () => {
    clock.advance(60_000)
    keeper.update()
    expect((await flush())?.leaseEndsAt).to.equal(61_000)
    expect(keeper.hasLease).to.equal(true)
    clock.advance(1000)
    expect(keeper.hasLease).to.equal(false)
  })

  it('permits a leave only after the lease is removed from the disk, and no late heartbeat restores it', async () => {
    const departure = depart(async () => receipt.stamp)
    expect(await Promise.race([departure, nextTurn('waits')])).to.equal('waits')
    keeper.setLease(addMs(readClocks(clock), 60_000))
    expect((await flush())?.leaseEndsAt).to.equal(null)
    expect(await departure).to.equal('left')
    expect((await flush())?.leaseEndsAt).to.equal(null)
  })

  it('pauses instead of leaving if the disk stalls', async () => {
    const departure = depart(async () => receipt.stamp)
    await nextTurn()
    clock.advance(2000)
    expect(await departure).to.equal('paused')
  })

  it('pauses and keeps the lease if Postgres has failed since the last heartbeat', async () => {
    expect(await depart(() => Promise.reject(new Error('away')))).to.equal('paused')
    expect([keeper.hasLease, writes]).to.deep.equal([true, []])
  })

  it('keeps the lease of a node that stops while it sponsors a data plane', async () => {
    const departure = depart(async () => receipt.stamp, [{ name: 'sponsored' } as NodeIdentity])
    expect(await Promise.race([departure, nextTurn('ends the lease')])).to.equal('paused')
    expect(writes).to.deep.equal([])
  })
})

describe('ReceiptFile', () => {
  let dir: string
  let path: string
  let file: ReceiptFile
  const seal = {
    copyId: undefined as string | undefined,
    async setCopyId(id: string | undefined) {
      seal.copyId = id
    },
  }

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-receipt-'))
    path = join(dir, 'receipt')
    file = new ReceiptFile(path, seal, new Keyring([]))
    await file.write({ ...receipt, circumstances: { long: 'x'.repeat(5000) } })
    await file.write(receipt)
  })
  afterEach(async () => {
    file.stop()
    await rm(dir, { recursive: true })
  })

  it('returns the last receipt, and none after it was invalidated', async () => {
    expect(await file.read()).to.deep.equal(receipt)
    await file.write(undefined)
    expect(await file.read()).to.equal(undefined)
  })

  describe('with an active key', () => {
    const { registration } = receipt
    const withSecret = {
      ...receipt,
      registration: { ...registration, credentials: { id: 'c', secret: 's3cret' } },
    }
    const keyring = new Keyring([])

    beforeEach(async () => {
      // The bytes 0 to 31.
      keyring.replace(['AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8='])
      keyring.setActive(keyring.keys[0])
      const sealing = new ReceiptFile(path, seal, keyring)
      await sealing.write(withSecret)
      sealing.stop()
    })

    it('stores the secret in the released format', async () => {
      expect(await readFile(path, 'utf8'))
        .to.include('"secret":"$troop$1$40ea3131233fbb1d$_KWgHck6kB_9Lbm1FPz3mI8cOESE-JIfqZh97i67Ft1OvA"')
        .and.not.include('s3cret')
      expect(await readReceipt(path, seal.copyId, keyring)).to.deep.equal(withSecret)
    })

    it('reports the missing key, and survives being written back without it', async () => {
      const unopened = (await file.read()) as Receipt
      const applicant = { ...registration, circumstances: {}, mode: 'always', rejectsStale: false } as const
      expect(findStartBlocker(unopened, applicant, 0)).to.include('sealed with the key 40ea3131233fbb1d')
      await file.write(unopened)
      expect(await readReceipt(path, seal.copyId, keyring)).to.deep.equal(withSecret)
    })
  })

  it('treats a partly written receipt as invalid', async () => {
    await writeFile(path, (await readFile(path, 'utf8')).replace('"position":7', '"position":6'))
    expect(await file.read()).to.equal(undefined)
  })

  it('treats a receipt as invalid if an older version has deleted the copy id that validates it', async () => {
    seal.copyId = undefined
    expect(await file.read()).to.equal(undefined)
  })

  it('clears the copy id that validates the receipt if the file cannot be deleted', async () => {
    await new ReceiptFile(dir, seal, new Keyring([])).write(undefined)
    expect(seal.copyId).to.equal(undefined)
  })
})
