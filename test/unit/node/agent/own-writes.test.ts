import { expect } from 'chai'
import { AnnouncedPushes } from '../../../../src/cluster/delivery/announced-pushes.ts'
import type { WriteOptions, WrittenRow } from '../../../../src/datastore/rows/store.ts'
import { OwnWrites, type OwnWritesDeps } from '../../../../src/node/agent/own-writes.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Writes at position 2, and returns the steps of the node. A notification arrives during the commit. */
async function stepsOfWrite(duringCommit: (digests: Map<number, string>) => void): Promise<string[]> {
  const steps: string[] = []
  const clock = new ManualClock()
  const announcedPushes = new AnnouncedPushes(clock)
  const digests = new Map([[1, 'one']])
  const stamp = { position: 2, digest: 'two' }
  const notified = Promise.withResolvers<unknown>()
  const store = {
    async write(_actor: null, _work: unknown, { beforeCommit }: WriteOptions) {
      beforeCommit?.([{ entity: 'consumers' } as WrittenRow])
      announcedPushes.afterAll(() => notified.resolve(steps.push('notified')))
      duringCommit(digests)
      return { stamp, events: [{ ...stamp, first: 2, body: '' }] }
    },
  }
  const follower = {
    applied: () => ({ position: 1, digest: 'one' }),
    digestAt: (position: number) => digests.get(position),
    applyPushed: () => steps.push('applied'),
    checkHead() {},
  }
  const cluster = { announcedPushes, announcePush() {}, sharedPushes: { group() {} } }
  const deps = { store, follower, cluster, clock, isLogged: () => true } as unknown as OwnWritesDeps
  const outcome = await new OwnWrites(deps).store.write(null, async () => {}).then(() => 'committed', String)
  expect(clock.pending).to.equal(0)
  await notified.promise
  return [outcome, ...steps]
}

describe('a write of this node', () => {
  it('is applied from its commit before its notification can cause a read', async () => {
    expect(await stepsOfWrite(() => {})).to.deep.equal(['committed', 'applied', 'notified'])
  })

  it('is not applied from its commit after a full reload, since the datastore may have lost it', async () => {
    expect(await stepsOfWrite((digests) => digests.clear())).to.deep.equal(['committed', 'notified'])
  })

  it('holds no notification back after its commit has failed', async () => {
    const steps = await stepsOfWrite(() => {
      throw new Error('refused')
    })
    expect(steps).to.deep.equal(['Error: refused', 'notified'])
  })
})
