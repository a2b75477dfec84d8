import { expect } from 'chai'
import { requestOf } from '../request.ts'
import { scenario } from './scenario.ts'

describe('simulated cluster whose datastore has lost its newest changes', () => {
  it('drops and reports a change that was lost while the response to its commit was in transit', () =>
    scenario(3, ({ world, node, change, changeInDatastore, strike, run }) => {
      const { position } = node(3).applied
      // The writer gets the response to its commit late.
      const slow = world.network.slow('10.0.0.200', '10.0.0.3', 150)
      const told = change(node(3))
      world.scheduler.runUntil(() => world.datastore.head.position > position, 500, 1)
      const end = strike('tail lost', 0)
      world.scheduler.runUntil(() => told.answer !== undefined, 300, 1)
      end()
      changeInDatastore(3)
      run(1500)
      slow()
      run(4000)
      // Postgres has confirmed the commit, so this equals a loss right after the response.
      expect(told.answer).to.include({ applied: 3, of: 3 })
      for (const { agent } of world.nodes) {
        expect(agent.follower.counts().loads).to.have.property('other-history')
        expect(agent.lostChanges?.count).to.equal(1)
      }
    }))

  it('serves no lost change of a writer that has skipped its position @slow', () =>
    scenario(3, ({ world, node, change, changeInDatastore, strike, run }) => {
      const { position } = node(3).applied
      // The writer gets the response to its commit last. The changes that it had applied before are not lost.
      const slow = world.network.slow('10.0.0.200', '10.0.0.3', 3000)
      const unheard = ['10.0.0.1', '10.0.0.2'].map((peer) => world.network.cut(peer, '10.0.0.3'))
      const told = change(node(3))
      world.scheduler.runUntil(() => world.datastore.head.position > position, 5000, 1)
      run(45)
      slow()
      for (const end of unheard) end()
      strike('tail lost', 0)()
      // More changes than a node applies event by event.
      changeInDatastore(90)
      run(5000)
      expect(node(3).agent.follower.counts().loads).to.deep.equal({ start: 1, 'too-big': 1 })
      expect(told.answer).to.include({ applied: 0, of: 3 })
    }))

  it('accepts writes, although only the oldest kept event remains @slow', () =>
    scenario(3, ({ node, change, changeInDatastore, strike, run }) => {
      changeInDatastore(3)
      run(1000)
      strike('log cut off', 0)()
      strike('tail lost', 0)()
      run(3000)
      const told = change(node(1))
      run(2000)
      expect(told.answer).to.include({ applied: 3, of: 3 })
    }))

  it('does not mix a page of the log with pushed changes that were lost @slow', () =>
    scenario(3, ({ world, node, change, changeInDatastore, run }) => {
      const { network, datastore, scheduler, oracle } = world
      const before = node(3).applied.position
      const held = network.cut('10.0.0.1', '10.0.0.3')
      const unheard = network.cut('10.0.0.200', '10.0.0.3')
      change(node(1), 1000)
      scheduler.runUntil(() => node(1).applied.position > before, 500, 1)
      // The push leaves once the commit has returned, and must arrive before any node detects the loss.
      run(60)
      const unaware = ['10.0.0.1', '10.0.0.2'].map((host) => network.cut('10.0.0.200', host))
      datastore.loseTail(before)
      oracle.forgetWrites()
      changeInDatastore(1)
      changeInDatastore(1)
      // A client requests a position that the node lacks, so the node reads the log. The page is in transit
      // when the push arrives.
      world.ask(node(3), 0, requestOf('/a0', undefined, before + 2))
      run(50)
      held()
      scheduler.runUntil(() => node(3).applied.position > before, 500, 1)
      expect(node(3).applied.position).to.equal(before + 1)
      unheard()
      for (const mend of unaware) mend()
      run(2000)
      expect(node(3).applied).to.deep.equal({
        position: datastore.head.position,
        digest: datastore.head.digest,
      })
    }))

  it('never has two processes with the same name and generation @slow', () =>
    scenario(3, ({ world, node, strike, run }) => {
      const { network, datastore, scheduler } = world
      const host = '10.0.0.3'
      const before = datastore.head.position
      const { directory, process } = node(3)
      process.kill()
      world.start(host, directory)
      scheduler.runUntil(() => node(3)?.serves() === true, 2000, 1)
      const { name, life } = node(3)
      expect(life).to.equal(before + 1)
      // The node's registration is lost, the node is unreachable, and a clone registers at the same position.
      const apart = (one: string, others: readonly string[]) =>
        others.flatMap((other) => [network.cut(one, other), network.cut(other, one)])
      const cuts = [
        ...apart(host, ['10.0.0.1', '10.0.0.2', '10.0.0.4']),
        ...apart('10.0.0.200', ['10.0.0.1', '10.0.0.2', host]),
      ]
      const calm = world.disturb()
      const end = strike('tail lost', 0)
      run(100)
      end()
      run(1000)
      expect(datastore.head.position).to.equal(before)
      world.start(world.newHost(), { name })
      scheduler.runUntil(() => node(4)?.serves() === true, 5000, 1)
      expect(datastore.nodes.get(name)?.life).to.equal(life)
      for (const end of cuts) end()
      calm()
      run(6000)
      const names = world.nodes.map((one) => one.name)
      expect(new Set(names).size).to.equal(4)
    }))

  it('follows the datastore, although members still have the lost changes @slow', async () => {
    // Whether a node meets a member with the lost changes before it detects the loss itself depends on
    // milliseconds.
    for (const downMs of [450, 560]) {
      await scenario(
        3,
        ({ node, change, strike, run }) => {
          change(node(1))
          run(100)
          // The node comes back with a join, which makes the others revalidate their caches.
          strike('force leave', 0.4, 0)
          run(1150)
          const end = strike('tail lost', 0.35)
          run(downMs)
          end()
          run(3000)
        },
        { heartbeatIntervalMs: 500, timing: { probeIntervalMs: 250 } },
      )
    }
  })

  it('keeps the name of a node that was restarted after the backup @slow', () =>
    scenario(2, ({ world, node, change, run }) => {
      const backup = world.datastore.head.position
      const { name, host, directory, process } = node(2)
      process.kill()
      world.start(host, directory)
      run(3000)
      world.datastore.loseTail(backup)
      world.oracle.forgetWrites()
      run(5000)
      const told = change(node(1))
      run(2000)
      expect(node(2).name).to.equal(name)
      expect(node(2).agent.cluster.counts().renewals).to.include({ taken: 0, 'forced-out': 0 })
      expect(told.answer).to.include({ applied: 2, of: 2 })
    }))
})
