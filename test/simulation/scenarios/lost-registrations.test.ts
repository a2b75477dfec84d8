import { expect } from 'chai'
import { cutFromDatastore, FaultCleanups, isolate } from '../ambush-steps.ts'
import type { World } from '../world.ts'
import { type Scenario, scenario } from './scenario.ts'

/** Starts a node on a new machine, and returns it with the head before its registration. */
function addNode({ world, run }: Scenario) {
  const before = world.datastore.head.position
  const host = world.newHost()
  world.start(host, { name: undefined })
  run(1500)
  const added = world.nodes.find((one) => one.host === host)
  if (!added) throw new Error('the node has not started')
  return { added, before }
}

/** Returns the call that ends the partition. */
function cutOff(world: World, host: string, cut = isolate): () => void {
  const ends = new FaultCleanups()
  ends.add(world.disturb([host]))
  cut(world, host, ends)
  return ends.call
}

function failOver(world: World, position: number): void {
  world.disturb()()
  world.server.breakAll()
  world.datastore.loseTail(position)
  world.oracle.forgetWrites()
}

describe('simulated cluster whose datastore has lost a registration', () => {
  it('writes the row back once and without a join, and removes it after its time to live @slow', () =>
    scenario(3, (play) => {
      const { world, node, change, run } = play
      const { added, before } = addNode(play)
      const { name, life, host } = added
      world.retire(host)
      failOver(world, before)
      const first = change(node(1), 1000)
      run(5000)
      expect(first.answer).to.have.property('lagging').that.includes(name)
      const rows = world.datastore.events.filter(({ body }) => body.includes(name))
      expect(rows.map(({ body }) => JSON.parse(body).new.life)).to.deep.equal([life])
      const second = change(node(2))
      run(120_000)
      expect(second.answer).to.deep.equal({ applied: 3, of: 4, lagging: [name] })
      expect(world.datastore.nodes.has(name)).to.equal(false)
    }))

  it('does not undo a force-leave through a node that detects the failover later @slow', () =>
    scenario(2, (play) => {
      const { world, node, change, run } = play
      const { added, before } = addNode(play)
      const [mendAdded, mendSecond] = [cutOff(world, added.host), cutOff(world, node(2).host)]
      failOver(world, before)
      // The first node has not noticed the failover yet either.
      void node(1).agent.cluster.forceLeave(added.name)
      run(3000)
      mendSecond()
      run(15_000)
      const told = change(node(2))
      run(2000)
      expect(world.datastore.nodes.get(added.name)).to.include({ status: 'left' })
      expect(told.answer).to.deep.equal({ applied: 2, of: 2, lagging: [] })
      mendAdded()
    }))

  for (const how of ['has left', 'has left without the datastore', 'was removed'])
    it(`does not write back a node that ${how} @slow`, () =>
      scenario(2, (play) => {
        const { world, node, change, run } = play
        const { added, before } = addNode(play)
        const { name, host } = added
        const mend = how.endsWith('datastore') ? cutOff(world, host, cutFromDatastore) : undefined
        if (how === 'was removed') {
          world.retire(host)
          void node(1).agent.cluster.forceLeave(name)
        } else {
          // The others must not record the leave either.
          if (mend) world.server.mode = 'down'
          if (mend) world.disturb()()
          void added.stop()
        }
        run(mend ? 7000 : 500)
        world.retire(host)
        mend?.()
        world.server.mode = 'up'
        failOver(world, before)
        run(5000)
        const told = change(node(2))
        run(2000)
        expect(world.datastore.nodes.has(name)).to.equal(false)
        expect(told.answer).to.deep.equal({ applied: 2, of: 2, lagging: [] })
      }))

  it('keeps the newer registration of a node, although its generation is lower @slow', () =>
    scenario(1, (play) => {
      const { world, node, changeInDatastore, run } = play
      const { position } = world.datastore.head
      changeInDatastore(10)
      const { added } = addNode(play)
      const { name, life } = added
      const mend = cutOff(world, node(1).host)
      failOver(world, position)
      run(3000)
      const newer = world.datastore.nodes.get(name)?.life
      expect(newer).to.be.below(life)
      mend()
      run(15_000)
      expect(world.marks.counts.has('said: lost registration written back')).to.equal(false)
      expect(added.name).to.equal(name)
    }))

  it('writes back a data plane that is cut off', () =>
    scenario({ controlPlanes: 2, dataPlanes: 1 }, ({ world, node, change, run }) => {
      const { name, life, host } = node(3)
      const mend = cutOff(world, host)
      failOver(world, life - 1)
      run(5000)
      const told = change(node(1), 1000)
      run(2000)
      expect(told.answer).to.deep.equal({ applied: 2, of: 3, lagging: [name] })
      expect(world.datastore.nodes.get(name)).to.include({ status: 'alive', life })
      mend()
    }))
})
