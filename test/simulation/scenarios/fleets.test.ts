// Two nodes with a local copy, of which n2 is cloned, or lacks a key or a plugin.
import { expect } from 'chai'
import type { CopySettings, NodeSettings } from '../node.ts'
import { hostOf } from '../plan.ts'
import { requestOf } from '../request.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'counted',
  smallRowsMax: 0,
  pageRows: 1000,
  queueBytesMax: 10_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

/** The random number that picks n2. */
const second = 0.99

function statusOf({ node, run }: Scenario, number: number, path: string): number {
  let answer = ''
  node(number).ask(0, requestOf(path, 'k0'), (given) => {
    answer = given
  })
  run(1000)
  return Number.parseInt(answer, 10)
}

function write({ node, change, run }: Scenario) {
  const written = change(node(1))
  run(2000)
  return written.answer
}

for (const [role, size] of [
  ['node with Postgres', 2],
  ['data plane', { controlPlanes: 1, dataPlanes: 1 }],
] as const)
  describe(`simulated ${role} in a fleet @slow`, () => {
    const inFleet = (settings: Partial<NodeSettings>, play: (scenario: Scenario) => void) =>
      scenario(size, play, { copy, ...settings })

    it('is reported as lagging by writes while it is cut off and its clone runs on another host name', () =>
      inFleet({}, (fleet) => {
        fleet.strike('clone on another host name', second, 0)
        fleet.run(4000)
        expect(write(fleet)).to.deep.include({ applied: 2, of: 3, lagging: [fleet.node(2).name] })
      }))

    it('does not start after it has missed a key rotation, until it gets the key', () =>
      inFleet({ isSealed: true }, (fleet) => {
        const giveKey = fleet.strike('rotation missed', second, 0)
        fleet.run(6000)
        expect(fleet.node(2).serves()).to.equal(false)
        giveKey()
        fleet.run(6000)
        expect(statusOf(fleet, 2, '/a0')).to.equal(200)
        expect(write(fleet)).to.include({ applied: 2, of: 2 })
      }))

    it('rejects requests after it was cut off during the first key activation, until it gets the key', () =>
      inFleet({}, (fleet) => {
        const giveKey = fleet.strike('rotation missed', second, 0.9)
        fleet.run(12_000)
        expect(statusOf(fleet, 2, '/a0')).to.equal(503)
        giveKey()
        fleet.run(6000)
        expect(statusOf(fleet, 2, '/a0')).to.equal(200)
      }))

    it('blocks only the routes of a plugin that it lacks, and acknowledges writes', () =>
      inFleet(
        { hasRoutes: true, missingPlugin: { host: hostOf(1), name: 'request-termination' } },
        (fleet) => {
          expect(statusOf(fleet, 1, '/r2')).to.equal(418)
          expect(statusOf(fleet, 2, '/r2')).to.equal(503)
          expect(statusOf(fleet, 2, '/r1')).to.equal(200)
          expect(write(fleet)).to.include({ applied: 2, of: 2 })
        },
      ))

    it('follows the log with thousands of rows and a filled cache', () =>
      inFleet(
        { hasRoutes: true, isLarge: true, cacheBytes: 10_000_000 },
        ({ world, node, changeInDatastore, run }) => {
          const { catalog, copy: rows } = node(2).agent
          expect(rows?.rows).to.be.above(3000)
          expect(catalog.counters.entries).to.be.above(800)
          changeInDatastore(3)
          run(1000)
          expect(node(2).applied.digest).to.equal(world.datastore.head.digest)
        },
      ))
  })
