import { expect } from 'chai'
import { nextTurn } from '../../../../src/base/event-loop.ts'
import { heldMsMax, WriteBatches } from '../../../../src/cluster/delivery/write-batches.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('the batches of writes', () => {
  let clock: ManualClock
  let batches: WriteBatches<string>
  let told: string[]

  beforeEach(() => {
    clock = new ManualClock()
    told = []
    batches = new WriteBatches({
      onOpen: () => told.push('open'),
      onLeave: (writes) => told.push(`leave ${writes.join('')}`),
      clock,
    })
  })

  /** Begins a commit, which the test ends. */
  function begin(name: string) {
    const { promise, resolve, reject } = Promise.withResolvers<string>()
    const outcome = batches
      .run((join) => {
        join()
        return promise
      })
      .catch(() => `${name} failed`)
    const end = (how: (name: string) => void) => () => {
      how(name)
      return nextTurn()
    }
    return { outcome, commit: end(resolve), fail: end(reject) }
  }

  function deliver(): () => Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const delivery = batches.during(promise)
    return () => {
      resolve()
      return delivery
    }
  }

  it('let a lone write go at once, also beside a transaction that is not ready to commit', async () => {
    void batches.run(() => new Promise(() => {}))
    const a = begin('a')
    await a.commit()
    expect([await a.outcome, clock.pending, ...told]).to.deep.equal(['a', 0, 'open', 'leave a'])
  })

  it('form during a delivery, and keep the outcome of each write', async () => {
    const end = deliver()
    const [a, b, c] = [begin('a'), begin('b'), begin('c')]
    await Promise.all([a.commit(), b.fail(), c.commit()])
    expect(await b.outcome).to.equal('b failed')
    expect(await batches.run(async () => 'without events')).to.equal('without events')
    expect(told).to.deep.equal(['open'])
    await end()
    expect([await a.outcome, await c.outcome, ...told]).to.deep.equal(['a', 'c', 'open', 'leave ac'])
  })

  it('wait for the commits that were announced with them, and for no later one', async () => {
    const [a, b] = [begin('a'), begin('b')]
    await a.commit()
    const c = begin('c')
    await b.commit()
    expect(told).to.deep.equal(['open', 'open', 'leave ab'])
    await c.commit()
    expect(told.at(-1)).to.equal('leave c')
  })

  it('leave although a delivery and a commit hang, and announce the late commit again', async () => {
    const end = deliver()
    const [a, b] = [begin('a'), begin('b')]
    await a.commit()
    clock.advance(heldMsMax)
    expect(await a.outcome).to.equal('a')
    await end()
    await b.commit()
    expect(told).to.deep.equal(['open', 'leave a', 'open', 'leave b'])
  })
})
