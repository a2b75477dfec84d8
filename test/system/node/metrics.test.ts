// GET /metrics of real nodes: the metrics match the actual events.

import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { metricGroups } from '../../support/node/metric-groups.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { ask, begin, exchange } from '../../support/proxy/raw-http.ts'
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

const allSeries = { status_code_metrics: true, latency_metrics: true, bandwidth_metrics: true }

describe('/metrics', () => {
  let group: NodeGroup

  const scrape = async (node: NodeProcess) => new Exposition((await node.askGateway('GET', '/metrics')).text)
  const add = (node: NodeProcess, name: string) => addRoute(node, name, group.upstream.url)
  const alive = (node: NodeProcess, count: number) =>
    eventually(async () =>
      expect((await node.askGateway('GET', '/cluster?status=alive')).body.total).to.equal(count),
    )

  /** These tests share a node, since each checks metrics that the others do not affect. */
  describe('of a node', () => {
    let node: NodeProcess
    /** The TCP proxy between the node and the datastore. */
    let wire: TcpProxy

    before(async () => {
      group = await NodeGroup.make()
      const { database } = group
      wire = await TcpProxy.to(database.host, database.port)
      // With a local copy, the misses would depend on whether it is ready for the first request.
      const cluster = { ...patientCluster, start_without_postgres: 'never' }
      node = await NodeProcess.start({ ...database, port: wire.port }, { cluster })
      group.nodes.push(node)
    })
    after(async () => {
      await group?.remove()
      await wire?.stop()
    })

    it('serves every metric family in one format version, for GET and HEAD', async () => {
      const answer = await node.askGateway('GET', '/metrics')
      expect(answer.status).to.equal(200)
      expect(answer.headers.get('content-type')).to.equal('text/plain; version=0.0.4; charset=utf-8')
      const names = metricGroups.flatMap(({ families }) => families.map(({ name }) => name))
      expect([...new Exposition(answer.text).families.keys()]).to.have.members(names)
      const head = await node.askGateway('HEAD', '/metrics')
      expect([head.status, head.text]).to.deep.equal([200, ''])
      expect(head.headers.get('content-type')).to.equal(answer.headers.get('content-type'))
      expect((await node.askGateway('DELETE', '/metrics')).status).to.equal(405)
    })

    it('counts hits, misses and purges of both cache levels', async () => {
      await add(node, 'a')
      await node.askGateway('POST', '/routes/a/plugins', { name: 'key-auth' })
      await node.askGateway('POST', '/consumers', { username: 'bob' })
      await node.askGateway('POST', '/consumers/bob/key-auth', { key: 'secret' })
      const call = async () => expect((await node.call('/a?apikey=secret')).status).to.equal(200)
      const counts = async () => {
        const metrics = await scrape(node)
        const of = (name: string, level: string) => metrics.value(`troop_cache_${name}`, { level })
        return {
          misses: [of('misses_total', 'workers'), of('misses_total', 'node')],
          hits: [of('hits_total', 'workers'), of('hits_total', 'node')],
          entries: [of('entries', 'workers'), of('entries', 'node')],
          purges: metrics.value('troop_cache_purges_total'),
        }
      }
      await call()
      const first = await counts()
      // The node reads the consumer and its plugins together with the key.
      expect(first.misses).to.deep.equal([3, 1])
      await call()
      const second = await counts()
      expect(second.misses).to.deep.equal(first.misses)
      expect(second.hits[0]).to.be.greaterThan(first.hits[0] as number)
      expect(second.hits[1]).to.equal(first.hits[1])
      expect(second.entries[0]).to.be.greaterThan(0)
      await node.askGateway('DELETE', '/cache')
      await call()
      const third = await counts()
      expect(third.purges).to.equal(first.purges + 1)
      expect(third.misses).to.deep.equal([2 * (first.misses[0] as number), 2 * (first.misses[1] as number)])
    })

    it('counts rejected peers', async () => {
      const port = Number(/cluster_listen\.+[\d.]+:(\d+)$/m.exec(node.output)?.[1])
      const refused = async () =>
        (await scrape(node))
          .samples('troop_cluster_refused_connections_total')
          .reduce((sum, { value }) => sum + value, 0)
      expect(await refused()).to.equal(0)
      await exchange(port, 'GET / HTTP/1.1\r\n\r\n')
      await until(async () => (await refused()) === 1)
    })

    // This test runs last, since it leaves the node without its datastore.
    it('responds while the datastore is unreachable, and reports that', async () => {
      const reachable = async () => (await scrape(node)).value('troop_datastore_reachable')
      // On a busy machine a poll is occasionally too late.
      await until(async () => (await reachable()) === 1)
      wire.isolate()
      await until(async () => (await reachable()) === 0)
      await until(async () => (await scrape(node)).value('troop_freshness_age_seconds') > 1)
    })
  })

  describe('of new nodes', () => {
    beforeEach(async () => {
      group = await NodeGroup.make()
    })
    afterEach(() => group.remove())

    it('shows the bodies that a worker holds, and those that do not fit into its memory budget @slow', async () => {
      const node = await group.start({ workers: 1, proxy: { body_budget: 0, body_disk_budget: 0 } })
      const add = (path: string, fields: Record<string, string>) =>
        fetch(`${node.gatewayAdmin}${path}`, { method: 'POST', body: new URLSearchParams(fields) })
      await add('/services', { name: 'a', url: group.upstream.url })
      await add('/services/a/routes', { 'paths[]': '/' })
      const values = async () => {
        const metrics = await scrape(node)
        const over = (outcome: string) => metrics.value('troop_bodies_over_budget_total', { outcome })
        return [
          metrics.value('troop_held_body_bytes'),
          metrics.value('troop_bodies_waiting'),
          over('not_held'),
          over('refused'),
          metrics.value('troop_disk_body_bytes'),
        ]
      }
      const port = Number(new URL(node.proxy).port)
      const upload = { method: 'POST', body: ['x'.repeat(100_000)] }
      const stalled = begin(port, '/', { ...upload, isOpen: true })
      await until(async () => (await values())[0] === 100_000)
      expect(await ask(port, '/', { method: 'PUT', body: upload.body.join() })).to.include({ status: 200 })
      expect(await values()).to.deep.equal([100_000, 0, 1, 0, 0])
      stalled.abandon()
      await until(async () => (await values())[0] === 0)
      await ask(port, '/', { method: 'POST', body: ['x'.repeat(9 * 2 ** 20)] })
      await eventually(async () =>
        expect((await node.askGateway('GET', '/cluster/problems')).text).to.include('proxy.body_disk_budget'),
      )
    })

    it('counts requests by result, and measures their duration', async () => {
      const node = await group.start()
      await add(node, 'a')
      await node.askGateway('PATCH', '/services/a', { retries: 0 })
      await node.call('/a')
      await node.call('/a')
      await node.call('/nowhere')
      group.upstream.answer = (request) => request.socket.destroy()
      await node.call('/a')
      await until(async () => (await scrape(node)).value('troop_request_duration_seconds_count') === 4)
      const metrics = await scrape(node)
      const responses = (status: string) => metrics.value('troop_responses_total', { status })
      expect(['200', '404', '502'].map(responses)).to.deep.equal([2, 1, 1])
      expect(metrics.value('troop_requests_total')).to.equal(4)
      expect(metrics.value('troop_requests_routed_total')).to.equal(3)
      expect(metrics.value('troop_upstream_failures_total', { kind: 'invalid', reason: 'broken' })).to.equal(
        1,
      )
      expect(metrics.value('troop_proxy_latency_seconds_count')).to.equal(3)
      expect(metrics.value('troop_upstream_latency_seconds_count')).to.equal(2)
      expect(metrics.value('troop_upstream_latency_seconds_sum')).to.be.within(1e-6, 10)
      const ofRoute = (status: string) => metrics.value('troop_route_responses_total', { route: 'a', status })
      expect([ofRoute('200'), ofRoute('502')]).to.deep.equal([2, 1])
      expect(metrics.value('troop_route_proxy_latency_seconds_count', { route: 'a' })).to.equal(3)
      expect(metrics.value('troop_route_upstream_latency_seconds_count', { route: 'a' })).to.equal(2)
      await node.askGateway('DELETE', '/routes/a')
      const gone = (await scrape(node)).samples('troop_route_responses_total')
      expect(gone.map(({ labels, value }) => [labels, value])).to.have.deep.members([
        [{ route: 'other', status: '200' }, 2],
        [{ route: 'other', status: '502' }, 1],
      ])
    })

    it('counts requests by route and service', async () => {
      const node = await group.start()
      const { port } = new URL(group.upstream.url)
      await node.askGateway('POST', '/services', { name: 'shop', host: '127.0.0.1', port: Number(port) })
      const { body: unnamed } = await node.askGateway('POST', '/services/shop/routes', { paths: ['/a'] })
      await node.askGateway('POST', '/services/shop/routes', { name: 'b', paths: ['/b'] })
      for (const path of ['/a', '/b', '/b', '/nowhere']) await node.call(path)
      await until(async () => (await scrape(node)).value('troop_request_duration_seconds_count') === 4)
      const metrics = await scrape(node)
      const counted = (kind: string) =>
        metrics.samples(`troop_${kind}_responses_total`).map(({ labels, value }) => [labels[kind], value])
      expect(counted('route')).to.have.deep.members([
        [unnamed.id, 1],
        ['b', 2],
      ])
      expect(counted('service')).to.deep.equal([['shop', 3]])
      expect(counted('api')).to.deep.equal([])
      expect(metrics.value('troop_route_upstream_latency_seconds_count', { route: 'b' })).to.equal(2)
      await node.askGateway('DELETE', '/routes/b')
      const others = (await scrape(node)).value('troop_route_responses_total', {
        route: 'other',
        status: '200',
      })
      expect(others).to.equal(2)
    })

    it('adds up what the plugin prometheus counts on all workers', async () => {
      const node = await group.start({ workers: 2 })
      const { port } = new URL(group.upstream.url)
      await node.askGateway('POST', '/services', { name: 'shop', host: '127.0.0.1', port: Number(port) })
      await node.askGateway('POST', '/services/shop/routes', { name: 'a', paths: ['/a'] })
      await node.askGateway('POST', '/services/shop/plugins', { name: 'prometheus', config: allSeries })
      const subject = { service: 'shop', route: 'a', workspace: 'default' }
      const counted = async () => {
        const metrics = await scrape(node)
        return [
          ...metrics.samples('kong_http_requests_total').map(({ value }) => value),
          ...metrics.samples('kong_request_latency_ms_count').map(({ value }) => value),
        ]
      }
      expect(await counted()).to.deep.equal([])
      const proxyPort = Number(new URL(node.proxy).port)
      // Each has a connection of its own, so both workers get some.
      for (const sum of [20, 40]) {
        await Promise.all(Array.from({ length: 20 }, () => ask(proxyPort, '/a')))
        await until(async () => (await scrape(node)).value('troop_request_duration_seconds_count') === sum)
        expect(await counted()).to.deep.equal([sum, sum])
      }
      const labels = { ...subject, code: '200', source: 'service', consumer: '' }
      expect((await scrape(node)).value('kong_http_requests_total', labels)).to.equal(40)
    })

    it('counts a change on the node that made it, on one that received it, and on one that missed it', async () => {
      const one = await group.start()
      const two = await group.start()
      await Promise.all([alive(one, 2), alive(two, 2)])
      const position = async (node: NodeProcess) => (await scrape(node)).value('troop_log_applied_position')
      await until(async () => (await position(one)) === (await position(two)))
      const before = await Promise.all([scrape(one), scrape(two)])
      const written = await one.askGateway('POST', '/consumers', { username: 'a' })
      expect(written.headers.get('x-troop-applied')).to.equal('2/2')
      const [writer, other] = [await scrape(one), await scrape(two)]
      // The change counts for whichever delivery path was first.
      const applied = (metrics: Exposition) =>
        metrics.samples('troop_propagation_seconds_count').reduce((sum, { value }) => sum + value, 0)
      expect([writer, other].map(applied)).to.deep.equal(before.map((metrics) => applied(metrics) + 1))
      expect(writer.value('troop_acknowledgements_total')).to.equal(1)
      expect(writer.value('troop_acknowledgements_missed_total')).to.equal(0)
      for (const metrics of [writer, other]) {
        const position = Number(written.headers.get('x-troop-position'))
        expect(metrics.value('troop_log_applied_position')).to.equal(position)
        expect(metrics.value('troop_log_head_position')).to.equal(position)
        expect(metrics.value('troop_log_lag_events')).to.equal(0)
        expect(metrics.value('troop_cluster_members', { status: 'alive' })).to.equal(2)
        expect(metrics.value('troop_cluster_peers')).to.equal(1)
      }
      await until(async () => (await scrape(one)).value('troop_cluster_probe_round_trip_seconds_count') > 0)
      two.signal('SIGSTOP')
      expect(
        (await one.askGateway('POST', '/consumers', { username: 'b' })).headers.get('x-troop-applied'),
      ).to.equal('1/2')
      expect((await scrape(one)).value('troop_acknowledgements_missed_total')).to.equal(1)
      await until(async () => (await scrape(one)).value('troop_cluster_members', { status: 'failed' }) === 1)
      expect((await scrape(one)).value('troop_cluster_accusations_total')).to.be.greaterThan(0)
    })

    it('disturbs no traffic, and lets no counter decrease, even if a worker dies', async () => {
      const node = await group.start({ workers: 2 })
      await mkdir(join(node.dir, 'plugins'))
      await writeFile(join(node.dir, 'plugins', 'fragile.mjs'), fragile)
      await node.configure({ custom_plugins: ['./plugins/fragile.mjs'] })
      node.signal('SIGHUP')
      await node.logged(/"msg":"reloaded"/)
      await add(node, 'a')
      await node.askGateway('POST', '/routes/a/plugins', { name: 'fragile' })
      const { port } = new URL(group.upstream.url)
      await node.askGateway('POST', '/services', { name: 's', host: '127.0.0.1', port: Number(port) })
      await node.askGateway('POST', '/services/s/routes', { name: 'r', paths: ['/r'] })
      await node.askGateway('POST', '/plugins', { name: 'prometheus', config: allSeries })
      let ending = false
      let answered = 0
      const traffic = Array.from({ length: 8 }, async (_, i) => {
        while (!ending) {
          // Requests on the dying thread are aborted with it.
          const status = await node.call(i % 2 === 0 ? '/a' : '/r').then(
            (answer) => answer.status,
            () => undefined,
          )
          if (status !== undefined) expect(status).to.equal(200)
          answered += Number(status === 200)
        }
      })
      let last = new Map<string, number>() as ReadonlyMap<string, number>
      const look = async () => {
        const { rising } = await scrape(node)
        for (const [series, value] of last) expect(rising.get(series), series).to.be.at.least(value)
        last = rising
      }
      for (let i = 0; i < 25; i++) await look()
      await node.call('/a', { headers: { 'x-die': '1' } }).catch(() => undefined)
      await until(async () => {
        await look()
        return (await scrape(node)).value('troop_worker_deaths_total') === 1
      })
      await node.logged(/a worker was replaced/)
      for (let i = 0; i < 25; i++) await look()
      ending = true
      await Promise.all(traffic)
      const metrics = await scrape(node)
      expect(metrics.value('troop_requests_total')).to.be.at.least(answered)
      expect(metrics.value('troop_service_responses_total', { service: 's', status: '200' })).to.be.above(0)
      expect(metrics.samples('kong_http_requests_total')).to.have.length.above(0)
      expect(metrics.value('troop_workers_running')).to.equal(2)
      for (const thread of ['agent', 'workers']) {
        expect(metrics.value('troop_heap_used_bytes', { thread })).to.be.greaterThan(1e6)
        expect(metrics.value('troop_event_loop_delay_seconds_count', { thread })).to.be.greaterThan(0)
      }
      await until(async () =>
        (await scrape(node)).samples('troop_connections').every(({ value }) => value >= 0),
      )
    })
  })
})
