// The load on one gateway, and the CPU time that it costs there.
import { systemClock } from '../../../src/base/clock.ts'
import { Client } from '../everyday/client.ts'
import { browsing } from '../everyday/traffic.ts'
import type { Gateway } from './gateways.ts'
import { type Auth, methods } from './population.ts'

export interface Load {
  readonly gateway: Gateway
  readonly auth: Auth
  readonly nextCaller: () => number
  /** The number of connections. */
  readonly atOnce: number
}

/** The CPU time of one request, in microseconds. */
export interface Cost {
  readonly nodeUs: number
  readonly postgresUs: number
  readonly requestsPerS: number
}

/** Each use has new connections, since a gateway closes those that idle while another one warms up. */
async function withClient<T>(load: Load, use: (client: Client) => Promise<T>): Promise<T> {
  const { gateway, auth, nextCaller, atOnce } = load
  // The headers of a browser would add to the cached request, and so lower each ratio.
  const exchange = {
    ...browsing,
    headers: {},
    nextCredential: () => methods[auth].credentialOf(nextCaller()),
  }
  const client = await Client.connectPlain(gateway.port, exchange, atOnce)
  return use(client).finally(() => client.close())
}

export function warmUp(load: Load, requests: number): Promise<void> {
  return withClient(load, (client) => client.repeat(requests))
}

/** The CPU time spans all measurement slices, so it includes the garbage collections between them. */
export async function measureInTurns(
  loads: readonly Load[],
  rounds: number,
  turnMs: number,
): Promise<Cost[]> {
  const meters = []
  for (const load of loads) meters.push({ load, before: await load.gateway.cpu(), requests: 0, wallMs: 0 })
  for (let round = 0; round < rounds; round++)
    for (const meter of meters) {
      const startMs = systemClock.monotonic()
      meter.requests += await withClient(meter.load, (client) => client.saturate(turnMs))
      meter.wallMs += systemClock.monotonic() - startMs
    }
  return Promise.all(
    meters.map(async ({ load, before, requests, wallMs }) => {
      const after = await load.gateway.cpu()
      return {
        nodeUs: (1000 * (after.nodeMs - before.nodeMs)) / requests,
        postgresUs: (1000 * (after.postgresMs - before.postgresMs)) / requests,
        requestsPerS: (1000 * requests) / wallMs,
      }
    }),
  )
}

export function totalUsOf({ nodeUs, postgresUs }: Cost): number {
  return nodeUs + postgresUs
}
