// A data plane, n3, falls behind its control planes, n1 and n2, which then restart and lose the datastore.
import { expect } from 'chai'
import { askForEverything, cutFromNodes, FaultCleanups } from '../ambush-steps.ts'
import { cutOff } from '../copy-faults.ts'
import type { CopySettings, SimulatedNode } from '../node.ts'
import { hasPhantom } from '../phantom-row.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'always',
  smallRowsMax: 0,
  pageRows: 2,
  queueBytesMax: 1_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

function withDataPlane(play: (scenario: Scenario, ends: FaultCleanups) => void) {
  return scenario(
    { controlPlanes: 2, dataPlanes: 1 },
    (played) => {
      const ends = new FaultCleanups()
      ends.add(played.world.disturb())
      ends.add(played.world.breakLinks())
      played.world.workload.pauseWrites(Number.POSITIVE_INFINITY)
      play(played, ends)
      ends.call()
    },
    { copy },
  )
}

function start({ world, run }: Scenario, { host, directory, process }: SimulatedNode): void {
  process.kill()
  world.start(host, directory)
  run(2000)
}

/** The control planes have neither the events nor the digests of the changes that this function writes. */
function moveOnAndFail(play: Scenario, ends: FaultCleanups): void {
  const { world, node, changeInDatastore, run } = play
  changeInDatastore(2)
  run(1500)
  for (const number of [1, 2]) start(play, node(number))
  for (const number of [1, 2]) cutOff(world, node(number), ends)
  run(1500)
}

describe('a simulated data plane that is behind during an outage @slow', () => {
  it('loads a snapshot from a control plane while it serves, and restarts from it', () =>
    withDataPlane((play, ends) => {
      const { world, node, run } = play
      const cut = new FaultCleanups()
      cutFromNodes(world, node(3).host, cut)
      moveOnAndFail(play, ends)
      cut.call()
      for (let i = 0; i < 400 && node(3).applied.position < node(1).applied.position; i++) {
        askForEverything(world)
        run(40)
      }
      expect(node(3).agent.follower.counts().loads).to.include({ snapshot: 1 })
      run(500)
      cutFromNodes(world, node(3).host, ends)
      start(play, node(3))
      run(8000)
      expect([node(3).serves(), node(3).applied.position]).to.deep.equal([true, node(1).applied.position])
      expect(world.marks.counts.get('request: 503')).to.equal(undefined)
    }))

  it('recognises that it shares its history with a restarted control plane that is one transaction ahead', () =>
    withDataPlane((play, ends) => {
      const { world, node, run, changeInDatastore } = play
      cutFromNodes(world, node(3).host, ends)
      const { applied } = node(3)
      changeInDatastore(2)
      run(1500)
      cutOff(world, node(1), ends)
      start(play, node(1))
      const { agent } = node(1)
      expect(agent.copy?.lastChange?.after).to.deep.equal(applied)
      // A slow commit lets the data plane see the old end of the log after the time of the event.
      const held = {
        cluster: agent.cluster.id ?? '',
        stamp: applied,
        isEmpty: false,
        seenAt: Number.MAX_VALUE,
      }
      let offer: unknown
      void agent.sponsor?.offer({ circumstances: {}, mode: 'always', held }).then((answer) => {
        offer = answer
      })
      run(10)
      expect(offer).to.include({ isSameHistory: true })
    }))

  it('catches up before it serves, and gets a sponsor, if it had left the cluster', () =>
    withDataPlane((play, ends) => {
      const { world, node, run } = play
      const former = node(3)
      void former.stop()
      run(1000)
      moveOnAndFail(play, ends)
      world.start(former.host, former.directory)
      world.scheduler.runUntil(() => node(3).serves(), 5000, 1)
      expect(node(3).applied.position).to.equal(node(1).applied.position)
      expect(node(3).agent.sponsoredStart?.sponsorName).to.be.a('string')
    }))

  it('serves its own copy under its own name if no snapshot can be created, and reports why', () =>
    withDataPlane((play, ends) => {
      const { node, run } = play
      const former = node(3)
      const { name } = former
      void former.stop()
      run(1000)
      moveOnAndFail(play, ends)
      for (const number of [1, 2]) node(number).directory.disk?.replaceCopy(undefined)
      run(500)
      start(play, former)
      expect([node(3).serves(), node(3).name]).to.deep.equal([true, name])
      expect(node(3).agent.copyState.behind).to.include('its local copy is incomplete')
    }))

  it('keeps a change that is newer than the history of a control plane at a higher position', () =>
    withDataPlane((play, ends) => {
      const { world, node, run, changeInDatastore, strike } = play
      const [cut, apart] = [new FaultCleanups(), new FaultCleanups()]
      cutFromNodes(world, node(2).host, apart)
      cutFromNodes(world, node(3).host, cut)
      cutOff(world, node(2), cut)
      const fork = world.datastore.head.position
      for (let i = 0; i < 20; i++) changeInDatastore(1)
      run(1500)
      // The failover loses the last six of the remaining changes. Only the disk of n1 still has all twenty.
      const lost = node(1)
      lost.process.kill()
      world.datastore.loseTail(fork + 6)
      const endFailover = strike('tail lost', 0.99)
      run(200)
      endFailover()
      for (const end of [cut, apart]) end.call()
      changeInDatastore(1)
      world.scheduler.runUntil(() => node(3).applied.position > fork, 20_000, 10)
      run(1500)
      const { applied } = node(3)
      expect(applied.position).to.be.within(fork + 1, fork + 19)
      cutFromNodes(world, node(2).host, ends)
      cutOff(world, lost, ends)
      start(play, lost)
      run(20_000)
      expect(node(3).applied).to.deep.equal(applied)
      expect(node(3).agent.copyState.behind).to.include('it is missing changes that this node has had')
    }))

  it('drops a row at its next start that another node has found to be deleted, and announces nothing', () =>
    withDataPlane((play) => {
      const { world, node, run, strike } = play
      const former = node(3)
      void former.stop()
      run(1000)
      strike('row deleted without an event', 0)()
      run(8000)
      expect([node(1), node(2), former].map(hasPhantom)).to.deep.equal([false, false, true])
      start(play, former)
      run(8000)
      expect(hasPhantom(node(3))).to.equal(false)
      const checks = world.datastore.allStates().filter(({ changes }) => changes[0]?.entity === 'log')
      expect(checks.toArray()).to.have.length(1)
      expect(world.nodes.flatMap(({ agent }) => agent.repairs.pending)).to.deep.equal([])
    }))
})
