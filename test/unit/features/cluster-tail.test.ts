// Tests `troop tail` over nodes and workers whose replies are lost or late, or that restart.
import type { ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import { expect } from 'chai'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { ClusterTail } from '../../../src/features/requests/cluster-tail.ts'
import { NodeWatches } from '../../../src/features/requests/node-watches.ts'
import { RequestStream } from '../../../src/features/requests/request-stream.ts'
import type { WatchPoll } from '../../../src/proxy/stats/request-watches.ts'
import { RequestWatches } from '../../../src/proxy/stats/request-watches.ts'
import { encodedPath, type RequestFilter } from '../../../src/reports/request-filter.ts'
import type { TailEvent } from '../../../src/reports/request-record.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { endedRequest } from '../../support/proxy/ended-request.ts'

const settled = () => new Promise((resolve) => setImmediate(resolve))

class FakeNode {
  worker = new RequestWatches()
  /** Lets a test drop, delay or alter a reply. */
  link = (answer: Promise<unknown>) => answer
  /** The wait for a second worker, which serves nothing. */
  otherWorker: Promise<void> | undefined
  readonly watches: NodeWatches

  constructor(clock: ManualClock) {
    this.watches = new NodeWatches(
      {
        collect: async (_method, [order], add) => {
          add(this.worker.take(order as WatchPoll) as never)
          await this.otherWorker
        },
        notifyAll: (_method, ...[id]) => this.worker.end(id as string),
      },
      clock,
    )
  }

  serve(count: number, status = 200): void {
    for (let i = 0; i < count; i++) this.worker.offer(endedRequest(status))
  }
}

describe("a live tail of the cluster's requests", () => {
  let clock: ManualClock
  let nodes: Map<string, FakeNode>
  let one: FakeNode
  let two: FakeNode
  let viewers = 0

  beforeEach(() => {
    clock = new ManualClock()
    nodes = new Map()
    ;[one, two] = [addNode('one'), addNode('two')]
  })

  function addNode(name: string): FakeNode {
    const node = new FakeNode(clock)
    nodes.set(name, node)
    return node
  }

  function openTail(onEvent: (event: TailEvent) => void, filter: RequestFilter = {}): ClusterTail {
    const cluster = {
      nodeNames: () => [...nodes.keys()],
      call(name: string, _method: string, params: unknown) {
        const node = nodes.get(name) as FakeNode
        return node.link(node.watches.handleCall(params))
      },
    }
    return new ClusterTail(cluster, `viewer-${viewers++}`, { filter, node: undefined, onEvent })
  }

  /** Returns a function that runs a round, and counts its events by their text. */
  function view(filter?: RequestFilter): () => Promise<Record<string, number>> {
    const events: string[] = []
    const tail = openTail(([name, data]) => {
      events.push(`${name} ${name === 'request' ? data.node : Object.values(data).join(' ')}`)
    }, filter)
    return async () => {
      clock.advance(500)
      tail.poll()
      await settled()
      const groups = Map.groupBy(events.splice(0), String)
      return Object.fromEntries([...groups].map(([text, { length }]) => [text, length]))
    }
  }

  async function readyView(filter?: RequestFilter) {
    const round = view(filter)
    expect(await round()).to.deep.equal({ [`ready ${nodes.size} ${nodes.size}`]: 1 })
    return round
  }

  it('divides 250 records a round among the nodes, and counts the other matching requests', async () => {
    const round = await readyView({ status: [500, 599] })
    one.serve(1000, 502)
    one.serve(1000, 200)
    two.serve(3, 502)
    expect(await round()).to.deep.equal({ 'request one': 125, 'request two': 3 })
    expect(await round()).to.deep.equal({ 'gap 875': 1 })
    expect(await round()).to.deep.equal({})
  })

  it('sends 250 records a round even if there are more than 250 nodes', async () => {
    while (nodes.size < 300) addNode(`node-${nodes.size}`)
    const round = await readyView()
    for (const node of nodes.values()) node.serve(2)
    expect(Object.keys(await round())).to.have.lengthOf(250)
    expect(await round()).to.deep.equal({ 'gap 350': 1 })
  })

  it('counts the requests of a lost reply', async () => {
    const round = await readyView()
    one.serve(7)
    one.link = (answer) => answer.then(() => Promise.reject(new Error('timeout')))
    expect(await round()).to.deep.equal({ 'node one silent': 1 })
    one.link = (answer) => answer
    one.serve(2)
    expect(await round()).to.deep.equal({ 'node one interrupted': 1, 'request one': 2 })
    expect(await round()).to.deep.equal({ 'gap 7': 1 })
  })

  it('continues without a slow node, and reports that its watch has expired meanwhile', async () => {
    const round = await readyView()
    const arrival = Promise.withResolvers<void>()
    one.link = (answer) => arrival.promise.then(() => answer)
    for (let i = 0; i < 8; i++) {
      two.serve(1)
      expect(await round()).to.deep.equal({ 'request two': 1 })
    }
    arrival.resolve()
    await settled()
    expect(await round()).to.deep.equal({ 'node one interrupted': 1 })
  })

  it('keeps watching one worker while it waits long for another', async () => {
    const round = await readyView()
    const limit = Promise.withResolvers<void>()
    one.otherWorker = limit.promise
    for (let i = 0; i < 10; i++) {
      expect(await round()).to.deep.equal({})
      one.serve(1)
    }
    limit.resolve()
    await settled()
    expect(await round()).to.deep.equal({ 'request one': 10 })
  })

  it('finds a path however the client has encoded it', async () => {
    const round = await readyView({ path: encodedPath('/ü') })
    for (const target of ['/%C3%BC/1', '/%c3%bc/2', '/\xc3\xbc/3', '/u', '/%C3%9C'])
      one.worker.offer(endedRequest(200, 'orders', { target }))
    expect(await round()).to.deep.equal({ 'request one': 3 })
  })

  it('reports that a worker was replaced, and watches the new one', async () => {
    const round = await readyView()
    one.worker = new RequestWatches()
    expect(await round()).to.deep.equal({ 'node one interrupted': 1 })
    one.serve(1)
    expect(await round()).to.deep.equal({ 'request one': 1 })
  })

  it('reports nodes that join, leave or send an invalid reply', async () => {
    const round = await readyView()
    addNode('three')
    nodes.delete('two')
    one.link = async () => ({ batch: 'many' })
    expect(await round()).to.deep.equal({ 'node three watched': 1, 'node two left': 1, 'node one silent': 1 })
    expect(await round()).to.deep.equal({})
  })

  it('rejects a ninth viewer until a watch has expired, and leaves no watch or timer', async () => {
    nodes.delete('two')
    const others = Array.from({ length: 8 }, () => openTail(() => {}))
    for (const tail of others) tail.poll()
    await settled()
    const round = view()
    expect(await round()).to.deep.equal({ 'node one full': 1, 'ready 0 1': 1 })
    clock.advance(2000)
    expect(await round()).to.deep.equal({ 'node one watched': 1 })
    clock.advance(3000)
    expect([one.worker.isEmpty, clock.pending]).to.deep.equal([true, 0])
  })

  it('polls no node for a viewer that does not read, and drops it after 30 seconds', async () => {
    const response = Object.assign(new PassThrough({ highWaterMark: 1000 }), { writeHead() {} })
    const times = { heartbeatMs: 15_000, stallMs: 30_000 }
    const options = { response: response as unknown as ServerResponse, client: '', openTail }
    new RequestStream(options, { ...times, clock, logger: silentLogger, onEnd() {} }).start()
    const bytes: number[] = []
    for (let i = 0; i < 70 && !response.destroyed; i++) {
      await settled()
      bytes.push(response.writableLength)
      one.serve(200)
      clock.advance(500)
    }
    expect([response.destroyed, bytes.length, one.worker.isEmpty]).to.deep.equal([true, 62, true])
    expect(Math.max(...bytes) - (bytes[1] as number)).to.be.below(100)
  })
})
