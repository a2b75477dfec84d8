// A control plane, n1, and a data plane with a local copy, n2, which restarts.
import { expect } from 'chai'
import { askForEverything, cutFromNodes, FaultCleanups } from '../ambush-steps.ts'
import type { CopySettings, NodeSettings } from '../node.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'counted',
  smallRowsMax: 0,
  pageRows: 2,
  queueBytesMax: 1_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

/** A silent link counts as lost after ten seconds. */
const silenceMs = 12_000

function withDataPlane(play: (scenario: Scenario) => void, differently: Partial<NodeSettings> = {}) {
  return scenario({ controlPlanes: 1, dataPlanes: 1 }, play, { copy, ...differently })
}

/** Kills the data plane, and starts it again after `meanwhile`. */
function restart({ world, node }: Scenario, meanwhile = () => {}): void {
  const { host, directory, process } = node(2)
  process.kill()
  meanwhile()
  world.start(host, directory)
}

/**
 * Makes the link silent as soon as `isDue`, until the node has noticed. Returns the call that repairs the
 * link.
 */
function silenceWhen({ world, node, run }: Scenario, isDue: () => boolean): () => void {
  expect(world.scheduler.runUntil(isDue, 10_000, 0.05)).not.to.equal(undefined)
  // Requests that require the newest position would get 503.
  world.workload.pauseWrites(Number.POSITIVE_INFINITY)
  const ends = new FaultCleanups()
  ends.add(world.disturb())
  cutFromNodes(world, node(2).host, ends)
  run(silenceMs)
  return ends.call
}

function expectServing({ world, node, run }: Scenario): void {
  expect(node(2).serves(), 'serves').to.equal(true)
  askForEverything(world)
  run(500)
  expect(world.marks.counts.get('request: 503')).to.equal(undefined)
}

describe('a simulated data plane that restarts', () => {
  it('catches up before it serves, and keeps its copy @slow', () =>
    withDataPlane((play) => {
      const { world, node, changeInDatastore, run } = play
      const id = node(2).agent.copy?.completeId
      restart(play, () => changeInDatastore(3))
      world.scheduler.runUntil(() => node(2).serves(), 1000, 1)
      expect(node(2).applied.position).to.equal(world.datastore.head.position)
      run(2000)
      expect(node(2).agent.follower.counts().loads).to.deep.equal({})
      expect(node(2).agent.copy?.completeId).to.equal(id)
      expect(node(2).agent.catalog.filter.inUse).to.equal(true)
    }))

  for (const [moment, isDue] of Object.entries({
    'just after its registration': ({ node }: Scenario) => node(2).life > 0,
    'before the answer to its registration': ({ world }: Scenario, before: number) =>
      world.datastore.head.position > before,
  })) {
    it(`serves if its link fails ${moment}, and is counted under its name when the link returns @slow`, () =>
      withDataPlane((play) => {
        const { world, node, change, changeInDatastore, run } = play
        const { name } = node(2)
        restart(play, () => changeInDatastore(1))
        const before = world.datastore.head.position
        const mend = silenceWhen(play, () => isDue(play, before))
        expectServing(play)
        expect(node(2).applied.position).to.be.below(before)
        mend()
        run(15_000)
        expect(node(2).name).to.equal(name)
        expect(node(2).agent.follower.counts().loads).to.deep.equal({})
        const write = change(node(1))
        run(300)
        expect(write.answer).to.deep.equal({ applied: 2, of: 2, lagging: [] })
      }))
  }

  it('serves after one more restart, until the lease of the first run ends @slow', () =>
    withDataPlane((play) => {
      const { node, run } = play
      restart(play)
      const mend = silenceWhen(play, () => node(2).life > 0)
      restart(play)
      run(5000)
      expectServing(play)
      restart(play, () => run(42_000))
      run(5000)
      expect(node(2).serves()).to.equal(false)
      mend()
    }))

  for (const start of ['counted', 'always'] as const) {
    it(`${start === 'always' ? 'serves' : 'waits'} with \`${start}\` if writes have not counted it meanwhile @slow`, () =>
      withDataPlane(
        (play) => {
          const { node, change, run } = play
          const { name } = node(2)
          restart(play, () => {
            void node(1).agent.cluster.forceLeave(name)
            run(500)
            change(node(1))
            run(500)
          })
          const mend = silenceWhen(play, () => node(2).life > 0)
          expect(node(2).serves()).to.equal(start === 'always')
          restart(play)
          run(5000)
          expect(node(2).serves()).to.equal(start === 'always')
          mend()
        },
        { copy: { ...copy, start } },
      ))
  }

  it('fills a new copy if the log no longer has its position @slow', () =>
    withDataPlane((play) => {
      const { world, node, changeInDatastore, run } = play
      const id = node(2).agent.copy?.completeId
      restart(play, () => {
        changeInDatastore(1)
        changeInDatastore(1)
        world.datastore.cutOff(world.datastore.head.position)
      })
      run(3000)
      expect(node(2).agent.follower.counts().loads).to.deep.equal({ pruned: 1 })
      expect(node(2).agent.copy?.completeId).to.be.a('string').and.not.equal(id)
      expectServing(play)
    }))
})
