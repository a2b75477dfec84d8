import { expect } from 'chai'
import type { MemberState } from '../../../../src/cluster/membership/member.ts'
import { MemberTable } from '../../../../src/cluster/membership/member-table.ts'

describe('the member table', () => {
  const rumour = (name: string, state: MemberState) =>
    ({ name, address: '10.0.0.1:7946', life: 1, incarnation: 0, state, by: name }) as const

  it('recomputes its list, its present members and its hash with each change', () => {
    const table = new MemberTable()
    const views = [
      () => table.apply(rumour('b', 'alive'), 0),
      () => table.apply(rumour('a', 'alive'), 0, false),
      () => table.confirm('a', 0),
      () => table.apply(rumour('b', 'failed'), 0),
      () => table.delete('a'),
    ].map((change) => {
      change()
      const members = table.members.map(({ name, status }) => `${name} ${status}`)
      return { seen: `${members.join(', ')}; ${[...table.present].join('')}`, hash: table.hash }
    })
    expect(views.map(({ seen }) => seen)).to.deep.equal([
      'b alive; b',
      'a failed, b alive; ba',
      'a alive, b alive; ba',
      'a alive, b failed; a',
      'b failed; ',
    ])
    // A member that no node has reached is not part of the hash.
    expect(new Set(views.map(({ hash }) => hash)).size).to.equal(4)
  })
})
