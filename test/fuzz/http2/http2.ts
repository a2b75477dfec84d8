// `npm run fuzz -- http2 --minutes 60`: compares Troop's HTTP/2 with node:http2 until the time is up or a
// check fails. Default 5 minutes. Each case has a seed of its own, so `--seed N --cases 1` replays it.
import { inspect } from 'node:util'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { randomFor, randomInteger } from '../../simulation/chance.ts'
import { numberOf, toolArgs } from '../../support/tool-args.ts'
import { tryDialogue } from './dialogue-trial.ts'
import { tryGrowth } from './growth-trial.ts'
import { tryInput } from './input-trial.ts'
import { oneIn } from './messages.ts'

export interface Report {
  cases: number
  /** Streams by outcome. */
  readonly counts: Record<string, number>
  finding?: string
}

const usage = 'npm run fuzz -- http2 [--minutes N] [--cases N] [--seed N]'

/** These trials take longer, so they get fewer seeds. */
const dialogueEvery = 20
const growthEvery = 20_000

export async function fuzzHttp2(args: string[]): Promise<boolean> {
  const { values } = toolArgs(usage, {
    args,
    options: { minutes: { type: 'string' }, cases: { type: 'string' }, seed: { type: 'string' } },
  })
  const option = (name: keyof typeof values) =>
    values[name] === undefined ? undefined : numberOf(usage, name, values[name])
  const seed = option('seed') ?? randomInteger(systemRandom, 2 ** 31)
  const minutes = option('minutes') ?? (values.cases === undefined ? 5 : Infinity)
  const from = systemClock.monotonic()
  process.stdout.write(`from seed ${seed}\n`)
  const { cases, counts, finding } = await runCases(
    seed,
    option('cases') ?? Infinity,
    from + minutes * 60_000,
  )
  const lines = Object.keys(counts)
    .sort()
    .map((outcome) => `${String(counts[outcome]).padStart(9)}  ${outcome}`)
  const seconds = (systemClock.monotonic() - from) / 1000
  process.stdout.write(
    `${[...lines, `${cases} cases in ${seconds.toFixed(0)} s: ${finding ?? 'no finding'}`].join('\n')}\n`,
  )
  return finding === undefined
}

/**
 * Stops at the first discrepancy.
 * @param end  in ms on the monotonic clock
 */
export async function runCases(firstSeed: number, casesMax: number, end = Infinity): Promise<Report> {
  const report: Report = { cases: 0, counts: {} }
  while (!report.finding && report.cases < casesMax && systemClock.monotonic() < end) {
    const seed = firstSeed + report.cases++
    try {
      for (const outcome of await runCase(seed)) report.counts[outcome] = (report.counts[outcome] ?? 0) + 1
    } catch (error) {
      const text = inspect(error, { depth: 6, maxStringLength: 160, breakLength: 160 })
      report.finding = `${text}\nreplay: npm run fuzz -- http2 --seed ${seed} --cases 1`
    }
  }
  return report
}

async function runCase(seed: number): Promise<string[]> {
  const random = randomFor(seed, 'http2')
  const trial = seed % growthEvery === 0 ? tryGrowth : seed % dialogueEvery === 0 ? tryDialogue : tryInput
  return trial(random, oneIn(random, 3) ? 'client' : 'server')
}
