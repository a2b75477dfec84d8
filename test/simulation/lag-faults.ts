// A data plane misses changes, and returns during an outage to control planes that no longer have the events.
import { cutFromNodes, FaultCleanups, once } from './ambush-steps.ts'
import { cutOff, restart } from './copy-faults.ts'
import type { FaultSpec } from './faults.ts'
import type { SimulatedNode } from './node.ts'
import { write } from './sponsor-faults.ts'
import type { World } from './world.ts'

const writeGapMs = 100
const restartAtMs = 900
const outageAtMs = 2400

export const lagFaults = {
  /** In a third of the cases, one control plane keeps the datastore, out of the data plane's reach. */
  'data plane falls behind in an outage': {
    forMs: [6000, 30_000],
    isLong: true,
    begin(world, [who, how, variant]) {
      const { scheduler, network } = world
      const candidates = world.nodes.filter((one) => one.dataPlane && one.directory.disk && one.serves())
      const dataPlane = candidates[Math.floor(who * candidates.length)]
      if (!dataPlane) return undefined
      const ends = new FaultCleanups()
      const later = (delayMs: number, act: () => void) =>
        scheduler.after(delayMs, () => ends.areOver || act())
      const controlPlanes = () => world.nodes.filter(({ host }) => world.carriers.includes(host))
      const writer = variant < 0.33 && world.carriers.length > 1 ? world.carriers[0] : undefined
      ends.add(world.disturb())
      const comeBack = makeUnreachable(world, dataPlane, how)
      ends.add(comeBack)

      for (let atMs = 200; atMs < (writer ? 2 * outageAtMs : restartAtMs); atMs += writeGapMs)
        later(atMs, () => write(world, how + atMs / 370))
      const restartAll = () => {
        for (const one of controlPlanes()) restart(world, one, (who * 1000) % 1)
      }
      later((variant * 1000) % 1 < 0.5 ? restartAtMs : outageAtMs + 100, restartAll)
      later(outageAtMs, () => {
        for (const one of controlPlanes()) if (one.host !== writer) cutOff(world, one, ends)
        if (writer) ends.add(network.cut(dataPlane.host, writer))
      })
      later(outageAtMs + 300 + 1500 * ((how * 1000) % 1), comeBack)
      return ends.call
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

/** Cuts the node off, kills it or stops it. Returns the call that brings it back. */
function makeUnreachable(world: World, node: SimulatedNode, how: number): () => void {
  if (how < 0.4) {
    const cut = new FaultCleanups()
    cutFromNodes(world, node.host, cut)
    return cut.call
  }
  const start = () => world.start(node.host, node.directory)
  if (how < 0.7) node.process.kill()
  else void node.stop()
  return once(() =>
    node.isRunning() ? node.process.onDeath(() => world.scheduler.after(1, start)) : start(),
  )
}
