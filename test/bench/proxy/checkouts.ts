// What a request costs this checkout beside another one: a node of each, with one worker, asked in turns on
// the same core.
import { access, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import { markdownTable, median, medianInterval } from '../../support/measure.ts'
import { root } from '../../support/sources.ts'
import { startUpstream } from './answering.ts'
import { type Shape, takeTurn } from './comparison.ts'
import { Cores } from './cores.ts'
import { type CertificateFiles, writeCertificate } from './rivals.ts'
import { type Contender, configure, contenderOf, type PluginSet, startNode } from './stage.ts'

export interface CheckoutOptions {
  readonly nginx: string
  /** The other checkout, with its packages installed. */
  readonly against: string
  readonly rounds: number
  /** How many kinds of requests; default: all. */
  readonly cases?: number
  readonly report: (line: string) => void
}

/** Many short turns tell more than a few long ones. */
const turnSeconds = 1
const startsMax = 10

const smallest = { name: 'warm-up', ending: '/128b' }

/** `route`: through a route and a service of this checkout, beside an API of the other. */
const cases: readonly (readonly [PluginSet | 'route', Shape])[] = [
  ['plain', { name: 'GET, no plugin', ending: '/128b' }],
  ['plain', { name: 'POST of 10 KiB, no plugin', ending: '/swallow', bodyBytes: 10 * 1024 }],
  ['plain', { name: 'HTTPS, GET, no plugin', ending: '/128b', tls: true }],
  ['key-auth, rate-limiting, file-log', { name: 'GET, three plugins', ending: '/128b' }],
  ['route', { name: 'GET, route beside API', ending: '/128b' }],
]

export async function compareCheckouts(options: CheckoutOptions): Promise<string> {
  const { nginx, rounds, report } = options
  const against = resolve(options.against)
  await access(join(against, 'node_modules')).catch(() => {
    throw new Error(`--against ${against}: no checkout with its packages; run "npm run setup" in it`)
  })
  await using releases = new AsyncDisposableStack()
  const cores = new Cores()
  const dir = await mkdtemp(join(tmpdir(), 'troop-bench-'))
  releases.defer(() => rm(dir, { recursive: true }))
  const files = await writeCertificate(dir)
  const upstream = await startUpstream(nginx)
  releases.defer(() => upstream.stop())
  await cores.pin(upstream.pid, 'others')
  const place = { files, cores, upstreamUrl: upstream.url, log: join(dir, 'requests.log') }

  const chosen = cases.slice(0, options.cases)
  const costs = chosen.map((): [number, number][] => [])
  // Two starts of one checkout can differ by 15 %, so several of them share the rounds.
  const starts = Math.min(startsMax, rounds)
  for (let start = 0; start < starts; start++) {
    await using nodes = new AsyncDisposableStack()
    const [ours, theirs] = [await startOne(root, place, nodes), await startOne(against, place, nodes)]
    for (const [i, [set, shape]] of chosen.entries()) {
      const pair =
        set === 'route'
          ? ([await startWithRoute(place, nodes), theirs('plain')] as const)
          : ([ours(set), theirs(set)] as const)
      // The first round only warms up. Each second one begins with the other node: what drifts meets both
      // alike.
      for (let round = 0; round <= Math.ceil(rounds / starts); round++) {
        const cost: [number, number] = [0, 0]
        for (const side of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
          cost[side] = (await takeTurn(cores, shape, pair[side], turnSeconds)).cpuUs
        }
        if (round > 0) costs[i]?.push(cost)
        report(`${shape.name}: ${cost.map((us) => us.toFixed(1)).join(' and ')} µs`)
      }
    }
  }
  const rows = chosen.map(([, { name }], i) => [name, ...cellsOf(costs[i] ?? [])])
  const head = ['request', 'this checkout', 'the other', 'ratio', '95 % interval', 'rounds']
  return `${cores.machine}\n\n${markdownTable([head, ...rows])}`
}

interface Place {
  readonly files: CertificateFiles
  readonly cores: Cores
  readonly upstreamUrl: string
  readonly log: string
}

async function startOne(
  checkout: string,
  { files, cores, upstreamUrl, log }: Place,
  releases: AsyncDisposableStack,
): Promise<(set: PluginSet) => Contender> {
  const node = await startNode({ files, cores, releases, checkout })
  await configure(node, upstreamUrl, log)
  return (set) => contenderOf(node, set, 'fast')
}

/** On a node without APIs, which would be matched as well. */
async function startWithRoute(
  { files, cores, upstreamUrl }: Place,
  releases: AsyncDisposableStack,
): Promise<Contender> {
  const node = await startNode({ files, cores, releases })
  const write = async (path: string, body: JsonObject) => {
    const { status, text } = await node.askGateway('POST', path, body)
    if (status !== 201) throw new Error(`POST ${path}: ${status} ${text}`)
  }
  await write('/services', { name: 'plain', url: upstreamUrl })
  await write('/services/plain/routes', { paths: ['/plain'], strip_path: false })
  const contender = contenderOf(node, 'plain', 'fast')
  // The other node is warm from the cases before.
  await takeTurn(cores, smallest, contender, 4 * turnSeconds)
  return contender
}

function cellsOf(costs: readonly (readonly [number, number])[]): string[] {
  const ratios = costs.map(([own, other]) => own / other)
  const [low, high] = medianInterval(ratios)
  const middle = ([0, 1] as const).map((side) => `${median(costs.map((cost) => cost[side])).toFixed(1)} µs`)
  return [
    ...middle,
    median(ratios).toFixed(3),
    `${low.toFixed(3)} – ${high.toFixed(3)}`,
    String(costs.length),
  ]
}
