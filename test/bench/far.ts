// Two datacenters 80 ms apart, with Postgres in the first: the round trips to Postgres that a node in the second waits for.
import { stringify } from 'yaml'
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node-group.ts'
import { type Answer, NodeProcess } from '../support/node-process.ts'
import { TcpProxy } from '../support/tcp-proxy.ts'
import type { BenchOptions } from './bench.ts'

const roundTripMs = 80

/** Longer than the time after which unused connections close. The node also fills its copy meanwhile. */
const quietMs = 13_000

/** Requests that arrive together after the quiet time. */
const burst = 3

/** By task: round trips in a row, and milliseconds. */
type Results = Map<string, string>

export async function bench({ toy }: BenchOptions): Promise<string> {
  const [lan, wan] = [await measure('lan', toy), await measure('wan', toy)]
  const rows = [...lan].map(([task, result]) => [task, result, wan.get(task) ?? ''])
  return markdownTable([['Round trips (time)', '`lan`', '`wan`'], ...rows])
}

async function measure(profile: 'lan' | 'wan', toy: boolean): Promise<Results> {
  await using sites = await Datacenters.make(profile)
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

/** One node in each datacenter. They reach each other through relays, and the second reaches Postgres through one. */
class Datacenters {
  readonly group: NodeGroup
  readonly toPostgres: TcpProxy
  readonly #profile: string
  readonly #relays: TcpProxy[] = []

  private constructor(group: NodeGroup, toPostgres: TcpProxy, profile: string) {
    this.group = group
    this.toPostgres = this.#delay(toPostgres)
    this.#profile = profile
  }

  static async make(profile: string): Promise<Datacenters> {
    const group = await NodeGroup.make()
    return new Datacenters(group, await TcpProxy.to(group.database.host, group.database.port), profile)
  }

  async start(datacenter: 0 | 1): Promise<NodeProcess> {
    const listening = Promise.withResolvers<number>()
    const relay = this.#delay(await TcpProxy.to('127.0.0.1', listening.promise))
    const { database } = this.group
    const address =
      datacenter === 0 ? database : { ...database, host: '127.0.0.1', port: this.toPostgres.port }
    const cluster = { profile: this.#profile, ack_timeout: '10s', advertise: `127.0.0.1:${relay.port}` }
    const node = await NodeProcess.start(address, { cluster })
    this.group.nodes.push(node)
    listening.resolve(Number(node.clusterAddress.split(':')[1]))
    return node
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#relays.map((relay) => relay.stop()))
    await this.group.remove()
  }

  #delay(relay: TcpProxy): TcpProxy {
    relay.delayMs = roundTripMs / 2
    this.#relays.push(relay)
    return relay
  }
}

function apply(node: NodeProcess, file: JsonObject): Promise<void> {
  const text = stringify({ _format_version: '3.0', ...file })
  return succeeds(node.askGateway('POST', '/config/apply', { files: [{ name: 'kong.yml', text }] }))
}

async function succeeds(asked: Promise<Answer>): Promise<void> {
  const { status, text } = await asked
  if (status >= 300) throw new Error(`answered with ${status}: ${text}`)
}

function guardedRoute(url: string, consumers: number): JsonObject {
  const plugins = [{ name: 'key-auth' }, { name: 'acl', config: { allow: ['staff'] } }]
  return {
    services: [{ name: 'guarded', url, routes: [{ name: 'guarded', paths: ['/guarded'] }], plugins }],
    consumers: Array.from({ length: consumers }, (_, i) => ({
      username: `caller-${i}`,
      keyauth_credentials: [{ key: `key-${i}` }],
      acls: [{ group: 'staff' }],
    })),
  }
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
