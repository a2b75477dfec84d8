// The page in Chromium on three nodes with 10,000 routes: its size, how soon it shows things, and the memory
// of a node's samples.
import { randomUUID } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Page } from 'playwright-core'
import { systemClock } from '../../src/base/clock.ts'
import { minuteMs, TrafficSamples } from '../../src/node/metrics/traffic-samples.ts'
import { BusiestCounts } from '../../src/proxy/stats/traffic-counts.ts'
import { link, PageCluster, tokens } from '../support/admin/page.ts'
import { markdownTable, median } from '../support/measure.ts'
import { findProgram } from '../support/programs/program.ts'
import type { BenchOptions } from './bench.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const document: any, performance: any

export async function bench({ toy }: BenchOptions): Promise<string> {
  const samplesMb = await measureSamples()
  const program = findProgram('chromium')
  if (!program) return 'Chromium is missing'
  const cluster = await PageCluster.start(program, { cluster: {} })
  try {
    const routes = Array.from({ length: toy ? 100 : 10_000 }, (_, i) => ({
      name: `r${i}`,
      hosts: [`t${i}.test`],
    }))
    await cluster.apply({ services: [{ name: 'web', url: cluster.group.upstream.url, routes }] })
    const rounds: Record<string, number>[] = []
    for (let i = 0; i < (toy ? 1 : 9); i++) rounds.push(await measureRound(cluster))
    const rows = Object.keys(rounds[0] ?? {}).map((name) => {
      const values = rounds.map((round) => round[name] as number)
      return [name, median(values).toFixed(0), Math.max(...values).toFixed(0)]
    })
    const table = markdownTable([['', 'Median', 'Most'], ...rows])
    return `${table}\n\nAn hour of samples of 1,000 routes takes ${samplesMb.toFixed(1)} MB.`
  } finally {
    await cluster.stop()
  }
}

async function measureRound(cluster: PageCluster): Promise<Record<string, number>> {
  const page = await cluster.open('/cluster')
  await shows(page, '3 of 3 nodes agree')
  const session = await page.context().newCDPSession(page)
  await session.send('Network.clearBrowserCache')
  await page.reload({ waitUntil: 'commit' })
  const loadMs = await shows(page, '3 of 3 nodes agree')
  const bytes = await page.evaluate(() => performance.getEntriesByType('navigation')[0].encodedBodySize)
  const headers = { authorization: `Bearer ${tokens.editor}` }
  const round = {
    'Size, compressed, kB': bytes / 1000,
    'A tab loads the cluster view, ms': loadMs,
    'For comparison: `GET /cluster`, ms': await timed(() =>
      cluster.nodes[0].askGateway('GET', '/cluster', undefined, headers),
    ),
    'A hung node is red, ms': await untilRed(cluster, page, 'SIGSTOP'),
    'A killed node is red, ms': await untilRed(cluster, page, 'SIGKILL'),
    'The list of routes opens, ms': await timed(async () => {
      await link(page, 'Routes').dispatchEvent('click')
      await shows(page, 't10.test')
    }),
    'It finds a route, ms': await timed(async () => {
      await page.getByRole('searchbox').fill('t77.test')
      await shows(page, 'matches')
    }),
  }
  await cluster.closeTabs()
  return round
}

async function untilRed(cluster: PageCluster, page: Page, signal: NodeJS.Signals): Promise<number> {
  const ms = await timed(async () => {
    cluster.nodes[2].signal(signal)
    await shows(page, 'has failed')
  })
  await cluster.group.revive()
  await shows(page, '3 of 3 nodes agree')
  return ms
}

/** Looks at each frame, since locators back off. Returns the ms since the tab began to load. */
async function shows(page: Page, text: string): Promise<number> {
  const found = await page.waitForFunction(
    (text) => document.body?.innerText.includes(text) && performance.now(),
    text,
  )
  return found.jsonValue()
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const start = systemClock.monotonic()
  await work()
  return systemClock.monotonic() - start
}

/** Each minute, other routes are the busiest. */
async function measureSamples(): Promise<number> {
  setFlagsFromString('--expose-gc')
  const used = async () => {
    for (let i = 0; i < 3; i++) await setImmediate(runInNewContext('gc')())
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return heapUsed + arrayBuffers
  }
  const totals = { counts: [], gatewayBuckets: [], unrouted: 0 }
  const before = await used()
  const samples = new TrafficSamples(0, totals)
  for (let minute = 1; minute <= 90; minute++) {
    samples.update(minute * minuteMs, totals)
    for (let worker = 0; worker < 2; worker++) {
      const routes = new BusiestCounts()
      for (let i = 0; i < 1000; i++) routes.count(randomUUID(), 200, 1)
      samples.addRoutes(structuredClone(routes.take()))
    }
  }
  const bytes = (await used()) - before
  return samples.readRoutes().length > 0 ? bytes / 1e6 : Number.NaN
}
