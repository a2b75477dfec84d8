// A node with a low limit of open files: which clients it rejects, which it keeps serving, and that it
// recovers once descriptors are free.

import http from 'node:http'
import type { Socket } from 'node:net'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { ask, connect } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

const filesMax = 160

describe('node with few file descriptors', () => {
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess
  /** A single keep-alive connection. */
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
  let clients: { socket: Socket; closed: boolean }[] = []

  before(async () => {
    database = await testDatabase()
    upstream = await new Upstream().start()
  })
  beforeEach(() => {
    clients = []
  })
  afterEach(async () => {
    leave()
    await node?.remove()
  })
  after(async () => {
    agent.destroy()
    await upstream?.stop()
    await database?.drop()
  })

  async function start(settings: JsonObject): Promise<void> {
    node = await NodeProcess.prepare(database, { workers: 1, ...settings })
    await node.launch(filesMax)
    await addRoute(node, 'a', upstream.url, { paths: ['/'] })
  }

  /** Opens this many connections, and resolves once some of them are rejected. */
  async function flood(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const client = { socket: await connect(port()), closed: false }
      client.socket.on('error', () => {}).once('close', () => (client.closed = true))
      client.socket.resume()
      clients.push(client)
    }
    await until(() => clients.some(({ closed }) => closed))
  }

  /**
   * Adds clients until `path` gets 503: a probe that was open during a flood gives its descriptor back
   * afterwards.
   */
  function exhaust(path: string): Promise<void> {
    return until(async () => {
      await flood(1)
      return (await status(path)) === 503
    })
  }

  function leave(): void {
    for (const { socket } of clients) socket.destroy()
  }

  const port = () => Number(new URL(node.proxy).port)
  const status = async (path = '/') => (await ask(port(), path, { agent })).status

  /** Adds a service whose only target is unhealthy after one failure. */
  async function addTarget(): Promise<void> {
    const unhealthy = { tcp_failures: 1, timeouts: 1, http_failures: 1 }
    const active = { timeout: 60, healthy: { interval: 0.05 }, unhealthy: { ...unhealthy, interval: 0.05 } }
    await node.askGateway('POST', '/upstreams', {
      name: 'pool',
      healthchecks: { active, passive: { unhealthy } },
    })
    await node.askGateway('POST', '/upstreams/pool/targets', { target: new URL(upstream.url).host })
    await node.askGateway('POST', '/services', { name: 'pool', host: 'pool' })
    await node.askGateway('POST', '/services/pool/routes', { paths: ['/pool'] })
  }
  const scrape = async () => new Exposition((await node.askGateway('GET', '/metrics')).text)

  it('accepts as many clients as it can, and keeps serving these and the Admin API', async () => {
    await start({})
    expect(node.output).to.match(/leaves room for 39 in each of 1 workers[\s\S]*raise the limit/)
    expect(await status()).to.equal(200)
    await flood(80)
    expect(await status()).to.equal(200)
    await eventually(() => expect(clients.filter(({ closed }) => closed).length).to.be.at.least(80 - 39 - 5))
    await node.logged(/"reason":"connections".*"remedy":"raise proxy.connections_max.*"a client was refused"/)
    expect(node.output.match(/a client was refused/g)).to.have.length(1)
    expect((await node.askGateway('PATCH', '/routes/a', { preserve_host: true })).status).to.equal(200)
    const metrics = await scrape()
    // The reserve takes five connections. On a busy machine, some of the others have become idle and are
    // evicted.
    const refused = metrics.value('troop_refused_total', { reason: 'connections' }) as number
    expect(refused + (metrics.value('troop_connections_evicted_total') as number)).to.be.within(
      80 - 39 - 5,
      80 - 38,
    )
    expect(metrics.value('troop_open_files_max')).to.equal(filesMax)
    expect(metrics.value('troop_open_files')).to.be.within(60, filesMax - 10)
    leave()
    await until(async () => (await scrape()).value('troop_connections', { state: 'reading' }) === 0)
    expect((await ask(port(), '/')).status).to.equal(200)
  })

  it('serves connected clients or responds with 503 while it has no descriptors left, and recovers', async () => {
    await start({ proxy: { connections_max: 1000 } })
    expect(node.output).to.match(/1000 may be more than the node can open/)
    // So that the next request needs a descriptor.
    upstream.answer = (_request, response) => response.setHeader('Connection', 'close').end()
    expect(await status()).to.equal(200)
    await addTarget()
    expect(await status('/pool')).to.equal(200)
    await flood(200)
    await exhaust('/')
    await exhaust('/pool')
    await node.logged(/"exhausted".*raise `ulimit -n`.*"an upstream fails"/)
    leave()
    await until(async () => (await status()) === 200)
    // No target is marked unhealthy, either by requests or by probes.
    expect(await status('/pool')).to.equal(200)
    expect(node.output).not.to.include('a target is unhealthy')
    await node.logged(/an upstream answers again/)
    const failures = { kind: 'unavailable', reason: 'exhausted' }
    expect((await scrape()).value('troop_upstream_failures_total', failures)).to.be.at.least(1)
    expect((await node.askGateway('PATCH', '/routes/a', { preserve_host: false })).status).to.equal(200)
  })
})
