// Rate limits on real nodes: over all threads of one, over several nodes, and through an outage of the
// datastore.

import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, type TestResponse } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, until } from '../../support/wait.ts'

/** A plugin that terminates its thread when a request asks for that. */
const fragile = `
  import { definePlugin } from 'troop'
  export const plugin = definePlugin({
    name: 'fragile',
    phases: {
      access(request) {
        if (request.headers.has('x-die')) setTimeout(() => process.exit(1))
        return undefined
      },
    },
  })`

const statuses = (answers: readonly TestResponse[]) => {
  const counts: Record<string, number> = {}
  for (const { status } of answers) counts[status] = (counts[status] ?? 0) + 1
  return counts
}

/** Returns the remaining quota that each accepted response reports, in descending order. */
const leftOf = (answers: readonly TestResponse[], period: string) =>
  answers
    .filter(({ status }) => status === 200)
    .map(({ headers }) => Number(headers.get(`x-ratelimit-remaining-${period}`)))
    .sort((a, b) => b - a)

const countdown = (limit: number) => Array.from({ length: limit }, (_, i) => limit - 1 - i)

/** Sends each request on a new connection, so that they reach all threads. */
const call = (node: NodeProcess, path: string, headers = {}) =>
  node.call(path, { headers: { connection: 'close', ...headers } })

async function limitedRoute(node: NodeProcess, name: string, url: string, config: JsonObject): Promise<void> {
  await addRoute(node, name, url)
  const made = await node.askGateway('POST', `/routes/${name}/plugins`, { name: 'rate-limiting', config })
  expect(made.status).to.equal(201)
}

describe('rate-limiting on real nodes', () => {
  let group: NodeGroup
  before(async () => {
    group = await NodeGroup.make()
  })
  after(() => group.remove())

  it('grants exactly the limit to 1,000 concurrent requests with policy local, over all threads', async () => {
    const node = await group.start({ workers: 4 })
    await limitedRoute(node, 'local', group.upstream.url, { year: 100, policy: 'local' })
    const answers = await Promise.all(Array.from({ length: 1000 }, () => call(node, '/local')))
    expect(statuses(answers)).to.deep.equal({ 200: 100, 429: 900 })
    expect(leftOf(answers, 'year')).to.deep.equal(countdown(100))
  })

  it('keeps the local counts of a thread that has ended', async () => {
    const [node] = group.nodes as [NodeProcess]
    await mkdir(join(node.dir, 'plugins'))
    await writeFile(join(node.dir, 'plugins', 'fragile.mjs'), fragile)
    await node.configure({ workers: 4, custom_plugins: ['./plugins/fragile.mjs'] })
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    await limitedRoute(node, 'fragile', group.upstream.url, { year: 60, policy: 'local' })
    await node.askGateway('POST', '/routes/fragile/plugins', { name: 'fragile' })
    const before = await Promise.all(Array.from({ length: 40 }, () => call(node, '/fragile')))
    expect(statuses(before)).to.deep.equal({ 200: 40 })
    await call(node, '/fragile', { 'x-die': '1' }).catch(() => undefined)
    await node.logged(/a worker was replaced/)
    const after = await Promise.all(Array.from({ length: 40 }, () => call(node, '/fragile')))
    expect(statuses(after)).to.deep.equal({ 200: 19, 429: 21 })
    // Nodes without the plugin do not start while it is configured.
    await node.askGateway('DELETE', '/routes/fragile')
  })

  it('applies one limit over all nodes with policy cluster', async () => {
    const [first] = group.nodes as [NodeProcess]
    const second = await group.start({ workers: 2 })
    await limitedRoute(first, 'shared', group.upstream.url, { year: 50, policy: 'cluster' })
    await limitedRoute(first, 'turns', group.upstream.url, { month: 6, year: 8, policy: 'cluster' })
    const answers = await Promise.all(
      Array.from({ length: 300 }, (_, i) => call(i % 2 === 0 ? first : second, '/shared')),
    )
    expect(statuses(answers)).to.deep.equal({ 200: 50, 429: 250 })
    expect(leftOf(answers, 'year')).to.deep.equal(countdown(50))

    for (const left of countdown(6)) {
      const answer = await call(left % 2 === 0 ? first : second, '/turns')
      expect(leftOf([answer], 'month')).to.deep.equal([left])
    }
    for (const node of [first, second]) {
      const answer = await call(node, '/turns')
      expect(answer.status).to.equal(429)
      expect(answer.headers.get('x-ratelimit-remaining-year')).to.equal('2')
    }
  })

  it('applies one limit to all routes of a service, over all nodes with policy cluster', async () => {
    const [first, second] = group.nodes as [NodeProcess, NodeProcess]
    await first.askGateway('POST', '/services', { name: 'all', url: group.upstream.url })
    for (const path of ['/one', '/two'])
      await second.askGateway('POST', '/services/all/routes', { paths: [path] })
    const config = { year: 50, policy: 'cluster' }
    const made = await first.askGateway('POST', '/services/all/plugins', { name: 'rate-limiting', config })
    expect(made.status).to.equal(201)
    const answers = await Promise.all(
      Array.from({ length: 300 }, (_, i) => call(i % 3 === 0 ? first : second, i % 2 ? '/one' : '/two')),
    )
    expect(statuses(answers)).to.deep.equal({ 200: 50, 429: 250 })
    expect(leftOf(answers, 'year')).to.deep.equal(countdown(50))
  })

  it('shows requests that one node has counted asynchronously soon on the other node', async () => {
    const [first, second] = group.nodes as [NodeProcess, NodeProcess]
    await limitedRoute(first, 'ahead', group.upstream.url, { year: 1000, policy: 'cluster', sync_rate: 0.1 })
    for (let i = 0; i < 20; i++) expect((await call(first, '/ahead')).status).to.equal(200)
    await until(async () => {
      const answer = await call(second, '/ahead')
      const [row] = await group.database.query(
        `select used[6]::int as used from ratelimiting_metrics
         join gateway_routes route on route.id = api_id where route.name = 'ahead'`,
      )
      return 1000 - Number(answer.headers.get('x-ratelimit-remaining-year')) >= 21 && row.used >= 21
    })
  })

  it('writes the remaining counts before a node stops', async () => {
    const [first, second] = group.nodes as [NodeProcess, NodeProcess]
    await limitedRoute(first, 'stopping', group.upstream.url, {
      year: 1000,
      policy: 'cluster',
      sync_rate: 0.1,
    })
    for (let i = 0; i < 30; i++) expect((await call(second, '/stopping')).status).to.equal(200)
    second.signal('SIGTERM')
    expect(await second.ended()).to.equal(0)
    const answer = await call(first, '/stopping')
    expect(answer.headers.get('x-ratelimit-remaining-year')).to.equal('969')
  })
})

