// Applies a file that changes nothing to nodes of several checkouts in turn, and compares them with the lower
// bound (floor.ts).
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { systemClock } from '../../../src/base/clock.ts'
import { durable, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { markdownTable, median } from '../../support/measure.ts'
import { bundleProgram } from '../../support/node/bundle.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { root } from '../../support/sources.ts'
import { childrenCpuMs, hasChild, usageOf } from '../../support/usage.ts'
import { until } from '../../support/wait.ts'

export interface Comparison {
  readonly text: string
  readonly entities: number
  /** Ratios refer to the first checkout. */
  readonly checkouts: readonly string[]
  readonly rounds: number
  readonly report: (line: string) => void
}

interface Stage extends Comparison {
  readonly server: TestServer
  readonly dir: string
  /** The path of the file that contains `text`. */
  readonly path: string
  readonly releases: AsyncDisposableStack
}

interface Contender {
  readonly name: string
  readonly postgresUrl: string
  /** Returns the seconds of `columns`. */
  readonly measure: () => Promise<number[]>
}

const columns = ['request, s', 'its CPU time, s', 'command, s']

export async function compareUnchanged(comparison: Comparison): Promise<string> {
  const { text, entities, checkouts, rounds, report } = comparison
  await using releases = new AsyncDisposableStack()
  const dir = await mkdtemp(join(tmpdir(), 'troop-bench-'))
  releases.defer(() => rm(dir, { recursive: true, force: true }))
  const path = join(dir, 'kong.yml')
  await writeFile(path, text)
  const server = await testServer({ ...durable, shared_buffers: '128MB' })
  releases.defer(() => server.remove())
  const stage = { ...comparison, server, dir, path, releases }
  const nodes: Contender[] = []
  for (const checkout of checkouts) nodes.push(await startNode(checkout, stage))
  const contenders = [...nodes, await prepareFloor(nodes[0] as Contender, stage)]

  const results = new Map(contenders.map((contender) => [contender, [] as number[][]]))
  for (let round = 0; round < rounds; round++) {
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      const figures = await contender.measure()
      results.get(contender)?.push(figures)
      report([contender.name, ...figures.map((seconds) => seconds.toFixed(2))].join('  '))
    }
  }
  const [first = []] = results.values()
  const rows = [...results].map(([{ name }, own]) => [name, ...columns.map((_, i) => cellOf(own, first, i))])
  return markdownTable([[`${entities} unchanged entities`, ...columns], ...rows])
}

/** Starts the bundle of a checkout on a database of its own, and creates the entities. */
async function startNode(checkout: string, stage: Stage): Promise<Contender> {
  const { server, dir, path, text, entities, releases } = stage
  const [program = ''] = Object.values(await bundleProgram(await mkdtemp(join(dir, 'bundle-')), checkout))
  const { host, port, user, password, database } = await server.database()
  const postgres = { host, port, user, password, database }
  const node = await NodeProcess.prepare(postgres, { postgres }, { checkout, program, env: envOf(stage) })
  releases.defer(() => node.remove())
  await node.launch()
  const command = () =>
    run(stage, [program, 'config', 'apply', path, '--tags', 'large', '--yes', '--admin', node.gatewayAdmin])
  const request = async () => {
    const files = [{ name: 'kong.yml', text }]
    const { body } = await node.askGateway('POST', '/config/apply', { files, tags: ['large'] })
    assert.deepEqual([body.outcome, body.keep], ['unchanged', entities])
  }
  await command()
  const measure = async () => {
    const beforeS = await cpuSecondsOf(node)
    const requestS = await secondsOf(request)
    const cpuS = (await cpuSecondsOf(node)) - beforeS
    return [requestS, cpuS, await secondsOf(command)]
  }
  const name = checkout === root ? 'this checkout' : checkout
  return { name, postgresUrl: `postgres://${user}:${password}@${host}:${port}/${database}`, measure }
}

async function prepareFloor({ postgresUrl }: Contender, stage: Stage): Promise<Contender> {
  const compare = async () => {
    const equal = await run(stage, [join(import.meta.dirname, 'floor.ts'), stage.path, postgresUrl])
    assert.equal(Number(equal), stage.entities)
  }
  // The first run fills the compile cache, as the creation does for the others.
  await compare()
  const measure = async () => {
    const beforeMs = await childrenCpuMs(process.pid)
    const seconds = await secondsOf(compare)
    return [seconds, ((await childrenCpuMs(process.pid)) - beforeMs) / 1000]
  }
  return { name: 'floor', postgresUrl, measure }
}

/** All programs get a new compile cache, and write nothing into a checkout. */
function envOf({ dir }: Stage): Record<string, string> {
  return { NODE_COMPILE_CACHE: join(dir, 'compiled') }
}

async function run(stage: Stage, args: readonly string[]): Promise<string> {
  const options = { env: { ...process.env, ...envOf(stage) }, maxBuffer: Number.POSITIVE_INFINITY }
  return (await promisify(execFile)(process.execPath, args, options)).stdout
}

/** The OS adds the CPU time of the child process that reads the file only after that process has exited. */
async function cpuSecondsOf({ pid }: NodeProcess): Promise<number> {
  await until(async () => !(await hasChild(pid)))
  return ((await usageOf(pid)).cpuMs + (await childrenCpuMs(pid))) / 1000
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = systemClock.monotonic()
  await work()
  return (systemClock.monotonic() - startMs) / 1000
}

/** Returns the median, the range, and the median of the ratios to the first contender in the same round. */
function cellOf(own: readonly number[][], first: readonly number[][], column: number): string {
  const values = own.flatMap((figures) => figures[column] ?? [])
  if (values.length === 0) return ''
  const ratio = median(values.map((value, round) => value / (first[round]?.[column] as number)))
  const range = `${Math.min(...values).toFixed(2)} to ${Math.max(...values).toFixed(2)}`
  return `${median(values).toFixed(2)} (${range}), × ${ratio.toFixed(2)}`
}
