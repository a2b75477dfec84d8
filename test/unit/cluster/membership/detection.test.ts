// How quickly dead members are detected, and that live ones are not marked as failed, over many seeds in
// simulated time.
import { expect } from 'chai'
import type { MemberEvent } from '../../../../src/cluster/membership/membership-state.ts'
import { profiles } from '../../../../src/cluster/membership/profile.ts'
import { cluster, forSeeds, quantile, type World } from './world.ts'

describe('failure detection', () => {
  for (const [size, seeds] of [
    [3, 40],
    [10, 20],
    [30, 7],
  ] as const) {
    it(`detects a killed member of ${size} on all nodes within 100 ms (p99)`, () => {
      const delays: number[] = []
      forSeeds(seeds, (seed) => {
        const world = cluster(size, { seed })
        delays.push(...failureDelays(world, 'n1', () => world.kill('n1'), 3000))
      })
      expect(quantile(delays, 0.99)).to.be.below(100)
    })

    it(`detects a hung member of ${size} on all nodes within 2.5 s (p99), and no other`, () => {
      const delays: number[] = []
      forSeeds(seeds, (seed) => {
        const world = cluster(size, { seed })
        delays.push(...failureDelays(world, 'n1', () => world.pause('n1', 10_000), 9000))
        expect(world.seen.filter(({ event }) => event.kind === 'failed')).to.have.length(size - 1)
        world.run(1000)
        world.settle(5000)
      })
      expect(quantile(delays, 0.99)).to.be.below(2500)
    })
  }

  it('detects a killed member of 100 within 100 ms, and a hung one within 3.5 s', () => {
    const world = cluster(100, { seed: 1 })
    expect(
      quantile(
        failureDelays(world, 'n1', () => world.kill('n1'), 3000),
        0.99,
      ),
    ).to.be.below(100)
    const delays = failureDelays(world, 'n2', () => world.pause('n2', 10_000), 9000)
    expect(Math.max(...delays)).to.be.below(3500)
  })

  it('falls back to the suspicion timeout if no other member can confirm the failure', () => {
    forSeeds(20, (seed) => {
      const world = cluster(2, { seed })
      const [delay] = failureDelays(world, 'n1', () => world.kill('n1'), 5000)
      expect(delay).to.be.within(profiles.lan.suspicionMs, profiles.lan.suspicionMs + 200)
    })
  })

  it('detects the simultaneous failure of half the cluster', () => {
    forSeeds(15, (seed) => {
      const world = cluster(12, { seed })
      for (const name of ['n1', 'n3', 'n5', 'n7', 'n9', 'n11']) world.kill(name)
      expect(world.settle(10_000)).to.be.below(4000)
    })
  })

  it('detects the failure of all other members', () => {
    forSeeds(15, (seed) => {
      const world = cluster(5, { seed })
      for (const name of ['n1', 'n2', 'n3', 'n4']) world.pause(name, 60_000)
      world.runUntil(
        () => world.shown('n0').filter((line) => line.endsWith(' failed')).length === 4,
        30_000,
        () => world.shown('n0').join(),
      )
    })
  })

  it('reports no failure if messages are slow', () => {
    forSeeds(20, (seed) => {
      const world = cluster(10, { seed, latencyMs: [1, 20] })
      world.run(60_000)
      expect(failures(world)).to.deep.equal([])
    })
  })

  it('reports no failure while 5% of the messages are lost and some are duplicated', () => {
    forSeeds(20, (seed) => {
      const world = cluster(10, { seed, loss: 0.05, repeats: 0.05 })
      world.run(60_000)
      expect(failures(world)).to.deep.equal([])
      expect(world.disagreement()).to.satisfy((text?: string) => !text?.includes('not alive'))
    })
  })

  it('tolerates pauses of one second, of single members and of several at once', () => {
    forSeeds(8, (seed) => {
      const world = cluster(10, { seed })
      for (let i = 0; i < 20; i++) {
        world.at(1500 * i, () => world.pause(`n${i % 10}`, 1000))
        if (i % 3 === 0) world.at(1500 * i + 300, () => world.pause(`n${(i + 4) % 10}`, 900))
      }
      world.run(40_000)
      expect(failures(world)).to.deep.equal([])
    })
  })

  it('stops marking a CPU-starved member as failed, but still detects it at once when it is killed', () => {
    forSeeds(3, (seed) => {
      const world = starved(seed)
      expect(failures(world).filter(({ by }) => by === 'n0').length).to.be.at.most(3)
      world.seen.length = 0
      expect(Math.max(...failureDelays(world, 'n1', () => world.kill('n1'), 3000))).to.be.below(100)
    })
  })

  it('detects a killed CPU-starved member within 1.5 s, although no other member can confirm it', () => {
    const world = starved(1, 2)
    world.seen.length = 0
    expect(Math.max(...failureDelays(world, 'n1', () => world.kill('n1'), 20_000))).to.be.below(1500)
  })

  it('detects the failure of a CPU-starved member within 1.5 s if it is killed while it is suspected', () => {
    const world = starved(1, 2)
    world.pause('n1', 60_000)
    world.run(3000)
    expect(world.shown('n0')).to.include('n1 alive')
    world.seen.length = 0
    expect(Math.max(...failureDelays(world, 'n1', () => world.kill('n1'), 20_000))).to.be.below(1500)
  })

  it('detects the hang of a CPU-starved member within 21 s, and at normal speed once it has recovered', () => {
    for (const [recoveryMs, limitMs] of [
      [0, 21_000],
      [30_000, 3000],
    ] as const) {
      const world = starved(1)
      world.run(recoveryMs)
      world.seen.length = 0
      const delays = failureDelays(world, 'n1', () => world.pause('n1', 60_000), 25_000)
      expect(Math.max(...delays)).to.be.below(limitMs)
    }
  })

  it('suspects no member after its own pause, however long', () => {
    forSeeds(30, (seed) => {
      const world = cluster(10, { seed })
      world.run(1000)
      world.pause('n3', 20_000)
      world.run(20_000)
      const accusedBefore = world.members('n3').counters.get('accusations')
      world.run(5000)
      expect(world.members('n3').counters.get('accusations')).to.equal(accusedBefore)
      expect(failures(world).filter(({ by }) => by === 'n3')).to.deep.equal([])
      world.settle()
    })
  })

  it('withdraws a suspicion when the suspect replies', () => {
    forSeeds(20, (seed) => {
      const world = cluster(5, { seed })
      world.pause('n2', 900)
      world.run(3000)
      expect(world.members('n0').get('n2')?.incarnation).to.equal(world.members('n2').get('n2')?.incarnation)
      expect(world.disagreement()).to.equal(undefined)
    })
  })

  it('works around a broken link between two members', () => {
    forSeeds(20, (seed) => {
      const world = cluster(5, { seed })
      world.part(['n1'], ['n2'])
      world.run(30_000)
      expect(failures(world)).to.deep.equal([])
    })
  })

  it('sends four messages per member and interval when idle, whatever the cluster size', () => {
    for (const size of [3, 30]) {
      const world = cluster(size, { seed: 7 })
      world.run(5000)
      const before = { messages: world.messages, bytes: world.bytes }
      world.run(10_000)
      const perSecond = (world.messages - before.messages) / size / 10
      expect(perSecond).to.be.within(7, 9)
      expect((world.bytes - before.bytes) / (world.messages - before.messages)).to.be.below(120)
    }
  })

  it('detects a hang within 15 s in profile wan, and tolerates 6 s', () => {
    forSeeds(10, (seed) => {
      const world = cluster(10, { seed, profile: profiles.wan, latencyMs: [20, 150] })
      world.pause('n4', 6000)
      world.run(15_000)
      expect(failures(world)).to.deep.equal([])
      const delays = failureDelays(world, 'n1', () => world.pause('n1', 60_000), 30_000)
      expect(Math.max(...delays)).to.be.below(15_000)
    })
  })

  for (const [near, far, limitMs] of [
    [2, 2, 17_000],
    [2, 4, 25_000],
    [1, 2, 40_000],
  ] as const) {
    it(`detects a partition between ${near} and ${far} members within ${limitMs / 1000} s, and its end within 3 s`, () => {
      forSeeds(10, (seed) => {
        const world = cluster(near + far, {
          seed,
          profile: profiles.wan,
          latencyMs: [1, 40],
          datastore: true,
        })
        world.part(world.names.slice(0, near))
        world.run(limitMs)
        expect(failures(world)).to.have.length(2 * near * far)
        world.run(120_000)
        world.heal()
        world.settle(3000)
      })
    })
  }
})

/** Returns how long after `act` each other member marked `name` as failed. */
function failureDelays(world: World, name: string, act: () => void, withinMs: number): number[] {
  const others = world.upNames.length - 1
  world.seen.length = 0
  const from = world.now
  act()
  world.run(withinMs)
  const delays = failures(world)
    .filter(({ event }) => event.member.name === name)
    .map(({ at }) => at - from)
  expect(delays, 'each of the others once').to.have.length(others)
  return delays
}

function failures(world: World) {
  type Failed = Extract<MemberEvent, { kind: 'failed' }>
  return world.seen.flatMap(({ at, by, event }) =>
    event.kind === 'failed' ? [{ at, by, event: event satisfies Failed }] : [],
  )
}

/** A cluster in which n1 has just been paused eight times for three seconds. */
function starved(seed: number, size = 5): World {
  const world = cluster(size, { seed })
  for (let i = 0; i < 8; i++) world.at(4000 * i, () => world.pause('n1', 3000))
  world.run(32_000)
  return world
}
