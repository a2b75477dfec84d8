// The memory of a node when it is idle, after mixed load, and once that load is over.
import { systemClock } from '../../../src/base/clock.ts'
import { markdownTable } from '../../support/measure.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { type Memory, memoryOf } from '../../support/usage.ts'
import { Client } from '../everyday/client.ts'
import { startKongPeer } from '../everyday/kong.ts'
import { type Stage, temporaryDirectory } from '../everyday/stage.ts'
import { trafficOf } from '../everyday/traffic.ts'
import { type NodeOptions, portOf, startTroop } from '../everyday/troop.ts'

export interface Gateway extends Pick<NodeProcess, 'proxy' | 'tlsPort'> {
  readonly name: string
  /** The memory is that of this process and its children. */
  readonly pid: number
}

export interface FootprintPlan {
  /** Long enough for a node to release memory. */
  readonly restMs: number
  /** The number of requests for each kind of traffic. */
  readonly requests: number
}

const mix = ['http', 'http2', 'handshake', 'plugins', 'post', 'download', 'upload', 'jwt'].map(trafficOf)

export async function startTroopFor(
  stage: Stage,
  name: string,
  options: NodeOptions,
  releases: AsyncDisposableStack,
): Promise<Gateway> {
  const { pid, proxy, tlsPort } = await startTroop(stage, { ...options, traffics: mix }, releases)
  return { name, pid, proxy, tlsPort }
}

export async function startKongFor(
  stage: Stage,
  program: string,
  releases: AsyncDisposableStack,
): Promise<Gateway> {
  const dir = await temporaryDirectory(releases)
  const node = await startKongPeer(
    { program, traffics: mix, upstreamPortOf: stage.upstreamPortOf, dir },
    releases,
  )
  return { ...node, name: 'Kong', pid: node.master }
}

export async function compareFootprints(gateways: readonly Gateway[], plan: FootprintPlan): Promise<string> {
  const measureAll = () => Promise.all(gateways.map(({ pid }) => memoryOf(pid)))
  await systemClock.sleep(plan.restMs)
  const idle = await measureAll()
  const loaded: Memory[] = []
  for (const gateway of gateways) {
    await sendMix(gateway, plan.requests)
    loaded.push(await memoryOf(gateway.pid))
  }
  await systemClock.sleep(plan.restMs)
  const rested = await measureAll()
  return markdownTable([
    ['MB, as PSS / anonymous', 'Idle', 'After mixed load', 'After a rest'],
    ...gateways.map(({ name }, i) => [name, ...[idle, loaded, rested].map((all) => inMb(all[i] as Memory))]),
  ])
}

export function inMb({ pssMb, anonymousMb }: Memory): string {
  return `${pssMb.toFixed(0)} / ${anonymousMb.toFixed(0)}`
}

async function sendMix(gateway: Gateway, requests: number): Promise<void> {
  for (const traffic of mix) {
    const client = await Client.connect(portOf(gateway, traffic), traffic)
    await client.repeat(requests / (traffic.weight ?? 1)).finally(() => client.close())
  }
}
