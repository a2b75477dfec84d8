import { expect } from 'chai'
import type { Guarded } from '../workload.ts'
import { scenario } from './scenario.ts'

describe('a simulated node whose read of the log is slow', () => {
  it('keeps a row that it has loaded when older events arrive @slow', () =>
    scenario(1, ({ world, node, run }) => {
      const { server, datastore, workload } = world
      const { key, question, keyless, handOn } = workload.guard(0, 0) as Guarded
      workload.fallSilent(5000)
      // A join purges the cache. After a request without a key, only the key is left to load.
      world.start(world.newHost(), { name: undefined })
      run(3000)
      world.ask(node(1), 0, keyless)
      run(100)
      // The first change reaches the node only after it has loaded the key with the second change.
      const endDisturbance = world.disturb()
      server.answerMs = () => 300
      handOn()
      run(100)
      server.answerMs = () => 0
      handOn()
      world.ask(node(1), 0, question)
      run(100)
      expect(node(1).applied.position).to.equal(datastore.head.position - 2)
      expect(node(1).agent.catalog.read(`keyauth_credentials:${key}`)).to.include({ key })
      run(500)
      expect(node(1).applied.position).to.equal(datastore.head.position)
      endDisturbance()
    }))
})
