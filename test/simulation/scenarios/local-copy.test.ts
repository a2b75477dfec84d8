// The schedules that break simpler designs of the local copy, and the restarts that the copy exists for.
import { expect } from 'chai'
import { askForEverything, cutFromNodes, FaultCleanups } from '../ambush-steps.ts'
import { cutOff, losePower } from '../copy-faults.ts'
import type { Disk } from '../disk.ts'
import type { CopySettings, SimulatedNode } from '../node.ts'
import type { CopiedRow, CopyFile } from '../storage.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'counted',
  smallRowsMax: 0,
  pageRows: 1000,
  queueBytesMax: 1_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

/** The random number that makes a restart a kill, a power loss or a stop. */
const restarts = { kill: 0, 'power loss': 0.5, stop: 0.9 }

function withCopies(
  play: (scenario: Scenario) => void,
  differently: Partial<CopySettings> = {},
): Promise<void> {
  return scenario(3, play, { copy: { ...copy, ...differently } })
}

describe('simulated cluster with local copies', () => {
  for (const [restart, how] of Object.entries(restarts)) {
    it(`serves every key after a ${restart} of all nodes during an outage`, () =>
      withCopies(({ world, strike, run }) => {
        strike('restart in an outage', 0, how, 0.9)
        run(1000)
        expect(world.nodes.filter(isResumed)).to.have.length(3)
        askForEverything(world)
        run(500)
        expect(world.marks.counts.get('request: 503')).to.equal(undefined)
      }))
  }

  it('completes a start from the copy although Postgres returns with errors @slow', () =>
    withCopies(({ world, strike, run }) => {
      const endOutage = strike('restart in an outage', 0, restarts.kill, 0.9)
      run(1000)
      const endErrors = strike('datastore errors', 0.99)
      endOutage()
      run(3000)
      expect(world.marks.counts).to.include.keys('said: the start from the local copy cannot be completed')
      endErrors()
      run(3000)
      expect(world.marks.counts.get('said: the start from the local copy is completed')).to.equal(3)
    }))

  it('serves from the copy after a purge, whatever error the datastore gives', () =>
    withCopies(({ world, node, run }) => {
      const endDisturbance = world.disturb()
      world.server.errorPart = 1
      node(1).agent.catalog.purgeAll()
      run(100)
      askForEverything(world)
      run(2000)
      expect(world.marks.counts.get('request: 503')).to.equal(undefined)
      world.server.errorPart = 0
      endDisturbance()
    }))

  it('replaces a deleted copy although nothing is read or written', () =>
    withCopies(({ node, run }) => {
      const disk = node(1).directory.disk as Disk
      disk.replaceCopy(undefined)
      run(5000)
      expect(disk.peek('copy')).to.not.equal(undefined)
    }))

  it('does not start from the copy with on_stale: refuse, even with `always`', () =>
    scenario(
      3,
      (playing) => {
        const ends = rebootAlone(playing)
        playing.run(3000)
        expect(playing.node(1).startBlocker).to.equal('cluster.on_stale is refuse')
        ends.call()
      },
      { copy: { ...copy, start: 'always' }, onStale: 'refuse', maxStalenessMs: 3000 },
    ))

  it('counts a node that has restarted without the datastore in the next write @slow', () =>
    withCopies(({ node, change, strike, run }) => {
      strike('restart in a partition', 0, restarts.stop, 0.9)
      run(3000)
      expect(isResumed(node(1))).to.equal(true)
      const told = change(node(2))
      run(500)
      expect(told.answer).to.deep.equal({ applied: 3, of: 3, lagging: [] })
    }))

  for (const trouble of ['disk stalls', 'disk read-only'] as const) {
    for (const [writer, whose] of [
      [1, 'its own'],
      [2, "another node's"],
    ] as const) {
      it(`reports a node as lagging in ${whose} write if its receipt can be neither written nor invalidated (${trouble}) @slow`, () =>
        withCopies((parts) => {
          const { node, change, strike, run } = parts
          const mend = strike(trouble)
          const told = change(node(writer))
          run(1200)
          expect(told.answer).to.deep.equal({ applied: 2, of: 3, lagging: [node(1).name] })
          const { call } = rebootAlone(parts)
          mend()
          run(1000)
          call()
        }))
    }
  }

  it('acknowledges writes with a full disk, and does not start from the discarded copy @slow', () =>
    withCopies((parts) => {
      const { node, change, strike, run } = parts
      const mend = strike('disk full')
      const told = change(node(2))
      run(200)
      expect(told.answer).to.deep.equal({ applied: 3, of: 3, lagging: [] })
      const { call } = rebootAlone(parts)
      mend()
      run(2000)
      expect(node(1).serves()).to.equal(false)
      call()
    }))

  it('acknowledges writes while the copy lags, and then starts only with the events of other nodes @slow', () =>
    withCopies(({ world, node, change, strike, run }) => {
      const [ends, alone] = [new FaultCleanups(), new FaultCleanups()]
      const mend = strike('copy busy')
      const told = change(node(2))
      run(200)
      expect(told.answer).to.deep.equal({ applied: 3, of: 3, lagging: [] })
      cutOff(world, node(1), ends)
      cutFromNodes(world, node(1).host, alone)
      losePower(world, node(1))
      mend()
      run(2000)
      expect(node(1).serves()).to.equal(false)
      expect(node(1).startBlocker).to.match(/is missing changes/)
      alone.call()
      run(8000)
      expect(isResumed(node(1))).to.equal(true)
      ends.call()
    }))

  it('does not start after a short downtime if the node was cut off for longer than the ttl @slow', () =>
    withCopies(({ node, strike, run }) => {
      strike('cut off beyond the ttl', 0, restarts.kill)
      run(58_000)
      expect(node(1).label).to.equal('n1.2')
      run(51_000)
      expect(node(1).serves()).to.equal(false)
      expect(node(1).startBlocker).to.match(/longer than cluster.ttl_on_failure/)
    }))

  it('starts after the ttl with `always` @slow', () =>
    withCopies(
      ({ node, strike, run }) => {
        strike('cut off beyond the ttl', 0, restarts.kill)
        run(109_000)
        expect(node(1).label).to.equal('n1.3')
        expect(isResumed(node(1))).to.equal(true)
      },
      { start: 'always' },
    ))

  it('does not start after a leave whose response was lost @slow', () =>
    withCopies(({ node, strike, run }) => {
      strike('leave unanswered', 0, 0.9)
      run(2000)
      expect(node(1).serves()).to.equal(false)
      // The power loss can tear a later write of the receipt.
      expect(node(1).startBlocker).to.match(/has left|did not leave a complete copy/)
    }))

  it('sends no leave if the disk cannot remove the lease @slow', () =>
    withCopies(({ world, node, strike, run }) => {
      const { name } = node(1)
      strike('leave unanswered', 0, 0)
      run(6000)
      expect(world.datastore.nodes.get(name)?.status).to.equal('alive')
    }))

  it('does not start a node that has detected that it was forced out @slow', () =>
    withCopies((parts) => {
      const { world, node, change, run } = parts
      const ends = new FaultCleanups()
      cutOff(world, node(1), ends)
      void node(2).agent.cluster.forceLeave(node(1).name)
      run(100)
      change(node(2))
      run(2000)
      ends.add(rebootAlone(parts).call)
      run(2000)
      expect(node(1).startBlocker).to.match(/was removed/)
      ends.call()
    }))

  it('does not start a clone from the copy of its original @slow', () =>
    withCopies(({ node, strike, run }) => {
      strike('clone in a partition', 0)
      run(2000)
      expect(node(4).serves()).to.equal(false)
      expect(node(4).startBlocker).to.match(/address has changed/)
    }))

  it('does not refill the cache from a wrong row of the copy after a purge @slow', () =>
    withCopies(
      ({ world, node, run }) => {
        damageCredentials(node(1).directory.disk as Disk)
        node(1).agent.catalog.purgeAll()
        askForEverything(world)
        run(1000)
        expect(node(1).agent.copy?.status.differences).to.equal(1)
        // Lookups go to the copy first again.
        node(1).agent.catalog.purgeAll()
        run(1000)
        askForEverything(world)
        run(100)
      },
      { smallRowsMax: 1000 },
    ))
})

function isResumed(node: SimulatedNode): boolean {
  return node.serves() && node.agent.copyState.resumedMs !== undefined
}

/** The first node loses power, and starts with neither the datastore nor other nodes. */
function rebootAlone({ world, node }: Scenario): FaultCleanups {
  const ends = new FaultCleanups()
  cutOff(world, node(1), ends)
  cutFromNodes(world, node(1).host, ends)
  losePower(world, node(1))
  return ends
}

/** Gives all keys in the copy to a consumer that does not exist. */
function damageCredentials(disk: Disk): void {
  const { state, tables } = disk.peek('copy') as CopyFile
  const damaged = ({ image, keys }: CopiedRow): CopiedRow => ({
    image: JSON.stringify({ ...JSON.parse(image), consumer_id: 'wrong' }),
    keys,
    isDamaged: true,
  })
  const rows = [...(tables.get('keyauth_credentials') ?? [])].map(([id, row]) => [id, damaged(row)] as const)
  disk.overwrite('copy', { state, tables: new Map(tables).set('keyauth_credentials', new Map(rows)) })
}
