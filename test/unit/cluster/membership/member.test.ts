import { expect } from 'chai'
import fc from 'fast-check'
import {
  aliveByAge,
  type Member,
  memberRankOf,
  memberStates,
  type Rumour,
  supersedes,
} from '../../../../src/cluster/membership/member.ts'
import { MemberTable } from '../../../../src/cluster/membership/member-table.ts'
import { sponsoredGeneration } from '../../../../src/cluster/membership/registry.ts'

const rumour = fc.record({
  name: fc.constant('a'),
  address: fc.constant('10.0.0.1:7946'),
  life: fc.integer({ min: 1, max: 3 }),
  incarnation: fc.integer({ min: 0, max: 3 }),
  state: fc.constantFrom(...memberStates),
  by: fc.constantFrom('b', 'c'),
})

describe('the precedence of gossip updates (rumours)', () => {
  it('compares generation, then incarnation, then state', () => {
    const of = (life: number, incarnation: number, state: Rumour['state']) => ({ life, incarnation, state })
    expect(supersedes(of(2, 0, 'alive'), of(1, 9, 'forced'))).to.equal(true)
    expect(supersedes(of(1, 9, 'left'), of(2, 0, 'alive'))).to.equal(false)
    expect(supersedes(of(1, 1, 'alive'), of(1, 0, 'failed'))).to.equal(true)
    expect(supersedes(of(1, 0, 'failed'), of(1, 1, 'alive'))).to.equal(false)
    expect(supersedes(of(1, 0, 'suspect'), of(1, 0, 'alive'))).to.equal(true)
    expect(supersedes(of(1, 0, 'alive'), of(1, 0, 'suspect'))).to.equal(false)
    expect(supersedes(of(1, 0, 'alive'), of(1, 0, 'alive'))).to.equal(false)
  })

  it('lets no incarnation undo the end of a generation', () => {
    const forced = { life: 1, incarnation: 0, state: 'forced' as const }
    expect(supersedes({ life: 1, incarnation: 9, state: 'alive' }, forced)).to.equal(false)
    expect(supersedes(forced, { life: 1, incarnation: 9, state: 'alive' })).to.equal(true)
  })

  it('yields equal tables for any order and repetition of rumours', () => {
    fc.assert(
      fc.property(
        fc.array(rumour, { minLength: 1, maxLength: 12 }),
        fc.infiniteStream(fc.nat()),
        (all, chance) => {
          const shuffled = [...all, ...all].sort(() => ((chance.next().value ?? 0) % 3) - 1)
          const [one, other] = [all, shuffled].map((rumours) => {
            const view = new MemberTable()
            for (const each of rumours) view.apply(each, 0)
            return { hash: view.hash, entry: view.get('a') }
          })
          expect(one?.hash).to.equal(other?.hash)
          const { life, state } = one?.entry ?? {}
          expect({ life, state }).to.deep.equal({ life: other?.entry?.life, state: other?.entry?.state })
        },
      ),
    )
  })

  it('hashes all differences except members that left', () => {
    const view = (...rumours: Partial<Rumour>[]) => {
      const made = new MemberTable()
      for (const each of rumours) made.apply({ ...base, ...each }, 0)
      return made.hash
    }
    const base: Rumour = { name: 'a', address: 'x:1', life: 1, incarnation: 0, state: 'alive', by: 'a' }
    const b = { name: 'b' }
    expect(view({}, b)).to.equal(view(b, {}))
    expect(view({ state: 'suspect' }, { incarnation: 1 })).to.equal(view({ incarnation: 1 }))
    expect(view({}, { state: 'left' })).to.equal(view())
    const different = [
      view(),
      view({}),
      view({}, b),
      view({ life: 2 }),
      view({ incarnation: 1 }),
      view({ state: 'failed' }),
    ]
    expect(new Set(different).size).to.equal(different.length)
    expect(view({ incarnation: 1 }, b)).not.to.equal(view({}, { ...b, incarnation: 1 }))
  })
})

describe('the rank of a node among the members', () => {
  it('counts neither members that have failed nor members that have left', () => {
    const statuses = ['failed', 'alive', 'left', 'leaving', 'alive'] as const
    const members = statuses.map((status, i) => ({ name: `n${i}`, status }))
    expect(memberRankOf('n4', members)).to.deep.equal({ members: 3, rank: 2 })
  })
})

// A new data plane takes the health overrides of targets from the oldest ones.
describe('the age of members', () => {
  it('puts sponsored data planes after registered ones, and the one that has just started last', () => {
    const members = [
      { name: 'starting', life: sponsoredGeneration, sinceMs: 30 },
      { name: 'sponsored', life: sponsoredGeneration, sinceMs: 10 },
      { name: 'young', life: 9, sinceMs: 0 },
      { name: 'old', life: 4, sinceMs: 20 },
    ].map((member): Member => ({ ...member, address: '', status: 'alive', incarnation: 0 }))
    const names = aliveByAge(members).map(({ name }) => name)
    expect(names).to.deep.equal(['old', 'young', 'sponsored', 'starting'])
  })
})
