// A node with default settings under a memory limit, and what the kernel and its metrics report about it.
//
// The node runs from the bundle in a control group, which requires root. Clients and services run outside the
// group, with the segment and buffer sizes of a real network. cgroups v1 does not charge socket buffers
// against the limit, so the tests configure it to count them, and the node then budgets for them as under
// cgroups v2. TEST_FREE_SOCKETS=1 leaves them uncounted.
//
// TEST_RELEASE chooses the commit of the node: b4c05d60 is 0.7.0, which fails. TEST_CHECKOUT runs a node from
// another directory. To check the tests themselves, TEST_UNLIMITED=1 removes the limit, and TEST_LOAD=0.05
// scales the load.
import { once } from 'node:events'
import { chmod, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir, totalmem } from 'node:os'
import { join, resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { bundleProgram, sourceProgram, troopProgram } from '../../support/node/bundle.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { type GroupUse, MemoryGroup } from '../../support/node/memory-limit.ts'
import {
  type DatastoreAddress,
  type Launch,
  NodeProcess,
  patientPostgres,
} from '../../support/node/node-process.ts'
import { checkOutRelease } from '../../support/node/released-checkout.ts'
import { root } from '../../support/sources.ts'
import { measuredRoute, scrape } from './scrapes.ts'

export interface Size {
  readonly limitMb: number
  readonly workers: number
  /** True for `KONG_DATABASE=off`, which runs the embedded Postgres within the limit. */
  readonly isDbless?: boolean
}

/** The sizes that the manual recommends. */
export const sizes: readonly Size[] = [false, true].flatMap((isDbless) => [
  { limitMb: 256, workers: 1, isDbless },
  { limitMb: 512, workers: 2, isDbless },
])

export function describeSize({ limitMb, isDbless }: Size): string {
  return `${limitMb} MB ${isDbless ? 'without a database' : 'with Postgres'}`
}

export const isLimited = !process.env.TEST_UNLIMITED

const countsSockets = !process.env.TEST_FREE_SOCKETS

/** Scales the number of clients and requests. */
export const loadShare = Number(process.env.TEST_LOAD ?? 1)

/**
 * Returns the program of TEST_RELEASE, TEST_CHECKOUT or this checkout. It is a bundle, as in the package,
 * since a node that runs the sources needs more memory.
 */
export async function programUnderTest(
  context: Mocha.Context,
  releases: AsyncDisposableStack,
): Promise<Launch> {
  const { TEST_RELEASE: commit, TEST_CHECKOUT: checkout } = process.env
  if (commit)
    return { checkout: releases.adopt(await checkOutRelease(context, commit), (one) => one.remove()).dir }
  if (!checkout && troopProgram !== sourceProgram) return {}
  const dir = await mkdtemp(join(tmpdir(), 'troop-bundle-'))
  releases.defer(() => rm(dir, { recursive: true, force: true }))
  await bundleProgram(dir, resolve(checkout ?? root))
  return { checkout: dir }
}

const noDatabase = { host: '', port: 0, user: '', password: '', database: '' }
const dbless = { kong_env: true, admin_ssl_listen: 'off', postgres: patientPostgres }

async function emptyDatabase(releases: AsyncDisposableStack): Promise<DatastoreAddress> {
  const database = releases.adopt(await testDatabase(), (one) => one.drop())
  // Another version has other migrations.
  await database.query('drop schema public cascade; create schema public')
  return database
}

export class LimitedNode {
  readonly process: NodeProcess
  readonly group: MemoryGroup
  readonly #sampler: Worker

  private constructor(process: NodeProcess, group: MemoryGroup, sampler: Worker) {
    this.process = process
    this.group = group
    this.#sampler = sampler
  }

  static async start(
    program: Launch,
    { limitMb, workers, isDbless }: Size,
    releases: AsyncDisposableStack,
    settings: JsonObject = {},
  ): Promise<LimitedNode> {
    const database = isDbless ? noDatabase : await emptyDatabase(releases)
    // A node ignores a limit above the memory of its machine.
    const group = await MemoryGroup.make(isLimited ? limitMb * 2 ** 20 : 2 * totalmem(), releases)
    if (countsSockets) await group.countSockets()
    const env = { ...program.env, ...(isDbless && { KONG_DATABASE: 'off' }) }
    const how = { ...program, through: group.through, env }
    const process = await NodeProcess.prepare(
      database,
      { workers, ...(isDbless && dbless), ...settings },
      how,
    )
    releases.defer(() => process.remove())
    releases.defer(async () => {
      process.signal('SIGKILL')
      await group.killAll()
    })
    // The embedded Postgres runs under another account than root.
    await chmod(process.dir, 0o755)
    return LimitedNode.launch(process, group, releases)
  }

  /** @param process  a node that is prepared to run in `group` */
  static async launch(
    process: NodeProcess,
    group: MemoryGroup,
    releases: AsyncDisposableStack,
  ): Promise<LimitedNode> {
    await process.launch()
    const sampler = new Worker(join(import.meta.dirname, 'peak-sampler.ts'), { workerData: group.dir })
    return new LimitedNode(process, group, releases.use(sampler))
  }

  get isKilled(): boolean {
    return this.group.kills > 0
  }

  /** Returns the highest sample of each kind. The samples may be from different moments. */
  async peak(): Promise<string> {
    const kinds = Object.entries(await this.peakUse()).map(
      ([kind, bytes]) => `${kind} ${Math.round(bytes / 2 ** 20)}`,
    )
    return `peak MB: ${kinds.join(', ')}`
  }

  async peakUse(): Promise<GroupUse> {
    this.#sampler.postMessage('peak')
    return (await once(this.#sampler, 'message'))[0]
  }

  /** Adds a service with one route, both named after the path. */
  async addRoute(name: string, url: string, fields: JsonObject = {}): Promise<void> {
    await this.add('/services', { name, url })
    await this.add(`/services/${name}/routes`, { name, paths: [`/${name}/`], ...fields })
  }

  async add(path: string, entity: JsonObject): Promise<void> {
    const { status, text } = await this.process.askGateway('POST', path, entity)
    expect(status, `POST ${path}: ${text}`).to.equal(201)
  }

  /** Leaves out the series of the measured routes, which take seconds to parse. */
  async metrics(): Promise<Exposition> {
    const lines = (await scrape(this.process)).split('\n')
    return new Exposition(lines.filter((line) => !line.includes(measuredRoute(''))).join('\n'))
  }

  async expectUnharmed(): Promise<void> {
    expect(this.group.kills, 'processes killed for lack of memory').to.equal(0)
    // Version 1 of control groups does not enforce the limit on socket buffers, but version 2 would have.
    expect((await this.peakUse()).unreclaimable, 'the peak use').to.be.below(this.group.limitBytes)
    const metrics = await this.metrics()
    for (const name of ['troop_worker_deaths_total', 'troop_worker_hangs_total'])
      expect(metrics.value(name), name).to.equal(0)
  }
}
