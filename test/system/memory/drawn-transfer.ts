// Randomly generates the transfers of the mixed load: route, protocol, sizes, shape, framing, and the pace of
// both ends.
import type { Random } from '../../../src/base/random.ts'
import { between, pick, randomInteger } from '../../simulation/chance.ts'
import type { MixedRoute } from './mix.ts'
import { bodyOf, type Order, orderOf, textOf, untilReleased } from './payload.ts'
import { prompt, type Transfer } from './transfer.ts'

export interface Pace {
  readonly name: string
  readonly client?: NonNullable<Transfer['stop']>
  readonly service?: Order['pause']
  /** If this is undefined, the client aborts instead of pausing. */
  readonly ms?: number
}

export interface DrawnTransfer extends Omit<Transfer, 'pause'> {
  readonly route: string
  readonly pace: Pace
}

export const quick: Pace = { name: 'quick' }

/** These stay open until the load is at its peak. */
export const stalledPaces: readonly Pace[] = [
  { name: 'stalled upload', client: 'upload', ms: untilReleased },
  { name: 'stalled download', client: 'download', ms: untilReleased },
  { name: 'service does not read', service: 'request', ms: untilReleased },
  { name: 'service does not respond', service: 'head', ms: untilReleased },
  { name: 'service stalls its response', service: 'response', ms: untilReleased },
]

export const passingPaces: readonly Pace[] = [
  quick,
  quick,
  { name: 'slow upload', client: 'upload', ms: 1000 },
  { name: 'slow download', client: 'download', ms: 1000 },
  { name: 'slow service', service: 'drip', ms: 1500 },
  { name: 'aborted upload', client: 'upload' },
  { name: 'aborted download', client: 'download' },
]

/** The share of bodies up to each size. A body has 55 kB on average, and a transfer about 100 kB. */
const sizes = [
  { share: 0.1, bytesMax: 0 },
  { share: 0.25, bytesMax: 1000 },
  { share: 0.5, bytesMax: 30_000 },
  { share: 0.13, bytesMax: 300_000 },
  { share: 0.016, bytesMax: 1_000_000 },
  { share: 0.004, bytesMax: 6_000_000 },
]

/** TLS handshakes cost the most CPU time, so few requests have one of their own. */
const protocols = [
  { share: 0.55, protocol: 'http2' },
  { share: 0.25, protocol: 'http' },
  { share: 0.1, protocol: 'keep-alive' },
  { share: 0.1, protocol: 'https' },
] as const

/** The share of transfers with each size of filler. Parsing the largest takes more than 100 MB. */
const fillers = [
  { share: 0.97, bytes: 0 },
  { share: 0.02, bytes: 30_000 },
  { share: 0.007, bytes: 600_000 },
  { share: 0.003, bytes: 6_000_000 },
]

const largeHeadersShare = 0.1

/**
 * @param offset  must differ for each transfer, since it identifies the transfer's instructions (`Order`) at
 *   the service
 */
export function drawTransfer(random: Random, route: MixedRoute, pace: Pace, offset: number): DrawnTransfer {
  const isGet = route.takesGet && pace.client !== 'upload' && pace.service !== 'request' && flip(random)
  const requestBytes = isGet ? 0 : drawBytes(random, route)
  const order = orderOf({
    offset,
    requestBytes,
    responseBytes: route.echoes ? requestBytes : drawBytes(random, route),
    hasLength: flip(random),
    // gRPC's messages have no field for the filler.
    fillerBytes: route.url || route.bytesMax ? 0 : byShare(random, fillers).bytes,
    shape: flip(random) ? 'wide' : 'deep',
    ...(pace.service && { pause: pace.service, pauseMs: pace.ms ?? 0 }),
  })
  const body = isGet ? [] : (route.body?.(order) ?? bodyOf(order, 'requestBytes', prompt))
  return {
    route: route.name,
    pace,
    order,
    body,
    protocol: route.protocol ?? byShare(random, protocols).protocol,
    path: `/${route.name}/${route.path ?? ''}`,
    headers: { ...drawPadding(random), ...route.headers?.(body, order) },
    isChunked: flip(random),
    stop: pace.client,
  }
}

export function drawRoute(random: Random, routes: readonly MixedRoute[]): MixedRoute {
  return pick(
    random,
    routes.flatMap((route) => Array<MixedRoute>(route.weight ?? 1).fill(route)),
  )
}

function drawBytes(random: Random, { bytesMax = Infinity }: MixedRoute): number {
  const size = byShare(random, sizes)
  const bytesMin = sizes[sizes.indexOf(size) - 1]?.bytesMax ?? 0
  return Math.min(bytesMax, Math.round(between(random, bytesMin, size.bytesMax)))
}

function drawPadding(random: Random): Record<string, string> {
  const count = random.fraction() < largeHeadersShare ? 1 + randomInteger(random, 3) : 0
  const drawValue = () => textOf(randomInteger(random, 10_000), 7000).toString()
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`x-padding-${i}`, drawValue()]))
}

function byShare<T extends { readonly share: number }>(random: Random, choices: readonly T[]): T {
  let rest = random.fraction()
  for (const choice of choices) {
    rest -= choice.share
    if (rest < 0) return choice
  }
  return choices[0] as T
}

function flip(random: Random): boolean {
  return random.fraction() < 0.5
}
