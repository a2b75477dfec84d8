// Measures the cost of a request that rate-limiting counts in Postgres or in Redis.
import { Pool } from 'undici'
import { systemClock } from '../../src/base/clock.ts'
import { inMs, markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import { findProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { root } from '../support/sources.ts'
import { usageOf } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const full = { requests: 2000, rounds: 5 }
const toySize = { requests: 32, rounds: 1 }
const policies = ['cluster', 'redis']

interface Target {
  readonly pid: number
  readonly pool: Pool
}

export async function bench({ toy, against = [] }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const { requests, rounds } = toy ? toySize : full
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
  return markdownTable(rows)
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
  return { pid: node.pid, pool: releases.adopt(new Pool(node.proxy), (made) => made.destroy()) }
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
