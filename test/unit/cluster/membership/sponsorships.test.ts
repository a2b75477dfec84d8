import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import {
  type Sponsorship,
  Sponsorships,
  type SponsorshipsDeps,
} from '../../../../src/cluster/membership/sponsorships.ts'
import { DatastoreAway } from '../../../../src/datastore/postgres/errors.ts'
import { captureLines } from '../../../../src/testing/captured-lines.ts'

const identityOf = (name: string) => ({
  name,
  address: '',
  version: '',
  ttlSeconds: 60,
  refusesAfterMs: null,
})
const registered = (name: string, position: number) => ({ position, old: null, new: { name } })

describe('the data planes that a node sponsors (vouches for during a Postgres outage)', () => {
  let stored: readonly Sponsorship[]
  let diskError: Error | undefined
  /** The result that Postgres returns for the registration of each name. */
  let answers: Record<string, number | undefined | Error>
  let asked: string[]
  let changes: number
  let warnings: unknown[]
  let sponsorships: Sponsorships

  const open = () =>
    new Sponsorships({
      storage: {
        read: async () => stored,
        async write(all: readonly Sponsorship[]) {
          if (diskError) throw diskError
          stored = all
        },
      },
      registry: {
        async register({ name }: { name: string }) {
          asked.push(name)
          if (answers[name] instanceof Error) throw answers[name]
          return answers[name]
        },
        rows: async () => [
          { name: 'other', life: 1 },
          { name: 'b', life: 7 },
        ],
      },
      onChange: () => changes++,
      logger: captureLines(({ level, fields }) => level === 'warn' && warnings.push(fields?.member)),
    } as unknown as SponsorshipsDeps)

  beforeEach(async () => {
    stored = []
    diskError = undefined
    answers = {}
    asked = []
    warnings = []
    sponsorships = open()
    for (const name of ['a', 'b']) await sponsorships.add(identityOf(name))
    changes = 0
  })

  const unregistered = () => sponsorships.unregistered.map(({ name }) => name)

  it('are not counted by writes before their first registration, also after a restart', async () => {
    sponsorships.onApplied([
      registered('a', 5),
      registered('stranger', 6),
      { position: 7, old: {}, new: null },
    ])
    sponsorships.onApplied([registered('a', 9)])
    expect([unregistered(), changes]).to.deep.equal([['b'], 1])
    await setImmediate()
    sponsorships = open()
    await sponsorships.load()
    expect([4, 5].map((position) => sponsorships.uncountedAt(position))).to.deep.equal([['a', 'b'], ['b']])
  })

  it('are read from disk only once', async () => {
    await sponsorships.load()
    diskError = new Error('no space left')
    sponsorships.onApplied([registered('a', 5)])
    await setImmediate()
    await sponsorships.load()
    expect(unregistered()).to.deep.equal(['b'])
    expect(warnings).to.have.length(1)
  })

  it("delay the sponsor's acknowledgements as soon as they are added, and stop doing so if they cannot be stored", async () => {
    diskError = new Error('no space left')
    const adding = sponsorships.add(identityOf('c'))
    expect(sponsorships.uncountedAt(1)).to.include('c')
    expect(await adding.catch((error) => error)).to.equal(diskError)
    expect([unregistered(), changes]).to.deep.equal([['a', 'b'], 1])
    diskError = undefined
    await sponsorships.add(identityOf('d'))
    expect(stored.map(({ identity }) => identity.name)).to.deep.equal(['a', 'b', 'd'])
  })

  it('are registered once, or found in a row that they have written themselves', async () => {
    answers = { a: 5 }
    await sponsorships.add(identityOf('c'))
    await Promise.all([sponsorships.register(), sponsorships.register()])
    expect(asked).to.deep.equal(['a', 'b', 'c'])
    expect([6, 7].map((position) => sponsorships.uncountedAt(position))).to.deep.equal([['b', 'c'], ['c']])
    expect([changes, warnings]).to.deep.equal([3, []])
  })

  it('all wait for their registration during an outage, but not because Postgres rejects one of them', async () => {
    answers = { a: new DatastoreAway(undefined) }
    await sponsorships.register()
    expect([asked, warnings]).to.deep.equal([['a'], []])
    answers = { a: new Error('value too long') }
    await sponsorships.register()
    expect([unregistered(), warnings]).to.deep.equal([['a'], ['a']])
  })

  it('are forgotten only if they were registered before their sponsor registers again', async () => {
    const life = await sponsorships.runOwnRegistration(async () => {
      expect(asked).to.deep.equal(['a', 'b'])
      sponsorships.onApplied([registered('a', 12)])
      return 11
    })
    await setImmediate()
    expect(life).to.equal(11)
    expect(stored).to.deep.equal([{ identity: identityOf('a'), life: 12 }])
  })
})
