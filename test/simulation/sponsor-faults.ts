// Simulated faults in which a data plane starts while its control plane (its "sponsor") lacks the datastore,
// and then something else goes wrong.
import { cutFromNodes, FaultCleanups, once, when } from './ambush-steps.ts'
import { cutOff, restart } from './copy-faults.ts'
import type { FaultSpec } from './faults.ts'
import type { SimulatedNode } from './node.ts'
import type { World } from './world.ts'

/** The control plane has noticed the outage by then, unless its heartbeats are rare. */
const noticeMs = 300
const writeGapMs = 120

interface Pair {
  readonly world: World
  readonly sponsor: SimulatedNode
  readonly dataPlane: SimulatedNode
  readonly ends: FaultCleanups
  /** Gives the sponsor the datastore back. */
  readonly reconnect: () => void
  /** Lets the data plane reach the other control planes. */
  readonly release: () => void
  readonly how: number
}

const sequels: readonly ((pair: Pair) => void)[] = [
  () => {},
  ({ world, sponsor, how }) => restart(world, sponsor, how),
  ({ world, dataPlane, how }) => restart(world, dataPlane, how),
  ({ world, dataPlane, ends }) => cutFromNodes(world, dataPlane.host, ends),
  // The data plane changes control planes.
  (pair) => {
    pair.release()
    cutLink(pair.world, pair.dataPlane.host, pair.sponsor.host, pair.ends)
    if (pair.how < 0.5) pair.dataPlane.dataPlane?.uplink.relink()
  },
  // Writes commit just before the sponsor registers a data plane that it has lost.
  ({ world, sponsor, dataPlane, ends, reconnect, how }) => {
    cutFromNodes(world, dataPlane.host, ends)
    for (let i = 0; i < 12; i++) world.scheduler.after(25 * i, () => write(world, how + i / 3))
    reconnect()
    if (how < 0.3)
      world.scheduler.after(600 * how, () => sponsor.serves() && void world.workload.changeBy(sponsor))
  },
  // The sponsor restarts or stops with the datastore, and without its data plane.
  ({ world, sponsor, dataPlane, ends, reconnect, how }) => {
    cutFromNodes(world, dataPlane.host, ends)
    reconnect()
    restart(world, sponsor, how)
  },
  // The sponsor restarts without both.
  ({ world, sponsor, dataPlane, ends, how }) => {
    cutFromNodes(world, dataPlane.host, ends)
    restart(world, sponsor, how)
  },
]

export const sponsorFaults = {
  /** Mostly the other control planes keep the datastore and go on writing. */
  'new data plane in an outage': {
    forMs: [2500, 14_000],
    isLong: true,
    begin(world, [who, then, how]) {
      const { carriers, scheduler } = world
      const sponsors = world.nodes.filter((one) => carriers.includes(one.host) && one.serves())
      const sponsor = sponsors[Math.floor(who * sponsors.length)]
      if (!sponsor) return undefined
      const [ends, outage, apart] = [new FaultCleanups(), new FaultCleanups(), new FaultCleanups()]
      const later = (delayMs: number, act: () => void) =>
        scheduler.after(delayMs, () => ends.areOver || act())
      for (const part of [outage, apart]) ends.add(part.call)
      ends.add(world.disturb())
      const variant = (who * 1000) % 1
      for (const one of variant < 0.2 ? sponsors : [sponsor]) cutOff(world, one, outage)

      // An earlier data plane may come back with an empty disk.
      const former = variant > 0.8 ? world.nodes.find((one) => one.dataPlane && one.serves()) : undefined
      const host = former?.host ?? world.newHost()
      former?.process.kill()
      for (const other of carriers)
        if (other !== sponsor.host && variant >= 0.2) cutLink(world, host, other, apart)
      const begin = once(() => world.start(host, { name: undefined, isDataPlane: true }))
      later(noticeMs, begin)
      ends.add(begin)

      const writeOn = (draw: number) => {
        write(world, draw)
        later(writeGapMs * (1 + (draw % 1)), () => writeOn(draw + 0.37))
      }
      writeOn(how)
      const find = () => world.nodes.find((one) => one.host === host && one.serves())
      const goOn = () => {
        const dataPlane = find()
        if (!dataPlane || !sponsor.serves()) return
        const pair = { world, sponsor, dataPlane, ends, reconnect: outage.call, release: apart.call, how }
        sequels[Math.floor(then * sequels.length)]?.(pair)
      }
      later(noticeMs, () =>
        when(
          world,
          ends,
          () => find() !== undefined,
          () => later(400 * how, goOn),
        ),
      )
      return ends.call
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

function cutLink({ network }: World, one: string, other: string, ends: FaultCleanups): void {
  ends.add(network.cut(one, other))
  ends.add(network.cut(other, one))
}

/** Writes through a control plane that has the datastore. */
export function write({ nodes, workload }: World, draw: number): void {
  const writers = nodes.filter((one) => one.serves() && !one.dataPlane && !one.agent.isUnreachable())
  const writer = writers[Math.floor((draw % 1) * writers.length)]
  if (writer && !workload.isResting) void workload.changeBy(writer)
}
