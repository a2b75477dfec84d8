import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import type { Stamp } from '../../../src/base/stamp.ts'
import { AppliedHistory } from '../../../src/catalog/applied-history.ts'
import { CheckedReads, type CheckedReadsDeps } from '../../../src/catalog/checked-reads.ts'
import { DatastoreMarkedDown } from '../../../src/catalog/errors.ts'
import type { Query } from '../../../src/catalog/keys.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const stampAt = (position: number, history = 'own') => ({ position, digest: `${history} ${position}` })
const query = { lookup: { prefix: 'consumers' }, values: ['a'] } as unknown as Query

/** A node at position 5. Its log never advances. */
function node(heads: { primary: Stamp; replica?: Stamp }) {
  const calls: string[] = []
  const state = { isUnreachable: false }
  const follower = {
    waitForPosition(position: number) {
      calls.push(`wait for ${position}`)
      return new Promise<void>(() => {})
    },
    checkHead: (sent: Stamp, head: Stamp) => calls.push(`check ${head.position} after ${sent.position}`),
    reset() {},
  }
  const history = new AppliedHistory(follower)
  history.stamp = stampAt(5)
  const find = async (_entity: unknown, _lookup: unknown, _keys: unknown, source: 'primary' | 'replica') => ({
    value: source,
    stamp: heads[source],
  })
  const reads = new CheckedReads({
    store: { find },
    history,
    follower,
    clock: new ManualClock(),
    isUnreachable: () => state.isUnreachable,
    relationsOf: () => [],
    onOtherHistory: () => calls.push('reload'),
  } as unknown as CheckedReadsDeps)
  const readApplied = () => reads.applied(async () => ({ value: 'rows', stamp: heads.primary }))
  return { reads, readApplied, history, calls, state }
}

describe('a read of the datastore', () => {
  for (const [title, replica, source] of [
    ['at the applied position', stampAt(5), 'replica'],
    ['behind', stampAt(4), 'primary'],
    ['ahead', stampAt(6), 'primary'],
    ['in another history', stampAt(5, 'other'), 'primary'],
  ] as const)
    it(`comes from the ${source} if the read replica is ${title}`, async () => {
      const { reads } = node({ primary: stampAt(5), replica })
      expect(await reads.find(query, 0)).to.include({ value: source })
      expect(await reads.find(query, 1)).to.include({ value: 'primary' })
    })

  for (const [title, primary, call] of [
    ['behind', stampAt(4), 'reload'],
    ['in another history', stampAt(5, 'other'), 'reload'],
    ['at the applied position', stampAt(5), 'check 5 after 5'],
    ['ahead', stampAt(6), 'check 6 after 5'],
  ] as const)
    it(`causes ${call === 'reload' ? 'a' : 'no'} reload if the primary is ${title}`, async () => {
      const { reads, calls } = node({ primary })
      await reads.find(query, 1)
      expect(calls).to.deep.equal([call])
    })

  it('causes a reload if it contradicts a change that was applied meanwhile', async () => {
    const { reads, history, calls } = node({ primary: stampAt(6, 'other') })
    const reading = reads.find(query, 1)
    history.stamp = stampAt(6)
    await reading
    expect(calls).to.deep.equal(['reload'])
  })

  it('is neither compared nor awaited after a reset', async () => {
    const { readApplied, history, calls } = node({ primary: stampAt(9) })
    const reading = readApplied()
    history.reset()
    await reading
    expect(calls).to.deep.equal([])
  })

  it('waits for its position only if that is ahead, and no longer than until a reset', async () => {
    await node({ primary: stampAt(5) }).readApplied()
    const { readApplied, history, calls } = node({ primary: stampAt(6) })
    const reading = readApplied().then(() => calls.push('returned'))
    await setImmediate()
    expect(calls.at(-1)).to.equal('wait for 6')
    history.reset()
    await reading
  })

  it('fails at once while the datastore is unreachable', async () => {
    const { reads, readApplied, state } = node({ primary: stampAt(5), replica: stampAt(5) })
    state.isUnreachable = true
    const { code } = new DatastoreMarkedDown()
    expect([await reads.find(query, 0).catch(codeOf), await readApplied().catch(codeOf)]).to.deep.equal([
      code,
      code,
    ])
  })
})
