import { expect } from 'chai'
import { RecentArrivals } from '../../../../src/cluster/delivery/recent-arrivals.ts'

describe('the record of recently applied changes', () => {
  let now: number | undefined
  let arrivals: RecentArrivals
  beforeEach(() => {
    now = 100
    arrivals = new RecentArrivals(() => now)
    arrivals.record(7)
  })

  it('has the last 50 applied steps after the first load', () => {
    expect(arrivals.all).to.deep.equal([])
    for (let position = 9; position <= 200; position += 2) arrivals.record(position)
    expect(arrivals.all).to.have.length(50)
    expect(arrivals.all.at(-1)).to.deep.equal({ after: 197, position: 199, at: 100 })
  })

  it('has acknowledgements only for changes that this node has just written', () => {
    arrivals.record(8)
    now = 5000
    arrivals.record(9)
    for (const position of [8, 9]) {
      arrivals.onWritten(position)
      arrivals.onAcknowledged(position, 'gw-2')
    }
    expect(arrivals.all.map(({ acknowledged }) => acknowledged)).to.deep.equal([undefined, { 'gw-2': 5000 }])
  })

  it('starts again if the log history changes', () => {
    arrivals.record(8)
    arrivals.reset(3)
    arrivals.record(4)
    expect(arrivals.all).to.deep.equal([{ after: 3, position: 4, at: 100 }])
  })
})
