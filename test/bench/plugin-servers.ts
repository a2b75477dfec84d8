// The CPU time of a node for a request with a security plugin written in Go, as a multiple of that for a
// plain request.
import { Pool } from 'undici'
import { markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { threadsCpuMs } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const connections = 32
const cases = [
  { title: 'No plugin', path: '/plain', key: 'open', status: 200 },
  { title: 'The guard admits', path: '/guarded', key: 'open', status: 200 },
  { title: 'The guard refuses', path: '/guarded', key: 'wrong', status: 401 },
]

export async function bench({ toy, quick, report }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const node = await startNode(releases)
  const results = cases.map((one) => ({ ...one, costs: [] as number[] }))
  for (let round = 0; round < (toy || quick ? 3 : 6); round++) {
    for (const one of results) one.costs.push(await measure(node, one, toy ? 2 : 250))
    report?.(results.map(({ title, costs }) => `${title}: ${costs[round]?.toFixed(0)} µs`).join(', '))
  }
  // The first round warms up the JIT compiler.
  const costs = results.map((one) => median(one.costs.slice(1)))
  const rows = costs.map((cost, index) => [
    `${cases[index]?.title}`,
    cost.toFixed(0),
    `${(cost / Number(costs[0])).toFixed(1)}×`,
  ])
  return markdownTable([['Request', 'CPU of the node, µs', 'Ratio'], ...rows])
}

async function startNode(releases: AsyncDisposableStack): Promise<NodeProcess> {
  const { database, upstream } = releases.adopt(await NodeGroup.make(), (group) => group.remove())
  upstream.answer = (_request, response) => response.end('ok')
  const settings = { plugin_servers: { guard: { start: './go-guard -kong-prefix .' } } }
  const node = releases.adopt(await NodeProcess.prepare(database, settings), (one) => one.remove())
  await buildGoProgram('go', 'go-guard', node.dir)
  await node.launch()
  await node.askGateway('POST', '/services', { name: 'shop', url: upstream.url })
  for (const name of ['plain', 'guarded'])
    await node.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
  await node.askGateway('POST', '/routes/guarded/plugins', { name: 'go-guard', config: { key: 'open' } })
  return node
}

/** Returns µs for each request. */
async function measure(
  node: NodeProcess,
  { path, key, status }: (typeof cases)[number],
  turns: number,
): Promise<number> {
  const pool = new Pool(node.proxy, { connections })
  const before = await threadsCpuMs(node.pid)
  const clients = Array.from({ length: connections }, async () => {
    for (let turn = 0; turn < turns; turn++) {
      const { statusCode, body } = await pool.request({ method: 'GET', path, headers: { 'x-key': key } })
      await body.dump()
      if (statusCode !== status) throw new Error(`${path} gave ${statusCode}, and not ${status}`)
    }
  })
  await Promise.all(clients).finally(() => pool.destroy())
  return (((await threadsCpuMs(node.pid)) - before) * 1000) / (connections * turns)
}
