// Measures what many upstreams cost: memory, and the main thread's CPU time and traffic for health checks.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { systemClock } from '../../src/base/clock.ts'
import { quietMs } from '../../src/base/threads/memory-release.ts'
import { testDatabase } from '../support/datastore/postgres.ts'
import { markdownTable } from '../support/measure.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { usageOf } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'

const targetsEach = 10

export async function bench({ toy }: BenchOptions): Promise<string> {
  const upstreams = toy ? 2 : 1000
  const intervalSeconds = toy ? 0.5 : 5
  await using releases = new AsyncDisposableStack()
  const server = await startServer(releases)
  const database = await testDatabase()
  releases.defer(() => database.drop())
  const node = await NodeProcess.start(database)
  releases.defer(() => node.remove())

  const configure = async (interval: number) => {
    const config = JSON.stringify(configurationOf(upstreams, server.port, interval))
    const { status, text } = await node.askGateway('POST', '/config', { config })
    if (status !== 201) throw new Error(`POST /config: ${status} ${text.slice(0, 1000)}`)
    // A new process has no garbage from the configuration change.
    node.signal('SIGTERM')
    await node.ended()
    await node.launch()
  }
  const measure = async (name: string) => {
    // By then the probes have begun, and idle threads have collected the garbage of their start.
    await systemClock.sleep(toy ? 0 : 2.5 * quietMs)
    const [before, began] = [await usageOf(node.pid), systemClock.monotonic()]
    const { probes, bytes } = server
    await systemClock.sleep(2 * intervalSeconds * 1000)
    const { cpuMs, residentBytes } = await usageOf(node.pid)
    const seconds = (systemClock.monotonic() - began) / 1000
    return [
      name,
      `${Math.round(residentBytes / 1e6)} MB`,
      `${((cpuMs - before.cpuMs) / seconds / 10).toFixed(1)} %`,
      ((server.probes - probes) / seconds).toFixed(0),
      `${((server.bytes - bytes) / seconds / 1000).toFixed(0)} kB/s`,
    ]
  }
  const rows = [await measure('none')]
  const name = `${upstreams} with ${targetsEach} targets each`
  await configure(0)
  rows.push(await measure(`${name}, no probes`))
  await configure(intervalSeconds)
  rows.push(await measure(`${name}, probes every ${intervalSeconds} s`))
  return markdownTable([['upstreams', 'memory', 'CPU of a core', 'probes/s', 'their data'], ...rows])
}

function configurationOf(upstreams: number, port: number, interval: number) {
  const active = { healthy: { interval, successes: 1 }, unhealthy: { interval, tcp_failures: 2 } }
  const targets = Array.from({ length: targetsEach }, (_, i) => ({ target: `127.0.0.${i + 1}:${port}` }))
  return {
    _format_version: '3.0',
    upstreams: Array.from({ length: upstreams }, (_, i) => ({
      name: `upstream-${i}`,
      healthchecks: { active },
      targets,
    })),
  }
}

/** All targets, as one server at several addresses. */
async function startServer(releases: AsyncDisposableStack) {
  const counts = { port: 0, probes: 0, bytes: 0 }
  const response = 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'
  for (let i = 1; i <= targetsEach; i++) {
    const server = createServer((socket) => {
      socket.on('error', () => {})
      socket.once('data', (request) => {
        counts.probes++
        counts.bytes += request.length + response.length
        socket.end(response)
      })
    })
    await once(server.listen(counts.port, `127.0.0.${i}`), 'listening')
    counts.port = (server.address() as AddressInfo).port
    releases.defer(() => void server.close())
  }
  return counts
}
