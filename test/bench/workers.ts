// Whether a node uses all cores: `rate` by the number of workers, the `spread` of a few connections, and the
// shared `counter` of rate-limiting.
import { findProgram } from '../support/programs/program.ts'
import type { BenchOptions } from './bench.ts'
import { Cores } from './proxy/cores.ts'
import { measureCounter } from './workers/counter.ts'
import { measureRates } from './workers/rates.ts'
import { measureSpread } from './workers/spread.ts'

const parts: Readonly<Record<string, (options: BenchOptions) => Promise<string>>> = {
  async rate({ toy, quick }) {
    const nginx = findProgram('nginx')
    if (nginx === undefined) return 'needs nginx: nothing was measured'
    return measureRates(nginx, toy ? { warmUps: 0, rounds: 1 } : { warmUps: 20_000, rounds: quick ? 10 : 30 })
  },
  spread: ({ toy }) => measureSpread(toy ? 2 : 400),
  counter: ({ toy }) => measureCounter(toy ? 1000 : 1_000_000),
}

export async function bench(options: BenchOptions): Promise<string> {
  const tables = [new Cores().machine]
  for (const name of options.only ?? Object.keys(parts)) {
    const part = parts[name]
    if (part === undefined)
      throw new Error(`--only: expected ${Object.keys(parts).join(', ')}, got "${name}"`)
    tables.push(await part(options))
  }
  return tables.join('\n\n')
}
