import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { Deadline, deadlineBuffer } from '../../../../src/base/threads/deadline.ts'
import { Exclusion } from '../../../../src/cluster/membership/exclusion.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('the ban on serving for a node that cannot register', () => {
  function make() {
    const clock = new ManualClock()
    const deadline = new Deadline(deadlineBuffer(), clock)
    deadline.lift()
    return { clock, deadline, exclusion: new Exclusion({ deadline, clock, logger: silentLogger }) }
  }

  it('ends only once the node has confirmed, after its registration, that it has all changes', () => {
    const { clock, deadline, exclusion } = make()
    const refusesAfterProof = (ageMs: number) => {
      clock.advance(1000)
      exclusion.onFreshness(clock.monotonic() - ageMs)
      return deadline.hasPassed()
    }
    expect(refusesAfterProof(0)).to.equal(false)
    exclusion.onLease(true)
    exclusion.begin(new Error('refused'))
    expect(refusesAfterProof(0), 'without a registration').to.equal(true)
    exclusion.onLease(true)
    expect(refusesAfterProof(1001), 'with an older proof').to.equal(true)
    exclusion.onLease(false)
    expect(refusesAfterProof(0), 'after the registration has ended').to.equal(true)
    exclusion.onLease(true)
    expect([refusesAfterProof(0), exclusion.state]).to.deep.equal([false, undefined])
  })

  it('begins only after three consecutive rejections', () => {
    const { exclusion } = make()
    const verdicts = (...failures: boolean[]) => failures.map((one) => exclusion.recordFailure(one))
    expect(verdicts(true, true, false, true, true)).to.not.include(true)
    exclusion.onLease(true)
    expect(verdicts(true, true, true)).to.deep.equal([false, false, true])
  })

  it('keeps the text of an unknown error out of its public reason', () => {
    const { exclusion } = make()
    exclusion.begin(new Error('role "hidden" may not'))
    expect(exclusion.state?.reason).to.equal('this node cannot register')
  })
})
