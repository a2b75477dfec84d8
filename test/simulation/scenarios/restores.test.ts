// A datastore that responds but must not be used, and the recovery from that.
import { expect } from 'chai'
import { askForEverything } from '../ambush-steps.ts'
import { losePower } from '../copy-faults.ts'
import type { CopySettings } from '../node.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'counted',
  smallRowsMax: 0,
  pageRows: 1000,
  queueBytesMax: 1_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

/** The random number that makes a restart a kill, a power loss or a stop. */
const restarts = { kill: 0, 'power loss': 0.5, stop: 0.9 }
/** The random number that makes all nodes restart. */
const all = 0.9

function withCopies(play: (scenario: Scenario) => void): Promise<void> {
  return scenario(3, play, { copy })
}

describe('simulated cluster with an unusable datastore', () => {
  for (const fault of ['half restored', 'emptied', 'writes refused'] as const) {
    for (const [restart, how] of Object.entries(restarts)) {
      const tag = restart === 'kill' ? '' : ' @slow'
      it(`serves every key and accepts no write after a ${restart} of all nodes (${fault})${tag}`, () =>
        withCopies(({ world, node, change, strike, run }) => {
          strike(fault, 0.499, how, all)
          run(2500)
          const resumed = world.nodes.filter(({ agent }) => agent.copyState.resumedMs !== undefined)
          expect(resumed).to.have.length(3)
          askForEverything(world)
          const told = change(node(1))
          run(500)
          expect(told.answer).to.be.an('error')
          expect(world.marks.counts.get('request: 503')).to.equal(undefined)
        }))
    }
  }

  it('follows the empty cluster of a new node only after an operator has confirmed it, and sets the copies aside @slow', () =>
    withCopies(({ world, node, strike, run }) => {
      const { datastore } = world
      const former = datastore.head
      const copiesAside = () => [1, 2, 3].map((number) => node(number).directory.disk?.aside.length)
      strike('emptied', 0.991)
      run(3000)
      expect(node(4).applied.digest).to.equal(datastore.head.digest)
      expect(node(1).applied.digest).to.equal(former.digest)
      expect(copiesAside()).to.deep.equal([0, 0, 0])
      datastore.agree()
      run(3000)
      expect(node(1).applied.digest).to.equal(datastore.head.digest)
      expect(copiesAside()).to.deep.equal([1, 1, 1])
    }))

  it('sets the copy aside although the other cluster has pruned its position @slow', () =>
    withCopies(({ world, node, changeInDatastore, strike, run }) => {
      const { datastore, workload } = world
      strike('emptied', 0.991)
      run(1000)
      workload.populate()
      for (const rows of [30, 1]) changeInDatastore(rows)
      datastore.cutOff(datastore.head.position)
      run(2000)
      expect(node(1).directory.disk?.aside).to.have.length(1)
    }))

  it('keeps its configuration if it reads the log of an empty cluster while it resumes its generation @slow', () =>
    withCopies(({ world, node, strike, run }) => {
      const former = world.datastore.head
      strike('emptied', 0.991)
      run(1000)
      losePower(world, node(1))
      run(2000)
      expect(node(1).applied.digest).to.equal(former.digest)
    }))

  it('keeps its configuration if it reads the log of an empty cluster while it seeks a sponsor @slow', () =>
    scenario(
      { controlPlanes: 1, dataPlanes: 1 },
      ({ world, node, strike, run }) => {
        const [controlPlane, dataPlane] = [node(1), node(2)]
        const endBreak = world.breakLinks()
        for (const one of [dataPlane, controlPlane]) {
          void one.stop()
          run(1000)
        }
        strike('emptied', 0.999)
        world.start(controlPlane.host, { name: undefined })
        run(1500)
        expect(node(1).applied.digest).to.equal(world.datastore.head.digest)
        world.start(dataPlane.host, dataPlane.directory)
        run(2000)
        expect([node(2).serves(), node(2).applied]).to.deep.equal([true, dataPlane.applied])
        endBreak()
      },
      { copy: { ...copy, start: 'always' } },
    ))

  it('starts from the copy if the registration is rejected after the trial write @slow', () =>
    withCopies(({ node, strike, run }) => {
      strike('registration refused', 0, 0, 0.9)
      run(1000)
      expect(node(1).agent.copyState.resumedMs).to.be.a('number')
    }))

  it('waits if the response to a registration is lost and the next registration is rejected @slow', () =>
    withCopies(({ node, strike, run }) => {
      strike('registration unanswered')
      run(2000)
      expect(node(1).startBlocker).to.equal('the database failed while this node registered')
    }))
})
