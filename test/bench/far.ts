// Simulates two datacenters 80 ms apart, with Postgres in the first. Measures the round trips to Postgres
// that a node in the second waits for, and the effect of a network partition between them.
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { markdownTable, median } from '../support/measure.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import type { BenchOptions } from './bench.ts'
import { apply, Datacenters, guardedRoute, succeeds } from './far/datacenters.ts'
import { measurePartition } from './far/partition.ts'

/** Longer than the time after which unused connections close. The node also fills its copy meanwhile. */
const quietMs = 13_000

/** Requests that arrive together after the idle period. */
const burst = 3

/** By task: sequential round trips, and milliseconds. */
type Results = Map<string, string>

/** The parts for `--only` are `round-trips` and `cut`. */
export async function bench({ toy, only = ['round-trips', 'cut'] }: BenchOptions): Promise<string> {
  const tables: string[] = []
  if (only.includes('round-trips')) tables.push(await compareProfiles(toy))
  if (only.includes('cut')) tables.push(await measurePartition(toy))
  return tables.join('\n\n')
}

async function compareProfiles(toy: boolean): Promise<string> {
  // Both profiles run the same code of the benchmark, so one is enough for a toy run.
  const lan = toy ? undefined : await measure('lan', toy)
  const wan = await measure('wan', toy)
  const rows = [...wan].map(([task, result]) => [task, lan?.get(task) ?? '–', result])
  return markdownTable([['Round trips (time)', '`lan`', '`wan`'], ...rows])
}

async function measure(profile: 'lan' | 'wan', toy: boolean): Promise<Results> {
  await using sites = await Datacenters.make({ profile, ack_timeout: '10s' })
  const rounds = toy ? 1 : 5
  const results: Results = new Map()
  // Heartbeats can add a round trip to a single count, so the median is shown.
  const count = async (task: string, times: number, act: (round: number) => Promise<unknown>) => {
    const [counts, durations] = [[] as number[], [] as number[]]
    for (let round = 0; round < times; round++) {
      const startMs = systemClock.monotonic()
      counts.push(await sites.toPostgres.countRoundTrips(() => act(round)))
      durations.push(systemClock.monotonic() - startMs)
    }
    results.set(task, `${median(counts)} (${Math.round(median(durations))} ms)`)
  }

  const near = await sites.start(0)
  await apply(near, guardedRoute(sites.group.upstream.url, burst + rounds))
  await count('A start', 1, () => sites.start(1))
  const far = sites.group.nodes[1] as NodeProcess
  const call = (key: number) => succeeds(far.call('/guarded', { headers: { apikey: `key-${key}` } }))
  await far.call('/guarded')
  await systemClock.sleep(toy ? 0 : quietMs)
  await count(`${burst} first requests at once, after a quiet time`, 1, () =>
    Promise.all(Array.from({ length: burst }, (_, key) => call(key))),
  )
  await count('A first request with key-auth and acl', rounds, (round) => call(burst + round))
  await count('An apply that creates 30 entities', rounds, (round) => apply(far, shops(round, 5)))
  await count('An apply that changes 10 of them', rounds, (round) => apply(far, shops(round, 1)))
  await count('An apply that changes nothing', rounds, (round) => apply(far, shops(round, 1)))
  await count('A single write', rounds, (round) =>
    succeeds(far.askGateway('POST', '/consumers', { username: `single-${round}` })),
  )
  return results
}

/** Ten services, each with a route and a plugin. */
function shops(round: number, retries: number): JsonObject {
  const names = Array.from({ length: 10 }, (_, i) => `shop-${round}-${i}`)
  return {
    services: names.map((name) => ({
      name,
      host: `${name}.example.com`,
      retries,
      routes: [{ name, paths: [`/${name}`] }],
      plugins: [{ name: 'key-auth' }],
    })),
  }
}
