// Simulated faults of fleets, whose machines come and go: they start from an image of another one, or lack a
// key of the keyring.
import { codeOf } from '../../src/base/errors.ts'
import {
  askForEverything,
  cutFromDatastore,
  FaultCleanups,
  isolate,
  pickServingNode,
  when,
} from './ambush-steps.ts'
import { restart } from './copy-faults.ts'
import type { FaultSpec } from './faults.ts'
import { cloneOf, type SimulatedNode } from './node.ts'
import type { World } from './world.ts'

/** An operator retries a rejected activation after this time. */
const retryMs = 300

export const fleetFaults = {
  /** The original runs on, and is cut off in most cases. The clone quits or is killed at the end. */
  'clone on another host name': {
    forMs: [2000, 9000],
    begin(world, [who, alone, how]) {
      const node = pickServingNode(world, who)
      if (!node) return undefined
      const ends = new FaultCleanups()
      const host = world.newHost({ hasOwnName: true })
      if (alone < 0.7) cutOffSilently(world, node, ends)
      world.start(host, cloneOf(node.directory))
      ends.add(() => {
        const clone = world.nodes.find((one) => one.host === host)
        if (how < 0.5 && clone?.serves()) void clone.stop()
        world.scheduler.after(retryMs, () => world.retire(host))
      })
      return ends.call
    },
  },
  /**
   * A node restarts or is new, and is cut off. Then a failover loses its registration, so that its row is
   * missing, or that of its last run. Now and then an operator removes it.
   */
  'registration lost': {
    forMs: [4000, 9000],
    losesWrites: true,
    begin(world, [who, how, then]) {
      const former = pickServingNode(world, who)
      if (!former || world.plan.settings.onStale === 'refuse') return undefined
      const ends = new FaultCleanups()
      if (how < 0.6) restart(world, former, how / 0.6)
      const find = () => world.nodes.find((one) => one.host === former.host && (how >= 0.6 || one !== former))
      const isKnown = (node = find()) =>
        node?.serves() === true && world.nodes.every((one) => one.applied.position >= node.life)
      when(world, ends, isKnown, () => loseRegistration(world, find() as SimulatedNode, then, ends))
      return ends.call
    },
  },
  /** All machines get the key. Now and then the keyring is switched off instead. */
  rotation: {
    forMs: [300, 3000],
    sparesLinks: true,
    begin(world, [by, off]) {
      const ends = new FaultCleanups()
      activate(world, ends, { keyId: off < 0.15 ? null : world.keyFiles.add(), by })
      return ends.call
    },
  },
  /** A node is killed, paused or cut off, and is removed. It returns after a rotation, with its old keys. */
  'rotation missed': {
    forMs: [2000, 36_000],
    isLong: true,
    sparesLinks: true,
    begin(world, [who, how, by]) {
      const absent = pickServingNode(world, who)
      const mend = absent && withAdminApi(world, by, absent) && world.keyFiles.freeze(absent.host)
      if (!absent || !mend) return undefined
      const [ends, absence] = [new FaultCleanups(), new FaultCleanups()]
      ends.add(mend)
      ends.add(absence.call)
      absence.add(world.breakLinks())
      makeUnreachable(world, absent, how, absence)
      activate(world, ends, { keyId: world.keyFiles.add(), by, absent, onActive: absence.call })
      return ends.call
    },
  },
  /** A node restarts without the active key, which encrypts its copy too. */
  'key lost': {
    forMs: [500, 6000],
    begin(world, [who, how]) {
      const node = pickServingNode(world, who)
      const { key_id: keyId } = world.datastore.head.sealing.activation
      const mend = node && keyId !== null && world.keyFiles.freeze(node.host, keyId)
      if (!node || !mend) return undefined
      restart(world, node, how)
      return mend
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

function makeUnreachable(world: World, node: SimulatedNode, how: number, ends: FaultCleanups): void {
  const { host, process, directory } = node
  if (how < 0.5) {
    process.kill()
    ends.add(() => world.start(host, directory))
  } else if (how < 0.7) {
    ends.add(world.disturb([host]))
    process.pause()
    ends.add(() => process.resume())
  } else cutOffSilently(world, node, ends)
}

function cutOffSilently(world: World, { host }: SimulatedNode, ends: FaultCleanups): void {
  ends.add(world.disturb([host]))
  isolate(world, host, ends)
}

interface Rotation {
  readonly keyId: string | null
  /** A random number that picks the node that gets the request. */
  readonly by: number
  readonly absent?: SimulatedNode
  readonly onActive?: () => void
}

/** Tries until the key is active or the fault is over. */
function activate(world: World, ends: FaultCleanups, rotation: Rotation): void {
  const node = withAdminApi(world, rotation.by, rotation.absent)
  const retry = () => world.scheduler.after(retryMs, () => ends.areOver || activate(world, ends, rotation))
  if (!node) return void retry()
  activateBy(world, node, rotation).catch((error) => {
    const code = codeOf(error)
    if (code === undefined) world.oracle.fail('health', `an activation failed unexpectedly: ${error}`)
    world.marks.note(`activation: ${code}`)
    retry()
  })
}

/** Nodes that are gone cannot confirm the key, so they are removed first, as the error message advises. */
async function activateBy(world: World, node: SimulatedNode, { keyId, absent, onActive }: Rotation) {
  const isPresent = (name: string) => world.nodes.some((one) => one !== absent && one.directory.name === name)
  for (const { name, status } of world.datastore.nodes.values())
    if (status !== 'left' && !isPresent(name)) await node.agent.cluster.forceLeave(name)
  const written = await node.activate(keyId)
  askForEverything(world)
  const { ackTimeoutMs } = node.settings
  const delivered = await node.agent.publish(written, ackTimeoutMs).finally(onActive)
  world.oracle.answered(node, written, delivered, ackTimeoutMs)
  if (!world.workload.isResting) await world.workload.changeBy(node)
}

function withAdminApi(world: World, draw: number, but?: SimulatedNode): SimulatedNode | undefined {
  const nodes = world.nodes.filter((node) => node !== but && node.serves() && !node.dataPlane)
  return nodes[Math.floor(draw * nodes.length)]
}

function loseRegistration(world: World, node: SimulatedNode, then: number, ends: FaultCleanups): void {
  const { datastore, server, scheduler } = world
  const { host, name, life } = node
  ends.add(world.disturb([host]))
  if (then < 0.7 || node.dataPlane) isolate(world, host, ends)
  else cutFromDatastore(world, host, ends)
  world.disturb()()
  server.breakAll()
  datastore.loseTail(life - 1)
  world.oracle.forgetWrites()
  const act = (afterMs: number, deed: (other: SimulatedNode) => void) =>
    scheduler.after(afterMs, () => {
      const other = withAdminApi(world, then, node)
      if (other && !ends.areOver) deed(other)
    })
  for (const afterMs of [50, 1000, 3000]) act(afterMs, (other) => void world.workload.changeBy(other))
  if (then < 0.3) act(5000 * then, ({ agent }) => void agent.cluster.forceLeave(name).catch(() => undefined))
}
