// Measures the cost of applying a large file: the time, the memory, and how long requests and other writes
// wait meanwhile. `--only unchanged` or `--against` measures just a file that changes nothing, without other
// load.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { systemClock } from '../../src/base/clock.ts'
import { durable, testServer } from '../support/datastore/postgres.ts'
import { markdownTable, median, quantile } from '../support/measure.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { Nginx, type NginxLocation } from '../support/programs/nginx.ts'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { sendAtRate } from './config-file/rate.ts'
import { compareUnchanged } from './config-file/unchanged.ts'

const requestsPerS = 200
/** The pause between the concurrent writes, which compete with the apply for CPU time. */
const writePauseMs = 100

const header = '_format_version: "3.0"\n'

const columns = ['s', 'longest other write, s', 'p99 before, ms', 'p99 meanwhile, ms', 'ratio', 'node, MB']

export async function bench(options: BenchOptions): Promise<string> {
  const { toy, quick, only, against = [], report = () => {} } = options
  // Each service has two routes and two plugins.
  const services = toy ? 10 : 4000
  if (against.length === 0 && !only?.includes('unchanged')) return measureUnderLoad(services, options)
  return compareUnchanged({
    text: `${header}${fileOf(services, 81)}`,
    entities: services * 5,
    checkouts: [...against.map((checkout) => resolve(checkout)), root],
    rounds: toy ? 1 : quick ? 5 : 15,
    report,
  })
}

async function measureUnderLoad(services: number, options: BenchOptions): Promise<string> {
  const { toy, quick, only, report = () => {} } = options
  const nginx = findProgram('nginx')
  if (!nginx) return 'needs nginx: nothing was measured'
  const quietMs = toy ? 300 : 6000
  await using releases = new AsyncDisposableStack()
  // The Postgres default. Tests use a lower value.
  const server = await testServer({ ...durable, shared_buffers: '128MB' })
  releases.defer(() => server.remove())
  const database = await server.database()
  // The load runs in a separate process, since this process blocks while it reads the report of an apply.
  const upstream = await Nginx.start(nginx, upstreamConfig)
  releases.defer(() => upstream.stop())
  const { host, port, user, password, database: name } = database
  // Uses the default timeouts.
  const node = await NodeProcess.start(database, { postgres: { host, port, user, password, database: name } })
  releases.defer(() => node.remove())
  await apply(
    node,
    `services: [{ name: asked, url: "${upstream.url}", routes: [{ name: asked, paths: [/asked] }] }]`,
  )

  const applying = (text: string) => () => apply(node, text, { tags: ['large'] })
  const cases = Object.entries({
    create: applying(fileOf(services, 80)),
    update: applying(fileOf(services, 81)),
    none: applying(fileOf(services, 81)),
    delete: applying(fileOf(1, 81)),
    // Measures how requests are affected if any other program occupies a core.
    control: () => keepCoreBusy(quietMs),
  }).filter(([name]) => only?.includes(name) ?? true)

  // The first requests wait for the JIT compiler.
  await measure(node, () => systemClock.sleep(quietMs), quietMs)
  const results = new Map(cases.map(([name]) => [name, [] as number[][]]))
  for (let round = 0; round < (toy || quick ? 1 : 5); round++) {
    for (const [name, work] of cases) {
      const figures = await measure(node, work, quietMs)
      results.get(name)?.push(figures)
      report([name, ...figures.map(format)].join('  '))
    }
  }
  const rows = [...results].map(([name, rounds]) => [
    name,
    ...columns.map((_, i) => summarize(rounds.map((figures) => figures[i] as number))),
  ])
  return markdownTable([[`${services * 5} entities`, ...columns], ...rows])
}

function upstreamConfig({ port }: NginxLocation): string {
  return `keepalive_requests 1000000000;
    server { listen 127.0.0.1:${port}; location / { return 200 "${'x'.repeat(128)}"; } }`
}

/**
 * Returns the figures of `columns`. The baseline latency is measured right before the work, since it drifts
 * on shared machines.
 */
async function measure(node: NodeProcess, work: () => Promise<unknown>, quietMs: number): Promise<number[]> {
  const timed = timeAfter(quietMs, work)
  const port = Number(new URL(node.proxy).port)
  const plan = { port, path: '/asked', headers: {}, requestsPerS, seconds: 120, connections: 20 }
  const [{ startMs, endMs }, { dueMs, tookMs }, longestWriteMs] = await Promise.all([
    timed,
    sendAtRate(plan, timed),
    writeUntil(node, timed),
  ])
  const p99Of = (isIn: (ms: number) => boolean) =>
    quantile(
      tookMs.filter((_, i) => isIn(dueMs[i] as number)),
      0.99,
    )
  // The client is slow at first.
  const before = p99Of((ms) => ms < startMs && ms > startMs - quietMs * 0.8)
  const meanwhile = p99Of((ms) => ms >= startMs)
  const seconds = [endMs - startMs, longestWriteMs].map((ms) => ms / 1000)
  return [...seconds, before, meanwhile, meanwhile / before, await peakMb(node)]
}

async function timeAfter(quietMs: number, work: () => Promise<unknown>) {
  await systemClock.sleep(quietMs)
  const startMs = systemClock.monotonic()
  await work()
  const endMs = systemClock.monotonic()
  // The node may still be busy with the work.
  await systemClock.sleep(quietMs / 4)
  return { startMs, endMs }
}

async function keepCoreBusy(ms: number): Promise<void> {
  const loop = `for (const end = process.uptime() + ${ms / 1000}; process.uptime() < end; );`
  await once(spawn(process.execPath, ['-e', loop]), 'exit')
}

async function peakMb({ pid }: NodeProcess): Promise<number> {
  return Number(/VmHWM:\s+(\d+)/.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1000
}

/** The median and the range. */
function summarize(values: readonly number[]): string {
  return `${format(median(values))} (${format(Math.min(...values))} to ${format(Math.max(...values))})`
}

function format(value: number): string {
  return value.toFixed(value < 100 ? 1 : 0)
}

async function apply(node: NodeProcess, text: string, options: object = {}): Promise<void> {
  const body = { files: [{ name: 'kong.yml', text: `${header}${text}` }], ...options }
  const { status, text: reply } = await node.askGateway('POST', '/config/apply', body)
  if (status !== 200) throw new Error(`${status} ${reply.slice(0, 1000)}`)
}

/** Returns the duration of the slowest write, in milliseconds. */
async function writeUntil(node: NodeProcess, end: Promise<unknown>): Promise<number> {
  let isOver = false
  void Promise.allSettled([end]).then(() => {
    isOver = true
  })
  let longest = 0
  for (let retries = 0; !isOver; retries = (retries + 1) % 10) {
    const startMs = systemClock.monotonic()
    const { status, text } = await node.askGateway('PATCH', '/services/asked', { retries })
    if (status !== 200) throw new Error(`${status} ${text}`)
    // A write during the pause could have waited that much longer.
    longest = Math.max(longest, systemClock.monotonic() - startMs + writePauseMs)
    await systemClock.sleep(writePauseMs)
  }
  return longest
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
