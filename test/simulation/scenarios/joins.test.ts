import { expect } from 'chai'
import { scenario } from './scenario.ts'

describe('a simulated node that sees another node join', () => {
  it('does not cache a row that it began to load before the join @slow', () =>
    scenario(2, ({ world, node, run }) => {
      const { server, workload } = world
      const join = () => {
        world.start(world.newHost(), { name: undefined })
        run(3000)
      }
      const requestEverything = () => {
        for (const request of workload.everything()) world.ask(node(1), 0, request)
        run(100)
      }
      // The first join purges the caches, so the next requests have to load their keys.
      join()
      const endDisturbance = world.disturb()
      const { answerMs } = server
      // Postgres reads the rows at once, but its responses arrive after the second join.
      server.answerMs = () => 1500
      requestEverything()
      server.answerMs = answerMs
      join()
      endDisturbance()
      run(3000)
      requestEverything()
      expect(node(1).agent.catalog.counters.refusedByFloor, 'rejected loads').to.be.above(0)
    }))
})
