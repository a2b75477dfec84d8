import { expect } from 'chai'
import { RecentTransactions } from '../../../../src/cluster/delivery/recent-transactions.ts'
import type { Push } from '../../../../src/cluster/delivery/shared-pushes.ts'
import { SharedPushes } from '../../../../src/cluster/delivery/shared-pushes.ts'

const stampAt = (position: number) => ({ position, digest: `digest ${position}` })
const positionsOf = ({ message }: Push) => [message.to, message.events.map(({ position }) => position)]

/** A node that has applied one transaction for each body, from position 1. */
function afterApplying(...bodies: string[]): SharedPushes {
  const recent = new RecentTransactions()
  for (const [i, body] of bodies.entries()) recent.add([{ ...stampAt(i + 1), first: i + 1, body }])
  return new SharedPushes(recent)
}

describe('the push of a batch', () => {
  it('is one for all its writes, and has the transactions between them', () => {
    const pushes = afterApplying('', '', '', '', '')
    const [one, other] = [stampAt(2), stampAt(4)]
    pushes.group([one, other])
    expect(pushes.pushOf(other)).to.equal(pushes.pushOf(one))
    expect(positionsOf(pushes.pushOf(one))).to.deep.equal([4, [2, 3, 4]])
  })

  it('leaves out a write that is of another history, or is not applied', () => {
    const pushes = afterApplying('', '')
    const kept = stampAt(1)
    pushes.group([kept, { position: 2, digest: 'lost' }, stampAt(3)])
    expect(positionsOf(pushes.pushOf(kept))).to.deep.equal([1, [1]])
  })

  it('falls apart if the writes fit into a frame only one by one', () => {
    const pushes = afterApplying('x'.repeat(300_000), 'x'.repeat(300_000))
    const stamps = [stampAt(1), stampAt(2)]
    pushes.group(stamps)
    expect(stamps.flatMap((stamp) => positionsOf(pushes.pushOf(stamp)))).to.deep.equal([1, [1], 2, [2]])
  })

  it('has no events if they exceed a frame, including escapes and wide characters', () => {
    for (const body of ['x'.repeat(600_000), '"'.repeat(300_000), '世'.repeat(200_000)])
      expect(positionsOf(afterApplying(body).pushOf(stampAt(1)))).to.deep.equal([1, []])
  })
})
