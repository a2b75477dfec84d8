// Measures whether a node releases the memory of closed WebSockets and of a large apply.
import { systemClock } from '../../../src/base/clock.ts'
import { markdownTable } from '../../support/measure.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { memoryOf } from '../../support/usage.ts'
import { Client } from '../everyday/client.ts'
import type { Stage } from '../everyday/stage.ts'
import { trafficOf } from '../everyday/traffic.ts'
import { type NodeOptions, portOf, startTroop } from '../everyday/troop.ts'

export interface BurstPlan {
  readonly restMs: number
  readonly webSockets: number
  readonly consumers: number
}

const chat = trafficOf('websocket')

/** A leak would leave more after each round. */
const rounds = 3

/** The number of WebSockets that are opened at once. More would overflow the listen backlog. */
const step = 300

export async function measureBursts(
  stage: Stage,
  entrants: ReadonlyMap<string, NodeOptions>,
  plan: BurstPlan,
): Promise<string> {
  await using releases = new AsyncDisposableStack()
  // The default leaves a quarter of the open files unused.
  const settings = { proxy: { connections_max: plan.webSockets + step } }
  const nodes: NodeProcess[] = []
  for (const options of entrants.values())
    nodes.push(await startTroop(stage, { ...options, settings, traffics: [chat] }, releases))
  const rows = [['Anonymous MB', ...entrants.keys()]]
  const measure = async (name: string, restMs: number) => {
    await systemClock.sleep(restMs)
    const memories = await Promise.all(nodes.map(({ pid }) => memoryOf(pid)))
    rows.push([name, ...memories.map(({ anonymousMb }) => anonymousMb.toFixed(0))])
  }
  await measure('Idle', plan.restMs)
  for (let round = 1; round <= rounds; round++) {
    const clients: Client[] = []
    for (const node of nodes)
      for (let open = 0; open < plan.webSockets; open += step)
        clients.push(await Client.connect(portOf(node, chat), chat, Math.min(step, plan.webSockets)))
    await measure(`${plan.webSockets} WebSockets, round ${round}`, 0)
    for (const client of clients) client.close()
    await measure('Closed', plan.restMs)
  }
  for (const node of nodes) await applyConsumers(node, plan.consumers)
  await measure(`${plan.consumers} consumers with a key applied`, 0)
  await measure('After a rest', plan.restMs)
  return markdownTable(rows)
}

async function applyConsumers(node: NodeProcess, length: number): Promise<void> {
  const consumers = Array.from({ length }, (_, i) => ({
    username: `user-${i}`,
    keyauth_credentials: [{ key: `key-${i}` }],
  }))
  const text = JSON.stringify({ _format_version: '3.0', consumers })
  const response = await node.askGateway('POST', '/config/apply', { files: [{ name: 'kong.json', text }] })
  if (response.status !== 200) throw new Error(`the apply got ${response.status}: ${response.text}`)
}
