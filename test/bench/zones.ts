// The response times that a client sees with and without `prefer-same-zone`, with 40 ms between two zones.
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { systemClock } from '../../src/base/clock.ts'
import { inMs, markdownTable, mean, p50p99 } from '../support/measure.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import { allServers, serversIn, TwoZones, targetOf, zoneRanges } from '../support/node/two-zones.ts'
import type { BenchOptions } from './bench.ts'
import { succeeds } from './far/datacenters.ts'

const pools = [
  { name: 'even', title: 'Without the tag', tags: [] },
  { name: 'near', title: 'With the tag', tags: ['prefer-same-zone'] },
]

/** The pools alternate at this interval, whether earlier requests have ended or not. */
const intervalMs = 4

interface Timing {
  readonly pool: string
  readonly durationMs: number
  readonly hasCrossed: boolean
}

export async function bench({ toy }: BenchOptions): Promise<string> {
  const resources = new CleanupStack()
  try {
    const sites = await TwoZones.make(resources)
    const node = await sites.startNode('ams', { zones: zoneRanges })
    await applyToAll(node, {
      upstreams: pools.map(({ name, tags }) => ({ name, tags, targets: allServers.map(targetOf) })),
      services: pools.map(({ name }) => ({ name, host: name, routes: [{ name, paths: [`/${name}`] }] })),
    })
    // The first run opens the connections and warms up the compiler.
    if (!toy) await measure(node, 480)
    return tableOf(await measure(node, toy ? 32 : 2000))
  } finally {
    await resources.release()
  }
}

async function measure(node: NodeProcess, requestsPerPool: number): Promise<Timing[]> {
  const timings: Promise<Timing>[] = []
  for (let i = 0; i < requestsPerPool; i++) {
    for (const { name } of pools) {
      const timing = time(node, name)
      // `Promise.all` reports a failure below. Until then it must not end the process.
      timing.catch(() => {})
      timings.push(timing)
      await systemClock.sleep(intervalMs)
    }
  }
  return Promise.all(timings)
}

async function time(node: NodeProcess, pool: string): Promise<Timing> {
  const startMs = systemClock.monotonic()
  const { text } = await succeeds(node.call(`/${pool}`))
  return { pool, durationMs: systemClock.monotonic() - startMs, hasCrossed: serversIn.fra.includes(text) }
}

function tableOf(timings: readonly Timing[]): string {
  const rows = pools.map(({ name, title }) => {
    const own = timings.filter(({ pool }) => pool === name)
    const durations = own.map(({ durationMs }) => durationMs)
    const crossed = own.filter(({ hasCrossed }) => hasCrossed).length
    const figures = [inMs(mean(durations)), ...p50p99(durations)]
    return [title, `${crossed} of ${own.length}`, ...figures.map((figure) => `${figure} ms`)]
  })
  return markdownTable([['Upstream', 'Requests that cross', 'Mean', 'Median', 'p99'], ...rows])
}
