// Measures how soon the other nodes detect that a node has failed, and that it is back. Nodes log each change
// of their membership view. Reading those logs adds no load, whereas polling would.
import { systemClock, withTimeout } from '../../../src/base/clock.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import type { Fleet } from './fleet.ts'

export type Fault = 'SIGKILL' | 'SIGSTOP'

export interface Detection {
  /** From the signal until each other node marked the node as failed, by round. */
  readonly failedMs: readonly (readonly number[])[]
  /**
   * From SIGCONT, or from the registration of a node that was started again, until each other node detected
   * that.
   */
  readonly backMs: readonly (readonly number[])[]
  /** How often a running member was marked as failed, or a failed member was marked again. */
  readonly falseAlarms: number
}

/** Far above the expected times, so exceeding it indicates a bug. */
const limitMs = 60_000

export interface DetectionOptions {
  readonly rounds: number
  /**
   * The pause before each fault. By its end, nodes that were delayed by a start or a pause trust their own
   * timing again.
   */
  readonly calmMs: number
}

/** Stops or kills one node at a time, and restores it before the next. */
export async function timeDetection(
  fleet: Fleet,
  fault: Fault,
  { rounds, calmMs }: DetectionOptions,
): Promise<Detection> {
  const failedMs: number[][] = []
  const backMs: number[][] = []
  let falseAlarms = 0
  for (let round = 0; round < rounds; round++) {
    const victim = fleet.nodes[round % fleet.nodes.length] as NodeProcess
    const others = fleet.nodes.filter((node) => node !== victim)

    await systemClock.sleep(calmMs)
    const noticed = waitForLogLines(others, generationOf(victim), 'failed')
    const struckMs = systemClock.monotonic()
    victim.signal(fault)
    failedMs.push((await noticed).map((at) => at - struckMs))
    await fleet.list(others, 'failed', 1)

    const { sinceMs, launched, known } = await revive(fleet, victim, others, fault)
    const [times] = await Promise.all([known, launched])
    backMs.push(times.map((at) => at - sinceMs))
    await fleet.list(fleet.nodes, 'alive', fleet.nodes.length)
    falseAlarms += fleet.takeAlarms() - others.length
  }
  return { failedMs, backMs, falseAlarms }
}

interface Revival {
  readonly sinceMs: number
  /** Resolves once the node serves again. */
  readonly launched: Promise<void>
  /** The time at which each other node detected the return. */
  readonly known: Promise<readonly number[]>
}

async function revive(
  fleet: Fleet,
  victim: NodeProcess,
  others: readonly NodeProcess[],
  fault: Fault,
): Promise<Revival> {
  if (fault === 'SIGSTOP') {
    const known = waitForLogLines(others, generationOf(victim), 'back')
    const sinceMs = systemClock.monotonic()
    victim.signal('SIGCONT')
    return { sinceMs, launched: Promise.resolve(), known }
  }
  await victim.ended()
  const launched = fleet.relaunch(victim)
  await Promise.race([launched, victim.logged(registration)])
  const sinceMs = systemClock.monotonic()
  // This generation (the number of the node's registration) is new, so earlier log output can be searched
  // too.
  return { sinceMs, launched, known: waitForLogLines(others, generationOf(victim), 'joined', 0) }
}

const registration = /"life":(\d+),"msg":"registered"/

function generationOf(node: NodeProcess): string {
  const life = registration.exec(node.output)?.[1]
  if (life === undefined) throw new Error('the node did not say that it is registered')
  return life
}

/**
 * Returns when each of `nodes` logged the message about the member with that generation. It searches the
 * output from now on, or from its beginning.
 */
async function waitForLogLines(
  nodes: readonly NodeProcess[],
  life: string,
  what: 'failed' | 'back' | 'joined',
  from?: number,
): Promise<readonly number[]> {
  const line = new RegExp(`"life":${life},"msg":"member ${what}"`)
  const heard = nodes.map(async (node) => {
    await node.logged(line, from ?? node.output.length)
    return systemClock.monotonic()
  })
  const silence = () => new Error(`not all nodes say that the member with life ${life} is ${what}`)
  return withTimeout(systemClock, limitMs, Promise.all(heard), silence)
}
