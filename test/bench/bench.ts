// Runs one benchmark: `npm run bench -- <name> [--toy | --quick | --long] [--nodes 3] [--only cost]
// [--against ../other]`. Each benchmark is a file of that name in this folder, which exports `bench`. Its
// helpers are in a folder of the same name. `--toy` checks within seconds that a benchmark still works, but
// does not measure speed.
import { readdirSync } from 'node:fs'
import { removeServers } from '../support/datastore/postgres.ts'
import { exitWithUsage, numberOf, toolArgs } from '../support/tool-args.ts'

export interface BenchOptions {
  readonly toy: boolean
  /** Runs fewer rounds, in benchmarks that otherwise take most of an hour. */
  readonly quick?: boolean | undefined
  /** Adds the slow measurements, in benchmarks that have some. */
  readonly long?: boolean | undefined
  /** The cluster sizes to measure, in benchmarks that have several. Default: all. */
  readonly nodes?: number | undefined
  /** How long `soak` runs. */
  readonly minutes?: number | undefined
  /** The parts to run, in benchmarks that have several. Default: all. */
  readonly only?: readonly string[] | undefined
  /** Other checkouts to compare this one with, where a benchmark can. */
  readonly against?: readonly string[] | undefined
  /** Other proxies to compare with, where a benchmark can; default: all that are installed. */
  readonly peers?: readonly string[] | undefined
  /**
   * A directory for CPU profiles, which a benchmark then takes in place of its measurements, where it can.
   */
  readonly profile?: string | undefined
  /** A file for a chart in SVG, where a benchmark draws one. */
  readonly chart?: string | undefined
  /** Receives each result as soon as it is measured, in benchmarks that take long. */
  readonly report?: (line: string) => void
}

export interface Benchmark {
  /** Measures, and returns what to print. */
  bench(options: BenchOptions): Promise<string>
}

/** Names of all benchmarks. */
export function benchmarks(): string[] {
  const files = readdirSync(import.meta.dirname)
  return files.flatMap((file) => /^(?!bench\.|.*\.test\.)(.+)\.ts$/.exec(file)?.[1] ?? []).sort()
}

export async function runBenchmark(name: string, options: BenchOptions): Promise<string> {
  const { bench } = (await import(`./${name}.ts`)) as Benchmark
  return bench(options)
}

async function main(): Promise<void> {
  const report = (line: string) => process.stderr.write(`${line}\n`)
  const names = benchmarks()
  const usage = `npm run bench -- <${names.join('|')}> [--toy | --quick | --long] [--nodes N] [--minutes N] [--only PART,…] [--against CHECKOUT]… [--peers PROGRAM,…] [--profile DIRECTORY] [--chart FILE.svg]`
  const { values, positionals } = toolArgs(usage, {
    options: {
      toy: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      long: { type: 'boolean', default: false },
      nodes: { type: 'string' },
      minutes: { type: 'string' },
      only: { type: 'string' },
      against: { type: 'string', multiple: true },
      peers: { type: 'string' },
      profile: { type: 'string' },
      chart: { type: 'string' },
    },
    allowPositionals: true,
  })
  const name = positionals[0]
  if (name === undefined) exitWithUsage(usage, 'say which one')
  if (!names.includes(name)) exitWithUsage(usage, `no benchmark is called ${name}`)
  try {
    const [nodes, minutes] = (['nodes', 'minutes'] as const).map((option) => {
      const text = values[option]
      return text === undefined ? undefined : numberOf(usage, option, text)
    })
    const only = values.only?.split(',')
    const peers = values.peers?.split(',')
    process.stdout.write(`${await runBenchmark(name, { ...values, nodes, minutes, only, peers, report })}\n`)
  } finally {
    await removeServers()
  }
}

if (import.meta.main) await main()
