// Measures how much a healthy route suffers while another service has twice as many clients as the proxy has
// connections.
import { inMs, markdownTable, quantile } from '../../support/measure.ts'
import { type Probed, probe } from './probe.ts'
import type { Contender } from './proxies.ts'
import { type Fault, startSickClients } from './sick-clients.ts'
import { countSuccesses } from './successes.ts'

export interface NeighbourPlan {
  readonly connections: number
  readonly faults: readonly Fault[]
  /** A node compiles its code during this time, first for keep-alive connections and then for new ones. */
  readonly warmUpS: number
  readonly rounds: number
  /** The duration of each phase. */
  readonly seconds: number
}

export async function measureNeighbour(
  contenders: readonly Contender[],
  plan: NeighbourPlan,
): Promise<string> {
  const rows = [['The other service', 'Proxy', 'Requests', 'Lost', 'p99, ms', 'Usual p99, ms', 'Ratio']]
  for (const fault of plan.faults)
    for (const contender of contenders)
      rows.push([fault, contender.name, ...(await cellsOf(contender, fault, plan))])
  return markdownTable(rows)
}

/** Phases with and without the fault alternate, so that a drift in the machine's speed affects both. */
async function cellsOf(contender: Contender, fault: Fault, plan: NeighbourPlan) {
  const { connections, warmUpS, rounds, seconds } = plan
  await using releases = new AsyncDisposableStack()
  const { port } = await contender.start({ connections }, releases)
  if (warmUpS > 0) await countSuccesses(port, '/healthy', 10, warmUpS)
  await probe(port, warmUpS)
  const calm: Probed[] = []
  const troubled: Probed[] = []
  for (let round = 0; round < rounds; round++) {
    calm.push(await probe(port, seconds))
    await using _clients = await startSickClients(port, fault, 2 * connections)
    troubled.push(await probe(port, seconds))
  }
  const [usualMs, p99Ms] = [p99Of(calm), p99Of(troubled)]
  const lost = troubled.reduce((sum, one) => sum + one.lost, 0)
  const shown = (value: number, text: string) => (Number.isFinite(value) ? text : 'lost')
  return [
    `${troubled.flatMap(({ tookMs }) => tookMs).length}`,
    `${lost}`,
    shown(p99Ms, inMs(p99Ms)),
    shown(usualMs, inMs(usualMs)),
    shown(p99Ms, (p99Ms / usualMs).toFixed(1)),
  ]
}

function p99Of(phases: readonly Probed[]): number {
  const tookMs = phases.flatMap((phase) => phase.tookMs)
  return quantile(tookMs, 0.99)
}
