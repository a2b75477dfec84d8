import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { Sponsorships } from '../../../../src/cluster/membership/sponsorships.ts'
import type { HeldPosition, SponsorTerms } from '../../../../src/hybrid/sponsoring.ts'
import { Sponsor, type SponsorDeps } from '../../../../src/node/agent/sponsor.ts'

const stampAt = (position: number, history = 'own') => ({ position, digest: `${history} ${position}` })
const identityOf = (name: string) => ({
  name,
  address: '',
  version: '',
  ttlSeconds: 60,
  refusesAfterMs: null,
})

/** A control plane at position 10 during an outage. It knows the digests from position 5 on. */
function controlPlane() {
  const disk = { isFull: false }
  const sponsorships = new Sponsorships({
    storage: {
      read: async () => [],
      async write() {
        if (disk.isFull) throw new Error('no space left')
      },
    },
    registry: { register: async () => undefined, rows: async () => [] },
    onChange() {},
    logger: silentLogger,
  })
  const state = {
    copy: {
      completeId: 'copy' as string | undefined,
      purged: ['consumers'],
      lastChange: undefined as unknown,
      readPage: async () => ({ value: [{ id: 'a' }], stamp: stampAt(10) }),
    },
    receipts: { leaseMs: 30_000 },
    circumstances: () => ({ 'the version': '1', 'the host name': 'control' }),
    cluster: {
      id: 'cluster',
      name: 'control',
      registration: { excluded: false, isStopping: false },
      sponsorships,
    },
    follower: {
      applied: () => stampAt(10),
      contains: ({ position, digest }: HeldPosition['stamp']) =>
        position < 5 ? Promise.resolve(false) : position <= 10 && digest === stampAt(position).digest,
    },
    time: { seenAt: 1000 },
    keyring: { active: undefined as unknown },
    isInOutage: () => true,
    logger: silentLogger,
  }
  return { state, disk, sponsorships, sponsor: new Sponsor(state as unknown as SponsorDeps) }
}

type State = ReturnType<typeof controlPlane>['state']

const firstRun: SponsorTerms = {
  circumstances: { 'the version': '1', 'the host name': 'data' },
  mode: 'counted',
}
const holding = (held: Partial<HeldPosition>): SponsorTerms => ({
  ...firstRun,
  held: { cluster: 'cluster', stamp: stampAt(8), isEmpty: false, ...held },
})

