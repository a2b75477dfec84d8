// Building blocks for the compound faults ("ambushes") of ambushes.ts, and for other faults of the
// simulation.
import type { SimulatedNode } from './node.ts'
import type { SimulatedRequest } from './request.ts'
import { datastoreHost } from './session.ts'
import type { World } from './world.ts'

/** The approximate time from a commit until the listening nodes have applied it. */
export const propagationMs = 25
/** The interval at which a condition is polled. */
export const pollMs = 3
/** A condition that does not hold by then is no longer awaited. */
const patienceMs = 4000

/**
 * The cleanups of a fault. Each runs once, and one that is added after the fault has ended runs immediately.
 */
export class FaultCleanups {
  areOver = false
  readonly #calls: (() => void)[] = []

  readonly call = (): void => {
    this.areOver = true
    for (const call of this.#calls.splice(0)) call()
  }

  add(call: () => void): void {
    if (this.areOver) call()
    else this.#calls.push(call)
  }
}

export function once(act: () => void): () => void {
  let isDone = false
  return () => {
    if (!isDone) act()
    isDone = true
  }
}

/** Polls until a condition holds and then acts, unless the fault has ended before. */
export function when(world: World, ends: FaultCleanups, condition: () => boolean, act: () => void): void {
  const until = world.scheduler.now + patienceMs
  const look = () => {
    if (ends.areOver || world.scheduler.now > until) return
    if (condition()) act()
    else world.scheduler.after(pollMs, look)
  }
  look()
}

/** Picks one of the serving nodes by `draw`, a random number from 0 to below 1. */
export function pickServingNode(world: World, draw: number, but?: SimulatedNode): SimulatedNode | undefined {
  const serving = world.nodes.filter((node) => node !== but && node.serves())
  return serving[Math.floor(draw * serving.length)]
}

export function askForEverything(world: World): void {
  for (const question of world.workload.everything()) askAll(world, question)
}

/** Sends the request to every worker of every serving node. */
export function askAll(world: World, question: SimulatedRequest): void {
  for (const node of world.nodes) {
    if (!node.serves()) continue
    for (let worker = 0; worker < node.workers.length; worker++) world.ask(node, worker, question)
  }
}

export function isolate(world: World, host: string, ends: FaultCleanups): void {
  cutFromNodes(world, host, ends)
  cutFromDatastore(world, host, ends)
}

export function cutFromNodes(world: World, host: string, ends: FaultCleanups): void {
  for (const other of world.hosts()) {
    if (other === host) continue
    ends.add(world.network.cut(host, other))
    ends.add(world.network.cut(other, host))
  }
}

export function cutFromDatastore(world: World, host: string, ends: FaultCleanups): void {
  ends.add(world.network.cut(host, datastoreHost))
  ends.add(world.network.cut(datastoreHost, host))
}
