// Data planes request concurrency permits through the real `NodePermits` of a control plane. The tests
// deliver the notices.
import { expect } from 'chai'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import { linkMethods } from '../../../src/hybrid/link.ts'
import { relayPermits, requestsPerLinkMax, UplinkPermits } from '../../../src/hybrid/permits.ts'
import type { LinkFollower } from '../../../src/hybrid/uplink.ts'
import { NodePermits } from '../../../src/limits/concurrency/node-permits.ts'
import { PermitClient } from '../../../src/limits/concurrency/permit-client.ts'
import { seededRandom } from '../../simulation/chance.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const watch = () => ({ end() {} })
const alone = (name: string) => ({
  name,
  members: () => [],
  peer: () => undefined,
  watchMembers: watch,
  watchPeers: watch,
})
const ask = { key: 'shop', conn: 3, burst: 0, waitMs: 1000, policy: 'cluster' } as const

async function settle() {
  for (let turn = 0; turn < 8; turn++) await yieldToEventLoop()
}

function cluster() {
  const clock = new ManualClock()
  const carrier = new NodePermits(alone('hub'), clock)
  const dataPlane = () => {
    let follower: LinkFollower | undefined
    let present: { notify: (method: string, params: unknown) => boolean; close(): void } | undefined
    const uplink = {
      follow(one: LinkFollower) {
        follower = one
        one.onLink(present)
      },
    }
    const self = alone('edge')
    const permits = new NodePermits(
      self,
      clock,
      undefined,
      (on) => new UplinkPermits(uplink, self, clock, on),
    )
    const client: PermitClient = new PermitClient((orders) => worker.order(orders))
    const worker = permits.connect((replies) => client.receive(replies))
    /** Returns the previous link, which stays open. */
    const relink = () => {
      const former = present
      let isOpen = true
      const carried = relayPermits(carrier, {
        notify(method, params) {
          if (present === link) follower?.receive(method, params)
          return true
        },
      })
      const link = {
        notify(_: string, params: unknown) {
          if (isOpen) carried.receive(JSON.parse(JSON.stringify(params)))
          return isOpen
        },
        close() {
          isOpen = false
          carried.close()
        },
      }
      present = link
      follower?.onLink(link)
      return former
    }
    const cut = () => {
      present?.close()
      present = undefined
      follower?.onLink(undefined)
    }
    relink()
    return { client, permits, relink, cut }
  }
  return { clock, carrier, dataPlane }
}

const outcomes = (client: PermitClient, count: number, changes = {}) =>
  Promise.all(Array.from({ length: count }, () => client.claim({ ...ask, ...changes }).outcome))

describe('the concurrency permits of data planes', () => {
  it('share one limit across links, and are freed with their link', async () => {
    const { dataPlane } = cluster()
    const [one, two] = [dataPlane(), dataPlane()]
    expect(await outcomes(one.client, 2)).to.deep.equal(['granted', 'granted'])
    expect(await outcomes(two.client, 2)).to.deep.equal(['granted', 'full'])
    one.cut()
    expect(await outcomes(two.client, 3)).to.deep.equal(['granted', 'granted', 'full'])
  })

  it('are counted locally without a link, and by the control plane again after a reconnection', async () => {
    const { dataPlane } = cluster()
    const [one, two] = [dataPlane(), dataPlane()]
    await outcomes(one.client, 2)
    one.cut()
    expect(await outcomes(one.client, 2)).to.deep.equal(['granted', 'full'])
    expect(one.permits.counts).to.include({ held: 3, fallbacks: 1 })
    one.relink()
    await settle()
    expect(await outcomes(two.client, 1)).to.deep.equal(['full'])
  })

  it('never leave the node with policy local', async () => {
    const { dataPlane, carrier } = cluster()
    expect(await outcomes(dataPlane().client, 2, { conn: 1, policy: 'local' })).to.deep.equal([
      'granted',
      'full',
    ])
    expect(carrier.counts.held).to.equal(0)
  })

  it('do not get a longer wait when their link moves or closes', async () => {
    for (const change of ['relink', 'cut'] as const) {
      const { dataPlane, clock } = cluster()
      const edge = dataPlane()
      await outcomes(edge.client, 3)
      const waiting = outcomes(edge.client, 1, { burst: 1 })
      await settle()
      clock.advance(600)
      edge[change]()
      await settle()
      clock.advance(400)
      expect(await waiting).to.deep.equal(['timeout'])
    }
  })

  it('never exceed the limit while links move, and leave nothing behind @slow', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = seededRandom(seed)
      const any = <T>(list: readonly T[]) => list[Math.floor(random.fraction() * list.length)] as T
      const { dataPlane, carrier } = cluster()
      const edges = [dataPlane(), dataPlane()]
      const open = new Set<{ release(): void }>()
      const held = new Set<object>()
      let mostHeld = 0
      const claim = () => {
        const permit = any(edges).client.claim({ ...ask, burst: 2 })
        open.add(permit)
        void permit.outcome.then((outcome) => {
          if (outcome === 'granted' && open.has(permit)) mostHeld = Math.max(mostHeld, held.add(permit).size)
        })
      }
      const release = (permit = any([...open])) => {
        permit?.release()
        for (const set of [open, held]) set.delete(permit)
      }
      const formers: ({ close(): void } | undefined)[] = []
      const move = () => formers.push(any(edges).relink())
      for (let step = 0; step < 150; step++)
        await any([claim, claim, release, release, yieldToEventLoop, move])()
      for (const permit of open) release(permit)
      for (const link of formers) link?.close()
      await settle()
      expect(mostHeld, `seed ${seed}`).to.be.within(1, ask.conn)
      for (const { counts } of [carrier, ...edges.map(({ permits }) => permits)])
        expect(counts, `seed ${seed}`).to.include({ held: 0, waiting: 0 })
    }
  })

  it('are bounded for each link, and an id that comes twice counts once @slow', () => {
    const { carrier } = cluster()
    const carried = relayPermits(carrier, { notify: (method) => method === linkMethods.permitReplies })
    const order = (id: number) => ({ id, ask: { ...ask, isHeld: true } })
    carried.receive([order(0), order(0)])
    expect(carrier.counts.held).to.equal(1)
    expect(() => carried.receive([{ id: 1, ask: { ...ask, key: 7 } }])).to.throw()
    const flood = Array.from({ length: requestsPerLinkMax + 1 }, (_, id) => order(id))
    expect(() => carried.receive(flood)).to.throw(`a link can have at most ${requestsPerLinkMax} claims`)
    carried.close()
    expect(carrier.counts.held).to.equal(0)
  })
})
