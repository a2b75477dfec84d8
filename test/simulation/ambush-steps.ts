// The steps that ambushes are made of.
import type { SimulatedNode } from './node.ts'
import type { Question } from './request.ts'
import { datastoreHost } from './session.ts'
import type { World } from './world.ts'

/** From a commit until those who listen have applied it, about. */
export const heardMs = 25
/** Between looks at whether something has come about. */
export const lookMs = 3
/** What has not come about by then does not. */
const patienceMs = 4000

/** What is to be undone, each thing once; what is added when all is over, at once. */
export class Ends {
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

/** Looks until something is so, and acts then, unless it is all over before. */
export function when(world: World, ends: Ends, isSo: () => boolean, act: () => void): void {
  const until = world.scheduler.now + patienceMs
  const look = () => {
    if (ends.areOver || world.scheduler.now > until) return
    if (isSo()) act()
    else world.scheduler.after(lookMs, look)
  }
  look()
}

/** One of those that serve, by a draw. */
export function servingBut(world: World, draw: number, but?: SimulatedNode): SimulatedNode | undefined {
  const serving = world.nodes.filter((node) => node !== but && node.serves())
  return serving[Math.floor(draw * serving.length)]
}

export function askForEverything(world: World): void {
  for (const question of world.workload.everything()) askAll(world, question)
}

/** Every worker of those that serve. */
export function askAll(world: World, question: Question): void {
  for (const node of world.nodes) {
    if (!node.serves()) continue
    for (let worker = 0; worker < node.workers.length; worker++) world.ask(node, worker, question)
  }
}

export function isolate(world: World, host: string, ends: Ends): void {
  cutFromNodes(world, host, ends)
  cutFromDatastore(world, host, ends)
}

export function cutFromNodes(world: World, host: string, ends: Ends): void {
  for (const other of world.hosts()) {
    if (other === host) continue
    ends.add(world.network.cut(host, other))
    ends.add(world.network.cut(other, host))
  }
}

export function cutFromDatastore(world: World, host: string, ends: Ends): void {
  ends.add(world.network.cut(host, datastoreHost))
  ends.add(world.network.cut(datastoreHost, host))
}
