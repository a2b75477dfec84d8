// Invalidations among three nodes of the mesh and two data planes, on connections that a test cuts or pauses.
import { expect } from 'chai'
import { withTimeout } from '../../../src/base/clock.ts'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import { ClusterInvalidator } from '../../../src/features/cache-invalidation/cluster-invalidator.ts'
import { logMax } from '../../../src/features/cache-invalidation/invalidation-stream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

class Node {
  readonly invalidator: ClusterInvalidator
  readonly hashes = new Set<number>()
  purges = 0
  calls = 0
  lacksNode = false
  /** Each response of this node takes this long. */
  roundTripMs = 0
  /** The calls that wait while the node is paused. */
  inbox: (() => void)[] | undefined
  readonly #clock: ManualClock

  constructor(id: string, clock: ManualClock) {
    const cache = {
      outdateHash: (hash: number) => void this.hashes.add(hash),
      advanceEpoch: () => void this.purges++,
    }
    this.#clock = clock
    this.invalidator = new ClusterInvalidator({ cache, id, clock, lacksNode: () => this.lacksNode })
  }

  /** Returns a new connection to this node. */
  connection() {
    const call = (method: string, params: unknown, limitMs: number) =>
      this.receive(() => this.invalidator.answers[method]?.(params), limitMs)
    return { call }
  }

  receive(handle: () => unknown, limitMs: number): Promise<unknown> {
    this.calls++
    const read = this.inbox ? new Promise<void>((resolve) => this.inbox?.push(resolve)) : Promise.resolve()
    const travel = () => this.roundTripMs > 0 && this.#clock.sleep(this.roundTripMs)
    return withTimeout(
      this.#clock,
      limitMs,
      read.then(handle).finally(travel),
      () => new Error('no response'),
    )
  }

  resume(): void {
    const inbox = this.inbox ?? []
    this.inbox = undefined
    for (const read of inbox) read()
  }
}

