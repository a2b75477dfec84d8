// The harness for hand-written simulation scenarios: a stable cluster, into which a test injects its own
// faults.
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import type { DeliveryReport } from '../../../src/cluster/delivery/acknowledgements.ts'
import { api } from '../../../src/kong08/entities/api.ts'
import type { FaultKind } from '../faults.ts'
import type { NodeSettings, SimulatedNode } from '../node.ts'
import { planOf } from '../plan.ts'
import { inTurn } from '../scheduler.ts'
import { rowsOf } from '../tables.ts'
import { World } from '../world.ts'

export interface Scenario {
  readonly world: World
  /** Returns the newest process on the machine with this number. */
  node(number: number): SimulatedNode
  /** Injects a fault whose victims the random numbers `draws` select. Returns the function that ends it. */
  strike(kind: FaultKind, ...draws: number[]): () => void
  /**
   * Changes an API's upstream through a node's Admin API. The result appears in `answer` once the write
   * returns.
   */
  change(node: SimulatedNode, waitMs?: number): { answer?: DeliveryReport | Error }
  /** Changes this many rows at once, directly in the datastore. */
  changeInDatastore(rows: number): void
  run(ms: number): void
}

const settings: NodeSettings = {
  workers: 1,
  heartbeatIntervalMs: 1000,
  ackTimeoutMs: 1000,
  timing: {},
  purgeOnJoin: 'all',
  maxStalenessMs: undefined,
  onStale: 'serve',
  ttlSeconds: 60,
  cacheBytes: 1_000_000,
  minPositionWaitMs: 1000,
  keepEvents: 1_000_000,
}

const warmUpMs = 3000

/**
 * Runs `play` on a cluster whose nodes have connected. Afterwards all faults are ended, and every invariant
 * must have held throughout.
 */
export async function scenario(
  size: number | { readonly controlPlanes: number; readonly dataPlanes: number },
  play: (scenario: Scenario) => void,
  differently: Partial<NodeSettings> = {},
): Promise<void> {
  const { controlPlanes, dataPlanes } =
    typeof size === 'number' ? { controlPlanes: size, dataPlanes: 0 } : size
  const plan = {
    ...planOf({ seed: 1, nodes: controlPlanes + dataPlanes, faults: [] }),
    dataPlanes,
    operations: [],
    replicaLagMs: 0,
    settings: { ...settings, ...differently },
  }
  const outcome = await inTurn(() => {
    const world = new World(plan, 'lines')
    world.begin()
    world.scheduler.run(warmUpMs)
    play(playing(world))
    return world.end()
  })
  expect(outcome.violation, outcome.lines.slice(-40).join('\n')).to.equal(undefined)
}

function playing(world: World): Scenario {
  let revision = 1000
  const elsewhere = () => ({ upstream_url: `http://r${++revision}.example` })
  const first = () => rowsOf(world.datastore.head.tables, 'apis')[0] as Row
  return {
    world,
    node: (number) => world.nodes.find(({ label }) => label.split('.')[0] === `n${number}`) as SimulatedNode,
    strike: (kind, ...draws) => {
      const [one = 0, two = 0, three = 0] = draws
      return world.strike({ id: 0, kind, forMs: 3_600_000, draws: [one, two, three] })
    },
    change(node, waitMs = 10_000) {
      const told: { answer?: DeliveryReport | Error } = {}
      const write = () =>
        node.agent.store.write(null, (rows) =>
          rows.update(api, { id: first().id as string }, (row) => ({ ...row, ...elsewhere() })),
        )
      node.write(write, waitMs).then(
        (outcome) => {
          if (!outcome) return
          told.answer = outcome[1]
          world.oracle.answered(node, ...outcome, waitMs)
        },
        (error) => {
          told.answer = error
        },
      )
      return told
    },
    changeInDatastore(rows) {
      world.datastore.commit(null, (changes) => {
        for (let i = 0; i < rows; i++) {
          const [row] = changes.rows('apis') as [Row]
          changes.update(api, row, { ...row, ...elsewhere() })
        }
      })
    },
    run: (ms) => world.scheduler.run(ms),
  }
}
