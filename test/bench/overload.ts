// Measures how an unhealthy service or too many clients affect a node with one worker, compared with nginx
// and HAProxy with the same limit of connections. README.md in this folder describes the method.
import { resolve } from 'node:path'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { Cores } from './everyday/cores.ts'
import { type BusyPlan, measureBusy } from './overload/busy.ts'
import { type CrowdPlan, measureCrowd } from './overload/crowd.ts'
import { measureNeighbour, type NeighbourPlan } from './overload/neighbour.ts'
import { contendersOf } from './overload/proxies.ts'
import { startServices } from './overload/services.ts'
import { faultNames } from './overload/sick-clients.ts'

const neighbour: NeighbourPlan = { connections: 300, faults: faultNames, warmUpS: 3, rounds: 3, seconds: 8 }
const crowd: CrowdPlan = { connections: 500, warmUpS: 6, fittingS: 6, probeS: 3, seconds: 60 }
const busy: BusyPlan = { clients: 500, warmUpS: 8, seconds: 12 }

const plans = {
  toy: {
    neighbour: { connections: 20, faults: faultNames.slice(-1), warmUpS: 0, rounds: 1, seconds: 0.5 },
    // A shorter run of wrk covers no full second.
    crowd: { connections: 10, warmUpS: 0, fittingS: 2, probeS: 0.2, seconds: 2 },
    busy: { clients: 10, warmUpS: 0, seconds: 2 },
  },
  quick: { neighbour: { ...neighbour, rounds: 1 }, crowd: { ...crowd, seconds: 15 }, busy },
  full: { neighbour, crowd, busy },
}

export async function bench(options: BenchOptions): Promise<string> {
  if (findProgram('wrk') === undefined) return 'needs wrk: nothing was measured'
  const { only = ['neighbour', 'crowd', 'busy'], peers, against = [] } = options
  const plan = options.toy ? plans.toy : options.quick ? plans.quick : plans.full
  await using releases = new AsyncDisposableStack()
  const cores = new Cores(options.toy)
  // The services and the clients inherit this core.
  await cores.pin(process.pid, 'others')
  const stage = { cores, services: await startServices(releases) }
  const contenders = contendersOf(stage, peers, [...against.map((checkout) => resolve(checkout)), root])
  const parts = [cores.machine]
  if (only.includes('neighbour')) parts.push(await measureNeighbour(contenders, plan.neighbour))
  const loaded = options.toy ? contenders.slice(-1) : contenders
  if (only.includes('crowd')) parts.push(await measureCrowd(loaded, plan.crowd))
  if (only.includes('busy')) parts.push(await measureBusy(loaded, plan.busy))
  return parts.join('\n\n')
}
