// Requests that wait while a deployment changes their service or removes its upstream. DNS knows the name of
// each upstream, and resolves it to a server that never was a target.
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { Balancing } from '../../../../src/proxy/balancing/balancing.ts'
import { HealthMonitor } from '../../../../src/proxy/balancing/health-monitor.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { targetRows, upstreamRow } from '../../../support/proxy/balanced.ts'
import { collect, TestGateway } from '../../../support/proxy/gateway.ts'
import { route as routeModel } from '../../../support/proxy/models.ts'
import { ask, begin, readFullResponse } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

describe('a request that waits during a deployment', () => {
  let stack: AsyncDisposableStack
  let gateway: TestGateway
  let monitor: HealthMonitor
  let dns: DnsServer
  let servers: Record<'old' | 'next' | 'stranger', Upstream>
  let service: Row
  let route: Row
  /** The plugin `chooses` makes these changes to the service. */
  let changes: Row
  /** The plugin `waits` adds the function that ends its wait. */
  let waiting: (() => void)[]

  const chooses = definePlugin({
    name: 'chooses',
    priority: 2,
    phases: {
      access(request) {
        request.serviceChanges = changes
      },
    },
  })
  const waits = definePlugin({
    name: 'waits',
    priority: 1,
    phases: {
      async access() {
        if (waiting.length === 0) await new Promise<void>((resolve) => waiting.push(resolve))
      },
    },
  })

  beforeEach(async () => {
    stack = new AsyncDisposableStack()
    waiting = []
    const start = async () => stack.adopt(await new Upstream().start(), (server) => server.stop())
    servers = { old: await start(), next: await start(), stranger: await start() }
    dns = stack.adopt(await new DnsServer().start(), (server) => server.stop())
    for (const name of ['v1', 'v2', 'canary'])
      dns.names.set(name, { addresses: ['127.0.0.1'], ttlSeconds: 60 })
    const clock = fairClock
    const resolver = new HostResolver({ clock, servers: [dns.address] })
    monitor = new HealthMonitor({ resolver, workers: 1, clock, logger: collect([]), tlsFor: () => ({}) })
    stack.defer(() => monitor.stop())
    const balancing = new Balancing({ end: monitor.connect(1), worker: 1, random: systemRandom, clock })
    gateway = await new TestGateway({
      outbound: { balancing, resolver },
      plugins: [chooses, waits],
      lua: luaOptions(),
    }).start()
    stack.defer(() => gateway.stop())
    putUpstream('v1', [servers.old.port])
    service = gateway.add('services', { host: 'v1', port: servers.stranger.port, path: '/one' })
    route = gateway.add('routes', { hosts: ['test'], service: service.id as string })
  })

  afterEach(() => stack.disposeAsync())

  function putUpstream(name: string, ports: readonly number[], id = name): void {
    const targets = targetRows(Object.fromEntries(ports.map((port) => [`127.0.0.1:${port}`, 100])))
    monitor.update([{ upstream: upstreamRow(name, { id }), targets, certificate: null }], [])
  }

  const removeUpstream = (id: string) => monitor.update([], [id])
  const changeService = (fields: Row) => gateway.catalog.put('gateway_services', { ...service, ...fields })

  function replaceService(host: string): void {
    const next = gateway.add('services', { host })
    gateway.catalog.put('gateway_routes', { ...route, service: next.id as string })
    gateway.catalog.remove('gateway_services', ({ id }) => id === service.id)
  }

  function choose(fields: Row): Row {
    changes = fields
    return gateway.add('plugins', { name: 'chooses', config: {} })
  }

  /** Returns the status, and what each server got. */
  async function uploadDuring(deploy: () => void): Promise<unknown[]> {
    const headers = ['Host', 'test', 'Content-Length', '7']
    const exchange = begin(gateway.port, '/', { method: 'POST', headers, isOpen: true })
    exchange.body.write('part')
    await until(() => new ProxyCounters(gateway.counters).get('routed') === 1)
    deploy()
    exchange.body.end('end')
    return [(await readFullResponse(exchange)).status, ...received()]
  }

  function received(): string[] {
    expect(dns.asked).deep.equal([])
    return Object.entries(servers).flatMap(([name, { seen }]) => seen.map(({ body }) => `${name} ${body}`))
  }

  /** Each changes the configuration, and specifies the server that then gets the upload. */
  const deployments: Record<string, readonly [server: string, deploy: () => void]> = {
    'its route gets another service, and its upstream is removed': [
      'old',
      () => {
        putUpstream('v2', [servers.next.port])
        replaceService('v2')
        removeUpstream('v1')
      },
    ],
    'its service gets another upstream and another path': [
      'old',
      () => {
        putUpstream('v2', [servers.next.port])
        changeService({ host: 'v2', path: '/two' })
        removeUpstream('v1')
      },
    ],
    'its service gets another upstream': [
      'next',
      () => {
        putUpstream('v2', [servers.next.port])
        changeService({ host: 'v2' })
        removeUpstream('v1')
      },
    ],
    'the upstream of another service takes the name of its own': [
      'old',
      () => {
        removeUpstream('v1')
        putUpstream('v1', [servers.stranger.port], 'another id')
        replaceService('v1')
      },
    ],
    'its upstream is made again': [
      'next',
      () => {
        removeUpstream('v1')
        putUpstream('v1', [servers.next.port], 'another id')
      },
    ],
    'its upstream gets another target, and is then removed': [
      'next',
      () => {
        putUpstream('v1', [servers.next.port])
        removeUpstream('v1')
      },
    ],
    'its service is removed, and its upstream renamed': [
      'old',
      () => {
        putUpstream('v2', [servers.old.port], 'v1')
        replaceService('v2')
      },
    ],
  }

  for (const [title, [server, deploy]] of Object.entries(deployments))
    it(`reaches the ${server} server if ${title}`, async () => {
      expect(await uploadDuring(deploy)).deep.equal([200, `${server} partend`])
    })

  it('is retried among the last known targets', async () => {
    putUpstream('v1', [await freePort(), await freePort()])
    expect(await uploadDuring(() => removeUpstream('v1'))).deep.equal([502])
    expect(new ProxyCounters(gateway.counters).get('retries')).equal(5)
  })

  it('avoids a last known target that was unhealthy', async () => {
    putUpstream('v1', [servers.old.port])
    monitor.find('v1')?.setHealth(`127.0.0.1:${servers.old.port}`, undefined, false)
    expect(await uploadDuring(() => removeUpstream('v1'))).deep.equal([503])
  })

  it('reaches no target that was removed from an upstream that still exists', async () => {
    expect(await uploadDuring(() => putUpstream('v1', []))).deep.equal([503])
  })

  it('reaches the last known targets of an upstream that a plugin has chosen', async () => {
    putUpstream('canary', [servers.next.port])
    choose({ host: 'canary' })
    expect(await uploadDuring(() => removeUpstream('canary'))).deep.equal([200, 'next partend'])
  })

  it('follows its service if a plugin has changed only the retries', async () => {
    choose({ retries: 0 })
    putUpstream('v2', [servers.next.port])
    expect(await uploadDuring(() => changeService({ host: 'v2' }))).deep.equal([200, 'next partend'])
  })

  /** Returns the status, and what each server got. */
  async function waitInPluginDuring(deploy: () => void): Promise<unknown[]> {
    gateway.add('plugins', { name: 'waits', config: {} })
    const answer = ask(gateway.port, '/')
    await until(() => waiting.length === 1)
    deploy()
    waiting[0]?.()
    return [(await answer).status, ...received()]
  }

  it('restarts if a plugin and the upstream that it has chosen are removed', async () => {
    putUpstream('canary', [servers.next.port])
    const plugin = choose({ host: 'canary' })
    const outcome = await waitInPluginDuring(() => {
      gateway.catalog.remove('gateway_plugins', ({ id }) => id === plugin.id)
      removeUpstream('canary')
    })
    expect(outcome).deep.equal([200, 'old '])
  })

  it('restarts if an upstream that Lua has chosen is removed', async () => {
    putUpstream('canary', [servers.next.port])
    const config = await routeModel.complete('pre-function', {
      access: ['kong.service.set_upstream("canary")'],
    })
    gateway.add('plugins', { name: 'pre-function', config })
    expect(await waitInPluginDuring(() => removeUpstream('canary'))).deep.equal([200, 'old '])
  })
})
