// Links a thousand light followers (minimal data planes) to two real control planes. Measures what they cost,
// how long a write takes, and how soon all links reconnect. README.md describes the method.
import { mkdtemp, rm } from 'node:fs/promises'
import { availableParallelism, loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock, withTimeout } from '../../src/base/clock.ts'
import { p50p99, table } from '../support/measure.ts'
import { bundleProgram, troopProgram } from '../support/node/bundle.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { linkAddress } from '../support/node/planes.ts'
import type { BenchOptions } from './bench.ts'
import { type Stage, withStage } from './fleet/stage.ts'
import { Crowd } from './followers/crowd.ts'
import { loadHead, measureLoad } from './followers/load-meter.ts'

interface Plan {
  readonly followers: number
  /**
   * The time before a phase, in which the previous phase winds down and unused connections to Postgres close.
   */
  readonly settleMs: number
  readonly idleMs: number
  readonly writes: number
}

type Report = (line: string) => void

const full: Plan = { followers: 1000, settleMs: 65_000, idleMs: 60_000, writes: 100 }
const quickly: Plan = { ...full, settleMs: 15_000, idleMs: 20_000, writes: 30 }
const toySize: Plan = { followers: 4, settleMs: 0, idleMs: 1000, writes: 3 }

const controlPlanes = 2
/** Bounds each wait for all followers, however starved the machine is. */
const waitLimitMs = 600_000
/** The pause between two writes, so that followers do not batch them. */
const pauseMs = 200

export async function bench({ toy, quick, nodes, report = () => {} }: BenchOptions): Promise<string> {
  const usual = toy ? toySize : quick ? quickly : full
  const plan = { ...usual, followers: nodes ?? usual.followers }
  const machine = `${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)} before it began`
  const dir = await mkdtemp(join(tmpdir(), 'troop-followers-'))
  const crowd = new Crowd()
  try {
    const [program = troopProgram] = toy ? [] : Object.values(await bundleProgram(dir))
    const options = { size: controlPlanes, controlPlanes, how: { program } }
    const results = await withStage(options, async (stage) => {
      const link = { cluster_control_plane: stage.controlPlanes.map(linkAddress), ...stage.certificate }
      await crowd.load(plan.followers, { role: 'data_plane', ...link }, dir)
      await stage.createService()
      return runPhases(stage, crowd, plan, report)
    })
    return `${machine}\n\n${plan.followers} light followers, ${controlPlanes} control planes\n\n${results}`
  } finally {
    await crowd.stop()
    await rm(dir, { recursive: true, force: true })
  }
}

async function runPhases(stage: Stage, crowd: Crowd, plan: Plan, report: Report): Promise<string> {
  const rows = [['phase', ...loadHead]]
  const measure = async (name: string, phase: () => Promise<void>) => {
    const cells = await measureLoad(stage, crowd, phase)
    rows.push([name, ...cells])
    report(`${name}: ${cells.map((cell, i) => `${loadHead[i]} = ${cell}`).join('; ')}`)
  }
  const writer = new Writer(stage, plan.followers)

  await measure('all register at once', async () => {
    const late = () => new Error(`the followers have not started after ${waitLimitMs / 1000} s`)
    await withTimeout(systemClock, waitLimitMs, crowd.start(), late)
    await writer.untilComplete()
  })
  await systemClock.sleep(plan.settleMs)
  await measure('idle', () => systemClock.sleep(plan.idleMs))
  await measure('writes', () => writer.time(plan.writes))
  report(writer.summary)

  await measure('one control plane is killed', async () => {
    await stage.end(stage.nodes.slice(1), 'SIGKILL')
    await writer.untilComplete()
  })
  await stage.end(stage.nodes, 'SIGKILL')
  await measure('both start again', async () => {
    const { failures } = await stage.launch(stage.controlPlanes)
    if (failures.length > 0) throw new Error(`a control plane cannot start: ${failures[0]}`)
    await writer.untilComplete()
  })
  return `${table(rows)}\n\n${writer.summary}`
}

/** A write is complete if all followers and all running control planes have acknowledged it. */
class Writer {
  readonly #stage: Stage
  readonly #followers: number
  readonly #timesMs: number[] = []
  #incomplete = 0
  #routes = 0

  constructor(stage: Stage, followers: number) {
    this.#stage = stage
    this.#followers = followers
  }

  get summary(): string {
    const [p50, p99] = p50p99(this.#timesMs)
    const incomplete = `${this.#incomplete} of ${this.#timesMs.length} were incomplete`
    return `A write took ${p50} ms in the median and ${p99} ms at the p99 (goal: 1000); ${incomplete}.`
  }

  async time(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const sentMs = systemClock.monotonic()
      if (!(await this.#write())) this.#incomplete++
      this.#timesMs.push(systemClock.monotonic() - sentMs)
      await systemClock.sleep(pauseMs)
    }
  }

  async untilComplete(): Promise<void> {
    if (!(await this.#stage.eventually(() => this.#write(), waitLimitMs)))
      throw new Error(`no write was complete within ${waitLimitMs / 1000} s`)
  }

  /** Returns true if the write was complete. */
  async #write(): Promise<boolean> {
    const { nodes } = this.#stage
    const route = { paths: [`/route-${this.#routes++}`] }
    const { headers } = await this.#stage.write(
      nodes[0] as NodeProcess,
      'POST',
      '/services/shop/routes',
      route,
    )
    return Number.parseInt(String(headers['x-troop-applied']), 10) === this.#followers + nodes.length
  }
}