describe('rate-limiting during a datastore outage', () => {
  let server: TestServer
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess

  before(async () => {
    server = await testServer()
    database = await server.database()
    upstream = await new Upstream().start()
    node = await NodeProcess.start(database, { workers: 2 })
    await limitedRoute(node, 'strict', upstream.url, { year: 100, policy: 'cluster', fault_tolerant: false })
    await limitedRoute(node, 'lenient', upstream.url, { year: 100, policy: 'cluster' })
    await limitedRoute(node, 'local', upstream.url, { year: 60, policy: 'local' })
    for (const path of ['/strict', '/lenient', '/local']) {
      for (let i = 0; i < 20; i++) expect((await call(node, path)).status).to.equal(200)
    }
  })

  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await server?.remove()
  })

  it('follows fault_tolerant, keeps policy local working, and continues to count afterwards', async () => {
    await server.stop()
    for (let i = 0; i < 20; i++) {
      const strict = await call(node, '/strict')
      expect([strict.status, strict.body.message]).to.deep.equal([500, 'An unexpected error occurred'])
      const lenient = await call(node, '/lenient')
      expect(lenient.status).to.equal(200)
      expect(strict.headers.has('x-ratelimit-limit-year')).to.equal(false)
      expect((await call(node, '/local')).headers.get('x-ratelimit-remaining-year')).to.equal(String(39 - i))
    }
    await server.start()
    await eventually(async () => expect((await call(node, '/strict')).status).to.equal(200))
    // The store has the requests that passed before the outage, and those that passed during it.
    const stored = async () =>
      (await database.query('select max(used[6])::int as most from ratelimiting_metrics'))[0]?.most
    await eventually(async () => expect(await stored()).to.equal(40))
    const answer = await call(node, '/lenient')
    expect(answer.headers.get('x-ratelimit-remaining-year')).to.equal('59')
  })
})

describe('rate-limiting on nodes whose link to Postgres is cut @slow', () => {
  let group: NodeGroup
  let wire: TcpProxy
  let one: NodeProcess
  let two: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    wire = await TcpProxy.to(group.database.host, group.database.port)
    const { user, password, database } = group.database
    const postgres = { host: '127.0.0.1', port: wire.port, user, password, database }
    one = await group.start({ postgres, workers: 2 })
    two = await group.start({ postgres, workers: 1 })
    await one.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
    const strict = { fault_tolerant: false }
    const routes = { begun: {}, fresh: {}, strict, probe: strict }
    for (const [name, fields] of Object.entries(routes)) {
      await one.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
      const config = { year: 100, policy: 'cluster', ...fields }
      await one.askGateway('POST', `/routes/${name}/plugins`, { name: 'rate-limiting', config })
    }
  })
  after(async () => {
    await wire?.stop()
    await group?.remove()
  })

  const send = (length: number, node: NodeProcess, path: string) =>
    Promise.all(Array.from({ length }, () => call(node, path)))

  it('grants the limit once on each node, and counts together again afterwards', async () => {
    for (const path of ['/begun', '/strict'])
      expect(statuses(await send(30, one, path))).to.deep.equal({ 200: 30 })
    wire.isolate()
    const answers = await send(600, one, '/fresh')
    expect(statuses(answers)).to.deep.equal({ 200: 100, 429: 500 })
    expect(leftOf(answers, 'year')).to.deep.equal(countdown(100))
    expect(statuses(await send(110, one, '/begun'))).to.deep.equal({ 200: 70, 429: 40 })
    expect(statuses(await send(110, two, '/begun'))).to.deep.equal({ 200: 100, 429: 10 })
    for (const node of [one, two])
      expect(statuses(await send(30, node, '/strict'))).to.deep.equal({ 500: 30 })

    wire.reconnect()
    for (const node of [one, two]) await until(async () => (await call(node, '/probe')).status === 200)
    const stored = async () =>
      (await group.database.query('select used[6]::int as used from ratelimiting_metrics')).map(
        ({ used }) => used,
      )
    // The batches that the cut has dropped are not sent again, since they might have arrived.
    await eventually(async () => expect(Math.max(...((await stored()) as number[]))).to.be.within(130, 200))
    const leftAt = async (path: string) => leftOf([await call(one, path), await call(two, path)], 'year')
    expect(await leftAt('/strict')).to.deep.equal([69, 68])
    // Each worker stores its counts of the outage in its own time, possibly after a reset.
    await eventually(async () => {
      await group.database.query('delete from ratelimiting_metrics')
      expect(leftOf([await call(one, '/begun')], 'year')).to.deep.equal([99])
    })
  })
})
