// Measures the cost of a request that rate-limiting counts in Postgres or in Redis, and what an
// old snapshot adds to it.
import pg from 'pg'
import { Pool } from 'undici'
import { systemClock } from '../../src/base/clock.ts'
import type { TestDatabase } from '../support/datastore/postgres.ts'
import { inMs, markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import { findProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { root } from '../support/sources.ts'
import { usageOf } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const full = { requests: 2000, rounds: 5, snapshotRounds: 16 }
const toySize = { requests: 32, rounds: 1, snapshotRounds: 2 }
const policies = ['cluster', 'redis']

interface Target {
  readonly pid: number
  readonly pool: Pool
  readonly database: TestDatabase
}

export async function bench({ toy, against = [] }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const { requests, rounds, snapshotRounds } = toy ? toySize : full
  const args = (port: number) => ['--port', `${port}`, '--save', '', '--bind', '127.0.0.1']
  const redis = await ServerProcess.start(findProgram('redis-server') ?? 'redis-server', args)
  releases.defer(() => redis.stop())
  const targets: Target[] = []
  for (const checkout of [root, ...against]) targets.push(await startNode(releases, checkout, redis.port))
  const rows = [['Policy', 'Clients', 'This checkout', ...against]]
  for (const policy of policies)
    for (const clients of [1, 32]) {
      const results = targets.map((): { ms: number; cpuUs: number }[] => [])
      // The first round warms up.
      for (let round = 0; round <= rounds; round++)
        for (const [i, target] of targets.entries()) {
          const result = await measure(target, policy, clients, requests)
          if (round > 0) results[i]?.push(result)
        }
      const cells = results.map(
        (all) =>
          `${inMs(median(all.map(({ ms }) => ms)))} ms, ${Math.round(median(all.map(({ cpuUs }) => cpuUs)))} µs`,
      )
      rows.push([policy, `${clients}`, ...cells])
    }
  const snapshotRows = [['With an old snapshot', 'This checkout', ...against]]
  const costs: number[][] = []
  for (const target of targets) costs.push(await measureWithSnapshot(target, requests, snapshotRounds))
  for (const round of [0, snapshotRounds - 1])
    snapshotRows.push([`after ${round * requests} requests`, ...costs.map((all) => `${all[round]} µs`)])
  return `${markdownTable(rows)}\n\n${markdownTable(snapshotRows)}`
}

/** Returns the CPU time of Postgres per request in each round. */
async function measureWithSnapshot(target: Target, requests: number, rounds: number): Promise<number[]> {
  const { database } = target
  const reader = new pg.Client({ ...database })
  await reader.connect()
  await using _ = { [Symbol.asyncDispose]: () => reader.end() }
  await reader.query('begin isolation level repeatable read; select 1')
  const cpuMsByBackend = async () => {
    const backends = await database.query(
      'select pid from pg_stat_activity where datname = current_database()',
    )
    const cpuMsOf = (pid: number) =>
      usageOf(pid).then(
        ({ cpuMs }) => cpuMs,
        () => 0,
      )
    return new Map(await Promise.all(backends.map(async ({ pid }) => [pid, await cpuMsOf(pid)] as const)))
  }
  const costs: number[] = []
  for (let round = 0; round < rounds; round++) {
    const before = await cpuMsByBackend()
    await measure(target, 'cluster', 1, requests)
    const spentMs = [...(await cpuMsByBackend())].map(([pid, ms]) => Math.max(0, ms - (before.get(pid) ?? 0)))
    costs.push(Math.round((1000 * spentMs.reduce((sum, ms) => sum + ms, 0)) / requests))
  }
  return costs
}

async function startNode(releases: AsyncDisposableStack, checkout: string, port: number): Promise<Target> {
  const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
  const node = await group.start({ workers: 1 }, { checkout })
  const routes = policies.map((policy) => {
    const counting = { limit_by: 'header', header_name: 'X-Caller', redis: { host: '127.0.0.1', port } }
    const config = { minute: 1e9, month: 1e9, policy, fault_tolerant: false, ...counting }
    return { name: policy, paths: [`/${policy}`], plugins: [{ name: 'rate-limiting', config }] }
  })
  await applyToAll(node, { services: [{ name: 'shop', url: group.upstream.url, routes }] })
  const pool = releases.adopt(new Pool(node.proxy), (made) => made.destroy())
  return { pid: node.pid, pool, database: group.database }
}

/** Returns the median response time, and the node's CPU time per request. */
async function measure({ pid, pool }: Target, policy: string, clients: number, requests: number) {
  const timesMs: number[] = []
  let next = 0
  const run = async () => {
    while (next < requests) {
      const startMs = systemClock.monotonic()
      const headers = { 'X-Caller': `${next++ % 1000}` }
      const { statusCode, body } = await pool.request({ method: 'GET', path: `/${policy}`, headers })
      await body.dump()
      if (statusCode !== 200) throw new Error(`${policy} got ${statusCode}`)
      timesMs.push(systemClock.monotonic() - startMs)
    }
  }
  const before = await usageOf(pid)
  await Promise.all(Array.from({ length: clients }, run))
  return { ms: median(timesMs), cpuUs: (1000 * ((await usageOf(pid)).cpuMs - before.cpuMs)) / requests }
}
