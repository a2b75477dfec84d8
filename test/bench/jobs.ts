// Measures admin jobs on a gateway with many consumers: the time of a small apply against that on an empty
// gateway, and the memory of a full export. The command runs within the node's memory limit.
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../src/base/clock.ts'
import { markdownTable, median } from '../support/measure.ts'
import { type Crowd, CrowdedNode } from '../support/node/crowded-node.ts'
import type { Launch } from '../support/node/node-process.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { build } from './container/installation.ts'

const crowds: readonly Crowd[] = [
  { consumers: 100_000, limitMb: 256 },
  { consumers: 1_000_000, limitMb: 512 },
]

const head = ['Consumers', 'Limit', 'Apply ÷ beside none', 'With tags', 'Export', 'File', 'At rest', 'Peak']

export async function bench({ toy, quick, report }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const program = { checkout: await build(root, releases) }
  const rows = [head]
  for (const crowd of toy ? [{ consumers: 1000, limitMb: 512 }] : crowds.slice(0, quick ? 1 : 2)) {
    rows.push(await measure(program, crowd, toy ? 2 : 40))
    report?.(`${crowd.consumers} consumers are done`)
  }
  return markdownTable(rows)
}

async function measure(program: Launch, crowd: Crowd, turns: number): Promise<string[]> {
  await using releases = new AsyncDisposableStack()
  const empty = await CrowdedNode.start(program, { ...crowd, consumers: 0 }, releases)
  const node = await CrowdedNode.start(program, crowd, releases)
  const ratios = [
    await compareApplies(node, empty, [], turns),
    await compareApplies(node, empty, ['bench'], turns),
  ]
  const restMb = await node.peakDuring(Promise.resolve())
  const startMs = systemClock.monotonic()
  const peakMb = await node.peakDuring(node.troop('config', 'export', '-o', 'export.yml'))
  const seconds = Math.round((systemClock.monotonic() - startMs) / 1000)
  const fileMb = Math.round((await stat(join(node.process.dir, 'export.yml'))).size / 2 ** 20)
  const sizes = [fileMb, restMb, peakMb].map((mb) => `${mb} MB`)
  return [String(crowd.consumers), `${crowd.limitMb} MB`, ...ratios, `${seconds} s`, ...sizes]
}

/** The nodes alternate, so that both run under the same machine load. */
async function compareApplies(
  node: CrowdedNode,
  empty: CrowdedNode,
  tags: string[],
  turns: number,
): Promise<string> {
  const [crowdedMs, emptyMs]: [number[], number[]] = [[], []]
  for (let turn = 0; turn < turns; turn++) {
    crowdedMs.push(await timeApply(node, `new-${tags}-${turn}`, tags))
    emptyMs.push(await timeApply(empty, `new-${tags}-${turn}`, tags))
  }
  return `${(median(crowdedMs) / median(emptyMs)).toFixed(1)} (${Math.round(median(crowdedMs))} ms)`
}

/** Creates two entities: a consumer and its key. */
async function timeApply(node: CrowdedNode, name: string, tags: string[]): Promise<number> {
  const consumers = [{ username: name, keyauth_credentials: [{ key: name }] }]
  const files = [{ name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', consumers }) }]
  const startMs = systemClock.monotonic()
  const { body, text } = await node.process.askGateway('POST', '/config/apply', { files, tags })
  if (body.create !== 2) throw new Error(`the apply has failed: ${text}`)
  return systemClock.monotonic() - startMs
}
