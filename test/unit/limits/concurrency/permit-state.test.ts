import { expect } from 'chai'
import { View } from '../../../../src/limits/concurrency/view.ts'
import { pick, randomInteger, seededRandom } from '../../../simulation/chance.ts'
import { PermitNetwork, type TestSlotRequest } from '../../../support/limits/permit-network.ts'
import { itHolds } from '../../../support/property.ts'

const names = ['a', 'b', 'c']
const keys = Array.from({ length: 3000 }, (_, i) => `key ${i}`)
const keyOwnedBy = (owner: string, members = names) =>
  keys.find((key) => new View(owner, members).ownerOf(key) === owner) as string
const statuses = (claims: readonly TestSlotRequest[]) => claims.map(({ status }) => status)

describe('the assignment of concurrency keys to owner nodes', () => {
  it('spreads keys evenly, and moves only the keys of a member that leaves', () => {
    const [before, after] = [new View('a', names), new View('b', ['a'])]
    for (const name of names)
      expect(keys.filter((key) => before.ownerOf(key) === name).length).within(900, 1100)
    const moved = keys.filter((key) => before.ownerOf(key) !== after.ownerOf(key))
    expect(new Set(moved.map((key) => before.ownerOf(key)))).deep.equal(new Set(['c']))
  })

  it('gives the nodes shares that add up to the limit', () => {
    const view = new View('a', names)
    const sharesOf = (total: number) => names.map((name) => view.shareOf(name, keyOwnedBy('c'), total))
    expect([1, 2, 9, 10].map(sharesOf).join(' ')).equal('0,0,1 1,0,1 3,3,3 3,3,4')
  })
})

describe('the concurrency slots of a cluster', () => {
  let network: PermitNetwork
  const key = keyOwnedBy('a')
  beforeEach(() => {
    network = new PermitNetwork(names)
  })
  const claim = (node: string, ask: Partial<TestSlotRequest> = {}) => {
    const made = network.claim(node, { key, ...ask })
    network.deliverAll()
    return made
  }

  it('send nothing for a change of members or for policy local', () => {
    network.join('d')
    network.learn(...names)
    network.connect('a', 'b')
    const claims = ['a', 'a', 'b'].map((node) => network.claim(node, { policy: 'local' }))
    expect(statuses(claims)).deep.equal(['granted', 'full', 'granted'])
    expect(network.busyWires).deep.equal([])
  })

  it('go to waiting requests in order of arrival, skipping those that were withdrawn or expired', () => {
    const claims = [...'bcabcb'].map((node) => claim(node, { burst: 4 }))
    const [held, withdrawn, expired] = claims as [TestSlotRequest, TestSlotRequest, TestSlotRequest]
    network.release(withdrawn)
    network.node('a').expire(expired.id)
    network.release(held)
    network.deliverAll()
    expect(statuses(claims)).deep.equal(['released', 'released', 'timeout', 'granted', 'waiting', 'full'])
  })

  it('are granted, if free, to a request whose wait expires on its way to the owner node', () => {
    const late = network.claim('b', { key })
    network.node('b').expire(late.id)
    network.deliverAll()
    expect(late.status).equal('granted')
  })

  it('still count while they are held after the limit has changed', () => {
    const claims = [2, 2, 2, 3, 1].map((conn) => claim('b', { conn }))
    expect(statuses(claims)).deep.equal(['granted', 'granted', 'full', 'granted', 'full'])
  })

  it('go to waiting requests as soon as a request brings a raised limit', () => {
    const claims = [1, 1, 1, 4].map((conn) => claim('b', { conn, burst: 2 }))
    expect(statuses(claims)).deep.equal(['granted', 'granted', 'granted', 'granted'])
  })

  it('do not go to waiting requests beyond a lowered limit', () => {
    const claims = [2, 2, 2, 1].map((conn) => claim('b', { conn, burst: 2 }))
    network.release(claims[0] as TestSlotRequest)
    network.deliverAll()
    expect(statuses(claims)).deep.equal(['released', 'granted', 'waiting', 'waiting'])
  })

  it('pass from a dead node to waiting requests', () => {
    claim('b')
    const next = claim('c', { burst: 1 })
    network.kill('b')
    network.learn('a', 'c')
    network.deliverAll()
    expect(next.status).equal('granted')
  })

  it('are reported to a new owner node before it grants any', () => {
    const moved = keyOwnedBy('d', [...names, 'd'])
    claim('b', { key: moved })
    network.join('d')
    const early = claim('d', { key: moved })
    network.learn('a', 'c')
    network.deliverAll()
    expect(early.status).equal('waiting')
    network.learn('b')
    network.deliverAll()
    expect(early.status).equal('full')
  })

  it('are reported again by a node that briefly had another member list', () => {
    const held = claim('b')
    network.node('b').setView(new View('b', ['a']))
    network.release(held)
    network.learn('b')
    expect(claim('c', { burst: 1 }).status).equal('granted')
  })

  it('ignore a grant of a session that has ended', () => {
    claim('c')
    const next = claim('b', { burst: 1 })
    network.connect('a', 'b')
    network.deliverAll()
    network.node('b').receive('a', { kind: 'verdict', session: 2, id: next.id, verdict: 'granted' })
    expect(next.status).equal('waiting')
  })

  it('wait for a slow owner node, with or without a session', () => {
    const first = network.claim('b', { key, conn: 9 })
    network.deliverAll('a')
    network.pass(60_000)
    expect(first.status).equal('waiting')
    network.deliverAll()
    const second = network.claim('b', { key, conn: 9 })
    network.pass(60_000)
    expect(statuses([first, second])).deep.equal(['granted', 'waiting'])
  })

  it("fall back to the node's own share without a connection to the owner node, which reserves that share", () => {
    network.disconnect('a', 'b')
    const claims = [...'bbbbbccccccccc'].map((node) => claim(node, { conn: 9 }))
    network.pass(999)
    network.deliverAll()
    expect(network.held(key)).deep.equal([])
    network.pass(1)
    network.deliverAll()
    const held = network.held(key).map(({ node, isFromShare }) => `${node}${isFromShare ? '*' : ''}`)
    expect(held.join(' ')).equal('b* b* b* c c c c c c')
    expect(statuses(claims)).not.include('waiting')

    network.connect('a', 'b')
    expect(claim('c', { conn: 9 }).status).equal('full')
    network.release(claims[0] as TestSlotRequest)
    network.deliverAll()
    expect(claim('c', { conn: 9 }).status).equal('granted')
  })

  it("fall back to the node's own share if the owner node keeps using another member list", () => {
    network.node('a').setView(new View('a', ['c']))
    const made = claim('b', { conn: 3 })
    network.pass(1000)
    expect(made).include({ status: 'granted', isFromShare: true })
  })

  itHolds(
    'never exceed the limit through joins, deaths and lost messages, and leave no state behind',
    200,
    (runs) => {
      for (let seed = 1; seed <= runs; seed++) simulate(seed, { hasPartitions: false })
    },
  )

  itHolds('are all free again after partitions', 100, (runs) => {
    for (let seed = 1; seed <= runs; seed++) simulate(seed, { hasPartitions: true })
  })
})

