// A new data plane, n3, starts from the copy of n1, which lacks the datastore. n2 has it, and writes.
import { expect } from 'chai'
import type { DeliveryReport } from '../../../src/cluster/delivery/acknowledgements.ts'
import type { NodeReply } from '../../../src/reports/node-reports.ts'
import { cutFromNodes, FaultCleanups } from '../ambush-steps.ts'
import { cutOff } from '../copy-faults.ts'
import type { CopySettings, Directory, NodeSettings } from '../node.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'counted',
  smallRowsMax: 0,
  pageRows: 2,
  queueBytesMax: 1_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

interface Outage extends Scenario {
  /** Starts the data plane again, as the next process of n3. */
  start(directory?: Directory): void
  awaitServing(): void
  /** Returns the nodes that a write of n2 reports as lagging. */
  laggingOfWrite(): readonly string[]
  /** Gives n1 the datastore back. */
  reconnect(): void
  readonly ends: FaultCleanups
}

/** The data plane has stopped, and from now on reaches only n1. */
function inOutage(play: (outage: Outage) => void, differently: Partial<NodeSettings> = {}) {
  return scenario(
    { controlPlanes: 2, dataPlanes: 1 },
    (played) => {
      const { world, node, run, change } = played
      const { host } = node(3)
      const [ends, outage] = [new FaultCleanups(), new FaultCleanups()]
      ends.add(world.disturb())
      ends.add(outage.call)
      void node(3).stop()
      run(1000)
      world.workload.pauseWrites(Number.POSITIVE_INFINITY)
      cutOff(world, node(1), outage)
      ends.add(world.network.cut(host, node(2).host))
      run(1500)
      play({
        ...played,
        ends,
        reconnect: outage.call,
        start: (directory = { name: undefined }) => world.start(host, directory),
        awaitServing: () => expect(world.scheduler.runUntil(() => node(3).serves(), 20_000, 1)).a('number'),
        laggingOfWrite() {
          const written = change(node(2))
          world.scheduler.runUntil(() => written.answer !== undefined, 5000, 1)
          return (written.answer as DeliveryReport).lagging
        },
      })
      ends.call()
    },
    { copy, ...differently },
  )
}

