// The first of three nodes restarts while the datastore is up.
import { expect } from 'chai'
import { askForEverything, cutFromNodes, FaultCleanups } from '../ambush-steps.ts'
import { cutOff, restart } from '../copy-faults.ts'
import type { Disk } from '../disk.ts'
import { type CopySettings, cloneOf } from '../node.ts'
import type { CopyFile } from '../storage.ts'
import { type Scenario, scenario } from './scenario.ts'

const copy: CopySettings = {
  start: 'counted',
  smallRowsMax: 0,
  pageRows: 2,
  queueBytesMax: 1_000_000,
  waitsAtStart: true,
  machinesWithout: 0,
}

/** The random number that makes a restart a kill, a power loss or a stop. */
const restarts = { kill: 0, 'power loss': 0.5, stop: 0.9 }

const withCopies = (play: (scenario: Scenario) => void) => scenario(3, play, { copy })

/** Returns as soon as the next process of the first node runs. `meanwhile` runs while the node is down. */
function restartFirst({ world, node }: Scenario, how: number, meanwhile = () => {}): void {
  const former = node(1)
  former.process.onDeath(() => world.scheduler.after(50, meanwhile))
  restart(world, former, how)
  runUntil(world, () => node(1) !== undefined && node(1) !== former)
}

function runUntil({ scheduler }: Scenario['world'], condition: () => boolean): void {
  expect(scheduler.runUntil(condition, 10_000, 0.05)).not.to.equal(undefined)
}

describe('a simulated node that restarts with the datastore', () => {
  for (const [kind, how] of Object.entries(restarts)) {
    it(`keeps its copy after a ${kind}, and catches up before it serves`, () =>
      withCopies((play) => {
        const { world, node, change, changeInDatastore, run } = play
        const id = node(1).agent.copy?.completeId
        restartFirst(play, how, () => changeInDatastore(3))
        runUntil(world, () => node(1).serves())
        expect(node(1).applied.position).to.equal(world.datastore.head.position)
        run(2000)
        expect(node(1).agent.follower.counts().loads).to.deep.equal({})
        expect(node(1).agent.copy?.completeId).to.equal(id)
        const write = change(node(2))
        run(300)
        expect(write.answer).to.deep.equal({ applied: 3, of: 3, lagging: [] })
      }))
  }

  it('serves the APIs of the datastore, not those of a copy that differs without an event @slow', () =>
    withCopies((play) => {
      const { world, node, run } = play
      const disk = node(1).directory.disk as Disk
      // The node reports the difference as an error.
      world.expectedErrors.add('cached data differs from the datastore')
      restartFirst(play, restarts.kill, () => redirectApis(disk))
      runUntil(world, () => node(1).serves())
      askForEverything(world)
      run(2000)
      expect(world.marks.counts).to.include.keys('said: cached data differs from the datastore')
      expect(JSON.stringify([...(disk.peek<CopyFile>('copy')?.tables.get('apis') ?? [])])).to.not.include(
        'wrong',
      )
    }))

  for (const [kind, serves] of [
    ['kill', true],
    ['stop', false],
  ] as const) {
    it(`${serves ? 'serves' : 'waits'} after a ${kind} if the datastore fails just after the registration @slow`, () =>
      withCopies((play) => {
        const { world, node, changeInDatastore, run } = play
        const ends = new FaultCleanups()
        restartFirst(play, restarts[kind], () => changeInDatastore(1))
        runUntil(world, () => node(1).life > 0)
        cutOff(world, node(1), ends)
        cutFromNodes(world, node(1).host, ends)
        run(5000)
        expect(node(1).serves()).to.equal(serves)
        ends.call()
        run(8000)
        expect(node(1).agent.copyState).to.deep.equal({ state: 'complete' })
        expect(node(1).agent.follower.counts().loads).to.deep.equal({})
      }))
  }

  it('keeps the copy of a clone, but not its lease @slow', () =>
    withCopies(({ world, node, change, run }) => {
      const ends = new FaultCleanups()
      const [directory, id] = [cloneOf(node(1).directory), node(1).agent.copy?.completeId]
      change(node(2))
      run(300)
      world.retire(node(1).host)
      world.start(world.newHost(), directory)
      runUntil(world, () => node(4).life > 0)
      cutOff(world, node(4), ends)
      cutFromNodes(world, node(4).host, ends)
      run(5000)
      expect(node(4).serves()).to.equal(false)
      ends.call()
      runUntil(world, () => node(4).serves())
      expect(node(4).agent.copy?.completeId).to.equal(id)
    }))

  it('fills a new copy if the log no longer has its position @slow', () =>
    withCopies((play) => {
      const { world, node, changeInDatastore, run } = play
      const id = node(1).agent.copy?.completeId
      restartFirst(play, restarts.kill, () => {
        for (const rows of [1, 1]) changeInDatastore(rows)
        world.datastore.cutOff(world.datastore.head.position)
      })
      run(3000)
      expect(node(1).agent.follower.counts().loads).to.deep.equal({ start: 1 })
      expect(node(1).agent.copy?.completeId).to.be.a('string').and.not.equal(id)
    }))

  it('reports a lost change that it had acknowledged, although its copy lacks it @slow', () =>
    withCopies((play) => {
      const { world, node, change, strike, run } = play
      const { position } = world.datastore.head
      const mend = strike('copy busy')
      change(node(2))
      run(200)
      restartFirst(play, restarts['power loss'], () => {
        mend()
        world.oracle.forgetWrites()
        world.oracle.restarts.breakLeases()
        world.disturb()()
        world.datastore.loseTail(position)
      })
      run(3000)
      expect(node(1).agent.lostChanges?.count).to.equal(1)
    }))
})

/** Gives all APIs in the copy another upstream. */
function redirectApis(disk: Disk): void {
  const { state, tables } = disk.peek('copy') as CopyFile
  const rows = [...(tables.get('apis') ?? [])].map(([id, { image, keys }]) => {
    const wrong = JSON.stringify({ ...JSON.parse(image), upstream_url: 'http://wrong.example' })
    return [id, { image: wrong, keys, isDamaged: true }] as const
  })
  disk.overwrite('copy', { state, tables: new Map(tables).set('apis', new Map(rows)) })
}
