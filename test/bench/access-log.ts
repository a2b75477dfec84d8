// What a line in the access log adds to a request: processor time of whole nodes with one worker, whose
// agents write the lines. The nodes are asked in short blocks that take turns, so that a slow moment of the
// machine hits all of them.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { testDatabase } from '../support/datastore/postgres.ts'
import { markdownTable, median } from '../support/measure.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { findProgram } from '../support/programs/program.ts'
import { threadsCpuMs } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'
import { BlockClient } from './plugins/blocks.ts'
import { answering } from './proxy/answering.ts'

const formats = ['off', 'combined', 'json'] as const

const connections = 50
/** On each connection, in one block: some 50 ms of a core. */
const timesInBlock = 20
const warmUpRounds = 15

/** The last lines of a block are written by then, and so counted with it. */
const gatheredMs = 30

const requests = {
  'two headers': ['GET /orders HTTP/1.1', 'Host: gateway.test', 'User-Agent: curl/8.5.0'],
  "a browser's, with a query": [
    'GET /orders?page=2&sort=date&apikey=0123456789abcdef HTTP/1.1',
    'Host: gateway.test',
    'User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36',
    'Accept: application/json, text/plain, */*',
    'Accept-Encoding: gzip, deflate, br, zstd',
    'Accept-Language: en-US,en;q=0.9',
    'Referer: https://shop.test/account/orders?tab=open',
    'Origin: https://shop.test',
    'Cookie: session=0123456789abcdef0123456789abcdef; theme=dark',
    'Sec-Fetch-Dest: empty',
    'Sec-Fetch-Mode: cors',
    'Sec-Fetch-Site: same-site',
  ],
}

interface Contender {
  readonly node: NodeProcess
  readonly client: BlockClient
}

export async function bench({ toy, quick }: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  await using releases = new AsyncDisposableStack()
  const upstream = await Nginx.start(nginx, answering)
  releases.defer(() => upstream.stop())
  const contenders = await startContenders(upstream.url, releases)
  const rows: string[][] = []
  for (const [name, lines] of Object.entries(requests)) {
    const head = `${lines.join('\r\n')}\r\n\r\n`
    await measure(contenders, head, toy ? 0 : warmUpRounds)
    const rounds = await measure(contenders, head, toy ? 1 : quick ? 30 : 150)
    const baseUs = median(rounds.map(([off]) => off as number))
    const added = (i: number) => 100 * median(rounds.map((us) => (us[i] as number) / (us[0] as number) - 1))
    rows.push([name, ...[baseUs, added(1), added(2)].map((cell) => cell.toFixed(1))])
  }
  return markdownTable([['request', 'without a log, CPU µs', 'combined adds, %', 'json adds, %'], ...rows])
}

async function startContenders(url: string, releases: AsyncDisposableStack): Promise<Contender[]> {
  const database = await testDatabase()
  releases.defer(() => database.drop())
  const directory = await mkdtemp(join(tmpdir(), 'troop-bench-'))
  releases.defer(() => rm(directory, { recursive: true }))
  const start = async (format: string) => {
    const settings = { proxy: { access_log: join(directory, format) }, access_log_format: format }
    const node = await NodeProcess.start(database, format === 'off' ? {} : settings)
    releases.defer(() => node.remove())
    return node
  }
  const nodes = await Promise.all(formats.map(start))
  for (const node of nodes) {
    await node.askGateway('PUT', '/services/shop', { url })
    await node.askGateway('PUT', '/services/shop/routes/orders', { paths: ['/orders'] })
  }
  // Clients connect last, since a node closes connections that stay idle during a slow start of the others.
  const connect = async (node: NodeProcess) => {
    const client = await BlockClient.connect(node.proxy, connections)
    releases.defer(() => client.stop())
    return { node, client }
  }
  return Promise.all(nodes.map(connect))
}

/** Returns for each round the µs per request of each contender. They take turns in being the first. */
async function measure(contenders: readonly Contender[], head: string, rounds: number): Promise<number[][]> {
  const all: number[][] = []
  for (let round = 0; round < rounds; round++) {
    const costs: number[] = []
    for (let turn = 0; turn < contenders.length; turn++) {
      const i = (round + turn) % contenders.length
      costs[i] = await costOf(contenders[i] as Contender, head)
    }
    all.push(costs)
  }
  return all
}

async function costOf({ node, client }: Contender, head: string): Promise<number> {
  const before = await threadsCpuMs(node.pid)
  await client.run(head, timesInBlock)
  await sleep(gatheredMs)
  return (((await threadsCpuMs(node.pid)) - before) * 1000) / (connections * timesInBlock)
}
