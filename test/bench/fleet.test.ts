import { expect } from 'chai'
import { type Acknowledged, classifyResponse, Ledger } from './fleet/ledger.ts'

describe("the fleet benchmark's check for stale responses", () => {
  const route: Acknowledged = { kind: 'route', name: 'first', lagging: [] }
  const revocation: Acknowledged = { kind: 'revocation', name: 'key', lagging: ['b'] }

  it('expects a node to serve the newest write that did not list it as lagging', () => {
    const ledger = new Ledger()
    const newer = { ...route, name: 'second', lagging: ['b'] }
    ledger.writes.push(route, newer, revocation)
    expect(ledger.owedBy('a', 'route')).to.equal(newer)
    expect([1, 2].map((age) => ledger.owedBy('a', 'route', age))).to.deep.equal([route, newer])
    expect(ledger.owedBy('b', 'route')).to.equal(route)
    expect(ledger.owedBy('a', 'revocation')).to.equal(revocation)
    expect(ledger.owedBy('b', 'revocation')).to.equal(undefined)
  })

  it('expects a node to accept only the newest key, since older keys are revoked', () => {
    const ledger = new Ledger()
    const key: Acknowledged = { kind: 'key', name: 'new', lagging: ['b'] }
    ledger.writes.push({ ...key, name: 'old', lagging: [] }, key)
    expect(['a', 'b'].map((node) => ledger.owedBy(node, 'key'))).to.deep.equal([key, undefined])
  })

  it('classifies a response as stale, current or failed', () => {
    const outcomes = (write: Acknowledged) =>
      [204, 401, 404, 503, 'ECONNRESET'].map((status) => classifyResponse(write, status))
    expect(outcomes(route)).to.deep.equal(['right', 'failed', 'stale', 'failed', 'failed'])
    expect(outcomes(revocation)).to.deep.equal(['stale', 'right', 'failed', 'failed', 'failed'])
  })
})