describe('a control plane that is asked to sponsor (vouch for) a data plane during an outage', () => {
  it('offers its applied position, its lease, its key and its purged tables', async () => {
    const { sponsor, state } = controlPlane()
    state.keyring.active = { id: 'key' }
    expect(await sponsor.offer(firstRun)).to.deep.equal({
      name: 'control',
      cluster: 'cluster',
      stamp: stampAt(10),
      seenAt: 1000,
      isSameHistory: false,
      purged: ['consumers'],
      keyId: 'key',
      leaseMs: 30_000,
    })
  })

  const obstacles: [string, (state: State) => unknown][] = [
    ['has not detected a Postgres outage', (state) => Object.assign(state, { isInOutage: () => false })],
    ['is stopping', ({ cluster }) => Object.assign(cluster.registration, { isStopping: true })],
    ['cannot register', ({ cluster }) => Object.assign(cluster.registration, { excluded: true })],
    ['copy is incomplete', ({ copy }) => Object.assign(copy, { completeId: undefined })],
    ['may no longer count it', ({ receipts }) => Object.assign(receipts, { leaseMs: 0 })],
    [
      'the version differs',
      (state) => Object.assign(state, { circumstances: () => ({ 'the version': '2' }) }),
    ],
  ]
  for (const [reason, arrange] of obstacles)
    it(`neither offers nor accepts, with the reason "${reason}"`, async () => {
      const { sponsor, state, sponsorships } = controlPlane()
      arrange(state)
      expect(await sponsor.offer(firstRun)).to.include(reason)
      expect(await sponsor.accept(firstRun, identityOf('data'), stampAt(10))).to.include(reason)
      expect(sponsorships.has('data')).to.equal(false)
    })

  it('needs no lease for a data plane that is configured to always start from its copy', async () => {
    const { sponsor, state } = controlPlane()
    state.receipts.leaseMs = 0
    expect(await sponsor.offer({ ...firstRun, mode: 'always' })).to.include({ leaseMs: 0 })
  })

  const isBehind = 'it is missing changes that this node has had'
  const histories: [string, Partial<HeldPosition>, string | boolean][] = [
    ['an earlier position of its history', {}, true],
    ['a later position', { stamp: stampAt(11) }, isBehind],
    ['another history', { stamp: stampAt(8, 'other'), seenAt: 1 }, isBehind],
    ['an unknown position that is no newer', { stamp: stampAt(4), seenAt: 1000 }, false],
    ['an unknown position without a time', { stamp: stampAt(4) }, false],
    ['an unknown position that is newer', { stamp: stampAt(4), seenAt: 1001 }, isBehind],
    [
      'rows of another cluster',
      { cluster: 'other' },
      'it belongs to a different cluster than the local copy',
    ],
    ['no rows of another cluster', { cluster: 'other', stamp: stampAt(11, 'other'), isEmpty: true }, false],
  ]
  for (const [title, held, expected] of histories)
    it(`${typeof expected === 'string' ? 'refuses' : 'serves'} a data plane that has ${title}`, async () => {
      const offer = await controlPlane().sponsor.offer(holding(held))
      expect(typeof offer === 'string' ? offer : offer.isSameHistory).to.equal(expected)
    })

  it('recognizes the position before its last change after a restart', async () => {
    const { sponsor, state } = controlPlane()
    state.copy.lastChange = { after: stampAt(4) }
    expect(await sponsor.offer(holding({ stamp: stampAt(4), seenAt: 1001 }))).to.include({
      isSameHistory: true,
    })
    expect(await sponsor.offer(holding({ stamp: stampAt(3), seenAt: 1001 }))).to.equal(isBehind)
  })

  it('accepts each name once, and only with a copy that it can prove to be from its own log history', async () => {
    const { sponsor, sponsorships } = controlPlane()
    const accept = (copied = stampAt(9)) => sponsor.accept(firstRun, identityOf('data'), copied)
    for (const copied of [stampAt(4), stampAt(9, 'other')])
      expect(await accept(copied)).to.include('overtaken')
    expect(await accept()).to.deep.include({ stamp: stampAt(10) })
    expect(sponsorships.uncountedAt(10)).to.deep.equal(['data'])
    expect(await accept()).to.include('another node with this name')
  })

  it('refuses if it cannot record the sponsorship', async () => {
    const { sponsor, disk, sponsorships } = controlPlane()
    disk.isFull = true
    expect(await sponsor.accept(firstRun, identityOf('data'), stampAt(10))).to.include('cannot write')
    expect(sponsorships.has('data')).to.equal(false)
  })

  it('sponsors at most 3000 data planes', async () => {
    const { sponsor, state } = controlPlane()
    const offerBeside = (length: number) => {
      Object.assign(state.cluster, { sponsorships: { unregistered: { length } } })
      return sponsor.offer(firstRun)
    }
    expect(await offerBeside(2999)).to.be.an('object')
    expect(await offerBeside(3000)).to.include('already sponsors 3000')
  })

  it('serves pages of its local copy until the copy fails or Postgres returns', async () => {
    const { sponsor, state } = controlPlane()
    const page = () => sponsor.page({} as never, {} as never)
    expect(await page()).to.deep.include({ value: [{ id: 'a' }] })
    state.copy.readPage = () => Promise.reject(new Error('disk error'))
    expect(await page()).to.include('disk error')
    state.isInOutage = () => false
    expect(await page()).to.include('can reach Postgres again')
  })
})
