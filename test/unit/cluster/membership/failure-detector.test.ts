import { expect } from 'chai'
import { type DetectorAction, FailureDetector } from '../../../../src/cluster/membership/failure-detector.ts'
import { profiles, suspicionTimeoutMs } from '../../../../src/cluster/membership/profile.ts'
import { seededRandom } from '../../../simulation/chance.ts'

const lan = profiles.lan
const { probeTimeoutMs, probeIntervalMs } = lan

describe('the failure detector', () => {
  it('probes every member once per round, so none waits longer than two rounds', () => {
    const names = Array.from({ length: 7 }, (_, i) => `n${i}`)
    const detector = make(names)
    const order = Array.from({ length: 70 }, (_, i) => {
      const target = probed(detector.tick(1000 * (i + 1)))[0] as string
      detector.handleAck(i, target, 1000 * (i + 1))
      return target
    })
    for (let round = 0; round < 10; round++) {
      expect(order.slice(round * 7, round * 7 + 7).sort()).to.deep.equal(names)
    }
  })

  it('requests indirect probes after the timeout, and suspects after a second one if a helper sends a nack', () => {
    const detector = make(['a', 'b', 'c'])
    detector.probe('a', 0)
    expect(asked(detector.tick(probeTimeoutMs - 1))).to.deep.equal([])
    expect(asked(detector.tick(probeTimeoutMs)).sort()).to.deep.equal(['b', 'c'])
    detector.handleNack(0, 'b')
    expect(accused(detector.tick(2 * probeTimeoutMs - 1))).to.deep.equal([])
    expect(accused(detector.tick(2 * probeTimeoutMs))).to.deep.equal(['a'])
  })

  it('does not suspect a member that a helper reaches', () => {
    const detector = make(['a', 'b', 'c'])
    detector.probe('a', 0)
    detector.tick(probeTimeoutMs)
    detector.handleAck(0, 'b', probeTimeoutMs + 5)
    expect(accused(detector.tick(2 * probeTimeoutMs))).to.deep.equal([])
  })

  it('repeats a running probe over a new connection', () => {
    const detector = make(['a', 'b'])
    const [first] = detector.probe('a', 0)
    expect(detector.probe('a', 1)).to.deep.equal([])
    expect(detector.onConnected('a', 2)).to.deep.equal([first])
    detector.handleAck(0, 'a', 3)
    expect(probed(detector.onConnected('a', 4))).to.deep.equal(['a'])
  })

  it('accepts acks only from the target and the helpers that it has contacted', () => {
    const detector = make(['a', 'b'])
    detector.probe('a', 0)
    expect(detector.handleAck(0, 'b', 1)).to.deep.equal([])
    detector.handleNack(0, 'z')
    detector.tick(probeTimeoutMs)
    detector.handleNack(0, 'b')
    expect(accused(detector.tick(2 * probeTimeoutMs))).to.deep.equal(['a'])
  })

  it('assumes a local problem after three probes without any reply, and lengthens its timeouts', () => {
    const detector = make(['b', 'c'], ['a'])
    let rounds = 0
    let now = 0
    for (; now < 60_000; now += 10) {
      const findings = detector.tick(now)
      if (asked(findings).length > 0) rounds++
      if (accused(findings).length > 0) break
    }
    expect(rounds).to.equal(lan.silentProbesMax + 1)
    expect(detector.timeoutMultiplier).to.equal(1 + lan.silentProbesMax)
  })

  it('probes less often while it lags again and again, but not after a single pause', () => {
    const detector = make([])
    const intervals = [5000, 0, ...Array(10).fill(200), 0, 0].map((lagMs) => {
      const now = detector.nextDueAt + lagMs
      detector.recordLag(lagMs, now)
      detector.tick(now)
      return Math.round((detector.nextDueAt - now) / probeIntervalMs)
    })
    expect(intervals).to.deep.equal([1, 1, 1, 2, 3, 4, 5, 6, 7, 8, 8, 8, 7, 6])
  })

  it('suspects no member right after a pause, and moves deadlines by its length', () => {
    const detector = make(['a', 'b', 'c'])
    detector.probe('a', 0)
    detector.tick(probeTimeoutMs)
    detector.handleNack(0, 'b')
    detector.suspect('c', 'b', false, 0)
    detector.recordLag(5000, 5200)
    const soon = detector.tick(5200)
    expect([...accused(soon), ...dead(soon)]).to.deep.equal([])
    expect(accused(detector.tick(5199 + probeTimeoutMs))).to.deep.equal([])
    // Its own pause of 5 s does not count, so only 200 ms of the longest timeout have passed.
    expect(dead(detector.tick(5200 + 1000))).to.deep.equal([])
    expect(detector.timeoutMultiplier).to.be.above(1)
  })

  it('counts a pause once, and ignores tolerated ones', () => {
    const detector = make(['a'])
    detector.recordLag(lan.lagToleratedMs, 1000)
    expect(detector.timeoutMultiplier).to.equal(1)
    detector.recordLag(150, 2000)
    detector.recordLag(150, 2000)
    expect(detector.timeoutMultiplier).to.equal(2)
  })

  it('recovers when its probes are acked again', () => {
    const detector = make(['a'])
    detector.recordLag(300, 1000)
    expect(detector.timeoutMultiplier).to.equal(3)
    for (let i = 0; i < 2; i++) {
      detector.probe('a', 5000)
      detector.handleAck(i, 'a', 5001)
    }
    expect(detector.timeoutMultiplier).to.equal(1)
  })

  it('probes for other members, and sends an ack or a nack in time', () => {
    const detector = make(['a', 'b'])
    detector.handleProbeFor('a', 'b', 77, 0)
    expect(detector.handleAck(0, 'a', 5)).to.deep.include({
      kind: 'send',
      to: 'b',
      body: { kind: 'ack', sequence: 77 },
    })
    detector.handleProbeFor('a', 'b', 78, 10)
    const denial = { kind: 'send', to: 'b', body: { kind: 'nack', sequence: 78 } }
    expect(detector.tick(10 + probeTimeoutMs * 0.7)).not.to.deep.include(denial)
    expect(detector.tick(10 + probeTimeoutMs * 0.9)).to.deep.include(denial)
  })

  it('declares a suspect failed sooner if more members suspect it', () => {
    const timeout = (accusers: readonly string[]) => {
      const detector = make(['a', 'b', 'c', 'd', 'e', 'f'], [])
      for (const by of accusers) detector.suspect('a', by, false, 0)
      let now = 0
      while (dead(detector.tick(now)).length === 0) now += 10
      return now
    }
    expect(timeout(['b'])).to.equal(lan.suspicionMs * lan.suspicionUnconfirmedFactor)
    expect(timeout(['b', 'b', 'b', 'b'])).to.equal(timeout(['b']))
    expect(timeout(['b', 'c'])).to.be.below(timeout(['b']))
    expect(timeout(['b', 'c', 'd', 'e'])).to.equal(lan.suspicionMs)
  })

  it('follows the formula for the suspicion timeout', () => {
    expect(suspicionTimeoutMs(lan, 2, 0)).to.equal(1200)
    expect(suspicionTimeoutMs(lan, 3, 0)).to.equal(3600)
    expect(suspicionTimeoutMs(lan, 3, 1)).to.equal(1200)
    expect(suspicionTimeoutMs(lan, 30, 1)).to.be.closeTo(3600 - 2400 / 2, 1)
    expect(suspicionTimeoutMs(lan, 128 * 128, 3)).to.be.closeTo(2400, 1)
  })

  it('accepts the confirmation of a failure only from a witness that it queried about that generation', () => {
    const detector = make(['a', 'b'])
    const findings = detector.onDialRefused('a', 5, true, 0)
    expect(accused(findings)).to.deep.equal(['a'])
    expect(findings).to.deep.include({
      kind: 'send',
      to: 'b',
      body: { kind: 'ask-witness', target: 'a', targetLife: 5 },
    })
    detector.suspect('a', 'me', false, 0)
    expect(detector.handleTestify('a', 5, 'z', true)).to.deep.equal([])
    expect(detector.handleTestify('a', 4, 'b', true)).to.deep.equal([])
    expect(detector.handleTestify('a', 5, 'b', false)).to.deep.equal([])
    expect(detector.handleTestify('a', 5, 'b', true)).to.deep.equal([{ kind: 'declare-failed', name: 'a' }])
  })

  it('queries more witnesses if the first do not reply, in a limited number of rounds', () => {
    const names = Array.from({ length: 20 }, (_, i) => `n${i}`)
    const detector = make(names)
    const questions = [...detector.onDialRefused('n0', 1, true, 0)]
    for (let now = 10; now < 1000; now += 10) questions.push(...detector.tick(now))
    const asked = questions.filter((one) => one.kind === 'send' && one.body.kind === 'ask-witness')
    expect(new Set(asked.map((one) => one.kind === 'send' && one.to)).size).to.equal(
      lan.witnesses * lan.witnessRoundsMax,
    )
    expect(asked).to.have.length(lan.witnesses * lan.witnessRoundsMax)
  })

  it('confirms a failure at once after a recently refused connection, and otherwise after a dial', () => {
    const detector = make(['a', 'b', 'c'])
    detector.onDialRefused('a', 1, true, 0)
    const testimony = (refused: boolean) => ({
      kind: 'send',
      to: 'b',
      body: { kind: 'testify', target: 'a', targetLife: 1, refused },
    })
    expect(detector.handleAskWitness('a', 1, 'b', false, 10)).to.deep.equal([testimony(true)])
    const later = lan.suspicionMs + 10
    expect(detector.handleAskWitness('a', 1, 'b', false, later)).to.deep.equal([{ kind: 'dial', name: 'a' }])
    expect(detector.onDialNotRefused('a')).to.deep.equal([testimony(false)])
    detector.handleAskWitness('a', 1, 'b', true, later)
    expect(detector.tick(later + probeTimeoutMs)).to.deep.include(testimony(false))
  })

  it('requests its next tick no later than its next probe', () => {
    const detector = make(['a'])
    detector.tick(1000)
    expect(detector.nextDueAt).to.be.at.most(1000 + probeIntervalMs)
  })
})

/** Creates a detector. `others` can help with probes, and those in `watched` are probed. */
function make(others: readonly string[], watched = others): FailureDetector {
  const surroundings = {
    size: () => others.length + 1,
    probeTargets: () => watched,
    isProbeTarget: (name: string) => watched.includes(name),
    helpers: () => others,
  }
  return new FailureDetector({ profile: lan, random: seededRandom(1), members: surroundings, now: 0 })
}

function probed(findings: readonly DetectorAction[]): string[] {
  return sentTo(findings, 'probe')
}

function asked(findings: readonly DetectorAction[]): string[] {
  return sentTo(findings, 'probe-for')
}

function sentTo(findings: readonly DetectorAction[], kind: string): string[] {
  return findings.flatMap((one) => (one.kind === 'send' && one.body.kind === kind ? [one.to] : []))
}

function accused(findings: readonly DetectorAction[]): string[] {
  return findings.flatMap((one) => (one.kind === 'suspect' ? [one.name] : []))
}

function dead(findings: readonly DetectorAction[]): string[] {
  return findings.flatMap((one) => (one.kind === 'declare-failed' ? [one.name] : []))
}
