// Measures what `invalidation: cluster` of proxy-cache costs on three nodes: for a write, for a hit, and in
// hit rate.
import { type Dispatcher, Pool } from 'undici'
import { systemClock } from '../../src/base/clock.ts'
import { inMs, markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { applyToAll, untilCurrent } from '../support/node/remote-planes.ts'
import { root } from '../support/sources.ts'
import { usageOf } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const full = { writes: 2000, rounds: 7, hits: 20_000, urls: 5000, writesPerS: 2000, seconds: 30 }
const toySize = { writes: 10, rounds: 1, hits: 100, urls: 10, writesPerS: 50, seconds: 1 }
type Size = typeof full

const clients = 16
const tickMs = 10
const readsPerS = 500

interface Entrance {
  readonly pid: number
  readonly pool: Pool
}

/** The route `/node` has the default, and `/cluster` the option. */
type Route = 'node' | 'cluster'

export async function bench({ toy, against = [] }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const size = toy ? toySize : full
  const [writer, reader] = (await startNodes(releases, root, ['node', 'cluster'])) as [Entrance, Entrance]
  const cases: [title: string, Entrance, Route][] = [
    ['`node`', reader, 'node'],
    ['`cluster`', reader, 'cluster'],
  ]
  for (const checkout of against) {
    const [other] = await startNodes(releases, checkout, ['node'])
    cases.push([checkout, other as Entrance, 'node'])
  }
  return markdownTable([
    ['Figure', 'Value'],
    ...(await timeWrites(writer, size)),
    ...(await measureHits(cases, size)),
    ...(await measureHitRate(writer, reader, size)),
  ])
}

async function startNodes(releases: AsyncDisposableStack, checkout: string, routes: readonly Route[]) {
  const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
  group.upstream.answer = (_, response) => response.setHeader('Content-Type', 'application/json').end('{}')
  const first = await group.start({}, { checkout })
  for (let i = 1; i < 3; i++) await group.start({}, { checkout })
  await untilCurrent(first, 3)
  const routeOf = (name: Route) => {
    const config = { strategy: 'memory', cache_ttl: 3600, ...(name === 'cluster' && { invalidation: name }) }
    return { name, paths: [`/${name}`], plugins: [{ name: 'proxy-cache', config }] }
  }
  await applyToAll(first, {
    services: [{ name: 'shop', url: group.upstream.url, routes: routes.map(routeOf) }],
  })
  return group.nodes.map(({ pid, proxy }): Entrance => {
    const pool = releases.adopt(new Pool(proxy, { connections: 4 * clients }), (made) => made.destroy())
    return { pid, pool }
  })
}

/** Returns true for a hit. */
async function send({ pool }: Entrance, method: Dispatcher.HttpMethod, path: string): Promise<boolean> {
  const { statusCode, headers, body } = await pool.request({ method, path })
  await body.dump()
  if (statusCode !== 200) throw new Error(`${method} ${path} got ${statusCode}`)
  return headers['x-cache-status'] === 'Hit'
}

async function repeat(count: number, act: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const run = async () => {
    while (next < count) await act(next++)
  }
  await Promise.all(Array.from({ length: clients }, run))
}

/** One client writes to both routes in turn. The first half of the writes warms up. */
async function timeWrites(writer: Entrance, { writes }: Size): Promise<string[][]> {
  const timesMs = { node: [] as number[], cluster: [] as number[] }
  for (let i = 0; i < 2 * writes; i++)
    for (const [route, times] of Object.entries(timesMs)) {
      const startMs = systemClock.monotonic()
      await send(writer, 'PUT', `/${route}/${i}`)
      times.push(systemClock.monotonic() - startMs)
    }
  return Object.entries(timesMs).map(([route, times]) => [
    `The median write, \`${route}\``,
    `${inMs(median(times.slice(writes)))} ms`,
  ])
}

async function measureHits(cases: readonly [string, Entrance, Route][], size: Size): Promise<string[][]> {
  const cpuUs = new Map(cases.map(([title]) => [title, [] as number[]]))
  for (let round = 0; round <= size.rounds; round++)
    for (const [title, node, route] of cases) {
      const before = await usageOf(node.pid)
      await repeat(size.hits, (i) => send(node, 'GET', `/${route}/hot/${i % clients}`))
      const cpuMs = (await usageOf(node.pid)).cpuMs - before.cpuMs
      // The first round warms up.
      if (round > 0) cpuUs.get(title)?.push((1000 * cpuMs) / size.hits)
    }
  return [...cpuUs].map(([title, rounds]) => [
    `CPU time of a hit, ${title}`,
    `${inMs(median(rounds))} µs (${inMs(Math.min(...rounds))} to ${inMs(Math.max(...rounds))})`,
  ])
}

/** Each write has a URL of its own, and the reads go through their URLs in turn. */
async function measureHitRate(writer: Entrance, reader: Entrance, size: Size): Promise<string[][]> {
  const read = (i: number) => send(reader, 'GET', `/cluster/read/${i % size.urls}`)
  await repeat(size.urls, read)
  const startMs = systemClock.monotonic()
  const [writes, reads] = await Promise.all([
    pace(size.writesPerS, size.seconds, (i) => send(writer, 'PUT', `/cluster/written/${i}`)),
    pace(readsPerS, size.seconds, read),
  ])
  const perS = Math.round((1000 * writes.length) / (systemClock.monotonic() - startMs))
  const percent = (100 * reads.filter(Boolean).length) / reads.length
  return [[`Hit rate beside ${perS} writes a second`, `${percent.toFixed(1)} %`]]
}

/** Starts requests at a fixed rate, whether earlier ones have ended or not. */
async function pace<T>(perS: number, seconds: number, act: (i: number) => Promise<T>): Promise<T[]> {
  const startMs = systemClock.monotonic()
  const started: Promise<T>[] = []
  while (started.length < perS * seconds) {
    const due = perS * Math.min(seconds, (systemClock.monotonic() - startMs) / 1000)
    while (started.length < due) {
      const request = act(started.length)
      // `Promise.all` reports a failure below. Until then it must not end the process.
      request.catch(() => {})
      started.push(request)
    }
    await systemClock.sleep(tickMs)
  }
  return Promise.all(started)
}
