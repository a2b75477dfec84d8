// The CPU time of a node for a validated POST of 1 kB, as a multiple of that for a plain one, and the
// bytes of it that survive young collections. Also the CPU time for preparing a large document.
import { resolve } from 'node:path'
import { Pool } from 'undici'
import type { JsonObject } from '../../src/base/json.ts'
import { markdownTable, median } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { promotedDuring, tracingCollections } from '../support/node/promotion.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import { validatorConfigs, validators } from '../support/plugins/validator-configs.ts'
import { root } from '../support/sources.ts'
import { threadsCpuMs } from '../support/usage.ts'
import { costlyDocument } from '../system/memory/costly-api.ts'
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

interface Cost {
  readonly cpuUs: number
  readonly promotedBytes: number
}

export async function bench({ toy, quick, against = [], report }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const series: { name: string; route: string; node: NodeProcess; costs: Cost[] }[] = []
  for (const checkout of [root, ...against]) {
    const node = await startNode(releases, resolve(checkout))
    const name = checkout === root ? 'This checkout' : checkout
    series.push(...routes.map((route) => ({ name, route, node, costs: [] })))
  }
  for (let round = 0; round <= (toy ? 1 : quick ? 3 : 7); round++)
    for (const { name, route, node, costs } of series) {
      const cost = await measure(node, route, toy ? 50 : 250)
      report?.(`${name}, ${route}: ${cost.cpuUs.toFixed(0)} µs, ${cost.promotedBytes.toFixed(0)} bytes`)
      // The first round warms up the JIT compiler.
      if (round > 0) costs.push(cost)
    }
  const ratio = (costs: readonly Cost[], base: readonly Cost[] = []) =>
    `${median(costs.map(({ cpuUs }, round) => cpuUs / Number(base[round]?.cpuUs))).toFixed(2)}×`
  const rows = series.map(({ name, route, node, costs }) => [
    name,
    route,
    median(costs.map(({ cpuUs }) => cpuUs)).toFixed(0),
    ratio(costs, series.find((other) => other.node === node)?.costs),
    ratio(costs, series.findLast((other) => other.route === route)?.costs),
    median(costs.map(({ promotedBytes }) => promotedBytes)).toFixed(0),
  ])
  const head = ['Checkout', `POST of ${order.length} bytes`, 'CPU of the node, µs', 'Ratio to plain']
  const nodes = new Map(series.map(({ name, node }) => [name, node]))
  const requests = markdownTable([[...head, 'Ratio to the last checkout', 'Promoted bytes'], ...rows])
  return `${requests}\n\n${await comparePreparing(nodes, toy ? 2 ** 17 : 2 ** 21, toy ? 1 : 3)}`
}

async function comparePreparing(nodes: ReadonlyMap<string, NodeProcess>, bytes: number, rounds: number) {
  const document = costlyDocument(bytes - 100, (one) => JSON.stringify(one).length)
  const times = new Map(nodes.keys().map((name) => [name, [] as number[]]))
  for (let round = 0; round < rounds; round++)
    for (const [name, node] of nodes) times.get(name)?.push(await prepare(node, { ...document, round }))
  const medians = [...times].map(([name, all]) => [name, median(all)] as const)
  const lastMs = Number(medians.at(-1)?.[1])
  return markdownTable([
    ['Checkout', `CPU to prepare ${bytes / 1024} KiB, ms`, 'Ratio to the last checkout'],
    ...medians.map(([name, ms]) => [name, ms.toFixed(0), `${(ms / lastMs).toFixed(2)}×`]),
  ])
}

/** Returns the CPU time for the write, and for a first request that reaches every schema. */
async function prepare(node: NodeProcess, document: JsonObject): Promise<number> {
  const before = await threadsCpuMs(node.pid)
  const config = { api_spec: JSON.stringify(document) }
  const { body } = await node.askGateway('POST', '/routes/plain/plugins', { name: 'oas-validation', config })
  const { status } = await node.call('/plain/everything', { ...request, body: '[]' })
  if (status !== 400) throw new Error(`the large document returned ${status} for an invalid body`)
  const cpuMs = (await threadsCpuMs(node.pid)) - before
  await node.askGateway('DELETE', `/plugins/${body.id}`)
  return cpuMs
}

async function startNode(releases: AsyncDisposableStack, checkout: string): Promise<NodeProcess> {
  const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
  // Another version has other migrations.
  await group.database.query('drop schema public cascade; create schema public')
  group.upstream.answer = (incoming, response) => incoming.resume().on('end', () => response.end('ok'))
  const node = await group.start({}, { checkout, through: tracingCollections() })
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

/** Returns the cost of one request. */
async function measure(node: NodeProcess, route: string, turns: number): Promise<Cost> {
  const pool = new Pool(node.proxy, { connections })
  const before = await threadsCpuMs(node.pid)
  const client = async () => {
    for (let turn = 0; turn < turns; turn++) {
      const { statusCode, body } = await pool.request({ ...request, path: `/${route}/orders` })
      await body.dump()
      if (statusCode !== 200) throw new Error(`${route} returned ${statusCode}`)
    }
  }
  const send = () => Promise.all(Array.from({ length: connections }, client))
  const bytes = await promotedDuring(node, send).finally(() => pool.destroy())
  const cpuUs = ((await threadsCpuMs(node.pid)) - before) * 1000
  return { cpuUs: cpuUs / (connections * turns), promotedBytes: bytes / (connections * turns) }
}
