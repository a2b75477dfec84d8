// Faults that hit a simulated node while several of its writes are under way.
import { FaultCleanups, pickServingNode } from './ambush-steps.ts'
import { randomFor } from './chance.ts'
import type { FaultSpec } from './faults.ts'
import { ImpatientClient } from './impatient-client.ts'
import type { SimulatedNode } from './node.ts'
import { logLock } from './session.ts'
import type { World } from './world.ts'

export const crowdFaults = {
  /** No node pushes the changes, so the other nodes depend on the one notification. */
  'killed after a shared commit': {
    forMs: [500, 4000],
    begin: (world, draws) =>
      atSharedCommit(world, draws, (node, ends) => {
        node.process.kill()
        ends.add(() => world.start(node.host, node.directory))
      }),
  },
  'answer to a shared commit lost': {
    forMs: [300, 1000],
    begin: (world, draws) =>
      atSharedCommit(world, draws, (node, ends) => {
        ends.add(world.disturb([node.host]))
        world.server.breakAll(node.host)
      }),
  },
  'paused after a shared commit': {
    forMs: [500, 9000],
    begin: (world, draws) =>
      atSharedCommit(world, draws, (node, ends) => {
        ends.add(world.disturb([node.host]))
        node.process.pause()
        ends.add(() => node.process.resume())
      }),
  },
  'log held while a client gives up': {
    forMs: [1000, 7500],
    isLong: true,
    begin: (world, draws) => duringStall(world, draws, () => holdLog(world)),
  },
  'standby stalled while a client gives up': {
    forMs: [1000, 7500],
    isLong: true,
    begin: (world, draws) => duringStall(world, draws, () => world.server.stallStandby()),
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

/** Stalls all commits, and starts clients that give up and write again. */
function duringStall(world: World, draws: readonly number[], stall: () => () => void): () => void {
  const clients = [0, 1, 2, 3].map(
    (i) => new ImpatientClient(world, randomFor(world.plan.seed, `${draws} ${i}`)),
  )
  const ends = new FaultCleanups()
  ends.add(world.disturb())
  ends.add(stall())
  for (const client of clients) void client.run()
  return ends.call
}

function holdLog({ server }: World): () => void {
  const holder = {}
  let isOver = false
  const grab = () => isOver || server.lock(logLock, holder, grab)
  grab()
  return () => {
    isOver = true
    server.unlock(logLock, holder)
  }
}

/**
 * Sends a node many writes at once. `strike` runs before the response to their first shared commit is sent.
 */
function atSharedCommit(
  world: World,
  [who, ...draws]: readonly [number, number, number],
  strike: (node: SimulatedNode, ends: FaultCleanups) => void,
): (() => void) | undefined {
  const node = pickServingNode(world, who)
  if (!node || node.dataPlane) return undefined
  const { sharedCommits } = world.server
  const ends = new FaultCleanups()
  const watch = (host: string, made: number) => {
    if (host !== node.host || made < 2) return
    sharedCommits.delete(watch)
    if (node.serves()) strike(node, ends)
  }
  sharedCommits.add(watch)
  ends.add(() => sharedCommits.delete(watch))
  world.workload.crowd(node, draws)
  return ends.call
}
