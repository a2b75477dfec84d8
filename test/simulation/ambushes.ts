// Ambushes are compound faults of the cluster simulation: sequences of failures in the most harmful order.
// Independent random faults would produce each of them about once in hundreds of seeds.
import {
  askAll,
  askForEverything,
  cutFromDatastore,
  cutFromNodes,
  FaultCleanups,
  isolate,
  once,
  pickServingNode,
  pollMs,
  propagationMs,
  when,
} from './ambush-steps.ts'
import type { FaultSpec } from './faults.ts'
import type { World } from './world.ts'

/** By then, a node that polls for changes has done so, without help from any other node. */
const restMs = 5500

export const ambushes = {
  /** Requests need cache entries that were just purged, and the datastore is unreachable. */
  'outage after a join': {
    forMs: [500, 4000],
    begin(world, [who, much]) {
      const node = pickServingNode(world, who)
      if (!node) return undefined
      const { server, datastore, scheduler } = world
      const ends = new FaultCleanups()
      askForEverything(world)
      node.process.kill()
      world.start(node.host, node.directory)
      const since = datastore.head.position
      const isBack = () => (datastore.nodes.get(node.directory.name ?? '')?.life ?? 0) > since
      when(world, ends, isBack, () => {
        scheduler.after(propagationMs * (0.3 + much), () => {
          if (ends.areOver) return
          ends.add(world.disturb())
          server.mode = 'down'
          server.breakAll()
          ends.add(() => {
            server.mode = 'up'
          })
          scheduler.after(pollMs, () => askForEverything(world))
        })
      })
      return ends.call
    },
  },
  /** A node is unreachable, writes no longer wait for it, and it keeps serving for as long as it may. */
  'forced out while away': {
    forMs: [4000, 12_000],
    begin(world, [who, by]) {
      const node = pickServingNode(world, who)
      const other = pickServingNode(world, by, node)
      if (!node || !other) return undefined
      const ends = new FaultCleanups()
      ends.add(world.disturb([node.host]))
      isolate(world, node.host, ends)
      other.agent.cluster.forceLeave(node.name).catch(() => undefined)
      return ends.call
    },
  },
  /**
   * An isolated process loses its name to a clone, and then reconnects, whether or not the clone still runs.
   * It may reach the datastore all the time, which is its only way to detect the takeover.
   */
  takeover: {
    forMs: [3500, 9000],
    begin(world, [who, much, alone]) {
      const node = pickServingNode(world, who)
      if (!node || !pickServingNode(world, 0, node)) return undefined
      const { scheduler, datastore } = world
      const [ends, healing] = [new FaultCleanups(), new FaultCleanups()]
      const { name, life } = node
      const host = world.newHost()
      ends.add(healing.call)
      const isInformed = alone > 0.3 && alone < 0.8
      if (isInformed) cutFromNodes(world, node.host, ends)
      else {
        healing.add(world.disturb([node.host]))
        isolate(world, node.host, healing)
      }
      const retire = once(() => world.retire(host))
      ends.add(retire)
      world.start(host, { name })
      const isTaken = () => (datastore.nodes.get(name)?.life ?? life) > life
      when(world, ends, isTaken, () => {
        scheduler.after(1500 * much, () => {
          if (alone < 0.6) retire()
          healing.call()
        })
      })
      return ends.call
    },
  },
  /**
   * A failover loses the two newest changes, and the new server's log grows to nearly or exactly the same
   * position. Only then does one node receive the second change from its writer, which may not have detected
   * the loss yet.
   */
  'late push after a failover': {
    forMs: [1500, 5000],
    losesWrites: true,
    begin(world, [who, other, how]) {
      const writer = pickServingNode(world, who)
      const late = pickServingNode(world, other, writer)
      if (!writer || !late) return undefined
      const { datastore, network, scheduler, workload } = world
      const ends = new FaultCleanups()
      const [held, away] = [new FaultCleanups(), new FaultCleanups()]
      ends.add(held.call)
      ends.add(away.call)
      const before = datastore.head.position
      void workload.changeBy(writer)
      scheduler.after(propagationMs, () => {
        if (ends.areOver) return
        held.add(network.cut(writer.host, late.host))
        ends.add(world.disturb())
        cutFromDatastore(world, late.host, away)
        void workload.changeBy(writer)
      })
      scheduler.after(2 * propagationMs, () => {
        if (ends.areOver) return
        if (how < 0.5) cutFromDatastore(world, writer.host, ends)
        const as = datastore.head.position - (how < 0.25 || how > 0.75 ? 1 : 0)
        failOver(world, before, as, ends)
        scheduler.after(propagationMs, away.call)
        const isThere = () => late.applied.digest === datastore.head.digest
        when(world, ends, isThere, held.call)
      })
      return ends.call
    },
  },
  /**
   * A failover leads to a server at the same position in a different history, which sends no notifications.
   */
  'unheard failover': {
    forMs: [3000, 9000],
    losesWrites: true,
    begin(world, [much]) {
      const { datastore, server, workload } = world
      const ends = new FaultCleanups()
      workload.fallSilent(restMs)
      blockNotifications(world, world.hosts(), ends)
      const { position } = datastore.head
      const calm = world.disturb()
      failOver(world, position - Math.floor(1 + 3 * much), position, ends, () => {
        calm()
        world.oracle.failedOver(calm)
      })
      ends.add(calm)
      ends.add(() => {
        server.mode = 'up'
      })
      return ends.call
    },
  },
  /** Nodes cannot open a connection for change notifications. */
  deaf: {
    forMs: [500, 9000],
    begin(world, [who, many]) {
      const ends = new FaultCleanups()
      const hosts = world.hosts()
      const one = hosts[Math.floor(who * hosts.length)] as string
      blockNotifications(world, many < 0.5 ? hosts : [one], ends)
      if (many < 0.4) {
        world.workload.changeInDatastore(1)
        world.workload.fallSilent(restMs)
      }
      return ends.call
    },
  },
  /**
   * A key changes twice without a notification, and is then read. So the cached value is newer than the next
   * event.
   */
  'read ahead': {
    forMs: [500, 3000],
    begin(world, [, one, other]) {
      const { scheduler, workload } = world
      const guarded = workload.guard(one, other)
      if (!guarded) return undefined
      const ends = new FaultCleanups()
      // Everything else that a request needs is cached by then, so only the key is read.
      workload.fallSilent(5 * propagationMs)
      scheduler.after(1.5 * propagationMs, () => askAll(world, guarded.keyless))
      scheduler.after(4 * propagationMs, () => {
        if (ends.areOver) return
        blockNotifications(world, world.hosts(), ends)
        guarded.handOn()
        guarded.handOn()
        askAll(world, guarded.question)
      })
      return ends.call
    },
  },
  /** A busy worker receives the result of its lookup and a later change of that value in one batch. */
  'busy worker': {
    forMs: [500, 3000],
    begin(world, [who, one, other]) {
      const node = pickServingNode(world, who)
      const worker = node?.workers[0]
      const guarded = node && world.workload.guard(one, other)
      if (!node || !worker || !guarded) return undefined
      const { scheduler, workload } = world
      workload.fallSilent(10 * propagationMs)
      const at = (times: number, act: () => void) => scheduler.after(times * propagationMs, act)
      at(1.5, () => world.ask(node, 0, guarded.keyless))
      at(4, () => {
        worker.port.keepBusy(4 * propagationMs)
        world.ask(node, 0, guarded.question)
      })
      at(5, guarded.handOn)
      // The worker reads its port when it gets a request.
      at(7.8, () => world.ask(node, 0, guarded.keyless))
      at(8.2, () => world.ask(node, 0, guarded.question))
      return () => undefined
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

function blockNotifications(world: World, hosts: readonly string[], ends: FaultCleanups): void {
  const { server } = world
  for (const host of hosts) {
    server.deaf.push(host)
    server.breakSubscriptions(host)
    ends.add(() => server.deaf.splice(server.deaf.indexOf(host), 1))
  }
}

/**
 * Takes the server down for a moment, and replaces it with one whose log has different events after
 * `position`, up to position `as`.
 */
function failOver(world: World, position: number, as: number, ends: FaultCleanups, isUp = () => {}): void {
  const { datastore, server, oracle, scheduler, workload } = world
  server.mode = 'down'
  server.breakAll()
  datastore.loseTail(position)
  oracle.forgetWrites()
  workload.changeInDatastore(as - datastore.head.position)
  const comeUp = once(() => {
    server.mode = 'up'
    isUp()
  })
  scheduler.after(2 * propagationMs, comeUp)
  ends.add(comeUp)
}
