import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { type Logger, silentLogger } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { type ClusterMarker, CopyDetector } from '../../../../src/cluster/membership/copied-datastore.ts'
import type { RegisteredNode } from '../../../../src/cluster/membership/registry.ts'
import { DatastoreAway, DatastoreError } from '../../../../src/datastore/postgres/errors.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Rows as they were dumped, 3 s after the last heartbeat. */
const dumped: RegisteredNode[] = ['a', 'b'].map((name) => ({
  name,
  address: '10.0.0.2:7946',
  status: 'alive',
  life: 1,
  applied: 1,
  silentMs: 3000,
  expired: false,
  refusesAfterMs: null,
  forced: false,
  version: '0.7.0',
  ttlSeconds: 60,
  lastSeenAt: 0,
}))

interface Situation {
  rows?: RegisteredNode[]
  /** How long the first node has been without a heartbeat, given the elapsed time. */
  silentMs?: (passedMs: number) => number
  isSettled?: boolean
  claim?: ClusterMarker
  /** The step that fails next, and its error. */
  failure?: [string, Error] | undefined
}

/** The datastore has the cluster id `original` until it is separated. */
function detectorIn(situation: Situation) {
  const { rows = dumped, silentMs = (passedMs) => 3000 + passedMs } = situation
  const clock = new ManualClock()
  const acts: string[] = []
  const act = (name: string, detail = '') => {
    if (situation.failure?.[0] === name) throw situation.failure[1]
    acts.push(`${name} ${detail}`.trim())
  }
  const logger: Logger = { ...silentLogger, warn: (line, fields) => act(line, String(fields?.dropped ?? '')) }
  const detector = new CopyDetector({
    identity: {
      isSettled: async () => situation.isSettled ?? false,
      confirms: async ({ cluster }) => cluster === 'original',
      async settle() {
        act('settle')
        situation.isSettled = true
      },
      async separate() {
        act('separate')
        return true
      },
      async readmit({ cluster }) {
        act('readmit', cluster)
        return []
      },
    },
    markers: { read: async () => situation.claim, write: async (cluster) => act('claim', cluster) },
    registry: {
      rows: async () =>
        rows.map((row, i) => ({
          ...row,
          silentMs: i === 0 ? silentMs(clock.monotonic()) : row.silentMs + clock.monotonic(),
        })),
    },
    clock: Object.assign(clock, { sleep: async (ms: number) => clock.advance(ms) }),
    random: systemRandom,
    logger,
  })
  const beat = (id: string, instance: string) => {
    detector.onHeartbeat({ credentials: { id, secret: '' }, instance })
    return setImmediate()
  }
  return { detector, acts, clock, beat }
}

describe('a datastore that was copied or moved to another server', () => {
  const claim = { cluster: 'original', node: 'a' }
  const separation = [
    'separate',
    'datastore may be a copy: it now has a cluster id and a secret of its own a,b',
  ]

  async function start(situation: Situation) {
    const { detector, acts, clock } = detectorIn(situation)
    await detector.separateCopy()
    return { acts, tookMs: clock.monotonic() }
  }

  it('gets a new cluster id if none of its nodes writes a heartbeat', async () => {
    const { acts, tookMs } = await start({})
    expect(acts).to.deep.equal(separation)
    expect(tookMs).to.be.above(10_000)
  })

  it('keeps its cluster id if one of its nodes writes a heartbeat', async () => {
    const { acts } = await start({ silentMs: (passedMs) => (passedMs < 9000 ? 3000 + passedMs : 100) })
    expect(acts).to.deep.equal(['settle'])
  })

  it('causes no wait if all its nodes have left or expired', async () => {
    const rows = dumped.map((row, i) => ({
      ...row,
      ...(i === 0 ? { status: 'left' as const } : { expired: true }),
    }))
    const { acts, tookMs } = await start({ rows })
    expect(acts, 'without a warning: it may be an update').to.deep.equal(['separate'])
    expect(tookMs).to.equal(0)
  })

  it('keeps its cluster id if the server is the recorded one', async () => {
    expect(await start({ isSettled: true })).to.deep.equal({ acts: [], tookMs: 0 })
  })

  it("keeps its cluster id without a wait if it matches the node's stored cluster marker", async () => {
    expect(await start({ claim })).to.deep.equal({ acts: ['settle'], tookMs: 0 })
  })

  it("gets a new cluster id if the node's stored cluster marker has another id", async () => {
    expect((await start({ claim: { ...claim, cluster: 'staging' } })).acts).to.deep.equal(separation)
  })

  it('gets its dropped registrations back before a late node overwrites its cluster marker', async () => {
    const { detector, acts } = detectorIn({ claim })
    await detector.adopt('separated', 'new')
    expect(acts).to.deep.equal(['readmit original', 'claim separated'])
  })

  it('lets a late node keep its cluster marker if Postgres fails meanwhile', async () => {
    const away = new DatastoreAway(undefined, 'down')
    const { detector, acts } = detectorIn({ claim, failure: ['readmit', away] })
    expect(await detector.adopt('separated', 'new').catch((error) => error)).to.equal(away)
    expect(acts).to.deep.equal([])
  })

  it('lets a node start even if the dropped rows are rejected, or the cluster marker cannot be written', async () => {
    const refused = detectorIn({ claim, failure: ['readmit', new DatastoreError('too old')] })
    await refused.detector.adopt('separated', 'new')
    expect(refused.acts).to.deep.equal(['dropped registrations not restored', 'claim separated'])
    const full = detectorIn({ failure: ['claim', new Error('ENOSPC')] })
    await full.detector.adopt('original', 'new')
    expect(full.acts).to.deep.equal(['cluster id not stored in the working directory'])
  })

  it("is recorded as the cluster's own by a running node, only once, and at the next heartbeat after a failure", async () => {
    const situation: Situation = { claim, failure: ['settle', new DatastoreAway(undefined, 'down')] }
    const { detector, acts, beat } = detectorIn(situation)
    await detector.adopt('original', 'old')
    acts.length = 0
    await beat('original', 'old')
    await beat('original', 'new')
    situation.failure = undefined
    await beat('original', 'new')
    await beat('original', 'new')
    expect(acts).to.deep.equal(['settle', 'claim original'])
  })

  it('is neither recorded as its own nor adopted by a running node of another cluster', async () => {
    const { acts, beat } = detectorIn({ claim: { ...claim, cluster: 'staging' } })
    await beat('original', 'new')
    expect(acts).to.deep.equal([])
  })
})
