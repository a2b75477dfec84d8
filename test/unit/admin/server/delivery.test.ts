import { expect } from 'chai'
import { setDeliveryHeaders } from '../../../../src/admin/server/delivery.ts'

function laggingHeaderOf(count: number): { names: string[]; header: string } {
  const names = Array.from({ length: count }, (_, i) => `gateway-${i}_data-plane_${'f'.repeat(32)}`)
  const headers = new Map<string, string>()
  setDeliveryHeaders(headers as never, { applied: 1, of: count + 1, lagging: names })
  return { names, header: headers.get('X-Troop-Lagging') ?? '' }
}

describe('X-Troop-Lagging', () => {
  it('lists all of thirty lagging nodes', () => {
    const { names, header } = laggingHeaderOf(30)
    expect(header.split(', ')).to.deep.equal(names)
  })

  it('has at most 2,000 characters if a thousand nodes lag, and counts those that it leaves out', () => {
    const { names, header } = laggingHeaderOf(1000)
    expect(header.length).to.be.within(1900, 2000)
    const listed = header.split(', ').slice(0, -1)
    expect(listed).to.deep.equal(names.slice(0, listed.length))
    expect(header).to.match(new RegExp(`, ${1000 - listed.length} more$`))
  })
})
