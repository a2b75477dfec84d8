// The CPU time of a node for a validated POST of 1 kB, as a multiple of that for a plain one.
import { Pool } from 'undici'
import type { JsonObject } from '../../src/base/json.ts'
import { markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import { validatorConfigs, validators } from '../support/plugins/validator-configs.ts'
import { threadsCpuMs } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const connections = 32
const routes = ['plain', ...validators]

const closed = (properties: JsonObject) => ({
  type: 'object',
  required: Object.keys(properties),
  additionalProperties: false,
  properties,
})

const orderSchema = closed({
  reference: { type: 'string', pattern: '^[A-Z]{2}-\\d{8}$' },
  currency: { enum: ['EUR', 'USD', 'GBP'] },
  customer: closed({
    name: { type: 'string', maxLength: 100 },
    email: { type: 'string', pattern: '^.+@.+$' },
  }),
  items: {
    type: 'array',
    minItems: 1,
    items: closed({
      sku: { type: 'string', minLength: 1 },
      title: { type: 'string', maxLength: 200 },
      quantity: { type: 'integer', minimum: 1 },
      price: { type: 'number', minimum: 0 },
    }),
  },
})

const order = JSON.stringify({
  reference: 'DE-20260042',
  currency: 'EUR',
  customer: { name: 'Ada Lovelace', email: 'ada@example.com' },
  items: Array.from({ length: 10 }, (_, index) => ({
    sku: `sku-${1000 + index}`,
    title: `Notebook with ${index + 1}00 squared pages`,
    quantity: index + 1,
    price: 19.99,
  })),
})

export async function bench({ toy, quick, report }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const node = await startNode(releases)
  const rounds: number[][] = []
  while (rounds.length < (toy ? 2 : quick ? 4 : 8)) {
    const costs: number[] = []
    for (const route of routes) costs.push(await measure(node, route, toy ? 2 : 250))
    rounds.push(costs)
    report?.(routes.map((route, index) => `${route}: ${costs[index]?.toFixed(0)} µs`).join(', '))
  }
  // The first round warms up the JIT compiler.
  const warm = rounds.slice(1)
  const rows = routes.map((route, index) => [
    route,
    median(warm.map((costs) => Number(costs[index]))).toFixed(0),
    `${median(warm.map((costs) => Number(costs[index]) / Number(costs[0]))).toFixed(2)}×`,
  ])
  return markdownTable([[`POST of ${order.length} bytes`, 'CPU of the node, µs', 'Ratio'], ...rows])
}

async function startNode(releases: AsyncDisposableStack): Promise<NodeProcess> {
  const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
  group.upstream.answer = (incoming, response) => incoming.resume().on('end', () => response.end('ok'))
  const node = await group.start()
  await applyToAll(node, {
    services: [
      {
        name: 'shop',
        url: group.upstream.url,
        routes: routes.map((name) => ({ name, paths: [`/${name}`] })),
      },
    ],
    plugins: Object.entries(validatorConfigs(orderSchema)).map(([name, config]) => ({
      name,
      route: name,
      config,
    })),
  })
  for (const route of validators) {
    const { status } = await node.call(`/${route}/orders`, { ...request, body: order.replace('EUR', 'XXX') })
    if (status !== 400) throw new Error(`${route} returned ${status} for an invalid order`)
  }
  return node
}

const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: order } as const

/** Returns µs for each request. */
async function measure(node: NodeProcess, route: string, turns: number): Promise<number> {
  const pool = new Pool(node.proxy, { connections })
  const before = await threadsCpuMs(node.pid)
  const clients = Array.from({ length: connections }, async () => {
    for (let turn = 0; turn < turns; turn++) {
      const { statusCode, body } = await pool.request({ ...request, path: `/${route}/orders` })
      await body.dump()
      if (statusCode !== 200) throw new Error(`${route} returned ${statusCode}`)
    }
  })
  await Promise.all(clients).finally(() => pool.destroy())
  return (((await threadsCpuMs(node.pid)) - before) * 1000) / (connections * turns)
}
