// Two control planes, n1 and n2, and three data planes that reach nothing else.
import { expect } from 'chai'
import type { NodeReply } from '../../../src/reports/node-reports.ts'
import type { SimulatedNode } from '../node.ts'
import { type Scenario, scenario } from './scenario.ts'

const size = { controlPlanes: 2, dataPlanes: 3 }
const complete = { applied: 5, of: 5, lagging: [] }

/** Returns the control plane that a data plane is linked to, and the other control plane. */
function controlPlanesOf({ node }: Scenario, { dataPlane }: SimulatedNode): [SimulatedNode, SimulatedNode] {
  return dataPlane?.uplink.carrier === node(1).name ? [node(1), node(2)] : [node(2), node(1)]
}

function statusOn({ agent }: SimulatedNode, other: SimulatedNode): string | undefined {
  return agent.cluster.members().find(({ name }) => name === other.name)?.status
}

describe('simulated cluster with data planes', () => {
  it('counts the data planes in a write through either control plane, and queries each of them once', () =>
    scenario(size, ({ world, node, change, run }) => {
      const writes = [change(node(1)), change(node(2))]
      let replies: ReadonlyMap<string, NodeReply> | undefined
      void node(1)
        .agent.cluster.queryAll('ping', undefined)
        .then((all) => {
          replies = all
        })
      run(300)
      expect(writes).to.deep.equal([{ answer: complete }, { answer: complete }])
      expect(replies).to.deep.equal(new Map(world.nodes.map(({ name }) => [name, { value: {} }])))
    }))

  it('notifies data planes of a change that no node pushes, long before their next poll @slow', () =>
    scenario(
      size,
      ({ world, changeInDatastore, run }) => {
        changeInDatastore(1)
        run(300)
        for (const node of world.nodes) expect(node.applied.position).to.equal(world.datastore.head.position)
      },
      { heartbeatIntervalMs: 8000 },
    ))

  it('reports a cut-off data plane as lagging, stops waiting once its link has closed, and counts it when it returns @slow', () =>
    scenario(size, ({ node, change, run, strike }) => {
      const mend = strike('one-way partition', 0.5)
      const named = { applied: 4, of: 5, lagging: [node(3).name] }
      const awaited = change(node(1))
      run(900)
      expect(awaited.answer).to.equal(undefined)
      run(10_000)
      expect(awaited.answer).to.deep.equal(named)
      expect([statusOn(node(1), node(3)), statusOn(node(2), node(3))]).to.deep.equal(['failed', 'failed'])

      const prompt = change(node(2))
      run(200)
      expect(prompt.answer).to.deep.equal(named)

      mend()
      run(6000)
      const later = change(node(2))
      run(200)
      expect(later.answer).to.deep.equal(complete)
    }))

  it('reports no data plane as lagging in the writes during which their control plane quits @slow', () =>
    scenario(size, (play) => {
      const { world, node, change, run, strike } = play
      const [carrier, other] = controlPlanesOf(play, node(3))
      const { name } = carrier
      strike('leave', world.nodes.indexOf(carrier) / 5)
      const writes = Array.from({ length: 30 }, () => {
        run(50)
        return change(other)
      })
      run(1100)
      expect(carrier.isRunning()).to.equal(false)
      expect(node(3).dataPlane?.uplink.carrier).to.equal(other.name)
      for (const { answer } of writes)
        expect([[], [name]]).to.deep.include((answer as typeof complete).lagging)
    }))

  it('moves a data plane whose control plane lacks Postgres, and keeps its link while all control planes lack Postgres @slow', () =>
    scenario(size, (play) => {
      const { world, node, run, strike } = play
      const [carrier, other] = controlPlanesOf(play, node(3))
      const cut = (one: SimulatedNode) => strike('cut from datastore', world.nodes.indexOf(one) / 5)
      cut(carrier)
      run(15_000)
      expect(node(3).dataPlane?.uplink.carrier).to.equal(other.name)
      expect(node(3).agent.isUnreachable()).to.equal(false)

      const links = world.marks.counts.get('said: linked to a control plane')
      cut(other)
      run(20_000)
      expect(node(3).agent.isUnreachable()).to.equal(true)
      expect(statusOn(carrier, node(3))).to.equal('alive')
      expect(world.marks.counts.get('said: linked to a control plane')).to.equal(links)
    }))

  it('gives data planes no mesh key, and leaves them out of its rotation @slow', () =>
    scenario(size, ({ world, node, run }) => {
      let holders: unknown
      void node(1)
        .agent.cluster.rotateKey()
        .then((result) => {
          holders = result
        })
      run(500)
      expect(holders).to.deep.equal({ confirmed: [node(1).name, node(2).name].sort(), lagging: [] })
      run(11_000)
      const { id } = world.datastore.credentials('')
      expect(node(3).agent.cluster.registration.savedRegistration?.credentials).to.deep.equal({
        id,
        secret: '',
      })
    }))

  it('rejects a clone of a data plane that still runs @slow', () =>
    scenario(size, ({ world, node, strike, run }) => {
      const { life } = node(5)
      strike('clone', 0.99)
      run(1000)
      expect(world.marks.counts.get('start: name-taken')).to.be.above(0)
      expect(node(5).life).to.equal(life)
    }))
})
