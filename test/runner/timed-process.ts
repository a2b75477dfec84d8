// Runs a program, and measures its processor time together with that of the servers and commands that it
// starts.
import { spawn } from 'node:child_process'
import { addAbortListener, once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { sendSignal } from '../../src/base/os/process.ts'
import { root } from '../support/sources.ts'
import { resultsDescriptor, type TestResult } from './job-reporter.ts'

export interface Outcome {
  readonly code: number | null
  /** Standard output and standard error. */
  readonly output: string
  readonly seconds: number
  /** Excludes the processes that outlive their parent, such as a node that `troop start` has left running. */
  readonly cpuSeconds: number
}

export interface RunOptions {
  /** Default: the root of the checkout. */
  readonly cwd?: string
  /** Kills the program together with the processes that it has started. */
  readonly signal?: AbortSignal
}

/** Node does not report the processor time of a child, but the shell's `times` does. */
const script = '"$@" 2>&1; code=$?; times >&2; exit $code'

/** The process groups of the programs that run. */
const groups = new Set<number>()

/** The programs have sessions of their own, so a Ctrl-C in the terminal does not reach them. */
export function signalAll(signal: NodeJS.Signals): void {
  for (const group of groups) sendSignal(-group, signal)
}

export async function runTimed(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  onResult: (result: TestResult) => void = () => {},
  { cwd = root, signal }: RunOptions = {},
): Promise<Outcome> {
  const startedAtMs = performance.now()
  const child = spawn('sh', ['-c', script, 'sh', ...words], {
    cwd,
    env,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    // Linux can share the cores by session (autogroup), and a browser and each process of Postgres have their
    // own. In one session, the nodes of all tests would get a single share together.
    detached: true,
  })
  groups.add(child.pid as number)
  using _killer = signal && addAbortListener(signal, () => sendSignal(-(child.pid as number), 'SIGKILL'))
  const results = createInterface(child.stdio[resultsDescriptor] as Readable)
  results.on('line', (line) => onResult(JSON.parse(line)))
  const [output, times, [code]] = await Promise.all([
    text(child.stdout as Readable),
    text(child.stderr as Readable),
    once(child, 'close'),
  ])
  groups.delete(child.pid as number)
  return { code, output, seconds: (performance.now() - startedAtMs) / 1000, cpuSeconds: sumOf(times) }
}

/** @param times  for example `0m0.01s 0m0.00s\n1m2.50s 0m3.20s`, with a comma in some locales */
function sumOf(times: string): number {
  return [...times.replaceAll(',', '.').matchAll(/(\d+)m([\d.]+)s/g)].reduce(
    (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
    0,
  )
}
