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

  it('rejects requests on an isolated node once writes no longer wait for it @slow', () =>
    scenario(
      2,
      ({ world, node, strike, change, run }) => {
        const requestEverything = () => {
          const statuses: string[] = []
          for (const request of world.workload.everything()) {
            const check = world.oracle.asked(node(2), node(2).workers[0] as object, request)
            node(2).ask(0, request, (status) => {
              statuses.push(status)
              return check(status)
            })
          }
          run(100)
          return new Set(statuses)
        }
        expect(requestEverything()).to.not.be.empty.and.not.include('503')
        const ends = [strike('partition'), strike('cut from datastore', 0.9)]
        const write = change(node(1))
        run(3000)
        expect(write.answer).to.be.an('object')
        expect(requestEverything()).to.have.all.keys('503')
        for (const end of ends) end()
      },
      { onStale: 'refuse', maxStalenessMs: 1000, heartbeatIntervalMs: 500 },
    ))
})
