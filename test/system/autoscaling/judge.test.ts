// The checker of test/system/autoscaling, on histories that are written by hand.
import { expect } from 'chai'
import { checkHistory } from './checker.ts'
import type { Call, FinalState, History, Probe, Write } from './history.ts'

describe('the consistency checker of the autoscaling test', () => {
  const at = (second: number, status = 200) => ({
    sentAt: second * 1000,
    endedAt: second * 1000 + 10,
    status,
  })
  const host = 'gw-1'
  const revocation: Write = { ...at(10, 204), kind: 'revocation', key: 'a', lagging: [] }
  const call: Call = { ...at(20), host, key: 'a' }
  const removals = [{ ...at(5, 204), host }]
  const reachable = (second: number, freshness: number): Probe => ({
    ...at(second),
    host,
    health: { freshness, datastore: { reachable: true } },
  })
  const verdictOn = (history: Partial<History>, ending: Partial<FinalState> = {}) =>
    checkHistory(
      { writes: [revocation], calls: [call], removals: [], probes: [], ...history },
      { initialKeys: [], storedKeys: new Set(), calls: [], ...ending },
    )
  const isBroken = (history: Partial<History>) => verdictOn(history).broken.length > 0

  it('finds a key that is accepted after its revocation was confirmed', () => {
    expect(verdictOn({}).broken).to.deep.equal([call])
    expect(isBroken({ calls: [{ ...call, status: 503 }] })).to.equal(false)
    expect(isBroken({ calls: [{ ...call, sentAt: revocation.endedAt - 1 }] })).to.equal(false)
    expect(isBroken({ writes: [{ ...revocation, status: 502 }] })).to.equal(false)
  })

  it('tolerates a stale node that the response lists as lagging, or may have omitted from a truncated list', () => {
    const items = ['gw-1_data-plane_0a', '7 more', 'gw-10_data-plane_0a']
    const results = items.map((item) => isBroken({ writes: [{ ...revocation, lagging: [item] }] }))
    expect(results).to.deep.equal([false, false, true])
  })

  it('tolerates an unlisted stale node only if its own row was removed before the revocation', () => {
    expect(isBroken({ removals })).to.equal(false)
    expect(isBroken({ removals: [{ ...at(5), host: 'gw-2' }] })).to.equal(true)
    expect(isBroken({ removals: [{ ...at(5, 404), host }] })).to.equal(true)
    expect(isBroken({ removals: [{ ...at(15), host }] })).to.equal(true)
  })

  it('stops tolerating a removed node once it has reached the datastore', () => {
    const health = { datastore: { reachable: false, condition: 'key-missing' } }
    expect(isBroken({ removals, probes: [{ ...at(19), host, health }] })).to.equal(true)
    expect(isBroken({ removals, probes: [reachable(19, 0)] })).to.equal(true)
    expect(isBroken({ removals, probes: [reachable(6, 2000), reachable(21, 0)] })).to.equal(false)
  })

  it('gives a node that has caught up a moment to register', () => {
    const returned = { removals, probes: [reachable(9, 0)] }
    expect(isBroken({ ...returned, calls: [{ ...call, ...at(11) }] })).to.equal(false)
    expect(isBroken(returned)).to.equal(true)
  })

  it('finds lost revocations, additions and initial keys', () => {
    const writes: Write[] = [
      revocation,
      { ...revocation, kind: 'addition', key: 'added' },
      { ...revocation, key: 'unanswered', status: 0 },
    ]
    const ending = { initialKeys: ['a', 'kept', 'gone', 'unanswered'], storedKeys: new Set(['a', 'kept']) }
    const { lost, counts } = verdictOn({ writes }, ending)
    expect(lost).to.have.members(['a', 'added', 'gone'])
    expect(counts).to.include({ writes: 3, namingNoNode: 2 })
  })

  it('finds nodes that disagree with the stored keys in the end, or do not respond', () => {
    const right = [call, { ...call, key: 'b', status: 401 }]
    const wrong = [
      { ...call, status: 401 },
      { ...call, key: 'b' },
      { ...call, key: 'b', status: 0 },
    ]
    const ending = { storedKeys: new Set(['a']), calls: [...right, ...wrong] }
    expect(verdictOn({}, ending).diverged).to.deep.equal(wrong)
  })
})
