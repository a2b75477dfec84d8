// Several servers behind a service: what that costs a request, how many fail when one server does, beside
// HAProxy, and what many take.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { markdownTable, median, medianInterval } from '../support/measure.ts'
import { findProgram } from '../support/programs/program.ts'
import { compareFailures } from './balancing/failures.ts'
import { faults } from './balancing/faults.ts'
import { measureSize } from './balancing/size.ts'
import type { BenchOptions } from './bench.ts'
import { startUpstream } from './proxy/answering.ts'
import { takeTurn } from './proxy/comparison.ts'
import { Cores } from './proxy/cores.ts'
import { writeCertificate } from './proxy/rivals.ts'
import { type Contender, contenderOf, startNode } from './proxy/stage.ts'

const smallest = { name: 'GET', ending: '/128b' }
/** Addresses of one server: the proxy's work must not depend on how the system schedules several. */
const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3']

export async function bench({
  toy,
  quick,
  long,
  only = ['cost', 'failures', 'size'],
  report = () => {},
}: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  const haproxy = findProgram('haproxy')
  const tables: string[] = []
  if (nginx && findProgram('wrk') && only.includes('cost'))
    tables.push(
      await cost(nginx, toy ? { warmUps: 0, rounds: 1 } : { warmUps: 3, rounds: quick ? 10 : 40 }, report),
    )
  if (haproxy && only.includes('failures'))
    tables.push(
      await compareFailures(
        haproxy,
        toy
          ? { faults: faults.slice(0, 1), seconds: 0.5, rounds: 1, warmUps: 1, report }
          : { faults, seconds: 4, rounds: long ? 10 : 1, warmUps: 5, report },
      ),
    )
  if (only.includes('size')) tables.push(await measureSize({ upstreams: toy ? 10 : 1000 }))
  return tables.length > 0 ? tables.join('\n\n') : 'needs nginx and wrk, or haproxy: nothing was measured'
}

/** The same requests through one node, in turns. */
async function cost(
  nginx: string,
  { warmUps, rounds }: { readonly warmUps: number; readonly rounds: number },
  report: (line: string) => void,
): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const cores = new Cores()
  const dir = await mkdtemp(join(tmpdir(), 'troop-bench-'))
  releases.defer(() => rm(dir, { recursive: true }))
  const node = await startNode({ files: await writeCertificate(dir), cores, releases })
  const write = async (path: string, body: Parameters<typeof node.askGateway>[2]) => {
    const { status, text } = await node.askGateway('POST', path, body)
    if (status !== 201) throw new Error(`POST ${path}: ${status} ${text}`)
  }
  const addService = async (name: string, host: string, port: number) => {
    await write('/services', { name, host, port })
    await write(`/services/${name}/routes`, { paths: [`/${name}`], strip_path: false })
    return { ...contenderOf(node, 'plain', 'fast'), path: `/${name}` }
  }
  const upstream = await startUpstream(nginx, hosts)
  releases.defer(() => upstream.stop())
  await cores.pin(upstream.pid, 'others')
  const contenders = [await addService('single', '127.0.0.1', upstream.port)]
  const algorithms = ['round-robin', 'least-connections', 'latency']
  for (const algorithm of algorithms) {
    const checks = {
      passive: { healthy: { successes: 1 }, unhealthy: { tcp_failures: 3, http_failures: 3 } },
    }
    await write('/upstreams', { name: algorithm, algorithm, healthchecks: checks })
    for (const host of hosts)
      await write(`/upstreams/${algorithm}/targets`, { target: `${host}:${upstream.port}` })
    contenders.push(await addService(algorithm, algorithm, 80))
  }
  const costs = contenders.map((): number[] => [])
  for (let round = -warmUps; round < rounds; round++)
    for (let turn = 0; turn < contenders.length; turn++) {
      const i = (turn + round + warmUps) % contenders.length
      const contender = contenders[i] as Contender
      const { cpuUs } = await takeTurn(cores, smallest, contender, 1)
      if (round >= 0) costs[i]?.push(cpuUs)
      report(`${contender.path}: ${cpuUs.toFixed(1)} µs`)
    }
  const rows = contenders.map(({ path }, i) => {
    const ratios = (costs[i] ?? []).map((us, round) => us / (costs[0]?.[round] ?? Number.NaN))
    const [low, high] = medianInterval(ratios)
    const interval = i === 0 ? '' : `${low.toFixed(3)} – ${high.toFixed(3)}`
    return [path.slice(1), `${median(costs[i] ?? []).toFixed(1)} µs`, median(ratios).toFixed(3), interval]
  })
  return markdownTable([['targets', 'CPU per request', '× single', '95 % interval'], ...rows])
}
