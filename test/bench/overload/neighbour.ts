// What a healthy route loses while another service has twice as many clients as the proxy has connections.
import { inMs, markdownTable, quantile } from '../../support/measure.ts'
import { type Probed, probe } from './probe.ts'
import type { Contender } from './proxies.ts'
import { type Fault, faultNames, startSickClients } from './sick-clients.ts'
import { countSuccesses } from './successes.ts'

const connections = 300
const sickClients = 2 * connections

/** A node compiles its code during this time, first for kept connections and then for new ones. */
const warmUpS = 3

export async function measureNeighbour(
  contenders: readonly Contender[],
  rounds: number,
  seconds: number,
): Promise<string> {
  const rows = [['The other service', 'Proxy', 'Requests', 'Lost', 'p99, ms', 'Usual p99, ms', 'Ratio']]
  for (const fault of faultNames)
    for (const contender of contenders)
      rows.push([fault, contender.name, ...(await cellsOf(contender, fault, rounds, seconds))])
  return markdownTable(rows)
}

/** Calm and troubled phases take turns, so that a machine whose speed drifts affects both. */
async function cellsOf(contender: Contender, fault: Fault, rounds: number, seconds: number) {
  await using releases = new AsyncDisposableStack()
  const { port } = await contender.start({ connections }, releases)
  await countSuccesses(port, '/healthy', 10, warmUpS)
  await probe(port, warmUpS)
  const calm: Probed[] = []
  const troubled: Probed[] = []
  for (let round = 0; round < rounds; round++) {
    calm.push(await probe(port, seconds))
    await using _clients = await startSickClients(port, fault, sickClients)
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
