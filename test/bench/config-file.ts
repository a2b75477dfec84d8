// What it takes to apply a large file: the time, the memory of the node, and how long requests and other writes wait
// meanwhile.
import { readFile } from 'node:fs/promises'
import { loadavg } from 'node:os'
import { systemClock } from '../../src/base/clock.ts'
import { inMs, markdownTable, quantile } from '../support/measure.ts'
import { NodeProcess } from '../support/node-process.ts'
import { durable, testServer } from '../support/postgres.ts'
import { findProgram } from '../support/program.ts'
import type { BenchOptions } from './bench.ts'
import { startUpstream } from './proxy/answering.ts'
import { askAtRate } from './proxy/rate.ts'

/** Besides the services, each has two routes and two plugins. */
const entitiesOfService = 5
const requestsPerS = 200
/** Between the other writes. They take their processor time from the apply. */
const writePauseMs = 100

const head = [
  ...['change', 'entities', 's', 'requests p99 ms before', 'meanwhile', 'longest'],
  ...['longest other write ms', 'main thread stood still ms', 'worker ms', 'memory MB', 'load'],
]

export async function bench({ toy, report = () => {} }: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (!nginx) return 'needs nginx: nothing was measured'
  const services = toy ? 10 : 4000
  await using releases = new AsyncDisposableStack()
  // The default of Postgres. Tests have less.
  const server = await testServer({ ...durable, shared_buffers: '128MB' })
  releases.defer(() => server.remove())
  const database = await server.database()
  // In a process of its own: this one stands still while it reads the report of an apply.
  const upstream = await startUpstream(nginx)
  releases.defer(() => upstream.stop())
  const { host, port, user, password, database: name } = database
  // With the usual time limits.
  const node = await NodeProcess.start(database, { postgres: { host, port, user, password, database: name } })
  releases.defer(() => node.remove())
  await apply(
    node,
    `services: [{ name: asked, url: "${upstream.url}", routes: [{ name: asked, paths: [/asked] }] }]`,
  )

  // The first requests wait for the compiler.
  await ask(node, toy ? 0.1 : 5)
  const before = quantile((await ask(node, toy ? 0.2 : 10)).tookMs, 0.99)
  const rows: string[][] = []
  for (const [change, text] of [
    ['create', fileOf(services, 80)],
    ['update', fileOf(services, 81)],
    ['none', fileOf(services, 81)],
    ['delete', fileOf(1, 81)],
  ] as const) {
    const cells = await measure(node, text, toy ? 0.5 : 15)
    rows.push([
      change,
      String(services * entitiesOfService),
      cells[0] as string,
      inMs(before),
      ...cells.slice(1),
    ])
    report(rows.at(-1)?.join('  ') ?? '')
  }
  return markdownTable([head, ...rows])
}

async function measure(node: NodeProcess, text: string, seconds: number): Promise<string[]> {
  const stalls = await loopDelays(node)
  const asking = ask(node, seconds)
  await systemClock.sleep(seconds * 100)
  const startMs = systemClock.monotonic()
  const writing = { isOver: false }
  const longestWrite = writeUntil(node, writing)
  await apply(node, text, { tags: ['large'] })
  const endMs = systemClock.monotonic()
  // The nodes may still be busy with it.
  await systemClock.sleep(seconds * 100)
  writing.isOver = true
  const { dueMs, tookMs } = await asking
  const meanwhile = tookMs.filter(
    (_, at) => Number(dueMs[at]) > startMs && Number(dueMs[at]) < endMs + seconds * 100,
  )
  const status = await readFile(`/proc/${node.pid}/status`, 'utf8')
  return [
    ((endMs - startMs) / 1000).toFixed(1),
    inMs(quantile(meanwhile, 0.99)),
    inMs(quantile(meanwhile, 1)),
    await longestWrite,
    ...longestSince(stalls, await loopDelays(node)),
    String(Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1000)),
    String(loadavg()[0]?.toFixed(1)),
  ]
}

function ask(node: NodeProcess, seconds: number) {
  const port = Number(new URL(node.proxy).port)
  return askAtRate({ port, path: '/asked/128b', headers: {}, requestsPerS, seconds, connections: 20 })
}

async function apply(node: NodeProcess, text: string, options: object = {}): Promise<void> {
  const body = { files: [{ name: 'kong.yml', text: `_format_version: "3.0"\n${text}` }], ...options }
  const { status, text: reply } = await node.askGateway('POST', '/config/apply', body)
  if (status !== 200) throw new Error(`${status} ${reply.slice(0, 1000)}`)
}

/** Returns the ms of the slowest, and how many were refused. */
async function writeUntil(node: NodeProcess, end: { readonly isOver: boolean }): Promise<string> {
  let longest = 0
  let refused = 0
  for (let retries = 0; !end.isOver; retries = (retries + 1) % 10) {
    const startMs = systemClock.monotonic()
    const { status, text } = await node.askGateway('PATCH', '/services/asked', { retries })
    if (status === 503) refused++
    else if (status !== 200) throw new Error(`${status} ${text}`)
    // A write during the pause could have waited that much longer.
    longest = Math.max(longest, systemClock.monotonic() - startMs + writePauseMs)
    await systemClock.sleep(writePauseMs)
  }
  return refused === 0 ? inMs(longest) : `${inMs(longest)}, ${refused} refused`
}

/** By thread, the numbers of samples by their upper bound in seconds. */
type LoopDelays = readonly ReadonlyMap<string, number>[]

async function loopDelays(node: NodeProcess): Promise<LoopDelays> {
  const { text } = await node.askGateway('GET', '/metrics')
  return ['agent', 'workers'].map((thread) => {
    const line = new RegExp(`event_loop_delay_seconds_bucket\\{thread="${thread}",le="(.+?)"\\} (\\d+)`, 'g')
    return new Map([...text.matchAll(line)].map(([, bound, count]) => [bound as string, Number(count)]))
  })
}

function longestSince(before: LoopDelays, after: LoopDelays): string[] {
  return after.map((thread, i) => {
    const counts = [...thread].map(([bound, count]) => [bound, count - (before[i]?.get(bound) ?? 0)] as const)
    const all = counts.at(-1)?.[1]
    return `< ${Number(counts.find(([, count]) => count === all)?.[0]) * 1000}`
  })
}

function fileOf(services: number, port: number): string {
  const serviceOf = (_: unknown, i: number) => `- name: shop-${i}
  url: http://shop-${i}.example.com:${port}/api
  routes:
  - name: shelf-${i}
    paths: [/shop/${i}]
    methods: [GET, POST]
    regex_priority: ${port}
  - name: till-${i}
    hosts: [till-${i}.example.com]
    strip_path: false
    regex_priority: ${port}
  plugins:
  - name: key-auth
    config: { hide_credentials: ${port === 80} }
  - name: rate-limiting
    config: { minute: ${port}, policy: local }
`
  return `services:\n${Array.from({ length: services }, serviceOf).join('')}`
}
