// What a sick service or a crowd does to a node with one worker, beside nginx and HAProxy with the same limit
// of connections. README.md in this folder describes the method.
import { resolve } from 'node:path'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { measureCrowd } from './overload/crowd.ts'
import { measureNeighbour } from './overload/neighbour.ts'
import { contendersOf } from './overload/proxies.ts'
import { startServices } from './overload/services.ts'
import { Cores } from './proxy/cores.ts'

const plans = {
  toy: { rounds: 1, neighbourS: 2, crowdS: 3 },
  quick: { rounds: 1, neighbourS: 8, crowdS: 15 },
  full: { rounds: 3, neighbourS: 8, crowdS: 60 },
}

export async function bench(options: BenchOptions): Promise<string> {
  if (findProgram('wrk') === undefined) return 'needs wrk: nothing was measured'
  const { only = ['neighbour', 'crowd'], peers, against = [] } = options
  const { rounds, neighbourS, crowdS } = options.toy ? plans.toy : options.quick ? plans.quick : plans.full
  await using releases = new AsyncDisposableStack()
  const cores = new Cores()
  // The services and the clients inherit this core.
  await cores.pin(process.pid, 'others')
  const stage = { cores, services: await startServices(releases) }
  const contenders = contendersOf(stage, peers, [...against.map((checkout) => resolve(checkout)), root])
  const parts = [cores.machine]
  if (only.includes('neighbour')) parts.push(await measureNeighbour(contenders, rounds, neighbourS))
  if (only.includes('crowd')) parts.push(await measureCrowd(contenders, crowdS))
  return parts.join('\n\n')
}
