// Requests per second of nodes with more and more workers, in turns, with five plugins and one consumer: all
// workers then share one counter and one log. The nodes share all cores with the load and the upstream.
import { createReadStream } from 'node:fs'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { countLines } from '../../../src/base/logs/line-sink.ts'
import { markdownTable } from '../../support/measure.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { threadsCpuMs } from '../../support/usage.ts'
import { Client } from '../everyday/client.ts'
import { fieldsOf } from '../everyday/contenders.ts'
import { setStage } from '../everyday/stage.ts'
import { trafficOf } from '../everyday/traffic.ts'
import { logOf, portOf, rateLimit, startTroop } from '../everyday/troop.ts'
import { cpuUsOf, rateOf, sumOf, takeTurn, type Work } from '../everyday/turns.ts'

export interface RatesPlan {
  /** Requests that a node gets first, for each worker. */
  readonly warmUps: number
  readonly rounds: number
}

interface Entry {
  readonly workers: number
  readonly node: NodeProcess
  readonly turns: Work[]
  /** During the turns. */
  mainThreadCpuMs: number
  /** Since the start. */
  responses: number
}

const traffic = trafficOf('plugins')
const turnMs = 300
/** By then the log has all lines. */
const writtenMs = 1000

const columns = [
  'workers',
  'requests/s',
  '× one worker',
  'cores used',
  'CPU µs',
  'of them in the main thread',
]

export async function measureRates(nginx: string, { warmUps, rounds }: RatesPlan): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const stage = await setStage(nginx, releases)
  const entries: Entry[] = []
  for (let workers = 1; workers <= availableParallelism(); workers *= 2) {
    const node = await startTroop(stage, { traffics: [traffic], workers }, releases)
    const entry = { workers, node, turns: [], mainThreadCpuMs: 0, responses: 0 }
    while (entry.responses < workers * warmUps) await load(entry)
    entries.push(entry)
  }
  for (let round = 0; round < rounds; round++) for (const entry of entries) await measureTurn(entry)
  await sleep(writtenMs)
  for (const entry of entries) await checkCounts(entry)
  return markdownTable([columns, ...entries.map((entry) => cellsOf(entry, entries[0] as Entry))])
}

async function measureTurn(entry: Entry): Promise<void> {
  const { pid } = entry.node
  const mainThreadCpuMs = () => threadsCpuMs(pid, (thread) => thread === String(pid))
  const beforeMs = await mainThreadCpuMs()
  entry.turns.push(await load(entry))
  entry.mainThreadCpuMs += (await mainThreadCpuMs()) - beforeMs
}

/** Each turn has new connections, so that one unlucky spread does not decide the result. */
async function load(entry: Entry): Promise<Work> {
  const client = await Client.connect(portOf(entry.node, traffic), traffic)
  const work = await takeTurn(entry.node.pid, client, turnMs).finally(() => client.close())
  entry.responses += work.requests
  return work
}

/** Speed must not come from lost counts or lines. */
async function checkCounts({ workers, node, responses }: Entry): Promise<void> {
  let lines = 0
  for await (const bytes of createReadStream(logOf(node))) lines += countLines(bytes)
  const fields = await fieldsOf(portOf(node, traffic), traffic)
  const counted = rateLimit - Number(fields['ratelimit-remaining']) - 1
  if (lines !== responses || counted !== responses)
    throw new Error(`${workers} workers gave ${responses} responses, counted ${counted} and logged ${lines}`)
}

function cellsOf({ workers, turns, mainThreadCpuMs }: Entry, first: Entry): string[] {
  const work = sumOf(turns)
  return [
    String(workers),
    rateOf(work).toFixed(0),
    (rateOf(work) / rateOf(sumOf(first.turns))).toFixed(2),
    (work.cpuMs / work.wallMs).toFixed(2),
    cpuUsOf(work).toFixed(0),
    cpuUsOf({ ...work, cpuMs: mainThreadCpuMs }).toFixed(1),
  ]
}
