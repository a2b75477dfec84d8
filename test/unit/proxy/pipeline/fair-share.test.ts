import { expect } from 'chai'
import { capacityOf } from '../../../../src/base/admission.ts'
import { FairShare, SlotReservation } from '../../../../src/proxy/pipeline/fair-share.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { forEachKind, SubjectCounters } from '../../../../src/proxy/stats/subject-counters.ts'

describe('the fair share of 1,000 request slots', () => {
  let fairShare: FairShare

  beforeEach(() => {
    const subjects = forEachKind(() => new SubjectCounters())
    fairShare = new FairShare({ capacity: capacityOf(1000), counters: new ProxyCounters(), subjects })
  })

  function claim(name: string, http2Connection?: object): SlotReservation {
    const made = new SlotReservation(fairShare, http2Connection)
    made.admit('service', { id: name, name })
    return made
  }

  /** Sends requests to the services in rotation, and returns the requests that got a slot. */
  function send(rounds: number, ...names: string[]): SlotReservation[] {
    const claims = Array.from({ length: rounds }, () => names.map((name) => claim(name))).flat()
    return claims.filter(({ crowdedBy }) => !crowdedBy)
  }

  it('lets one service fill the whole limit', () => {
    expect(send(2000, 'a')).to.have.length(1000)
  })

  it('leaves slots for a healthy service while ten services hang', () => {
    send(1000, ...'abcdefghij')
    expect(send(20, 'healthy')).to.have.length(20)
  })

  it('leaves slots for a healthy service while ten services begin to hang one after the other', () => {
    for (const name of 'abcdefghij') send(1000, name)
    expect(send(10, 'healthy')).to.have.length(2)
  })

  it('denies the reserve to a service whose streams fill the worker', () => {
    for (let i = 0; i < 2000; i++) claim('streams').endWait()
    expect(send(1, 'streams')).to.have.length(0)
    expect(send(1000, 'healthy')).to.have.length(125)
  })

  it('admits at most 125% of the limit, however many services hang', () => {
    const names = Array.from({ length: 2000 }, (_, i) => `service-${i}`)
    expect(send(1, ...names)).to.have.length(1250)
  })

  it('counts an HTTP/2 connection as one slot until its last request ends', () => {
    const connections = Array.from({ length: 200 }, () => ({}))
    const [first, second] = [1, 2].map(() => connections.map((connection) => claim('calls', connection)))
    for (const call of first ?? []) call.release()
    const beside = send(1000, 'a')
    expect(beside).to.have.length(800)
    for (const ended of [...beside, ...(second ?? [])]) ended.release()
    expect(send(2000, 'a')).to.have.length(1000)
  })

  it('keeps admitting the normal load of a busy service while another one takes each slot that becomes free', () => {
    let open = send(300, 'busy')
    for (let round = 0; round < 20; round++) {
      for (const ended of open.splice(0, 30)) ended.release()
      send(1000, 'hanging')
      open = [...open, ...send(30, 'busy')]
    }
    expect(open).to.have.length(300)
  })

  it('counts a request once if it is resolved again, and for its last service only', () => {
    for (const again of send(1000, 'a')) expect(again.admit('service', { id: 'a' })).to.equal(true)
    for (const moved of send(10, 'b')) expect(moved.admit('service', { id: 'a' })).to.equal(false)
    expect(send(1000, 'b')).to.have.length(125)
  })

  it('keeps the count of a service while thousands of other services come and go', () => {
    send(1000, 'a')
    for (let i = 0; i < 3000; i++) claim(`other-${i}`).release()
    expect(send(1, 'a')).to.have.length(0)
  })

  it('reports a shed request with the service that has the most open requests now', () => {
    const ended = send(600, 'recovered')
    for (const stream of send(300, 'streams')) stream.endWait()
    for (const one of ended) one.release()
    for (let i = 0; i < 950; i++) claim(`other-${i}`)
    expect(claim('healthy').crowdedBy).to.deep.include({
      kind: 'service',
      row: { id: 'streams', name: 'streams' },
    })
  })
})
