// Simulated faults of nodes that keep a local copy: disk problems, and restarts at the worst moments.
import { cutFromNodes, FaultCleanups, pickServingNode, propagationMs, when } from './ambush-steps.ts'
import type { DiskProblem } from './disk.ts'
import type { FaultSpec } from './faults.ts'
import { cloneOf, type SimulatedNode } from './node.ts'
import type { World } from './world.ts'

const troubles = {
  stall: { kind: 'stall', files: ['receipt', 'copy'] },
  failure: { kind: 'failure', files: ['receipt', 'copy'] },
  readOnly: { kind: 'failure', files: ['receipt', 'copy'], sparesReads: true },
  /**
   * A full disk does not affect the receipt (the record of acknowledged changes), which is overwritten in
   * place.
   */
  full: { kind: 'failure', files: ['copy'], sparesReads: true },
  /** The copy's writes stall, as during a large transaction. */
  busyCopy: { kind: 'stall', files: ['copy'] },
} as const satisfies Record<string, DiskProblem>

/** The time that a machine stays off. */
const rebootMs = 150
/** The time that writers need to stop waiting for an expired registration, see registry-sync.ts. */
const givenUpMs = 45_000

export const copyFaults = {
  'disk stalls': diskFault(troubles.stall),
  'disk fails': diskFault(troubles.failure),
  'disk read-only': diskFault(troubles.readOnly),
  'disk full': diskFault(troubles.full),
  'copy busy': diskFault(troubles.busyCopy),
  /** A file is deleted or damaged while the node is down. */
  'file lost': {
    forMs: [500, 3000],
    begin(world, [who, which]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const ends = new FaultCleanups()
      cutOff(world, node, ends)
      node.process.kill()
      node.directory.disk?.overwrite(which < 0.5 ? 'copy' : 'receipt', undefined)
      world.start(node.host, node.directory)
      return ends.call
    },
  },
  /**
   * A node restarts, and rows change while it is down and while it catches up. Some nodes lose their receipt,
   * and so fill a new copy. Others lose the datastore at some step of the start.
   */
  'changes during a start': {
    forMs: [400, 3000],
    begin(world, [who, how, then]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const { scheduler, workload } = world
      const ends = new FaultCleanups()
      const later = (delayMs: number, act: () => void) =>
        scheduler.after(delayMs, () => ends.areOver || act())
      node.process.onDeath(() => {
        for (let i = 0; i < 35; i++) later(10 * i, () => workload.changeInDatastore(1, how + i / 7))
        if (then < 0.3) later(1, () => node.directory.disk?.overwrite('receipt', undefined))
        if (then > 0.6) later(rebootMs + 500 * (then - 0.6), () => cutOff(world, node, ends))
      })
      restart(world, node, how)
      return ends.call
    },
  },
  /** The datastore goes down. Then one node or all are killed, lose power or are stopped, and start again. */
  'restart in an outage': {
    forMs: [1000, 9000],
    begin(world, [who, how, many]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const { server } = world
      const ends = new FaultCleanups()
      ends.add(world.disturb())
      server.mode = 'down'
      server.breakAll()
      ends.add(() => {
        server.mode = 'up'
      })
      for (const one of many < 0.5 ? [node] : world.nodes) restart(world, one, how)
      return ends.call
    },
  },
  /** The other nodes keep the datastore and go on writing. The node may be cut off from them, too. */
  'restart in a partition': {
    forMs: [1000, 12_000],
    begin(world, [who, how, alone]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const ends = new FaultCleanups()
      cutOff(world, node, ends)
      if (alone < 0.3) cutFromNodes(world, node.host, ends)
      restart(world, node, how)
      return ends.call
    },
  },
  /**
   * The disk has a problem, a write returns, the power fails at once, and the node starts without the
   * datastore.
   */
  'power loss after a write': {
    forMs: [1500, 9000],
    begin(world, [who, how, by]) {
      const node = withCopy(world, who)
      const writer = by < 0.4 ? node : pickServingNode(world, by)
      const disk = node?.directory.disk
      if (!node || !writer || !disk) return undefined
      const ends = new FaultCleanups()
      const kinds = Object.values(troubles)
      const mend = disk.trouble(kinds[Math.floor(how * kinds.length)] as DiskProblem)
      ends.add(mend)
      void world.workload.changeBy(writer).then(() => {
        if (ends.areOver) return
        cutOff(world, node, ends)
        // In half of the cases, the other nodes can supply the events that the copy lacks.
        if ((how * kinds.length) % 1 < 0.5) cutFromNodes(world, node.host, ends)
        losePower(world, node)
        mend()
      })
      return ends.call
    },
  },
  /**
   * A leave commits, its response is lost, and the node starts again without the datastore. Its disk may have
   * a problem.
   */
  'leave unanswered': {
    forMs: [2000, 9000],
    begin(world, [who, how]) {
      const node = withCopy(world, who)
      const disk = node?.directory.disk
      if (!node || !disk) return undefined
      const { datastore, scheduler, workload } = world
      const { name, host } = node
      const ends = new FaultCleanups()
      const mend = how < 0.5 ? disk.trouble(how < 0.25 ? troubles.stall : troubles.readOnly) : () => {}
      ends.add(mend)
      ends.add(world.disturb([host]))
      ends.add(() => {
        node.process.kill()
        world.start(host, node.directory)
      })
      void node.stop()
      when(
        world,
        ends,
        () => datastore.nodes.get(name)?.status === 'left',
        () => {
          refuse(world, host, ends)
          cutFromNodes(world, host, ends)
          losePower(world, node)
          mend()
          const writer = pickServingNode(world, 0)
          if (writer) scheduler.after(propagationMs, () => void workload.changeBy(writer))
        },
      )
      return ends.call
    },
  },
  /**
   * A node is cut off until writers have stopped waiting for it. It restarts twice meanwhile, and is down for
   * a moment only.
   */
  'cut off beyond the ttl': {
    forMs: [110_000, 115_000],
    isLong: true,
    begin(world, [who, how]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const { scheduler, workload } = world
      const { host, settings } = node
      const ends = new FaultCleanups()
      const ttlMs = settings.ttlSeconds * 1000
      const later = (delayMs: number, act: () => void) =>
        scheduler.after(delayMs, () => ends.areOver || act())
      const restartHost = () => {
        for (const one of world.nodes) if (one.host === host) restart(world, one, how)
      }
      cutOff(world, node, ends)
      cutFromNodes(world, host, ends)
      later(10_000, () => workload.fallSilent(ttlMs + givenUpMs - 10_000))
      later(0.9 * ttlMs, restartHost)
      later(ttlMs + givenUpMs, () => {
        const writer = world.nodes.find((one) => one.host !== host && one.serves())
        if (writer) void workload.changeBy(writer)
      })
      later(ttlMs + givenUpMs + 2000, restartHost)
      return ends.call
    },
  },
  /** A clone of a working directory starts on a machine that does not reach the datastore. */
  'clone in a partition': {
    forMs: [1000, 8000],
    begin(world, [who]) {
      const node = withCopy(world, who)
      if (!node) return undefined
      const ends = new FaultCleanups()
      const host = world.newHost()
      ends.add(() => world.retire(host))
      ends.add(world.disturb([host]))
      refuse(world, host, ends)
      world.start(host, cloneOf(node.directory))
      return ends.call
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

function diskFault(trouble: DiskProblem): FaultSpec {
  return {
    forMs: [50, 6000],
    begin: (world, [who]) => world.running(who)?.directory.disk?.trouble(trouble),
  }
}

export function withCopy(world: World, draw: number): SimulatedNode | undefined {
  const node = pickServingNode(world, draw)
  return node?.directory.disk && node
}

export function cutOff(world: World, { host }: SimulatedNode, ends: FaultCleanups): void {
  ends.add(world.disturb([host]))
  refuse(world, host, ends)
}

/** The datastore refuses the connections of a machine, so its node need not wait for a timeout. */
export function refuse({ server }: World, host: string, ends: FaultCleanups): void {
  server.refused.push(host)
  server.breakAll(host)
  ends.add(() => server.refused.splice(server.refused.indexOf(host), 1))
}

/** Restarts the node by a kill, a power loss or a stop, depending on the random number `how`. */
export function restart(world: World, node: SimulatedNode, how: number): void {
  if (how < 0.35) {
    node.process.kill()
    reboot(world, node)
  } else if (how < 0.7 || !node.serves()) losePower(world, node)
  else {
    node.process.onDeath(() => reboot(world, node))
    void node.stop()
  }
}

export function losePower(world: World, node: SimulatedNode): void {
  if (!node.isRunning()) return
  node.process.kill()
  node.directory.disk?.losePower()
  reboot(world, node)
}

function reboot(world: World, { host, directory }: SimulatedNode): void {
  world.scheduler.after(rebootMs, () => world.start(host, directory))
}
