import { expect } from 'chai'
import { scenario } from './scenario.ts'

describe('simulated cluster with max_staleness', () => {
  it('stops serving in a generation that may have ended in skipped events', () =>
    scenario(
      3,
      ({ world, node, change, changeInDatastore, run }) => {
        const { network, scheduler, datastore } = world
        const [host, server] = ['10.0.0.3', '10.0.0.200']
        const alone = ['10.0.0.1', '10.0.0.2'].flatMap((other) => [
          network.cut(other, host),
          network.cut(host, other),
        ])
        // This happens between two reads of all registrations, one of which would reveal the removal.
        run(200)
        const cutOff = () => [network.cut(host, server), network.cut(server, host)]
        const askAll = () => {
          for (const question of world.workload.everything()) world.ask(node(3), 0, question)
        }
        const calm = world.disturb([host])
        const away = cutOff()
        void node(1).agent.cluster.forceLeave(node(3).name)
        run(100)
        changeInDatastore(1)
        datastore.cutOff(datastore.head.position)
        // By now, no write waits for the node any more.
        run(1000)
        for (const end of away) end()
        const isFresh = () => (node(3).agent.cluster.freshness.ageMs ?? 1000) < 300
        scheduler.runUntil(() => isFresh() && node(3).applied.digest === datastore.head.digest, 1600, 1)
        askAll()
        run(60)
        const again = cutOff()
        const told = change(node(1))
        run(500)
        askAll()
        run(100)
        for (const end of [...again, ...alone]) end()
        calm()
        expect(told.answer).to.not.equal(undefined)
      },
      { onStale: 'refuse', maxStalenessMs: 1000, heartbeatIntervalMs: 500 },
    ))
})
