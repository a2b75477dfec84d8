import { expect } from 'chai'
import type { DeliveryReport } from '../../../src/cluster/delivery/acknowledgements.ts'
import { requestOf } from '../request.ts'
import { targetPath, targetWriteOf } from '../targets.ts'
import { scenario } from './scenario.ts'

describe('simulated cluster with targets', () => {
  it('sends nothing to a removed target from a node that was cut off while its requests were connecting @slow', () =>
    scenario(
      3,
      ({ world, node, run }) => {
        const { network, scheduler, datastore, oracle } = world
        const isFresh = () => (node(3).agent.cluster.freshness.ageMs ?? 1000) < 5
        scheduler.runUntil(isFresh, 2000, 1)
        const host = '10.0.0.3'
        const calm = world.disturb([host])
        const ends = ['10.0.0.1', '10.0.0.2', '10.0.0.200'].flatMap((other) => [
          network.cut(other, host),
          network.cut(host, other),
        ])
        void node(1).agent.cluster.forceLeave(node(3).name)
        run(10)
        const remove = targetWriteOf('remove target', datastore.head.tables, 0)
        let report: DeliveryReport | undefined
        const { store } = node(1).agent
        void node(1)
          .write(() => store.write(null, remove as NonNullable<typeof remove>), 10_000)
          .then((outcome) => {
            if (!outcome) return
            report = outcome[1]
            oracle.answered(node(1), ...outcome, 10_000)
          })
        for (let i = 0; i < 2000; i++) {
          for (let j = 0; j < 10; j++) world.ask(node(3), 0, requestOf(targetPath, undefined))
          run(1)
        }
        expect(report).to.include({ applied: 2, of: 2 })
        for (const end of ends) end()
        calm()
      },
      {
        onStale: 'refuse',
        maxStalenessMs: 1000,
        heartbeatIntervalMs: 500,
        ackTimeoutMs: 3000,
        hasTargets: true,
      },
    ))
})
