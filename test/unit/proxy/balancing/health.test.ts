import { expect } from 'chai'
import fc from 'fast-check'
import {
  applyReport,
  isDown,
  isRemoved,
  type Report,
  withHealth,
  withPresence,
} from '../../../../src/proxy/balancing/health.ts'

const reports: readonly Report[] = ['success', 'http', 'tcp', 'timeout']

/** A table of transitions, with four states and a counter for each kind of report. */
class FourStates {
  state: 'healthy' | 'mostly healthy' | 'unhealthy' | 'mostly unhealthy' = 'healthy'
  readonly #counts: Record<Report, number> = { success: 0, http: 0, tcp: 0, timeout: 0 }

  get isDown(): boolean {
    return this.state.endsWith('unhealthy')
  }

  report(report: Report, limit: number): void {
    // Unlike in Kong, a success resets the failures whatever its limit is.
    if (report === 'success' && !this.isDown) Object.assign(this.#counts, { http: 0, tcp: 0, timeout: 0 })
    if (limit === 0 || this.state === (report === 'success' ? 'healthy' : 'unhealthy')) return
    this.#counts[report]++
    if (report === 'success') Object.assign(this.#counts, { http: 0, tcp: 0, timeout: 0 })
    else this.#counts.success = 0
    if (this.#counts[report] >= limit) this.state = report === 'success' ? 'healthy' : 'unhealthy'
    else if (this.state === 'healthy') this.state = 'mostly healthy'
    else if (this.state === 'unhealthy') this.state = 'mostly unhealthy'
  }
}

describe('the health of an address', () => {
  const countAll = (word: number, given: readonly (readonly [Report, number])[]) =>
    given.reduce((word, [report, limit]) => applyReport(word, report, limit), word)

  it("is healthy or unhealthy exactly as in Kong's four-state model", () => {
    const limit = fc.integer({ min: 0, max: 4 })
    const limits = fc.record({ success: limit, http: limit, tcp: limit, timeout: limit })
    const given = fc.array(fc.tuple(fc.constantFrom(...reports), fc.boolean()), { maxLength: 60 })
    const verdicts = new Set<boolean>()
    fc.assert(
      fc.property(limits, limits, given, (active, passive, given) => {
        const states = new FourStates()
        let word = 0
        for (const [report, isProbe] of given) {
          const limit = (isProbe ? active : passive)[report]
          word = applyReport(word, report, limit)
          states.report(report, limit)
          expect(isDown(word)).to.equal(states.isDown)
          verdicts.add(isDown(word))
        }
      }),
      { numRuns: 2000, seed: 1 },
    )
    expect(verdicts.size).to.equal(2)
  })

  it('stays healthy while every other response fails', () => {
    let word = 0
    for (let i = 0; i < 100; i++) {
      word = countAll(word, [['http', 5] as const, ['success', 1] as const])
      expect(isDown(word)).to.equal(false)
    }
  })

  it('counts only consecutive failures, even if successes cannot make it healthy', () => {
    const [failure, success] = [['tcp', 3] as const, ['success', 0] as const]
    expect(isDown(countAll(0, [failure, failure, success, failure, failure]))).to.equal(false)
    expect(isDown(countAll(0, [failure, failure, failure, success]))).to.equal(true)
  })

  it('counts up to 255 without touching the other counters', () => {
    const failures = Array.from({ length: 254 }, () => ['http', 255] as const)
    const word = countAll(0, failures)
    expect(isDown(word)).to.equal(false)
    expect(isDown(applyReport(word, 'tcp', 2))).to.equal(false)
    expect(isDown(applyReport(word, 'http', 255))).to.equal(true)
  })

  it('tracks independently whether an address is unhealthy and whether it was removed', () => {
    const gone = withPresence(withHealth(0, false), false)
    expect([isRemoved(gone), isDown(gone)]).to.deep.equal([true, true])
    const recovered = applyReport(gone, 'success', 1)
    expect([isRemoved(recovered), isDown(recovered)]).to.deep.equal([true, false])
    expect(withPresence(recovered, true)).to.equal(0)
  })
})
