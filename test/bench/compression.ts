// The processor time that gzip adds to a response, in a whole node and in nginx, at the same level. Both
// proxies also have a path without compression. The paths are asked in short blocks that take turns, so that
// a slow moment of the machine hits all of them.
import assert from 'node:assert'
import { hash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { Agent } from 'node:http'
import { basename, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { testDatabase } from '../support/datastore/postgres.ts'
import { markdownTable, median } from '../support/measure.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { Nginx, type NginxPlace } from '../support/programs/nginx.ts'
import { findProgram } from '../support/programs/program.ts'
import { begin } from '../support/proxy/raw-http.ts'
import { threadsCpuMs } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const levels = [1, 6]
const connections = 8

/** `times` is the number of requests on each connection in one block. */
const bodies = [
  { kilobytes: 2, times: 40 },
  { kilobytes: 16, times: 10 },
  { kilobytes: 100, times: 3 },
  { kilobytes: 1000, times: 1 },
]

interface Contender {
  readonly pid: number
  readonly port: number
  readonly agent: Agent
}

/** The cost of one response. */
interface Cost {
  readonly us: number
  readonly bytes: number
}

export async function bench({ toy, quick, report }: BenchOptions): Promise<string> {
  const program = findProgram('nginx')
  if (program === undefined) return 'needs nginx: nothing was measured'
  await using releases = new AsyncDisposableStack()
  const contenders = await startContenders(program, releases)
  // Only the node needs to warm up.
  if (!toy) await compare(contenders.slice(0, 1), '/1/2', 100, quick ? 5 : 15)
  const rows = [
    ['JSON, kB', 'level', 'Troop adds, CPU µs', 'nginx adds', 'ratio', 'Troop sends, bytes', 'nginx sends'],
  ]
  for (const { kilobytes, times } of bodies) {
    for (const level of levels) {
      const rounds = toy ? 1 : quick ? 3 : 15
      const [troop, nginx] = (await compare(
        contenders,
        `/${level}/${kilobytes}`,
        toy ? 1 : times,
        rounds,
      )) as [Cost, Cost]
      const cells = [troop.us.toFixed(0), nginx.us.toFixed(0), (troop.us / nginx.us).toFixed(2)]
      rows.push([kilobytes, level, ...cells, troop.bytes, nginx.bytes].map(String))
      report?.(`${kilobytes} kB at level ${level}: ${cells[2]} times nginx`)
    }
  }
  return markdownTable(rows)
}

async function startContenders(program: string, releases: AsyncDisposableStack): Promise<Contender[]> {
  const service = releases.adopt(await Nginx.start(program, serving), (nginx) => nginx.stop())
  for (const { kilobytes } of bodies)
    await writeFile(join(service.place.files, String(kilobytes)), ordersOf(kilobytes * 1000))
  const nginx = await Nginx.start(program, ({ port }) => proxying(port, service.port))
  releases.defer(() => nginx.stop())
  const database = releases.adopt(await testDatabase(), (database) => database.drop())
  const node = releases.adopt(await NodeProcess.start(database), (node) => node.remove())
  await node.askGateway('PUT', '/services/shop', { url: service.url })
  await node.askGateway('PUT', '/services/shop/routes/plain', { paths: ['/plain'] })
  for (const level of levels) {
    await node.askGateway('PUT', `/services/shop/routes/level-${level}`, { paths: [`/${level}`] })
    await node.askGateway('POST', `/routes/level-${level}/plugins`, {
      name: 'compression',
      config: { comp_level: level },
    })
  }
  const agent = releases.adopt(new Agent({ keepAlive: true }), (agent) => agent.destroy())
  return [
    { pid: node.pid, port: Number(new URL(node.proxy).port), agent },
    { pid: nginx.pid, port: nginx.port, agent },
  ]
}

function serving({ port, files }: NginxPlace): string {
  return `keepalive_requests 1000000;
    server { listen 127.0.0.1:${port}; root ${files}; default_type application/json; }`
}

function proxying(port: number, servicePort: number): string {
  return `keepalive_requests 1000000;
    upstream shop { server 127.0.0.1:${servicePort}; keepalive 64; keepalive_requests 1000000; }
    server {
      listen 127.0.0.1:${port};
      gzip on; gzip_types application/json; gzip_vary on;
      proxy_http_version 1.1; proxy_set_header Connection ""; proxy_buffers 8 64k; proxy_max_temp_file_size 0;
      location /plain/ { gzip off; proxy_pass http://shop/; }
      ${levels.map((level) => `location /${level}/ { gzip_comp_level ${level}; proxy_pass http://shop/; }`).join('\n')}
    }`
}

function ordersOf(bytes: number): string {
  const orders = Array.from({ length: bytes / 50 }, (_, i) => ({
    id: hash('sha1', String(i)).slice(0, 16),
    customer: `customer-${(i * 7919) % 1000}@shop.test`,
    status: ['open', 'paid', 'shipped'][i % 3],
    total: ((i * 104_729) % 100_000) / 100,
  }))
  return JSON.stringify(orders).slice(0, bytes)
}

/** Returns for each contender the median of the time that gzip adds. */
async function compare(
  contenders: readonly Contender[],
  path: string,
  times: number,
  rounds: number,
): Promise<Cost[]> {
  const added = contenders.map((): Cost[] => [])
  for (let round = 0; round < rounds; round++) {
    for (const [i, contender] of contenders.entries()) {
      const plain = await costOf(contender, `/plain/${basename(path)}`, times, 'identity')
      const { us, bytes } = await costOf(contender, path, times, 'gzip')
      added[i]?.push({ us: us - plain.us, bytes })
    }
  }
  return added.map((costs) => ({
    us: median(costs.map(({ us }) => us)),
    bytes: median(costs.map(({ bytes }) => bytes)),
  }))
}

async function costOf(
  { pid, port, agent }: Contender,
  path: string,
  times: number,
  coding: string,
): Promise<Cost> {
  const request = { agent, headers: ['Host', 'shop.test', 'Accept-Encoding', coding] }
  let bytes = 0
  const askInTurn = async () => {
    for (let i = 0; i < times; i++) {
      const { status, headers, body } = await begin(port, path, request).answer
      assert.deepEqual([status, headers['content-encoding'] ?? 'identity'], [200, coding])
      bytes = (await buffer(body)).length
    }
  }
  const before = await threadsCpuMs(pid)
  await Promise.all(Array.from({ length: connections }, askInTurn))
  return { us: (((await threadsCpuMs(pid)) - before) * 1000) / (connections * times), bytes }
}
