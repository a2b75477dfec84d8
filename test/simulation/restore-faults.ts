// Simulated faults of a datastore that responds but must not be used: it is half restored, emptied, or
// rejects writes. Nodes restart meanwhile.
import { askForEverything, FaultCleanups, once, pickServingNode, when } from './ambush-steps.ts'
import { refuse, restart, withCopy } from './copy-faults.ts'
import type { Dump } from './datastore.ts'
import type { FaultSpec } from './faults.ts'
import type { World } from './world.ts'

/**
 * Restarts are spread over this time, so that some nodes have noticed the fault before and others have not.
 */
const restartsMs = 1200

export const restoreFaults = {
  /** The dump has the current position, so the log shows no difference. */
  'half restored': {
    forMs: [200, 6000],
    begin: (world, [which, how, many]) =>
      replacing(world, (ends) => {
        world.datastore.beginRestore(world.datastore.dump(), filledBy(which))
        ends.add(() => world.datastore.endRestore())
        restartSome(world, ends, how, many)
      }),
  },
  'half restored from an older dump': {
    forMs: [200, 6000],
    losesWrites: true,
    breaksRefusal: true,
    begin: (world, [which, how, many]) =>
      replacing(world, (ends) => {
        const { datastore } = world
        datastore.loseTail(datastore.head.position - Math.floor(1 + 6 * digitsOf(which)))
        beginRestore(world, datastore.dump(), which)
        ends.add(() => endRestore(world))
        restartSome(world, ends, how, many)
      }),
  },
  /**
   * A new node may create a new cluster. Then the dump is restored, or an operator confirms the empty
   * database and applies a configuration.
   */
  emptied: {
    forMs: [1000, 9000],
    losesWrites: true,
    breaksRefusal: true,
    begin: (world, [outcome, how, many]) =>
      replacing(world, (ends) => {
        const { datastore, oracle } = world
        const dump = datastore.dump()
        datastore.drop()
        oracle.forgetWrites()
        restartSome(world, ends, how, many)
        if (digitsOf(outcome) < 0.6) startNewNode(world, ends, restartsMs * digitsOf(many))
        if (outcome < 0.5) restoreLater(world, ends, dump, 2 * outcome)
        else agreeLater(world, ends, 2 * outcome - 1)
      }),
  },
  'writes refused': {
    forMs: [500, 6000],
    begin(world, [why, how, many]) {
      const ends = new FaultCleanups()
      rejectWrites(world, ends, why)
      restartSome(world, ends, how, many)
      return ends.call
    },
  },
  /**
   * The trial write of a start passes and the receipt (the on-disk record of acknowledged changes) is
   * invalidated. The node may fail again while it rewrites the receipt.
   */
  'registration refused': {
    forMs: [1000, 6000],
    begin(world, [who, why, again]) {
      const node = withCopy(world, who)
      const disk = node?.directory.disk
      if (!node || !disk) return undefined
      const ends = new FaultCleanups()
      restart(world, node, 0.7 * digitsOf(who))
      when(
        world,
        ends,
        () => disk.peek('receipt') === undefined,
        () => {
          if (why < 0.7) rejectWrites(world, ends, digitsOf(why))
          else {
            ends.add(world.disturb([node.host]))
            refuse(world, node.host, ends)
          }
          if (again < 0.5) later(world, ends, 80 * again, () => restartAt(world, node.host, digitsOf(again)))
        },
      )
      return ends.call
    },
  },
  /**
   * The registration of a start commits, its response is lost, and the datastore rejects the next attempts.
   */
  'registration unanswered': {
    forMs: [1000, 6000],
    begin(world, [who, why]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const { datastore, server } = world
      const { name, life, host } = node
      const ends = new FaultCleanups()
      const watch = () => {
        if (datastore.nodes.get(name)?.life === life) return
        datastore.watchers.delete(watch)
        server.breakAll(host)
        rejectWrites(world, ends, why)
      }
      datastore.watchers.add(watch)
      ends.add(() => datastore.watchers.delete(watch))
      restart(world, node, 0.7 * digitsOf(who))
      return ends.call
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

/**
 * Begins a fault that replaces the datastore, unless another such fault is active. Requests and a write hit
 * it at once.
 */
function replacing(world: World, begin: (ends: FaultCleanups) => void): (() => void) | undefined {
  if (world.isRestoring) return undefined
  const ends = new FaultCleanups()
  world.isRestoring = true
  ends.add(() => {
    world.isRestoring = false
  })
  ends.add(world.disturb())
  begin(ends)
  askForEverything(world)
  const writer = pickServingNode(world, 0.99)
  if (writer) void world.workload.changeBy(writer)
  return ends.call
}

/** Tables are filled in the order of their names. */
function filledBy(draw: number): (table: string) => boolean {
  const next = ['a', 'c', 'gateway_p', 'gateway_s', 'k', 'p'][Math.floor(6 * draw)] as string
  return (table) => table < next
}

function beginRestore({ datastore, oracle }: World, dump: Dump, draw: number): void {
  datastore.beginRestore(dump, filledBy(draw))
  oracle.forgetWrites()
}

/** Some node may hold another cluster, and would not follow this one while it has no routes. */
function endRestore({ datastore }: World): void {
  datastore.endRestore()
  datastore.agree()
}

function restoreLater(world: World, ends: FaultCleanups, dump: Dump, draw: number): void {
  atTheLatest(world, ends, 1500 + 3000 * draw, () => beginRestore(world, dump, digitsOf(draw)))
  ends.add(() => endRestore(world))
}

function agreeLater(world: World, ends: FaultCleanups, draw: number): void {
  atTheLatest(world, ends, 1500 + 3000 * draw, () => world.datastore.agree())
  ends.add(() => world.workload.populate())
}

function startNewNode(world: World, ends: FaultCleanups, delayMs: number): void {
  later(world, ends, delayMs, () => {
    const host = world.newHost()
    ends.add(world.disturb([host]))
    world.start(host, { name: undefined })
  })
}

function rejectWrites(world: World, ends: FaultCleanups, why: number): void {
  ends.add(world.disturb())
  world.server.mode = why < 0.5 ? 'read-only' : 'full'
  ends.add(() => {
    world.server.mode = 'up'
  })
}

/** Restarts no node, the first, or all. */
function restartSome(world: World, ends: FaultCleanups, how: number, many: number): void {
  const hosts = many < 0.25 ? [] : world.hosts().slice(0, many < 0.6 ? 1 : undefined)
  for (const [i, host] of hosts.entries())
    later(world, ends, restartsMs * ((digitsOf(how) + i / 3) % 1), () => restartAt(world, host, how))
}

function restartAt(world: World, host: string, how: number): void {
  const node = world.nodes.find((one) => one.host === host)
  if (node) restart(world, node, how)
}

function later({ scheduler }: World, ends: FaultCleanups, delayMs: number, act: () => void): void {
  scheduler.after(delayMs, () => ends.areOver || act())
}

/** Acts after the delay, or at the end of the fault if that comes first. */
function atTheLatest(world: World, ends: FaultCleanups, delayMs: number, act: () => void): void {
  const actOnce = once(act)
  later(world, ends, delayMs, actOnce)
  ends.add(actOnce)
}

/** Returns one more random number, from the lower digits of another. */
function digitsOf(draw: number): number {
  return (draw * 100) % 1
}