function simulate(seed: number, { hasPartitions }: { hasPartitions: boolean }): void {
  const random = seededRandom(seed)
  const network = new PermitNetwork(names)
  const limits = { conn: 1 + randomInteger(random, 4), burst: randomInteger(random, 3) }
  const used = keys.slice(seed, seed + 2)
  if (!hasPartitions)
    network.onGrant = ({ key }) => expect(network.held(key).length, `seed ${seed}`).below(limits.conn)

  const anyNode = () => pick(random, network.names)
  const withPair = (act: (one: string, other: string) => void) => {
    const [one, other] = [anyNode(), anyNode()]
    if (one !== other) act(one, other)
  }
  const open = () => network.claims.filter(({ status }) => status === 'waiting' || status === 'granted')
  const withAny = <T>(from: readonly T[], act: (one: T) => void) => from.length > 0 && act(pick(random, from))
  const byWeight: readonly (readonly [number, (step: number) => unknown])[] = [
    [120, () => withAny(network.busyWires, (wire) => network.deliverOne(wire))],
    [20, () => network.claim(anyNode(), { key: pick(random, used), ...limits })],
    [12, () => withAny(open(), (claim) => network.release(claim))],
    [4, () => withAny(open(), ({ node, id }) => network.node(node).expire(id))],
    [12, () => network.learn(anyNode())],
    [2, () => withPair((one, other) => network.connect(one, other))],
    [1, (step) => (network.names.length < 4 ? network.join(`node ${step}`) : network.kill(anyNode()))],
    [hasPartitions ? 4 : 0, () => network.pass(600)],
    [hasPartitions ? 2 : 0, () => withPair((one, other) => network.disconnect(one, other))],
    [
      hasPartitions ? 1 : 0,
      () => withPair((one, other) => network.node(one).setView(new View(one, [other]))),
    ],
  ]
  const acts = byWeight.flatMap(([weight, act]) => Array.from({ length: weight }, () => act))
  for (let step = 0; step < 800; step++) pick(random, acts)(step)

  if (hasPartitions)
    for (const one of network.names)
      for (const other of network.names) if (one < other) network.connect(one, other)
  network.learn(...network.names)
  network.deliverAll()
  for (const claim of open()) network.release(claim)
  network.deliverAll()
  for (const node of network.nodes.values())
    expect(node, `seed ${seed}`).include({ keyCount: 0, isSettled: true })
  for (const key of used) {
    for (let i = 0; i <= limits.conn; i++) network.claim(anyNode(), { key, ...limits })
    network.deliverAll()
    expect(network.held(key), `seed ${seed}`).length(limits.conn)
  }
}