describe('a simulated data plane with a sponsor @slow', () => {
  it('gets the changes of a sponsor that is only partitioned, and registers under its name', () =>
    inOutage(({ world, node, run, start, awaitServing, laggingOfWrite, reconnect }) => {
      start()
      awaitServing()
      const { name, label } = node(3)
      expect(laggingOfWrite()).deep.equal([])
      expect(node(3).applied.position).equal(world.datastore.head.position)
      expect(world.datastore.nodes.has(name)).equal(false)
      reconnect()
      run(5000)
      expect(node(3)).include({ name, label, life: world.datastore.nodes.get(name)?.life })
      expect(laggingOfWrite()).deep.equal([])
    }))

  it('makes writes report the sponsor as lagging while the data plane is cut off, also after a restart, and later the data plane itself', () =>
    inOutage(({ world, node, run, start, awaitServing, laggingOfWrite, reconnect, ends }) => {
      start()
      awaitServing()
      cutFromNodes(world, node(3).host, ends)
      expect(laggingOfWrite()).deep.equal([node(1).name])
      const { host, directory } = node(1)
      void node(1).stop()
      world.scheduler.runUntil(() => node(1) === undefined, 20_000, 10)
      world.start(host, directory)
      run(4000)
      expect(laggingOfWrite()).deep.equal([node(1).name])
      reconnect()
      run(3000)
      expect(laggingOfWrite()).deep.equal([node(3).name])
    }))

  it('receives the queries of other nodes, such as health overrides, and is reported as missing while it is cut off', () =>
    inOutage(({ world, node, run, start, awaitServing, ends }) => {
      const laggingOfQuestion = () => {
        let replies: ReadonlyMap<string, NodeReply> = new Map()
        void node(2)
          .agent.cluster.queryAll('ping', undefined)
          .then((all) => (replies = all))
        world.scheduler.runUntil(() => replies.size > 0, 20_000, 1)
        expect([...replies.keys()]).include(node(3).name)
        return [...replies].flatMap(([name, reply]) => ('error' in reply ? name : []))
      }
      start()
      awaitServing()
      run(500)
      expect(laggingOfQuestion()).deep.equal([])
      cutFromNodes(world, node(3).host, ends)
      run(20_000)
      expect(laggingOfQuestion()).deep.equal([node(3).name])
    }))

  it('makes its sponsor report itself as lagging in a write that commits just before the registration', () =>
    inOutage(({ world, node, start, awaitServing, change, reconnect, ends }) => {
      start()
      awaitServing()
      cutFromNodes(world, node(3).host, ends)
      reconnect()
      const written = change(node(1))
      world.scheduler.runUntil(() => written.answer !== undefined, 20_000, 1)
      expect((written.answer as DeliveryReport).lagging).deep.equal([node(1).name])
    }))

  for (const ms of [2, 40])
    it(`serves nothing older than its sponsor if it is cut off ${ms} ms after the transfer`, () =>
      inOutage(({ world, node, run, start, change, ends }) => {
        start()
        let [written, returned] = [change(node(2)), 0]
        const writeUntilSponsored = () => {
          if (written.answer !== undefined) {
            returned = node(2).applied.position
            written = change(node(2))
          }
          return world.marks.counts.has('said: this node sponsors a data plane')
        }
        expect(world.scheduler.runUntil(writeUntilSponsored, 20_000, 1)).a('number')
        run(ms)
        cutFromNodes(world, node(3).host, ends)
        run(8000)
        expect(node(3).serves() && node(3).applied.position < returned).equal(false)
      }))

  it('leaves no trace if it dies during the transfer', () =>
    inOutage(({ world, node, run, start, laggingOfWrite, reconnect }) => {
      const rows = world.datastore.nodes.size
      start()
      world.scheduler.runUntil(
        () => world.marks.counts.has("said: transferring the control plane's local copy"),
        20_000,
        1,
      )
      run(20)
      const { directory } = node(3)
      node(3).process.kill()
      expect(laggingOfWrite()).deep.equal([])
      reconnect()
      run(3000)
      expect(world.datastore.nodes.size).equal(rows)
      start(directory)
    }))

  it('waits if its receipt is ahead of the sponsor', () =>
    inOutage(({ world, node, run, start, changeInDatastore, ends }) => {
      const cut = new FaultCleanups()
      ends.add(cut.call)
      cut.add(world.network.cut(node(1).host, node(2).host))
      const otherHost = world.newHost()
      cut.add(world.network.cut(otherHost, node(1).host))
      world.start(otherHost, { name: undefined, isDataPlane: true })
      run(3000)
      changeInDatastore(1)
      run(1500)
      const { directory, applied } = node(4)
      expect(applied.position).to.be.above(node(1).applied.position)
      void node(4).stop()
      run(1000)
      start(directory)
      run(8000)
      expect(node(3).serves()).to.equal(false)
      expect(node(3).agent.sponsoredStart?.rejection).to.include(
        'it is missing changes that this node has had',
      )
      world.start(otherHost, { name: undefined, isDataPlane: true })
    }))

  it('waits without a receipt, since its last run may have been ahead of the sponsor', () =>
    inOutage(({ node, run, start }) => {
      start({ name: 'sim_data-plane_0' })
      run(8000)
      expect([node(3).serves(), node(3).startBlocker]).deep.equal([
        false,
        'the last run did not leave a complete copy, and a control plane sponsors it only with an empty working_dir',
      ])
    }))

  for (const mode of ['counted', 'always'] as const)
    it(`${mode === 'always' ? 'starts' : 'waits'} after the sponsor's lease has ended, with ${mode}`, () =>
      inOutage(
        ({ node, run, start }) => {
          run(61_000)
          start()
          run(8000)
          expect(node(3).serves()).equal(mode === 'always')
          if (mode === 'counted') expect(node(3).startBlocker).include('writes may no longer count it')
        },
        { copy: { ...copy, start: mode } },
      ))

  it('does not start from the copy of a control plane with on_stale: refuse', () =>
    inOutage(
      ({ node, run, start }) => {
        start()
        run(8000)
        expect([node(3).serves(), node(3).startBlocker]).deep.equal([false, 'cluster.on_stale is refuse'])
      },
      { onStale: 'refuse', maxStalenessMs: 3000 },
    ))
})
