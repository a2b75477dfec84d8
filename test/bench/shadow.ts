// The p99 and the CPU time of requests to 10,000 routes, with and without a shadow run (which tries a planned
// configuration on live requests).
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { configurationReport } from '../../src/reports/configuration-change.ts'
import { inMs, markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import { root } from '../support/sources.ts'
import { usageOf } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

interface Load {
  readonly routes: number
  readonly seconds: number
  /** Each of 32 clients waits this long between its requests, on average. */
  readonly pauseMs: number
}

type Figures = Awaited<ReturnType<typeof measure>>

export async function bench({ toy, against = [] }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const size = toy ? { routes: 10, seconds: 1 } : { routes: 10_000, seconds: 10 }
  const full = { ...size, pauseMs: 0 }
  const paced = { ...size, pauseMs: 15 }
  const node = await startNode(releases, root, full)
  const cases: [title: string, run: () => Promise<Figures>][] = [
    ['With pauses', () => measure(node, paced)],
    ['With pauses, shadowed', () => measureShadowed(node, paced)],
    ['Full load, shadowed', () => measureShadowed(node, full)],
    ['Full load', () => measure(node, full)],
  ]
  for (const checkout of against) {
    const other = await startNode(releases, checkout, full)
    cases.push([`Full load, ${checkout}`, () => measure(other, full)])
  }
  const results = new Map(cases.map(([title]) => [title, [] as Figures[]]))
  for (let round = 0; round < (toy ? 1 : 3); round++)
    for (const [title, run] of cases) results.get(title)?.push(await run())
  const rows = [...results].map(([title, rounds]) => [
    title,
    ...(['perSecond', 'cpuUs', 'p99Ms', 'compared'] as const).map((name) =>
      inMs(median(rounds.map((one) => one[name]))),
    ),
  ])
  return markdownTable([['Traffic', 'Requests/s', 'CPU µs', 'p99 ms', 'Compared'], ...rows])
}

/** Returns a warm node whose routes lead to an upstream with two targets. */
async function startNode(releases: AsyncDisposableStack, checkout: string, load: Load): Promise<NodeProcess> {
  const group = await NodeGroup.make()
  releases.defer(() => group.remove())
  group.upstream.answer = (_, response) => response.end('ok')
  const node = await group.start({}, { checkout })
  const routes = Array.from({ length: load.routes }, (_, i) => ({
    name: `r${i + 1}`,
    paths: [`/r${i + 1}/`],
  }))
  const targets = ['127.0.0.1', 'localhost'].map((host) => ({ target: `${host}:${group.upstream.port}` }))
  await applyToAll(node, {
    upstreams: [{ name: 'pool', targets }],
    services: [{ name: 'shop', host: 'pool', routes, plugins: [{ name: 'key-auth' }] }],
    consumers: [{ username: 'alice', keyauth_credentials: [{ key: 'key' }] }],
  })
  await measure(node, load)
  return node
}

/**
 * The response begins with the run, so the load overlaps with the copying of the tables, but not the
 * planning.
 */
async function measureShadowed(node: NodeProcess, load: Load): Promise<Figures> {
  const text = JSON.stringify({ _format_version: '3.0', routes: [{ name: 'new', paths: ['~/r1\\d*/'] }] })
  const response = await fetch(`${node.gatewayAdmin}/config/plan`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      files: [{ name: 'kong.json', text }],
      shadow_ms: Math.max(1, load.seconds - 1) * 1000,
    }),
  })
  const figures = await measure(node, load)
  const { shadow } = configurationReport.required({ shadow: true }).parse(await response.json())
  return { ...figures, compared: shadow.compared }
}

async function measure(node: NodeProcess, { routes, seconds, pauseMs }: Load) {
  const script = join(node.dir, 'load.lua')
  await writeFile(
    script,
    `request = function() return wrk.format("GET", "/r" .. math.random(${routes}) .. "/", { apikey = "key" }) end
    ${pauseMs > 0 ? `delay = function() return math.random(0, ${2 * pauseMs}) end` : ''}
    done = function(sum, latency) print("figures", sum.requests, latency:percentile(99), sum.errors.status) end`,
  )
  const before = await usageOf(node.pid)
  const { stdout } = await promisify(execFile)('wrk', [
    '-t1',
    '-c32',
    `-d${seconds}s`,
    '-s',
    script,
    node.proxy,
  ])
  const cpuMs = (await usageOf(node.pid)).cpuMs - before.cpuMs
  const [requests = 0, p99Us = 0, failed] = /^figures\t(.*)/m.exec(stdout)?.[1]?.split('\t').map(Number) ?? []
  if (failed !== 0) throw new Error(`requests have failed:\n${stdout}`)
  return { perSecond: requests / seconds, cpuUs: (1000 * cpuMs) / requests, p99Ms: p99Us / 1000, compared: 0 }
}
