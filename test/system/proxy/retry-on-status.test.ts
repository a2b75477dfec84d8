// A deployment in which one of three targets returns 503, behind a node with Kong's variable for that case.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { until } from '../../support/wait.ts'

describe('a retry after an error status @slow', () => {
  let group: NodeGroup
  let node: NodeProcess
  let targets: Upstream[]
  let arrived: string[]

  before(async () => {
    group = await NodeGroup.make()
    targets = await Promise.all([0, 1, 2].map(() => new Upstream().start()))
    for (const [i, target] of targets.entries())
      target.answer = async (request, response) => {
        const body = await text(request)
        arrived.push(`${request.method} ${request.url}`)
        response.writeHead(i === 0 || request.url?.includes('all-fail') ? 503 : 200).end(`${i}:${body}`)
      }
    const env = { TROOP_KONG_ENV: 'true', KONG_NGINX_PROXY_PROXY_NEXT_UPSTREAM: 'error timeout http_503' }
    node = await group.start({ workers: 2 }, { env })
  })
  after(async () => {
    await group?.remove()
    await Promise.all(targets.map((target) => target.stop()))
  })
  beforeEach(() => {
    arrived = []
  })

  async function addService(name: string, upstream = {}): Promise<void> {
    await node.askGateway('PUT', `/upstreams/${name}`, upstream)
    for (const { url } of targets)
      await node.askGateway('POST', `/upstreams/${name}/targets`, { target: new URL(url).host })
    await node.askGateway('PUT', `/services/${name}`, { host: name, retries: 2 })
    await node.askGateway('PUT', `/services/${name}/routes/${name}`, { paths: [`/${name}`] })
  }

  /** Ten clients share the requests. Returns the statuses. */
  async function callMany(count: number, path: string, init?: RequestInit): Promise<number[]> {
    const statuses: number[] = []
    let sent = 0
    const client = async () => {
      while (sent < count) statuses.push((await node.call(`${path}/${sent++}`, init)).status)
    }
    await Promise.all(Array.from({ length: 10 }, client))
    return statuses
  }

  it('fails none of 1,000 GETs, and sends no POST twice', async () => {
    await addService('orders')
    expect(await callMany(1000, '/orders')).deep.equal(Array(1000).fill(200))
    expect(arrived.length).above(1200)
    arrived = []
    expect(await callMany(300, '/orders', { method: 'POST', body: 'x' })).include(503)
    expect([arrived.length, new Set(arrived).size]).deep.equal([300, 300])
  })

  it('sends the whole body of a PUT again', async () => {
    await addService('files')
    const body = 'x'.repeat(2_000_000)
    for (let i = 0; i < 6; i++)
      expect((await node.call('/files', { method: 'PUT', body })).text).match(/^[12]:x{2000000}$/)
    expect(arrived.length).above(6)
  })

  it('sends the client the last response, and records each attempt in the log and the list of failures', async () => {
    await addService('logged')
    const path = join(node.dir, 'requests.log')
    await node.askGateway('POST', '/services/logged/plugins', { name: 'file-log', config: { path } })
    const answer = await node.call('/logged/all-fail')
    const readLog = () => readFile(path, 'utf8').catch(() => '')
    await until(async () => (await readLog()).endsWith('\n'))
    const record = JSON.parse(await readLog())
    const ports = targets.map(({ url }) => Number(new URL(url).port))
    expect(record.tries.map(({ code }: { code?: number }) => code)).deep.equal([503, 503, undefined])
    expect(record.tries.map(({ port }: { port: number }) => port)).members(ports)
    expect([answer.status, answer.text]).deep.equal([503, `${ports.indexOf(record.tries[2].port)}:`])
    const words = [troopProgram, 'failures', record.request.id, '--json', '-c', node.configPath]
    const shown = await runProgram(process.execPath, ...words)
    const requests: { target: string; reason: string }[] = JSON.parse(shown).requests
    expect(requests.map(({ target }) => target)).members(ports.map((port) => `127.0.0.1:${port}`))
    expect(requests.map(({ reason }) => reason)).members(['status', 'status', 'service-error'])
  })

  it('fails over to a standby target', async () => {
    await node.askGateway('PUT', '/upstreams/spare', {})
    for (const [i, { url }] of targets.slice(0, 2).entries())
      await node.askGateway('POST', '/upstreams/spare/targets', {
        target: new URL(url).host,
        failover: i === 1,
      })
    await node.askGateway('PUT', '/services/spare', { host: 'spare' })
    await node.askGateway('PUT', '/services/spare/routes/spare', { paths: ['/spare'] })
    expect(await callMany(100, '/spare')).deep.equal(Array(100).fill(200))
    expect(arrived).length(200)
  })

  it('lets passive health checks mark the target unhealthy', async () => {
    await addService('checked', { healthchecks: { passive: { unhealthy: { http_failures: 3 } } } })
    expect(await callMany(30, '/checked')).deep.equal(Array(30).fill(200))
    await until(async () =>
      (await node.askGateway('GET', '/upstreams/checked/health')).text.includes('"UNHEALTHY"'),
    )
  })
})