describe('invalidations across the cluster', () => {
  let clock: ManualClock
  let a: Node
  let b: Node
  let c: Node
  /** The data planes of `a` and of `b`. */
  let x: Node
  let y: Node
  let all: Node[]
  const links = new Map<Node, { carrier: Node; link: ReturnType<Node['connection']> }>()

  function setConnected(one: Node, other: Node, isConnected: boolean): void {
    one.invalidator.setPeer(String(all.indexOf(other)), isConnected ? other.connection() : undefined)
    other.invalidator.setPeer(String(all.indexOf(one)), isConnected ? one.connection() : undefined)
  }

  function setControlPlane(dataPlane: Node, carrier: Node | undefined): void {
    const former = links.get(dataPlane)
    former?.carrier.invalidator.setDataPlane(former.link, false)
    links.delete(dataPlane)
    if (!carrier) return
    const link = dataPlane.connection()
    links.set(dataPlane, { carrier, link })
    carrier.invalidator.setDataPlane(link, true)
  }

  beforeEach(() => {
    clock = new ManualClock()
    all = [...'abcxy'].map((id) => new Node(id, clock))
    ;[a, b, c, x, y] = all as [Node, Node, Node, Node, Node]
    for (const [one, other] of [
      [a, b],
      [a, c],
      [b, c],
    ] as const)
      setConnected(one, other, true)
    for (const [dataPlane, carrier] of [
      [x, a],
      [y, b],
    ] as const) {
      setControlPlane(dataPlane, carrier)
      dataPlane.invalidator.setControlPlane(async (batch, limitMs) => {
        const to = links.get(dataPlane)?.carrier
        if (!to) throw new Error('no link')
        return to.receive(() => to.invalidator.receiveFromDataPlane(batch), limitMs)
      })
    }
  })

  async function pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs <= ms; passedMs += 50) {
      if (passedMs > 0) clock.advance(50)
      for (let hop = 0; hop < 5; hop++) await yieldToEventLoop()
    }
  }

  /** Returns how long the write has waited, and the nodes that lacked its invalidation then. */
  async function write(node: Node, hash: number) {
    const startMs = clock.monotonic()
    let result: { ms: number; lacking: Node[] } | undefined
    node.hashes.add(hash)
    void node.invalidator.publish([hash]).then(() => {
      result = { ms: clock.monotonic() - startMs, lacking: all.filter(({ hashes }) => !hashes.has(hash)) }
    })
    await pass(0)
    while (!result) await pass(50)
    return result
  }

  const purged = () => all.filter(({ purges }) => purges > 0)

  it('still wait for healthy nodes after the writer itself was paused', async () => {
    c.roundTripMs = 200
    const first = a.invalidator.publish([1])
    await pass(0)
    c.inbox = []
    clock.hold(1200)
    await pass(0)
    const second = write(a, 2)
    await yieldToEventLoop()
    c.resume()
    const [{ ms }] = await Promise.all([second, first])
    expect([ms >= 200, a.invalidator.counts.incomplete]).to.deep.equal([true, 0])
  })

  it('send nothing before the first write', async () => {
    await pass(3000)
    expect(all.map(({ calls }) => calls)).to.deep.equal([0, 0, 0, 0, 0])
  })

  it('have reached all nodes when a write through any node returns, and purge none', async () => {
    for (const [hash, node] of all.entries())
      expect(await write(node, hash)).to.deep.equal({ ms: 0, lacking: [] })
    await pass(3000)
    const calls = all.map((node) => node.calls)
    await pass(3000)
    expect([purged(), all.map((node) => node.calls)]).to.deep.equal([[], calls])
  })

  for (const paused of ['c', 'y'])
    it(`wait once for the paused node ${paused}, still wait for the others, and wait for it again once it has caught up`, async () => {
      const node = paused === 'c' ? c : y
      node.inbox = []
      const first = await write(x, 1)
      expect([first.ms <= 1000, first.lacking]).to.deep.equal([true, [node]])
      expect(await write(x, 2)).to.deep.equal({ ms: 0, lacking: [node] })
      node.resume()
      await pass(500)
      expect([[...node.hashes], purged()]).to.deep.equal([[1, 2], []])
      node.inbox = []
      expect((await write(x, 3)).ms).to.be.within(500, 1000)
      expect(all.reduce((sum, { invalidator }) => sum + invalidator.counts.incomplete, 0)).to.equal(3)
    })

  it('count each write that misses a disconnected node, on the first node of the mesh', async () => {
    for (const node of [a, b]) node.lacksNode = true
    await Promise.all([write(a, 1), write(a, 2)])
    await write(x, 3)
    a.lacksNode = false
    await write(a, 4)
    expect(all.map(({ invalidator }) => invalidator.counts.incomplete)).to.deep.equal([3, 0, 0, 0, 0])
  })

  it('count each write of a data plane that has no link', async () => {
    setControlPlane(x, undefined)
    for (const hash of [1, 2, 3]) await write(x, hash)
    expect(x.invalidator.counts.incomplete).to.equal(3)
  })

  for (const paused of ['c', 'y'])
    it(`do not stop waiting for the distant node that waits for the paused node ${paused}, with queued batches`, async () => {
      const [node, relay, writer] = paused === 'c' ? [c, a, x] : [y, b, a]
      node.inbox = []
      relay.roundTripMs = 100
      for (let hash = 0; hash < 10; hash++) {
        void writer.invalidator.publish([hash])
        await pass(0)
      }
      await pass(1500)
      expect([relay, writer].map(({ invalidator }) => invalidator.counts.incomplete > 0)).to.deep.equal([
        true,
        false,
      ])
    })

  it('wait for a distant data plane of the writing node, with queued batches', async () => {
    x.roundTripMs = 400
    for (let hash = 0; hash < 10; hash++) {
      void a.invalidator.publish([hash])
      await pass(0)
    }
    await pass(1500)
    expect([x.hashes.size, a.invalidator.counts.incomplete]).to.deep.equal([10, 0])
  })

  it('purge a paused node that has fallen behind the log', async () => {
    c.inbox = []
    await write(a, 0)
    await Promise.all(Array.from({ length: logMax }, (_, i) => a.invalidator.publish([i + 1])))
    await write(a, logMax + 1)
    c.resume()
    await pass(500)
    expect(purged()).to.deep.equal([c])
  })

  it('still wait for a node whose connection is replaced during the call', async () => {
    const connection = b.connection()
    let isReplaced = false
    a.invalidator.setPeer('1', {
      async call(...call) {
        if (isReplaced) return connection.call(...call)
        isReplaced = true
        throw new Error('closed')
      },
    })
    expect(await write(a, 1)).to.deep.equal({ ms: 0, lacking: [] })
    expect([isReplaced, b.purges]).to.deep.equal([true, 0])
  })

  it('still wait for the data planes of a node whose connection is replaced while it relays', async () => {
    y.inbox = []
    const written = write(a, 1)
    await pass(0)
    setConnected(a, b, true)
    await pass(100)
    y.resume()
    expect((await written).lacking).to.have.length(0)
  })

  it('still wait for a batch that the control plane has rejected, after it has accepted a later one', async () => {
    const { promise: refusal, reject } = Promise.withResolvers()
    let calls = 0
    x.invalidator.setControlPlane((batch, limitMs) =>
      ++calls === 1 ? refusal : a.receive(() => a.invalidator.receiveFromDataPlane(batch), limitMs),
    )
    const first = write(x, 1)
    await pass(0)
    await write(x, 2)
    reject(new Error('busy'))
    expect((await first).lacking).to.have.length(0)
  })

  it('reach a node that connects just before their batch is sent, without a delay or a purge', async () => {
    setConnected(a, b, false)
    const written = write(a, 1)
    setConnected(a, b, true)
    const { ms, lacking } = await written
    expect([ms, lacking.length, purged().length]).to.deep.equal([0, 0, 0])
  })

  it('purge nothing after a reconnection without a gap', async () => {
    await write(a, 1)
    for (const isConnected of [false, true]) setConnected(a, b, isConnected)
    setControlPlane(x, a)
    await pass(3000)
    expect(purged()).to.deep.equal([])
  })

  it('purge a node that has missed an invalidation, and its data planes, as soon as it reconnects', async () => {
    for (const other of [a, c]) setConnected(b, other, false)
    expect(await write(a, 1)).to.deep.equal({ ms: 0, lacking: [b, y] })
    setConnected(a, b, true)
    await pass(0)
    expect(purged()).to.deep.equal([b, y])
  })

  it('purge a node that has missed an invalidation from a sender that has exited since', async () => {
    for (const other of [a, b]) setConnected(c, other, false)
    await write(a, 1)
    setConnected(a, b, false)
    await pass(1000)
    setConnected(b, c, true)
    await pass(0)
    expect(purged()).to.deep.equal([c])
  })

  it('purge a node that only the sender cannot reach', async () => {
    setConnected(a, c, false)
    await write(a, 1)
    await pass(1000)
    expect(purged()).to.deep.equal([c])
  })

  it('are sent by a data plane once it has any link again, and purge only that data plane', async () => {
    await write(x, 1)
    setControlPlane(x, undefined)
    expect((await write(x, 2)).ms).to.equal(0)
    setControlPlane(x, b)
    await pass(300)
    expect([all.every(({ hashes }) => hashes.has(2)), purged()]).to.deep.equal([true, [x]])
  })

  it('purge all nodes if a data plane without a link has had more invalidations than it can queue', async () => {
    setControlPlane(x, undefined)
    await Promise.all(Array.from({ length: logMax + 1 }, (_, i) => x.invalidator.publish([i])))
    setControlPlane(x, a)
    await pass(300)
    expect(purged()).to.deep.equal(all)
  })
})
