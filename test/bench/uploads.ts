// Checks that a node with 512 MB, one worker and its default budgets survives 9,000 uploads that stall after
// 63 kB, and serves small requests beside them. README.md in this folder describes the method.
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import http2 from 'node:http2'
import net from 'node:net'
import { resolve } from 'node:path'
import tls from 'node:tls'
import { systemClock } from '../../src/base/clock.ts'
import { testDatabase } from '../support/datastore/postgres.ts'
import { markdownTable } from '../support/measure.ts'
import { limitMemory } from '../support/node/memory-limit.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { nameOf } from './everyday/contenders.ts'
import { create } from './everyday/troop.ts'
import { delayedPath, type Services, startServices } from './overload/services.ts'

interface Form {
  readonly method: 'POST' | 'PUT'
  readonly isChunked?: boolean
  readonly hasPlugin?: boolean
  readonly protocol?: 'tls' | 'http2'
}

const forms: Readonly<Record<string, Form>> = {
  chunked: { method: 'POST', isChunked: true },
  post: { method: 'POST' },
  put: { method: 'PUT' },
  plugin: { method: 'POST', hasPlugin: true },
  'tls-put': { method: 'PUT', protocol: 'tls' },
  'tls-chunked': { method: 'POST', isChunked: true, protocol: 'tls' },
  'http2-put': { method: 'PUT', protocol: 'http2' },
  'http2-unsized': { method: 'POST', isChunked: true, protocol: 'http2' },
}

const part = Buffer.alloc(63_000, ' ')
const declaredBytes = 64_000
const path = delayedPath(0)

/** These uploads begin at once. They fill one HTTP/2 connection. */
const batchSize = 100

interface Run {
  readonly checkout: string
  readonly services: Services
  readonly through: readonly string[]
  readonly batches: number
}

export async function bench({ toy, quick, only, against = [], report }: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const services = await startServices(releases)
  const through = await limitMemory(512 * 2 ** 20, releases)
  const rows = [['Node', 'Uploads', 'Most memory, MB', 'Uploads ended', 'Small requests failed', 'Gate']]
  const chosen = Object.entries(forms).filter(
    ([name]) => only?.includes(name) ?? (!toy || name === 'chunked'),
  )
  for (const checkout of [...against.map((checkout) => resolve(checkout)), root]) {
    const run = { checkout, services, through: through ?? [], batches: toy ? 1 : quick ? 20 : 90 }
    for (const [name, form] of chosen) {
      const row = [nameOf(checkout), name, ...(await cellsOf(form, run))]
      report?.(row.join(' | '))
      rows.push(row)
    }
  }
  const limit = through ? 'A node had 512 MB.' : 'A node had no limit of memory, since only root can set one.'
  const text = `${markdownTable(rows)}\n\n${limit}`
  if (rows.slice(-chosen.length).some((row) => row.at(-1) === 'missed'))
    throw new Error(`a gate is missed\n${text}`)
  return text
}

async function cellsOf(form: Form, run: Run): Promise<string[]> {
  await using releases = new AsyncDisposableStack()
  const node = await startNode(form, run, releases)
  let [ended, failed] = [0, 0]
  const stall = form.protocol === 'http2' ? stallStreams : stallConnections
  for (let batch = 0; batch < run.batches && failed === 0; batch++) {
    // A node need not read the uploads that it rejects or queues.
    await Promise.race([stall(node, form, releases, () => ended++), systemClock.sleep(2000)])
    failed += await countFailures(node)
  }
  await systemClock.sleep(run.batches * 30)
  failed += await countFailures(node)
  const megabytes = await mostMemory(node)
  return [megabytes ?? 'killed', `${ended}`, `${failed}`, megabytes && failed === 0 ? 'holds' : 'missed']
}

async function startNode(form: Form, { checkout, through, services }: Run, releases: AsyncDisposableStack) {
  const database = await testDatabase()
  releases.defer(() => database.drop())
  // With a low `ulimit -n`, the default would shed requests before the memory is tested.
  const settings = { admin_listen: '127.0.0.1:0', proxy: { connections_max: 9500 } }
  const node = await NodeProcess.prepare(database, settings, { checkout, through })
  releases.defer(() => node.remove())
  await node.launch()
  for (const [name, port] of Object.entries(services)) {
    await create(node, '/services', { name, host: '127.0.0.1', port })
    await create(node, `/services/${name}/routes`, { name, paths: [`/${name}`], strip_path: false })
  }
  if (form.hasPlugin)
    await create(node, '/plugins', { name: 'request-transformer', config: { add: { body: ['a:1'] } } })
  return node
}

async function stallConnections(
  node: NodeProcess,
  form: Form,
  releases: AsyncDisposableStack,
  onEnd: () => void,
) {
  const framing = form.isChunked
    ? `Transfer-Encoding: chunked\r\n\r\n${declaredBytes.toString(16)}`
    : `Content-Length: ${declaredBytes}\r\n`
  const head = `${form.method} ${path} HTTP/1.1\r\nHost: test\r\nContent-Type: application/json\r\n${framing}\r\n`
  const secureContext = tls.createSecureContext()
  const stall = () => {
    const socket = form.protocol
      ? tls.connect(node.tlsPort, '127.0.0.1', { secureContext, rejectUnauthorized: false })
      : net.connect(Number(new URL(node.proxy).port), '127.0.0.1')
    releases.defer(() => void socket.destroy())
    once(socket.on('error', ignore), 'readable').then(onEnd, onEnd)
    socket.write(head)
    return new Promise((resolve) => socket.once('close', resolve).write(part, resolve))
  }
  await Promise.all(Array.from({ length: batchSize }, stall))
}

async function stallStreams(
  node: NodeProcess,
  form: Form,
  releases: AsyncDisposableStack,
  onEnd: () => void,
) {
  const session = http2.connect(`https://127.0.0.1:${node.tlsPort}`, { rejectUnauthorized: false })
  releases.defer(() => session.destroy())
  session.on('error', ignore)
  const length = form.isChunked ? {} : { 'content-length': declaredBytes }
  const stall = () => {
    const stream = session.request({ ':method': form.method, ':path': path, ...length })
    once(stream.on('error', ignore), 'response').then(onEnd, onEnd)
    return new Promise((resolve) => stream.resume().once('close', resolve).write(part, resolve))
  }
  await Promise.all(Array.from({ length: batchSize }, stall))
}

/** Posts 100 bytes and 30 kB to the route of the uploads, and to another one. */
async function countFailures(node: NodeProcess): Promise<number> {
  const post = async (path: string, bytes: number) => {
    const response = await fetch(`${node.proxy}${path}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ text: 'x'.repeat(bytes) }),
      signal: AbortSignal.timeout(10_000),
    })
    await response.text()
    return response.ok
  }
  const asked = [path, '/healthy'].flatMap((path) =>
    [100, 30_000].map((bytes) => post(path, bytes).catch(ignore)),
  )
  return (await Promise.all(asked)).filter((isServed) => !isServed).length
}

/** Returns undefined if the node has ended. */
async function mostMemory({ pid }: NodeProcess): Promise<string | undefined> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
  const [, kB] = /^VmHWM:\s+(\d+) kB$/m.exec(status) ?? []
  return kB && (Number(kB) / 1024).toFixed(0)
}

function ignore(): void {}
